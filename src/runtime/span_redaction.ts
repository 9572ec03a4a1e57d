// Keeps the credentials in a URL out of all spans of this thread.
//
// The runtime records the whole URL for `Deno.serve` and `fetch`. It has no span processors, and an
// attribute cannot be replaced, so the methods that all spans share are wrapped. Any query parameter
// may be a credential. Its value is therefore exported only if its name is known to be harmless.
import { type Span, telemetry } from "./active_span.ts";

/** The placeholder of OpenTelemetry's semantic conventions. */
const REDACTED = "REDACTED";
/** The options of model APIs. */
const HARMLESS_NAMES: readonly string[] = [
  "alt",
  "api-version",
  "beta",
  "limit",
  "model",
  "stream",
];

/** The URL of each open span, which is recorded at its end. */
const urls = new WeakMap<Span, { readonly url: string; shownNames: readonly string[] }>();
let isInstalled = false;

/** Call it before the thread serves or sends a request. Idempotent. */
export function redactSpans(): void {
  if (telemetry === null || isInstalled) return;
  isInstalled = true;
  // A span that never ends is not exported.
  const sample = telemetry.trace.getTracer("mayfly", "").startSpan("");
  const shared: Span = Object.getPrototypeOf(sample);
  const { setAttribute, end } = shared;
  shared.setAttribute = function (name: string, value: string): Span {
    if (name === "url.full") urls.set(this, { url: value, shownNames: HARMLESS_NAMES });
    else if (name !== "url.query") setAttribute.call(this, name, value);
    return this;
  };
  shared.end = function (atMs?: number): void {
    const held = urls.get(this);
    if (held !== undefined) {
      const url = redactedUrl(held.url, held.shownNames);
      setAttribute.call(this, "url.full", url);
      setAttribute.call(this, "url.query", url.replace(/^[^?]*\??/, ""));
    }
    end.call(this, atMs);
  };
}

/** Names the query parameters whose values a span may export. */
export function showParameters(span: Span, names: readonly string[]): void {
  const held = urls.get(span);
  if (held !== undefined) held.shownNames = names;
}

/** Returns a URL without its userinfo, its fragment, and the values of all other parameters. */
export function redactedUrl(url: string, shownNames: readonly string[]): string {
  const [, start, query] = /^([^?#]*)(?:\?([^#]*))?/.exec(url)!;
  const address = start.replace(/^(\w+:\/\/)[^/]*@/, "$1");
  if (query === undefined) return address;
  const pairs = query.split("&").map((pair): string => {
    const [name, ...values] = pair.split("=");
    // A second value is another parameter after a wrong separator, as in `?alt=sse?key=...`.
    if (pair === "" || values.length <= 1 && shownNames.includes(name)) return pair;
    return values.some(Boolean) ? `${name}=${REDACTED}` : REDACTED;
  });
  return `${address}?${pairs.join("&")}`;
}
