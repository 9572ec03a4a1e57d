// Copying and clearing of word ranges in shards. A native call takes about 100 ns before it starts,
// so short ranges use loops.
import { copyIn } from "../../bytes/shared_copy.ts";
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import type { WordMemory } from "../../bytes/word_memory.ts";

const CLEAR_LOOP_WORDS_MAX = 128;

/** Copies `count` arena words from index `start` to index `at`. The ranges must not overlap. */
export function copyWords(
  from: WordMemory,
  start: number,
  count: number,
  to: WordMemory,
  at: number,
): void {
  if (count * 4 > SHORT_COPY_BYTES_MAX) copyIn(from.u8, start * 4, count * 4, to.u8, at * 4);
  else copyShort(from.view, start * 4, (start + count) * 4, to.view, at * 4);
}

/** Zeroes the words `[start, end)`. */
export function clearWords(words: Int32Array, start: number, end: number): void {
  if (end - start > CLEAR_LOOP_WORDS_MAX) words.fill(0, start, end);
  else for (let at = start; at < end; at++) words[at] = 0;
}
