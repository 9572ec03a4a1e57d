// The expiry times of a packed row while a write changes them. The write loads or clears the draft,
// sets times, plans the result, and then replaces the row's times. The caller holds the write lock.
import { SHARED_NAME_BYTES } from "../layout.ts";
import type { Shard } from "../shard.ts";
import { NAMES_MAX } from "./name_list.ts";
import { SEGMENT_TTL_BYTES } from "./packed_row.ts";
import * as T from "./row_times.ts";

/** A time must be below this to fit in its bytes. */
const TIME_LIMIT_MS = 2 ** (8 * T.TIME_BYTES);

const stored = new T.RowTimes();

export class TimeDraft {
  /** The number of fields with a TTL. */
  ttlCount = 0;
  /** The counts that `plan()` has arrived at. */
  #counts = 0;
  /** The codes from `#span` on are undefined. */
  #span = 0;
  readonly #codes = new Uint8Array(NAMES_MAX);
  /** By code: a time, and the number of fields that have it. Unused times stay until `plan()`. */
  #timeCount = 0;
  readonly #times = new Float64Array(T.TIMES_MAX + 1);
  readonly #fieldCounts = new Uint16Array(T.TIMES_MAX + 1);
  readonly #newCodes = new Uint8Array(T.TIMES_MAX + 1);

  clear(): void {
    this.ttlCount = 0;
    this.#span = 0;
    this.#timeCount = 0;
  }

  load(shard: Shard, ref: number, base: number): void {
    const { timeCount, ttlCount, span } = stored.open(shard, ref, base);
    const fieldCounts = this.#fieldCounts;
    this.ttlCount = ttlCount;
    this.#span = span;
    this.#timeCount = timeCount;
    for (let code = 1; code <= timeCount; code++) {
      this.#times[code] = stored.timeOf(shard.view, code);
      fieldCounts[code] = 0;
    }
    for (let index = 0; index < span; index++) {
      const code = stored.codeAt(shard.u8, index);
      this.#codes[index] = code;
      if (code !== 0) fieldCounts[code]++;
    }
  }

  /** Returns the expiry time of the field at a position, or 0. */
  at(index: number): number {
    return index < this.#span ? this.#times[this.#codes[index]] : 0;
  }

  /** Sets a field's time, or 0 for none. Returns false and changes nothing if a row cannot hold it. */
  set(index: number, expiresAtMs: number): boolean {
    const codes = this.#codes;
    const code = expiresAtMs === 0 ? 0 : this.#codeFor(Math.floor(expiresAtMs));
    if (code < 0) return false;
    if (index >= this.#span) {
      if (code === 0) return true;
      for (let at = this.#span; at <= index; at++) codes[at] = 0;
      this.#span = index + 1;
    }
    this.#count(codes[index], -1);
    this.#count(code, 1);
    codes[index] = code;
    return true;
  }

  /** Drops the unused times and codes. Returns the size of the rest in a row. */
  plan(): number {
    const codes = this.#codes;
    const newCodes = this.#newCodes;
    let span = this.ttlCount === 0 ? 0 : this.#span;
    while (span > 0 && codes[span - 1] === 0) span--;
    let timeCount = 0;
    for (let code = 1; code <= this.#timeCount; code++) {
      if (this.#fieldCounts[code] === 0) continue;
      timeCount++;
      newCodes[code] = timeCount;
      this.#times[timeCount] = this.#times[code];
      this.#fieldCounts[timeCount] = this.#fieldCounts[code];
    }
    if (timeCount < this.#timeCount) {
      for (let index = 0; index < span; index++) codes[index] = newCodes[codes[index]];
    }
    this.#span = span;
    this.#timeCount = timeCount;
    this.#counts = T.countsFor(timeCount, this.ttlCount, span);
    return T.timeBytesIn(this.#counts);
  }

  /** Appends the planned times to a row that has none, and has space for them. */
  append(shard: Shard, ref: number, base: number): void {
    if (this.ttlCount === 0) return;
    const { i32, u8, view } = shard;
    const bits = T.codeBitsFor(this.#timeCount);
    let at = T.endOf(i32, ref, base);
    for (let index = 0; index < this.#span; at++) {
      let byte = 0;
      for (let shift = 0; shift < 8 && index < this.#span; shift += bits) {
        byte |= this.#codes[index] << shift;
        index++;
      }
      u8[at] = byte;
    }
    for (let code = 1; code <= this.#timeCount; code++) {
      T.writeTime(view, at, this.#times[code]);
      at += T.TIME_BYTES;
    }
    view.setInt32(at, this.#counts, true);
    i32[ref * 2 + 1] = at + T.COUNTS_BYTES - base * 4;
    i32[base + 1] |= T.FLAG_TTLS;
    shard.counts[SHARED_NAME_BYTES] += this.ttlCount * SEGMENT_TTL_BYTES;
  }

  /** Returns the code of a time, which it adds if necessary, or −1 beyond a limit. */
  #codeFor(timeMs: number): number {
    let unused = 0;
    for (let code = this.#timeCount; code > 0; code--) {
      if (this.#times[code] === timeMs) return code;
      if (this.#fieldCounts[code] === 0) unused = code;
    }
    if (timeMs >= TIME_LIMIT_MS || unused === 0 && this.#timeCount === T.TIMES_MAX) return -1;
    if (unused === 0) {
      this.#timeCount++;
      unused = this.#timeCount;
      this.#fieldCounts[unused] = 0;
    }
    this.#times[unused] = timeMs;
    return unused;
  }

  #count(code: number, sign: 1 | -1): void {
    if (code === 0) return;
    this.#fieldCounts[code] += sign;
    this.ttlCount += sign;
  }
}

/** Removes the times from the end of a row. */
export function cutTimes(shard: Shard, ref: number, base: number): void {
  const counts = T.countsOf(shard, ref, base);
  shard.i32[ref * 2 + 1] -= T.timeBytesIn(counts);
  shard.i32[base + 1] &= ~T.FLAG_TTLS;
  shard.counts[SHARED_NAME_BYTES] -= T.ttlCountIn(counts) * SEGMENT_TTL_BYTES;
}
