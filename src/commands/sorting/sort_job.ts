// One SORT command as work that yields between steps. It copies the elements, looks up their
// weights, sorts them, and looks up the values that GET names.
import { pooledFloats } from "../../bytes/pooled_arrays.ts";
import { parseDouble } from "../../bytes/double_text.ts";
import { SORTED_BYTES_MAX, SORTED_VALUES_BYTES_MIN } from "../../limits.ts";
import { NOT_SORTABLE, sortTooLarge } from "../../protocol/error_replies.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { CommandContext } from "../context/context.ts";
import type { KeyPattern } from "./key_pattern.ts";
import { sortedIndexes } from "./merge_sort.ts";
import { SortReader, type SortSource } from "./sort_reader.ts";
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

type Comparison = (a: number, b: number) => number;

export class SortJob {
  /** The result or an error reply, once `work` has ended. */
  result: Sorted | string = "";
  readonly work: WaitingWork = this.#run();
  readonly reader: SortReader;
  readonly lookup: ValueLookup;
  readonly #valuesBytesMax: number;

  /** Prepares the sort. If `mayWait` is false, values in the disk cache count as missing. */
  constructor(c: CommandContext, readonly request: SortRequest, mayWait = true) {
    const { maxmemoryBytes } = c.services.settings;
    this.#valuesBytesMax = Math.min(
      SORTED_BYTES_MAX,
      Math.max(SORTED_VALUES_BYTES_MIN, maxmemoryBytes),
    );
    this.reader = new SortReader(c, request);
    this.lookup = new ValueLookup(
      c.store,
      c.session.database,
      c.nowMs,
      c.readClock,
      mayWait && !c.isInTransaction ? c.services.diskReader ?? null : null,
    );
  }

  *#run(): WaitingWork {
    const source = yield* this.reader.read();
    this.result = typeof source === "string" ? source : yield* this.#sort(source);
  }

  *#sort(source: SortSource): WaitingWork<Sorted | string> {
    const { elements, from, to } = source, { gets, isDescending } = this.request;
    let indexAt = (i: number) => from + i;
    if (source.isSorted) {
      const by = this.request.isSorted ? this.request.by : null;
      const compare = yield* source.isAlphabetic
        ? this.#byText(elements, by)
        : this.#byNumber(elements, by);
      if (typeof compare === "string") return compare;
      const order = yield* sortedIndexes(
        elements.count,
        to,
        isDescending ? (a, b) => compare(b, a) : compare,
      );
      indexAt = (i) => order[from + i];
    }
    if (gets.length === 0) return { count: to - from, texts: elements, indexAt };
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
  ): WaitingWork<ValueTexts | null> {
    const texts = new ValueTexts();
    for (let i = 0; i < count; i++) {
      for (const pattern of patterns) {
        this.lookup.add(pattern, elements, indexAt(i), texts);
        if (this.lookup.isOnDisk) yield* this.lookup.addFromDisk(texts);
        if (texts.lengthBytes + texts.count * BYTES_PER_TEXT > this.#valuesBytesMax) return null;
        if (texts.count % LOOKUPS_PER_STEP === 0) yield null;
      }
    }
    return texts;
  }

  /** Returns the comparison for ALPHA, or an error reply. A missing value sorts first. */
  *#byText(elements: ValueTexts, by: KeyPattern | null): WaitingWork<Comparison | string> {
    if (by === null) return (a, b) => elements.compareBytes(a, b);
    const texts = yield* this.#lookUp([by], elements, elements.count, (i) => i);
    if (texts === null) return sortTooLarge(this.#valuesBytesMax);
    return (a, b) =>
      Number(texts.isAbsent(b)) - Number(texts.isAbsent(a)) || texts.compareBytes(a, b);
  }

  /**
   * Returns the numeric comparison, or an error reply. A missing value counts as 0. Equal weights
   * are ordered by the elements' bytes.
   */
  *#byNumber(elements: ValueTexts, by: KeyPattern | null): WaitingWork<Comparison | string> {
    const weights = pooledFloats(elements.count),
      values = by === null ? elements : new ValueTexts();
    for (let i = 0; i < elements.count; i++) {
      if (by !== null) {
        values.clear();
        this.lookup.add(by, elements, i, values);
        if (this.lookup.isOnDisk) yield* this.lookup.addFromDisk(values);
      }
      const at = by === null ? i : 0;
      if (!values.isAbsent(at)) {
        weights[i] = parseDouble(values.bytes, values.startOf(at), values.endOf(at));
      }
      if (Number.isNaN(weights[i])) return NOT_SORTABLE;
      if ((i + 1) % LOOKUPS_PER_STEP === 0) yield null;
    }
    return (a, b) =>
      weights[a] === weights[b] ? elements.compareBytes(a, b) : weights[a] < weights[b] ? -1 : 1;
  }
}

/** Returns the total length of the result's items. */
export function lengthBytesOf({ count, texts, indexAt }: Sorted): number {
  let bytes = 0;
  for (let i = 0; i < count; i++) bytes += texts.endOf(indexAt(i)) - texts.startOf(indexAt(i));
  return bytes;
}
