// Judges by its status and headers whether an answer may be stored.
import { cacheDirectives, headerValue } from "../proxy_headers.ts";
import type { AnswerHead } from "../upstream/upstream.ts";

/** The providers that send `no-store` with ordinary answers. */
const ALWAYS_NO_STORE = /^https?:\/\/api\.(?:cohere\.(?:com|ai)|groq\.com)(?::\d+)?\//;

/** Returns why the answer from `url` must not be stored, or null. */
export function storingObstacle(
  { status, headers }: AnswerHead,
  url: string,
  ignoresNoStore: boolean | null,
): string | null {
  if (status !== 200) return "status";
  if (cacheDirectives(headers).noStore && !(ignoresNoStore ?? ALWAYS_NO_STORE.test(url))) {
    return "no-store";
  }
  const encoding = headerValue(headers, "content-encoding") ?? "identity";
  return encoding === "identity" ? null : "encoding";
}
