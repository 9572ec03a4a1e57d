// Reads the headers in which providers report how much of a rate limit is left.
import { type Header, headerValue } from "../messages/proxy_headers.ts";

/** The names of a limit and of its remainder. */
const HEADER_PAIRS: readonly (readonly [string, string])[] = [
  ...["requests", "tokens", "project-tokens"].map((unit) =>
    [`x-ratelimit-limit-${unit}`, `x-ratelimit-remaining-${unit}`] as const
  ),
  ...[
    ...["requests", "tokens", "input-tokens", "output-tokens"].map((unit) => `ratelimit-${unit}`),
    ...["priority-input-tokens", "priority-output-tokens"],
  ].map((name) => [`anthropic-${name}-limit`, `anthropic-${name}-remaining`] as const),
];

/** Whether an answer says that more than a tenth of a rate limit is used. */
export function isQuotaLow(headers: readonly Header[]): boolean {
  return HEADER_PAIRS.some(([limitName, remainderName]) => {
    const limit = Number(headerValue(headers, limitName));
    return limit > 0 && Number(headerValue(headers, remainderName)) < 0.9 * limit;
  });
}
