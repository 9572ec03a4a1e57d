// Judges by its status and headers whether an answer may be stored.
import { cacheDirectives, headerValue } from "../proxy_headers.ts";
import type { AnswerHead } from "../upstream/upstream.ts";

/** Returns why the answer must not be stored, or null. */
export function storingObstacle({ status, headers }: AnswerHead): string | null {
  if (status !== 200) return "status";
  if (cacheDirectives(headers).noStore) return "no-store";
  const encoding = headerValue(headers, "content-encoding") ?? "identity";
  return encoding === "identity" ? null : "encoding";
}
