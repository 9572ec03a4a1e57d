// The limits that clients and model servers announce in headers, and that audits stay well below.
import { type Header, headerValue } from "../messages/proxy_headers.ts";

/** A client that announces no timeout may have one that is meant for hits. */
const ASSUMED_TIMEOUT_MS = 200;

/** Returns the timeout that OpenAI's SDKs send, which is Infinity if they have none. */
export function clientTimeoutMs(headers: readonly Header[]): number {
  const seconds = headerValue(headers, "x-stainless-read-timeout") ??
    headerValue(headers, "x-stainless-timeout");
  if (seconds === undefined) return ASSUMED_TIMEOUT_MS;
  return Number(seconds) >= 0 ? 1000 * Number(seconds) : Infinity;
}

/** Whether an answer says that more than half of a rate limit is used. */
export function isQuotaLow(headers: readonly Header[]): boolean {
  const valueOf = (name: string): number => Number(headerValue(headers, `x-ratelimit-${name}`));
  return ["requests", "tokens"].some((unit) => {
    const limit = valueOf(`limit-${unit}`);
    return limit > 0 && valueOf(`remaining-${unit}`) < limit / 2;
  });
}
