// Sorts what SORT has read, in short steps and without lock: weighs the elements, orders them, and gathers what GET names.
import { parseDouble } from "../../bytes/double_text.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { NOT_SORTABLE, replyTooLarge, sortTooLarge } from "../../protocol/error_replies.ts";
import type { SortRequest } from "./sort_request.ts";
import type { SortSource } from "./sort_reader.ts";
import { SlicedSort } from "./sliced_sort.ts";
import type { ValueLookup } from "./value_lookup.ts";
import { ValueTexts } from "./value_texts.ts";

/** Elements that are looked at in one step: each takes a look-up at most, of about a microsecond. */
const LOOKED_AT_PER_STEP = 256;
/** The offset and the flag that each value takes, even a missing one. */
const BYTES_PER_TEXT = 5;

export class Sorter {
  /** Why there is no result; null: there is one, once `step()` gives true. */
  problem: string | null = null;
  readonly #weights: Float64Array;
  /** What the elements are compared by, if that is text and not they themselves. */
  readonly #texts: ValueTexts | null;
  readonly #sort: SlicedSort | null;
  readonly #values = new ValueTexts();
  /** Elements that were weighed, and places of the result that were filled. */
  #weighed = 0;
  #isInOrder: boolean;
  #gathered: number;

  constructor(
    readonly request: SortRequest,
    readonly source: SortSource,
    readonly lookup: ValueLookup,
    readonly valuesBytesMax: number,
  ) {
    const { elements, isSorted, isAlphabetic, to } = source, { count } = elements;
    const isByValue = request.by !== null && request.isSorted;
    this.#weights = new Float64Array(isSorted && !isAlphabetic ? count : 0);
    this.#texts = isSorted && isAlphabetic && isByValue ? new ValueTexts() : null;
    this.#isInOrder = !isSorted;
    this.#sort = isSorted ? new SlicedSort(count, to, this.#comparison()) : null;
    this.#gathered = source.from;
  }

  #comparison(): (a: number, b: number) => number {
    const { elements, isAlphabetic } = this.source, texts = this.#texts, weights = this.#weights;
    const sign = this.request.isDescending ? -1 : 1;
    if (!isAlphabetic) {
      return (a, b) => {
        const first = weights[a], second = weights[b];
        if (first !== second) return first < second ? -sign : sign;
        return elements.compare(a, b) * sign;
      };
    }
    if (texts === null) return (a, b) => elements.compare(a, b) * sign;
    return (a, b) => {
      const isAbsent = texts.isAbsent(a);
      if (isAbsent || texts.isAbsent(b)) {
        return (Number(texts.isAbsent(b)) - Number(isAbsent)) * sign;
      }
      return texts.compare(a, b) * sign;
    };
  }

  /** Does a part of the work; true: it is done. */
  step(): boolean {
    if (this.problem !== null) return true;
    if (!this.#isInOrder) {
      const needsWeights = this.#weights.length > 0 || this.#texts !== null;
      if (needsWeights && this.#weighed < this.source.elements.count) this.#weigh();
      else this.#isInOrder = this.#sort!.step();
      return false;
    }
    const { request: { gets }, source: { to, elements }, lookup } = this;
    if (gets.length === 0) return true;
    for (let left = LOOKED_AT_PER_STEP; left > 0 && this.#gathered < to; left -= gets.length) {
      const element = this.#elementAt(this.#gathered++);
      for (const pattern of gets) {
        lookup.add(pattern, elements, element, this.#values);
        if (this.#isTooLarge(this.#values)) return true;
      }
    }
    return this.#gathered >= to;
  }

  #isTooLarge({ lengthBytes, count }: ValueTexts): boolean {
    const bytesMax = this.valuesBytesMax;
    if (lengthBytes + count * BYTES_PER_TEXT > bytesMax) this.problem = sortTooLarge(bytesMax);
    return this.problem !== null;
  }

  #elementAt(place: number): number {
    return this.#sort === null ? place : this.#sort.order[place];
  }

  #weigh(): void {
    const { request, source: { elements }, lookup } = this, texts = this.#texts;
    const by = request.isSorted ? request.by : null, values = texts ?? new ValueTexts();
    const end = Math.min(elements.count, this.#weighed + LOOKED_AT_PER_STEP);
    for (let i = this.#weighed; i < end; i++) {
      if (by !== null) lookup.add(by, elements, i, values);
      if (this.#isTooLarge(values)) return;
      if (texts !== null) continue;
      const from = by === null ? elements : values, index = by === null ? i : values.count - 1;
      if (from.isAbsent(index)) continue;
      const weight = parseDouble(from.bytes, from.startOf(index), from.endOf(index));
      if (weight !== weight) this.problem = NOT_SORTABLE;
      this.#weights[i] = weight;
    }
    this.#weighed = end;
  }

  // ---- the result -----------------------------------------------------------------------------------

  /** How many texts the result has. */
  get count(): number {
    const { from, to } = this.source;
    return (to - from) * Math.max(1, this.request.gets.length);
  }

  /** What the texts of the result are in: text `i` of it is number `indexAt(i)` there. */
  get texts(): ValueTexts {
    return this.request.gets.length === 0 ? this.source.elements : this.#values;
  }

  indexAt(i: number): number {
    return this.request.gets.length === 0 ? this.#elementAt(this.source.from + i) : i;
  }

  get lengthBytes(): number {
    const { texts, count } = this;
    if (this.request.gets.length > 0) return texts.lengthBytes;
    let bytes = 0;
    for (let i = 0; i < count; i++) {
      const index = this.indexAt(i);
      bytes += texts.endOf(index) - texts.startOf(index);
    }
    return bytes;
  }

  replyTo(reply: ReplyWriter, bytesMax: number): void {
    const { texts, count } = this;
    if (this.problem !== null) return reply.error(this.problem);
    if (this.lengthBytes > bytesMax) return reply.error(replyTooLarge(bytesMax));
    reply.array(count);
    for (let i = 0; i < count; i++) {
      const index = this.indexAt(i);
      if (texts.isAbsent(index)) reply.nil();
      else reply.bulk(texts.bytes, texts.startOf(index), texts.endOf(index));
    }
  }
}
