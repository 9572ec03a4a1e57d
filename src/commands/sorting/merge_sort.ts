// A stable merge sort of indexes that yields between short steps.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import type { Work } from "../../runtime/pacing.ts";

/** The number of items sorted, or merged, in one step. Either takes a fraction of a millisecond. */
const RUN_ITEMS = 512;
const MERGED_PER_STEP = 4096;

/**
 * Sorts the indexes 0 to `count` − 1 with `compareItems`. Only the first `wanted` elements of the
 * result are valid.
 */
export function* sortedIndexes(
  count: number,
  wanted: number,
  compareItems: (a: number, b: number) => number,
): Work<Int32Array> {
  const compare = (a: number, b: number) => compareItems(a, b) || a - b;
  let from = pooledWords(count);
  for (let start = 0; start < count; start += RUN_ITEMS) {
    const run = from.subarray(start, start + RUN_ITEMS);
    for (let i = 0; i < run.length; i++) run[i] = start + i;
    run.sort(compare);
    if (count <= RUN_ITEMS) return from;
    yield null;
  }
  let into = pooledWords(count);
  for (let width = RUN_ITEMS; width < count; width *= 2, [from, into] = [into, from]) {
    // Only the first `wanted` items of each run matter.
    const usedPerRun = Math.min(width, wanted);
    for (let start = 0; start < count; start += 2 * width) {
      let left = start, right = Math.min(start + width, count), at = start;
      const leftEnd = Math.min(left + usedPerRun, count),
        rightEnd = Math.min(right + usedPerRun, count);
      const end = start + Math.min(wanted, leftEnd - left + rightEnd - right);
      for (; at < end; yield null) {
        for (const stepEnd = Math.min(end, at + MERGED_PER_STEP); at < stepEnd; at++) {
          const isLeft = right === rightEnd ||
            left < leftEnd && compare(from[left], from[right]) < 0;
          into[at] = isLeft ? from[left++] : from[right++];
        }
      }
    }
  }
  return from;
}
