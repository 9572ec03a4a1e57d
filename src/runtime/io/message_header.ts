// Builds the `struct msghdr` of a vectored send or receive, followed by its `struct iovec` array.
import { VECTORED_IO_BUFFERS_MAX } from "../../limits.ts";
import { addressOf, storeLong } from "../libc.ts";

const HEADER_WORDS = 14, IOV = 4, IOV_LENGTH = 6, IOVEC_WORDS = 4;

export const MESSAGE_WORDS_MAX = HEADER_WORDS + VECTORED_IO_BUFFERS_MAX * IOVEC_WORDS;

/** Writes the header at word `at`, which is even. Returns the word after it. */
export function writeMessageHeader(
  words: Uint32Array,
  at: number,
  buffers: readonly Uint8Array[],
): number {
  if (buffers.length > VECTORED_IO_BUFFERS_MAX) {
    throw new RangeError(
      `Cannot build a vector: at most ${VECTORED_IO_BUFFERS_MAX} buffers: received ${buffers.length}`,
    );
  }
  let next = at + HEADER_WORDS;
  words.fill(0, at, next);
  storeLong(words, at + IOV, addressOf(words) + next * 4);
  words[at + IOV_LENGTH] = buffers.length;
  for (const buffer of buffers) {
    storeLong(words, next, addressOf(buffer));
    storeLong(words, next + 2, buffer.length);
    next += IOVEC_WORDS;
  }
  return next;
}
