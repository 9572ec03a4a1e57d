// Sorts the copied elements of one SORT command, as work that yields between steps. It looks up their
// weights, sorts them, and looks up the values that GET names.
import { pooledFloats } from "../../bytes/pooled_arrays.ts";
import { parseDouble } from "../../bytes/double_text.ts";
import { SORTED_BYTES_MAX, SORTED_VALUES_BYTES_MIN } from "../../limits.ts";
import { DISK_UNAVAILABLE, NOT_SORTABLE, sortTooLarge } from "../../protocol/error_replies.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { CommandContext } from "../context/context.ts";
import { LookupSample } from "../context/lookup_sample.ts";
import type { KeyPattern } from "./key_pattern.ts";
import { sortedIndexes } from "./merge_sort.ts";
import type { SortSource } from "./sort_reader.ts";
import type { SortRequest } from "./sort_request.ts";
import { ValueLookup } from "./value_lookup.ts";
import { ValueTexts } from "./value_texts.ts";

/** The number of lookups between yields. Each takes about a microsecond. */
const LOOKUPS_PER_STEP = 256;
/** The memory overhead of each value, even a missing one, for its offset and its absent flag. */
const BYTES_PER_TEXT = 9;

/** The result of a sort. Its item `i` is at index `indexAt(i)` of `texts`. */
export interface Sorted {
  readonly count: number;
  readonly texts: ValueTexts;
  readonly indexAt: (i: number) => number;
}

export class SortJob {
  readonly lookup: ValueLookup;
  readonly #valuesBytesMax: number;

  constructor(c: CommandContext, readonly request: SortRequest) {
    const { maxmemoryBytes } = c.services.settings;
    this.#valuesBytesMax = Math.min(
      SORTED_BYTES_MAX,
      Math.max(SORTED_VALUES_BYTES_MIN, maxmemoryBytes),
    );
    this.lookup = new ValueLookup(
      c.store,
      c.session.database,
      c.nowMs,
      c.readClock,
      c.services.diskReader,
      new LookupSample(c),
    );
  }

  /** Returns the result, or an error reply. If a pattern names keys, all shards must stay locked. */
  *run(source: SortSource): Work<Sorted | string> {
    const result = yield* this.#sort(source);
    return this.lookup.hasDiskStalled ? DISK_UNAVAILABLE : result;
  }

  *#sort(source: SortSource): Work<Sorted | string> {
    const { elements, from, to, isAlphabetic } = source, { gets, isDescending } = this.request;
    let indexAt = (i: number) => from + i;
    if (source.isSorted) {
      const by = this.request.isSorted ? this.request.by : null, { count } = elements;
      // Equal weights are ordered by the bytes of these texts.
      const texts = by !== null && isAlphabetic
        ? yield* this.#lookUp([by], elements, count, (i) => i)
        : elements;
      if (texts === null) return sortTooLarge(this.#valuesBytesMax);
      const weights = pooledFloats(count), sign = isDescending ? -1 : 1;
      for (let start = 0; start < count; start += LOOKUPS_PER_STEP) {
        if (start > 0) yield null;
        const end = Math.min(count, start + LOOKUPS_PER_STEP);
        const isValid = by === null || isAlphabetic
          ? readWeights(texts, isAlphabetic, sign, weights, start, end)
          : this.#lookUpWeights(by, elements, sign, weights, start, end);
        if (!isValid) return NOT_SORTABLE;
      }
      const order = yield* sortedIndexes(weights, to, (a, b) => sign * texts.compareBytes(a, b));
      indexAt = (i) => order[from + i];
    }
    if (gets.length === 0) {
      return { count: to - from, texts: elements, indexAt };
    }
    const texts = yield* this.#lookUp(gets, elements, to - from, indexAt);
    return texts === null
      ? sortTooLarge(this.#valuesBytesMax)
      : { count: texts.count, texts, indexAt: (i) => i };
  }

  /**
   * Returns the value of each pattern for each of `count` elements, or null if they are too large.
   */
  *#lookUp(
    patterns: readonly KeyPattern[],
    elements: ValueTexts,
    count: number,
    indexAt: (i: number) => number,
  ): Work<ValueTexts | null> {
    const texts = new ValueTexts();
    for (let i = 0; i < count; i++) {
      for (const pattern of patterns) {
        this.lookup.add(pattern, elements, indexAt(i), texts);
        if (texts.lengthBytes + texts.count * BYTES_PER_TEXT > this.#valuesBytesMax) return null;
        if (texts.count % LOOKUPS_PER_STEP === 0) yield null;
      }
    }
    return texts;
  }

  /** Like `readWeights()`, for the numbers that `by` refers to. A missing one counts as 0. */
  #lookUpWeights(
    by: KeyPattern,
    elements: ValueTexts,
    sign: number,
    weights: Float64Array,
    start: number,
    end: number,
  ): boolean {
    const values = new ValueTexts();
    for (let i = start; i < end; i++) {
      values.clear();
      this.lookup.add(by, elements, i, values);
      if (!values.isAbsent(0)) weights[i] = sign * numberAt(values, 0);
      if (Number.isNaN(weights[i])) return false;
    }
    return true;
  }
}

/** Sets the weights `[start, end)`, multiplied by `sign`. Returns false at an invalid number. */
function readWeights(
  texts: ValueTexts,
  isAlphabetic: boolean,
  sign: number,
  weights: Float64Array,
  start: number,
  end: number,
): boolean {
  for (let i = start; i < end; i++) {
    weights[i] = sign * (isAlphabetic ? texts.prefixOf(i) : numberAt(texts, i));
    if (Number.isNaN(weights[i])) return false;
  }
  return true;
}

function numberAt(texts: ValueTexts, index: number): number {
  return parseDouble(texts.bytes, texts.startOf(index), texts.endOf(index));
}

/** Returns the total length of the result's items. */
export function lengthBytesOf({ count, texts, indexAt }: Sorted): number {
  if (count === texts.count) return texts.lengthBytes;
  let bytes = 0;
  for (let i = 0; i < count; i++) bytes += texts.endOf(indexAt(i)) - texts.startOf(indexAt(i));
  return bytes;
}
