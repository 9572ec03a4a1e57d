// The limits that clients and model servers announce in headers, and that audits stay well below.
import { type Header, headerValue } from "../messages/proxy_headers.ts";

/** Returns the timeout that OpenAI's SDKs send, which is Infinity if they have none, or null. */
export function clientTimeoutMs(headers: readonly Header[]): number | null {
  const seconds = headerValue(headers, "x-stainless-read-timeout") ??
    headerValue(headers, "x-stainless-timeout");
  if (seconds === undefined) return null;
  return Number(seconds) >= 0 ? 1000 * Number(seconds) : Infinity;
}

/** Whether an answer says that more than a tenth of a rate limit is used. */
export function isQuotaLow(headers: readonly Header[]): boolean {
  const valueOf = (name: string): number => Number(headerValue(headers, `x-ratelimit-${name}`));
  return ["requests", "tokens"].some((unit) => {
    const limit = valueOf(`limit-${unit}`);
    return limit > 0 && valueOf(`remaining-${unit}`) < 0.9 * limit;
  });
}
