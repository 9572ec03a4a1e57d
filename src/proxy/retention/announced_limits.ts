// The limits that clients and model servers announce in headers, and that audits stay well below.
import { type Header, headerValue, KEY_HEADERS } from "../messages/proxy_headers.ts";
import type { AnswerHead, UpstreamRequest } from "../upstream/upstream.ts";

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

/** Hosted models and gateways have a quota for each key, and many announce none. */
export function mayHaveQuota({ url, headers }: UpstreamRequest): boolean {
  return url.startsWith("https:") || headers.some(([name]) => KEY_HEADERS.includes(name));
}

export function showsQuota({ status, headers }: AnswerHead): boolean {
  return status === 429 || headers.some(([name]) => name.includes("ratelimit"));
}
