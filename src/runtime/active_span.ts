// Access to the runtime's span for the current request, when it traces (OTEL_DENO=true).
//
// While tracing, the runtime exposes OpenTelemetry's API under the global symbol that the
// OpenTelemetry packages use, so no package is needed. The span's context key is an undocumented
// detail of those packages.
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

export const isTracing: boolean = API in globalThis;

/** Returns the active span, if any. Null unless the runtime traces. */
export const activeSpan: (() => Span | undefined) | null = findSpans();

/** Whether OTEL_DENO is set but has no effect, because `deno compile` fixes it at compile time. */
export function isTracingIgnored(): boolean {
  if (!Deno.build.standalone || isTracing) return false;
  return Deno.env.get("OTEL_DENO")?.toLowerCase() === "true";
}

function findSpans(): (() => Span | undefined) | null {
  if (isPublicOnly) return null;
  const api = (globalThis as unknown as Record<symbol, Partial<TelemetryApi> | undefined>)[API];
  if (typeof api?.context?.active !== "function") return null;
  const { context } = api;
  return () => context.active().getValue(ACTIVE_SPAN) as Span | undefined;
}
