// Copies of names that can be hashed and compared a word at a time.
import { WORD_PADDING_BYTES } from "../limits.ts";

/** Returns a new buffer with `bytes`, followed by WORD_PADDING_BYTES. */
export function paddedCopy(bytes: Uint8Array): DataView {
  const padded = new Uint8Array(bytes.length + WORD_PADDING_BYTES);
  padded.set(bytes);
  return new DataView(padded.buffer);
}
