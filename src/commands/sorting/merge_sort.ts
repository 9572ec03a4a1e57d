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
 * Sorts the indexes of `keys`, none of which may be NaN, by key and then with `breakTie`. Only the
 * first `wanted` elements of the result are valid.
 */
export function* sortedIndexes(
  keys: Float64Array,
  wanted: number,
  breakTie: Comparison = () => 0,
): Work<Int32Array> {
  const sort = new MergeSort(keys, wanted, breakTie);
  while (!sort.step()) yield null;
  return sort.order;
}

function isAfter(keys: Float64Array, breakTie: Comparison, a: number, b: number): boolean {
  return keys[a] === keys[b] ? breakTie(a, b) > 0 : keys[a] > keys[b];
}

class MergeSort {
  readonly count: number;
  /** Sorted runs of `#width` indexes. Only the first `wanted` of each run are valid. */
  order: Int32Array;
  #merged: Int32Array;
  #inserted = 0;
  #width = RUN_ITEMS;
  /** The start of the two runs being merged, and how many items have been taken from each. */
  #start = 0;
  #leftTaken = 0;
  #rightTaken = 0;

  constructor(readonly keys: Float64Array, readonly wanted: number, readonly breakTie: Comparison) {
    const count = this.count = keys.length;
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
    const { order, keys, breakTie } = this;
    for (let index = this.#inserted; index < end; index++) {
      let at = index;
      for (; at % RUN_ITEMS > 0 && isAfter(keys, breakTie, order[at - 1], index); at--) {
        order[at] = order[at - 1];
      }
      order[at] = index;
    }
    this.#inserted = end;
  }

  /** Merges up to `itemsMax` items of the current two runs, and returns how many. */
  #merge(itemsMax: number): number {
    const { order, count, wanted, keys, breakTie } = this,
      merged = this.#merged,
      start = this.#start;
    const middle = Math.min(start + this.#width, count),
      end = Math.min(middle + this.#width, count);
    const first = start + this.#leftTaken + this.#rightTaken;
    const wantedEnd = Math.min(end, start + wanted),
      stepEnd = Math.min(wantedEnd, first + itemsMax);
    let left = start + this.#leftTaken, right = middle + this.#rightTaken;
    for (let at = first; at < stepEnd; at++) {
      const isRight = left === middle ||
        right < end && isAfter(keys, breakTie, order[left], order[right]);
      merged[at] = isRight ? order[right++] : order[left++];
    }
    const isDone = stepEnd === wantedEnd;
    if (isDone) this.#start = end;
    this.#leftTaken = isDone ? 0 : left - start;
    this.#rightTaken = isDone ? 0 : right - middle;
    return stepEnd - first;
  }
}
