// The order of a packed row's fields while a write changes it. It is used like `time_draft.ts`.
import { copyExactly } from "../../bytes/short_copy.ts";
import type { Shard } from "../shard.ts";
import { NAMES_MAX } from "./name_list.ts";
import { FLAG_ORDER, hasFieldAt, shiftRow, widthOf } from "./packed_row.ts";
import { elementBytesFor, orderBytesOf, orderEndOf, readOrder, RUN } from "./row_order.ts";

/** A shorter run is no smaller than its positions. */
const RUN_MIN = 3;

export class OrderDraft {
  count = 0;
  /** The fields' positions in insertion order. `plan()` drops any repetition of one. */
  readonly positions: Uint16Array = new Uint16Array(2 * NAMES_MAX);
  /** Set by `plan()`: the row's width, a hash of the positions, and the size of their encoding. */
  width = 0;
  hash = 0;
  bytes = 0;
  /** The positions that have a field hold `#stamp`. */
  readonly #stamps = new Float64Array(NAMES_MAX + 1);
  #stamp = 0;
  readonly #encoded = new DataView(new ArrayBuffer(2 * NAMES_MAX + 4));

  load(shard: Shard, ref: number, base: number): void {
    this.count = readOrder(shard, ref, base, this.positions);
  }

  add(index: number): void {
    this.positions[this.count] = index;
    this.count++;
  }

  remove(index: number): void {
    const { positions } = this;
    let kept = 0;
    for (let i = 0; i < this.count; i++) {
      positions[kept] = positions[i];
      if (positions[i] !== index) kept++;
    }
    this.count = kept;
  }

  /** Encodes the order, and returns its size. That is 0 if the schema has the same order. */
  plan(): number {
    const { positions } = this;
    const stamps = this.#stamps;
    const stamp = this.#stamp + 1;
    let count = 0;
    let width = 0;
    let hash = 0;
    let isAscending = true;
    for (let i = 0; i < this.count; i++) {
      const index = positions[i];
      if (stamps[index] === stamp) continue;
      stamps[index] = stamp;
      positions[count] = index;
      count++;
      hash = hashWith(hash, index);
      if (index < width) isAscending = false;
      else width = index + 1;
    }
    this.#stamp = stamp;
    this.count = count;
    this.width = width;
    this.hash = hash;
    this.bytes = isAscending ? 0 : this.#encode();
    return this.bytes;
  }

  /**
   * The fast path of `add()` and `plan()` for one absent field of the loaded row, which keeps the stored
   * elements. Returns false and changes nothing if the field could join or split a run.
   */
  planAddition(shard: Shard, ref: number, base: number, index: number): boolean {
    const { positions, count } = this;
    const width = widthOf(shard.i32, base);
    const storedBytes = orderBytesOf(shard, ref, base);
    if (storedBytes === 0 || index >= width || elementBytesFor(width) > 1) return false;
    let before = index - 1;
    while (before >= 0 && !hasFieldAt(shard, base, before)) before--;
    let after = index + 1;
    while (!hasFieldAt(shard, base, after)) after++;
    let hash = 0;
    for (let i = 0; i < count; i++) {
      if (positions[i] === before && (i + 1 === count || positions[i + 1] === after)) return false;
      hash = hashWith(hash, positions[i]);
    }
    const start = orderEndOf(shard, ref, base) - storedBytes;
    copyExactly(shard.view, start, storedBytes - 1, this.#encoded, 0);
    this.#encoded.setUint8(storedBytes - 1, index);
    this.#encoded.setUint8(storedBytes, storedBytes);
    this.add(index);
    this.width = width;
    this.hash = hashWith(hash, index);
    this.bytes = storedBytes + 1;
    return true;
  }

  /** Adds the planned order to a row that has none, and has space for it. */
  append(shard: Shard, ref: number, base: number): void {
    if (this.bytes === 0) return;
    const start = orderEndOf(shard, ref, base);
    shiftRow(shard, ref, base, start, this.bytes);
    copyExactly(this.#encoded, 0, this.bytes, shard.view, start);
    shard.i32[base + 1] |= FLAG_ORDER;
  }

  /** In a narrow row, each element overwrites the high byte of the one before. */
  #encode(): number {
    const { positions, count } = this;
    const encoded = this.#encoded;
    const step = elementBytesFor(this.width);
    let at = 0;
    for (let first = 0; first < count;) {
      let end = first + 1;
      while (end < count && this.#isNext(positions[end - 1], positions[end])) end++;
      encoded.setUint16(at, positions[first], true);
      at += step;
      if (end - first < RUN_MIN) first++;
      else {
        encoded.setUint16(at, RUN, true);
        encoded.setUint16(at + step, end - first - 1, true);
        at += 2 * step;
        first = end;
      }
    }
    encoded.setUint16(at, at >> step - 1, true);
    return at + step;
  }

  /** Returns whether `index` is the row's next field after `previous` in the schema. */
  #isNext(previous: number, index: number): boolean {
    let next = previous + 1;
    // The stamp is tested first, because the comparison is unpredictable in a random order.
    while (this.#stamps[next] !== this.#stamp && next < index) next++;
    return next === index;
  }
}

function hashWith(hash: number, index: number): number {
  return Math.imul(hash, 1021) + index + 1 | 0;
}

/** Removes a row's order. */
export function cutOrder(shard: Shard, ref: number, base: number): void {
  shiftRow(shard, ref, base, orderEndOf(shard, ref, base), -orderBytesOf(shard, ref, base));
  shard.i32[base + 1] &= ~FLAG_ORDER;
}
