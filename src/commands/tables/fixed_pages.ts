// Finds the rows of some keys in pages of a file that are in memory, and gathers them. It works in
// groups of rows, with one pass for each cache line of a row, so that their misses overlap.
import {
  ABSENT,
  findRow,
  FIRST_END,
  type PageScheme,
  type RowShape,
} from "../../table_format/page_format.ts";
import { NONE } from "../../table_format/row_layout.ts";
import type { WordViews } from "../../table_format/word_buffer.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import { type KeyWords, STEP_BYTES, STEP_ROWS_MAX } from "./key_words.ts";

const GROUP_ROWS = 64;
const LINE_WORDS = 16;
/** A bin of rows up to this length is requested whole. */
const SHORT_ROW_WORDS = 24;

/** The result of `gatherFixed()` if a page is malformed. */
export const MALFORMED_PAGE = -1;

/** Where the caller has found each key's page: the index of its memory, its first word and its length. */
export const pageOwners: Int32Array = new Int32Array(STEP_ROWS_MAX);
export const pageStarts: Int32Array = new Int32Array(STEP_ROWS_MAX);
export const pageWords: Int32Array = new Int32Array(STEP_ROWS_MAX);

/** For each row of a group: its memory, and its bin or later its cells. A start of 0 is a missing row. */
const owners = new Int32Array(GROUP_ROWS);
const starts = new Int32Array(GROUP_ROWS);
const ends = new Int32Array(GROUP_ROWS);
/** It keeps the compiler from dropping the loads that only fetch cache lines. */
const touched = new Int32Array(1);

type Memories = readonly WordViews[];

/** Gathers the rows of the first `total` keys, or of fewer if they are long. Returns their number. */
export function gatherFixed(
  memories: Memories,
  scheme: PageScheme,
  shape: RowShape,
  keys: KeyWords,
  total: number,
  rows: GatheredRows,
): number {
  const { rowWords, cellWords } = shape;
  const isShort = rowWords === 0 ? cellWords < 4 * LINE_WORDS : rowWords <= SHORT_ROW_WORDS;
  const hasTail = rows.plan.tailEndWord !== NONE;
  let first = 0;
  while (first < total && rows.heapBytes < STEP_BYTES) {
    const count = Math.min(GROUP_ROWS, total - first);
    touchEnds(memories, scheme, keys, first, count);
    if (!findBins(memories, scheme, keys, first, count)) return MALFORMED_PAGE;
    touchBins(memories, count, isShort || rowWords === 0 ? LINE_WORDS : rowWords);
    if (!findRows(memories, shape, keys, first, count)) return MALFORMED_PAGE;
    if (!isShort) touchCells(memories, rows.plan.touchedWords, count);
    rows.copyCells(first, count, { memories, owners, starts });
    for (let i = 0; i < count && rows.heapBytes < STEP_BYTES; i++) {
      if (starts[i] === 0) rows.setMissing(first);
      else if (hasTail && !rows.copyTail(first, memories[owners[i]], starts[i], ends[i])) {
        return MALFORMED_PAGE;
      }
      first++;
    }
  }
  return first;
}

function touchEnds(
  memories: Memories,
  { binMask }: PageScheme,
  { places }: KeyWords,
  first: number,
  count: number,
): void {
  let sum = 0;
  for (let row = first; row < first + count; row++) {
    const { i32 } = memories[pageOwners[row]];
    const end = pageStarts[row] + FIRST_END + (places[row] & binMask) | 0;
    sum ^= i32[end] ^ i32[end - 1 | 0];
  }
  touched[0] = sum;
}

/** Returns false if a bin is not within its page. */
function findBins(
  memories: Memories,
  scheme: PageScheme,
  { places }: KeyWords,
  first: number,
  count: number,
): boolean {
  const { binMask, headerWords } = scheme;
  for (let i = 0; i < count; i++) {
    const row = first + i | 0;
    const { i32 } = memories[pageOwners[row]];
    const page = pageStarts[row];
    const bin = places[row] & binMask;
    const start = scheme.binStart(i32, page, bin);
    const end = i32[page + FIRST_END + bin | 0];
    if (!(start >= headerWords && start <= end && end < pageWords[row])) return false;
    owners[i] = pageOwners[row];
    starts[i] = page + start;
    ends[i] = page + end;
  }
  return true;
}

/** Requests the lines of a bin of short rows, or the first keys of a bin of long ones. */
function touchBins(memories: Memories, count: number, step: number): void {
  let sum = 0;
  for (let i = 0; i < count; i++) {
    const { i32 } = memories[owners[i]];
    const at = starts[i];
    const last = ends[i] - 1 | 0;
    sum ^= i32[at] ^ i32[least(at + step | 0, last)] ^ i32[least(at + 2 * step | 0, last)] ^
      i32[least(at + 3 * step | 0, last)];
  }
  touched[0] = sum;
}

/** Returns the smaller of two offsets, without a branch that the processor could not predict. */
function least(a: number, b: number): number {
  return b + (a - b & a - b >> 31) | 0;
}

/** Narrows each bin to its row's cells. Returns false if a bin is malformed. */
function findRows(
  memories: Memories,
  shape: RowShape,
  keys: KeyWords,
  first: number,
  count: number,
): boolean {
  const { rowWords, headWords } = shape;
  for (let i = 0; i < count; i++) {
    const { i32 } = memories[owners[i]];
    const keyStart = keys.starts[first + i];
    const keyEnd = keys.starts[first + i + 1];
    const at = findRow(shape, i32, starts[i], ends[i], keys.words.i32, keyStart, keyEnd);
    if (at < ABSENT) return false;
    starts[i] = at === ABSENT ? 0 : at + headWords + keyEnd - keyStart;
    if (at !== ABSENT) ends[i] = at + (rowWords || i32[at]);
  }
  return true;
}

/** Requests the selected words of long rows. */
function touchCells(memories: Memories, words: Int32Array, count: number): void {
  let sum = 0;
  for (let i = 0; i < count; i++) {
    const { i32 } = memories[owners[i]];
    const start = starts[i];
    // A load beyond the memory would make the optimized code slower for good.
    const last = ends[i] - 1 | 0;
    for (let j = 0; j < words.length; j++) sum ^= i32[least(start + words[j] | 0, last)];
  }
  touched[0] = sum;
}
