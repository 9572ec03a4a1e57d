// A packed row that is open for writing: its size, its limits, and the moves of its record and its
// bytes. The caller holds the shard's write lock.
import { ROW_VALUE_BYTES_MAX, TYPED_ROW } from "../../bytes/row_cells.ts";
import { reallocateRecord, replaceRecord } from "../entries.ts";
import { countOf } from "../hash/segment.ts";
import { copyWords } from "../memory/word_ranges.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as R from "./packed_row.ts";
import { orderBytesOf } from "./row_order.ts";
import { countsOf, timeBytesIn } from "./row_times.ts";

export class RowRecord {
  shard!: Shard;
  /** The record, which a write may move, and the word at which its row starts. */
  ref = 0;
  base = 0;
  keyHash = 0;
  #slot = 0;

  /** `slot` is the row's index slot, or 0 if it is not linked. */
  open(shard: Shard, ref: number, slot: number, keyHash: number): void {
    this.shard = shard;
    this.ref = ref;
    this.base = valueStartOf(shard, ref) >>> 2;
    this.keyHash = keyHash;
    this.#slot = slot;
  }

  get schema(): number {
    return R.schemaOf(this.shard, this.base);
  }

  get count(): number {
    return countOf(this.shard.i32, this.base);
  }

  get width(): number {
    return R.widthOf(this.shard.i32, this.base);
  }

  get bytes(): number {
    return valueBytesOf(this.shard, this.ref);
  }

  get lengthsStart(): number {
    return this.base * 4 + R.HEADER_BYTES;
  }

  get firstMark(): number {
    return R.firstMarkOf(this.shard.i32, this.base);
  }

  /** Whether the row's cells mean the same in a typed row. */
  get mayBeTyped(): boolean {
    if (this.firstMark === TYPED_ROW) return true;
    for (let index = this.width - 1; index >= 0; index--) {
      const cell = R.lengthAt(this.shard.u8, this.base, index);
      if (cell >= TYPED_ROW && cell !== R.ABSENT) return false;
    }
    return true;
  }

  get valueBytes(): number {
    return this.bytes - R.HEADER_BYTES - this.width - this.orderBytes - this.timeBytes;
  }

  get orderBytes(): number {
    return orderBytesOf(this.shard, this.ref, this.base);
  }

  get timeBytes(): number {
    return timeBytesIn(countsOf(this.shard, this.ref, this.base));
  }

  /** Returns whether the row may have `growth` more bytes of values. */
  fits(growth: number): boolean {
    return this.valueBytes + growth <= ROW_VALUE_BYTES_MAX;
  }

  hasSpace(growth: number): boolean {
    return growth <= R.freeBytesOf(this.shard, this.ref, this.base);
  }

  /** Makes the slot large enough for `growth` more bytes. Returns false if out of memory. */
  reserve(growth: number): boolean {
    if (this.hasSpace(growth)) return true;
    const created = reallocateRecord(this.shard, this.ref, 0, this.bytes + growth);
    if (created !== 0) this.moveTo(created);
    return created !== 0;
  }

  /** Moves the row into an unlinked record with the same key. */
  moveTo(created: number): void {
    const { shard, bytes } = this;
    copyWords(
      shard.home,
      this.base,
      bytes + 3 >>> 2,
      shard.home,
      valueStartOf(shard, created) >>> 2,
    );
    shard.i32[created * 2 + 1] = bytes;
    this.replace(created);
  }

  /** Replaces the record with `created`, which has the same fields. Returns false if that is 0. */
  replace(created: number): boolean {
    if (created === 0) return false;
    replaceRecord(this.shard, this.#slot, this.ref, created);
    this.ref = created;
    this.base = valueStartOf(this.shard, created) >>> 2;
    return true;
  }

  /** Appends absent names up to `width`, and counts `added` more fields, which the caller writes. */
  widen(schema: number, width: number, added: number): void {
    const { shard, lengthsStart } = this;
    const end = lengthsStart + this.width;
    this.shift(end, lengthsStart + width - end);
    for (let at = end; at < lengthsStart + width; at++) shard.u8[at] = R.ABSENT;
    R.rewriteHeader(shard, this.ref, schema, this.count + added, width);
  }

  shift(start: number, distance: number): void {
    R.shiftRow(this.shard, this.ref, this.base, start, distance);
  }
}
