// The parts that the spans of received and sent requests have in common.
import { remembered } from "../../bytes/memoized.ts";
import type { Attributes, Context, Span, TelemetryApi, Tracer } from "../../runtime/active_span.ts";
import { redactSpans } from "../../runtime/span_redaction.ts";
import { VERSION } from "../../version.ts";
import { type Header, joinedValue } from "./proxy_headers.ts";

const KINDS = { server: 1, client: 2 } as const;
const STATUS_ERROR = 2;
const HEADER_GETTER = {
  get: (lines: readonly Header[], name: string) => joinedValue(lines, name) ?? undefined,
  keys: (lines: readonly Header[]) => lines.map(([name]) => name),
};
const tracerOf = remembered((api: TelemetryApi): Tracer => api.trace.getTracer("mayfly", VERSION));

/** Returns `context` with the trace that the headers name, if any. */
export function contextOf(api: TelemetryApi, context: Context, lines: readonly Header[]): Context {
  return api.propagation?.extract(context, lines, HEADER_GETTER) ?? context;
}

/** Starts a span with the attributes that the runtime gives its own requests, and a client's server. */
export function startSpan(
  api: TelemetryApi,
  kind: keyof typeof KINDS,
  { method, url }: { readonly method: string; readonly url: string },
  parent: Context,
): Span {
  redactSpans();
  const address = URL.parse(url);
  const attributes = {
    "http.request.method": method,
    "url.scheme": url.slice(0, url.indexOf(":")),
    "url.path": address?.pathname ?? "",
    ...kind === "client" && serverAttributes(address!),
  };
  const span = tracerOf(api).startSpan(method, { kind: KINDS[kind], attributes }, parent);
  // Only this method redacts the URL. It also adds `url.query`.
  return span.setAttribute("url.full", url);
}

function serverAttributes({ hostname, port, protocol }: URL): Attributes {
  return {
    "server.address": hostname.replace(/^\[|\]$/g, ""),
    // The runtime exports a number as a double, but the conventions require an integer.
    "server.port": BigInt(port || (protocol === "https:" ? 443 : 80)),
  };
}

/** Ends a span, as a failure unless `errorType` is null. */
export function endSpan(span: Span, errorType: string | null, message: string = ""): void {
  if (errorType !== null) failSpan(span, errorType, message);
  span.end();
}

export function failSpan(span: Span, errorType: string, message: string): void {
  span.setAttribute("error.type", errorType);
  span.setStatus({ code: STATUS_ERROR, message });
}

/** Postpones the end of a span until the returned function has been called too. */
export function holdSpan(span: Span): () => void {
  const end = span.end.bind(span);
  let holderCount = 2;
  span.end = (): void => {
    holderCount--;
    if (holderCount === 0) end();
  };
  return span.end;
}
