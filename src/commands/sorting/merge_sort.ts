// A stable merge sort of indexes that yields between short steps.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import type { Work } from "../../runtime/pacing.ts";

/** The length of the runs that are sorted by insertion. */
const RUN_ITEMS = 8;
/** The number of items sorted, or merged, in one step. Either takes a fraction of a millisecond. */
const INSERTED_PER_STEP = 1024;
const MERGED_PER_STEP = 2048;

type Comparison = (a: number, b: number) => number;

/**
 * Sorts the indexes 0 to `count` − 1 with `compare`. Only the first `wanted` elements of the
 * result are valid.
 */
export function* sortedIndexes(
  count: number,
  wanted: number,
  compare: Comparison,
): Work<Int32Array> {
  const sort = new MergeSort(count, wanted, compare);
  while (!sort.step()) yield null;
  return sort.order;
}

class MergeSort {
  /** Sorted runs of `#width` indexes. Only the first `wanted` of each run are valid. */
  order: Int32Array;
  #merged: Int32Array;
  #inserted = 0;
  #width = RUN_ITEMS;
  /** The start of the two runs being merged, and how many items have been taken from each. */
  #start = 0;
  #leftTaken = 0;
  #rightTaken = 0;

  constructor(readonly count: number, readonly wanted: number, readonly compare: Comparison) {
    this.order = pooledWords(count);
    this.#merged = count > RUN_ITEMS ? pooledWords(count) : this.order;
  }

  /** Returns true when the sort is complete. */
  step(): boolean {
    const { count } = this;
    this.#insertUpTo(Math.min(count, this.#inserted + INSERTED_PER_STEP));
    if (this.#inserted < count) return false;
    for (let budget = MERGED_PER_STEP; this.#width < count;) {
      if (budget === 0) return false;
      budget -= this.#merge(budget);
      if (this.#start < count) continue;
      const { order } = this;
      this.order = this.#merged;
      this.#merged = order;
      this.#start = 0;
      this.#width *= 2;
    }
    return true;
  }

  #insertUpTo(end: number): void {
    const { order, compare } = this;
    for (let index = this.#inserted; index < end; index++) {
      let at = index;
      for (; at % RUN_ITEMS > 0 && compare(order[at - 1], index) > 0; at--) {
        order[at] = order[at - 1];
      }
      order[at] = index;
    }
    this.#inserted = end;
  }

  /** Merges up to `itemsMax` items of the current two runs, and returns how many. */
  #merge(itemsMax: number): number {
    const { order, count, wanted, compare } = this, merged = this.#merged, start = this.#start;
    const middle = Math.min(start + this.#width, count),
      end = Math.min(middle + this.#width, count);
    const first = start + this.#leftTaken + this.#rightTaken;
    const wantedEnd = Math.min(end, start + wanted),
      stepEnd = Math.min(wantedEnd, first + itemsMax);
    let left = start + this.#leftTaken, right = middle + this.#rightTaken;
    for (let at = first; at < stepEnd; at++) {
      const isRight = left === middle || right < end && compare(order[left], order[right]) > 0;
      merged[at] = isRight ? order[right++] : order[left++];
    }
    const isDone = stepEnd === wantedEnd;
    if (isDone) this.#start = end;
    this.#leftTaken = isDone ? 0 : left - start;
    this.#rightTaken = isDone ? 0 : right - middle;
    return stepEnd - first;
  }
}
