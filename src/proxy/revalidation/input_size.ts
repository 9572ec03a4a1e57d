// Estimates how long an input is for a model, whose tokenizer the proxy does not know.
import type { Span } from "../messages/json_spans.ts";

/** The rest of a longer input, such as an image, counts by its bytes. */
const WEIGHED_BYTES_MAX = 8192;
/** Code and tables have many more tokens than prose of the same length. */
const WEIGHTS = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  if (/[a-z \\\x80-\xff]/i.test(character)) return 1;
  return /\d/.test(character) ? 2 : 4;
});

/** Returns the size of a JSON value, in units of about a quarter of a token. */
export function inputSize(body: Uint8Array, { start, end }: Span): number {
  const weighedEnd = Math.min(end, start + WEIGHED_BYTES_MAX);
  let size = end - weighedEnd;
  for (let at = start; at < weighedEnd; at++) size += WEIGHTS[body[at]];
  return size;
}
