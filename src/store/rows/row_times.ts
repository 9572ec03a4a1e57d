// The expiry times of a packed row's fields. With FLAG_TTLS, they are the last part of its record:
//
//   codes    1, 2, 4 or 8 bits for each of the first `span` positions: 0, or the number of a time
//   times    the distinct times, in six bytes each
//   counts   times (8 bits) | fields with a TTL (10) | span (10)
//
// One TTL on 50 fields takes 17 bytes. The part is found from the record's end, and does not depend
// on the row's width, so other writes only move it. `time_draft.ts` writes it.
//
// Reading is safe without a lock: a torn part starts within the row, and is shorter than 3 KiB.
import { TIMES_MAX } from "../../bytes/row_cells.ts";
import { INLINE_VALUE_BYTES_MAX } from "../layout.ts";
import type { Shard } from "../shard.ts";

export { TIMES_MAX };

export const FLAG_TTLS = 1 << 20;
export const TIME_BYTES = 6;
export const COUNTS_BYTES = 4;
const TTL_COUNT_SHIFT = 8;
const SPAN_SHIFT = 18;
const COUNT_MASK = 0x3ff;
const HIGH = 2 ** 32;

/** Returns the byte offset after the row at word `base`. */
export function endOf(i32: Int32Array, ref: number, base: number): number {
  return base * 4 + Math.min(i32[ref * 2 + 1] & 0x7fffffff, INLINE_VALUE_BYTES_MAX);
}

/** Returns a row's counts, which are 0 if it has no TTLs. */
export function countsOf({ i32, view }: Shard, ref: number, base: number): number {
  if ((i32[base + 1] & FLAG_TTLS) === 0) return 0;
  return view.getInt32(endOf(i32, ref, base) - COUNTS_BYTES, true);
}

export function countsFor(timeCount: number, ttlCount: number, span: number): number {
  return timeCount | ttlCount << TTL_COUNT_SHIFT | span << SPAN_SHIFT;
}

export function ttlCountIn(counts: number): number {
  return counts >>> TTL_COUNT_SHIFT & COUNT_MASK;
}

/** Returns the size of the whole part. */
export function timeBytesIn(counts: number): number {
  const timeCount = counts & TIMES_MAX;
  if (timeCount === 0) return 0;
  const span = counts >>> SPAN_SHIFT & COUNT_MASK;
  return (span * codeBitsFor(timeCount) + 7 >> 3) + timeCount * TIME_BYTES + COUNTS_BYTES;
}

export function codeBitsFor(timeCount: number): number {
  if (timeCount < 4) return timeCount < 2 ? 1 : 2;
  return timeCount < 16 ? 4 : 8;
}

export function writeTime(view: DataView, at: number, timeMs: number): void {
  view.setUint32(at, timeMs >>> 0, true);
  view.setUint16(at + 4, timeMs / HIGH, true);
}

/** Reads the times of one row in place. */
export class RowTimes {
  timeCount = 0;
  ttlCount = 0;
  span = 0;
  #codeBits = 1;
  #codesStart = 0;
  #timesStart = 0;

  open(shard: Shard, ref: number, base: number): this {
    const counts = countsOf(shard, ref, base);
    this.timeCount = counts & TIMES_MAX;
    this.ttlCount = ttlCountIn(counts);
    this.span = counts >>> SPAN_SHIFT & COUNT_MASK;
    this.#codeBits = codeBitsFor(this.timeCount);
    this.#codesStart = Math.max(base * 4, endOf(shard.i32, ref, base) - timeBytesIn(counts));
    this.#timesStart = this.#codesStart + (this.span * this.#codeBits + 7 >> 3);
    return this;
  }

  /** Returns the expiry time of the field at a position, or 0. */
  at({ u8, view }: Shard, index: number): number {
    const code = this.codeAt(u8, index);
    return code === 0 ? 0 : this.timeOf(view, code);
  }

  /** Returns the earliest expiry time, or 0 for none. */
  earliestMs({ view }: Shard): number {
    let earliestMs = 0;
    for (let code = 1; code <= this.timeCount; code++) {
      const timeMs = this.timeOf(view, code);
      if (code === 1 || timeMs < earliestMs) earliestMs = timeMs;
    }
    return earliestMs;
  }

  codeAt(u8: Uint8Array, index: number): number {
    if (index >= this.span) return 0;
    const bit = index * this.#codeBits;
    return u8[this.#codesStart + (bit >> 3)] >> (bit & 7) & (1 << this.#codeBits) - 1;
  }

  timeOf(view: DataView, code: number): number {
    const at = this.#timesStart + (code - 1) * TIME_BYTES;
    return view.getUint32(at, true) + view.getUint16(at + 4, true) * HIGH;
  }
}
