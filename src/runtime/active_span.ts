// The runtime's span of the request that is being answered, where it traces (OTEL_DENO=true).
//
// It offers OpenTelemetry's API under the name that the packages of OpenTelemetry look for, and only while it traces: so
// there is nothing to load. The key of the span is the packages' own, no documented one.
import { isPublicOnly } from "./public_only.ts";

/** What is used of OpenTelemetry's API. */
interface Span {
  updateName(name: string): void;
  setAttribute(name: string, value: string): void;
}
interface TelemetryApi {
  readonly context: { active(): { getValue(key: symbol): unknown } };
}

const API = Symbol.for("opentelemetry.js.api.1");
const ACTIVE_SPAN = Symbol.for("OpenTelemetry Context Key SPAN");

/** Gives the active span, if there is one; null unless the runtime traces. */
export const activeSpan: (() => Span | undefined) | null = findSpans();

/** Whether OTEL_DENO asks an executable for tracing in vain: `deno compile` fixes that switch at compile time. */
export function isTracingIgnored(): boolean {
  if (!Deno.build.standalone || API in globalThis) return false;
  return Deno.env.get("OTEL_DENO")?.toLowerCase() === "true";
}

function findSpans(): (() => Span | undefined) | null {
  if (isPublicOnly) return null;
  const api = (globalThis as unknown as Record<symbol, Partial<TelemetryApi> | undefined>)[API];
  if (typeof api?.context?.active !== "function") return null;
  const { context } = api;
  return () => context.active().getValue(ACTIVE_SPAN) as Span | undefined;
}
