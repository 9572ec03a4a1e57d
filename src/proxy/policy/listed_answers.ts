// The signs that an answer on a path of `--proxy-cache-path` is whole, whatever its format.
//
// LitServe streams without a content type, and ends the body normally if its model fails. An answer
// without a type therefore needs a declared length.
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import type { AnswerDescription, Entry } from "../store/cache_entry.ts";
import type { AnswerHead } from "../upstream/upstream.ts";

export function isUntyped(headers: readonly Header[]): boolean {
  return !headerValue(headers, "content-type");
}

export function isUntypedStream({ headers, lengthBytes }: AnswerHead): boolean {
  return lengthBytes === Infinity && isUntyped(headers);
}

/** Whether an entry may be the start of a failed stream, which releases up to 0.5.0 stored. */
export function mayBeFragment({ description, body }: Entry<AnswerDescription>): boolean {
  return body.length === 0 || !description.hadLength && isUntyped(description.headers);
}
