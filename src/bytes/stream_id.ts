// Stream entry IDs and their text form. An ID is a 64-bit time in ms and a 64-bit sequence number,
// held in four 32-bit words.
import { parseInteger } from "./number_format.ts";

const WORD_RANGE = 2 ** 32;
const WORD_MAX = WORD_RANGE - 1;
/** If the high word is below this, the 64-bit value is exact as a double. */
const EXACT_HIGH_WORD_LIMIT = 2 ** 21;
/** A decimal integer of up to this many digits is exact as a double. */
const EXACT_DIGITS_MAX = 15;
const UINT64_MAX = 2n ** 64n - 1n;
const MINUS = 45;
const PLUS = 43;

/** A mutable stream ID. Each of its words is from 0 to 2^32 − 1. */
export class StreamId {
  // The words are stored as int32. V8 would allocate a heap number for each unsigned field.
  msHighBits = 0;
  msLowBits = 0;
  seqHighBits = 0;
  seqLowBits = 0;

  get msHigh(): number {
    return this.msHighBits >>> 0;
  }

  get msLow(): number {
    return this.msLowBits >>> 0;
  }

  get seqHigh(): number {
    return this.seqHighBits >>> 0;
  }

  get seqLow(): number {
    return this.seqLowBits >>> 0;
  }

  /** Sets the words, which may be signed or unsigned. */
  set(msHigh: number, msLow: number, seqHigh: number, seqLow: number): this {
    this.msHighBits = msHigh | 0;
    this.msLowBits = msLow | 0;
    this.seqHighBits = seqHigh | 0;
    this.seqLowBits = seqLow | 0;
    return this;
  }

  copy(of: StreamId): this {
    return this.set(of.msHighBits, of.msLowBits, of.seqHighBits, of.seqLowBits);
  }

  clone(): StreamId {
    return new StreamId().copy(this);
  }

  /** Sets the first ID of millisecond `ms`, which must be below 2^53. */
  setMs(ms: number): this {
    const high = Math.floor(ms / WORD_RANGE);
    return this.set(high, ms - high * WORD_RANGE, 0, 0);
  }

  setMin(): this {
    return this.set(0, 0, 0, 0);
  }

  setMax(): this {
    return this.set(WORD_MAX, WORD_MAX, WORD_MAX, WORD_MAX);
  }

  /** Sets the last ID of the same millisecond. */
  setLastOfMs(): this {
    this.seqHighBits = this.seqLowBits = WORD_MAX | 0;
    return this;
  }

  get isZero(): boolean {
    return (this.msHigh | this.msLow | this.seqHigh | this.seqLow) === 0;
  }

  /** Returns a negative number, 0 or a positive number if this ID is less, equal or greater. */
  compare(other: StreamId): number {
    return compareWords(this.msHighBits, other.msHighBits) ||
      compareWords(this.msLowBits, other.msLowBits) ||
      compareWords(this.seqHighBits, other.seqHighBits) ||
      compareWords(this.seqLowBits, other.seqLowBits);
  }

  /** Advances to the next ID. Returns false, leaving it unchanged, at the maximum. */
  increment(): boolean {
    if (this.incrementSeq()) return true;
    if (this.msLow === WORD_MAX && this.msHigh === WORD_MAX) return false;
    this.set(this.msHigh + (this.msLow === WORD_MAX ? 1 : 0), this.msLow + 1, 0, 0);
    return true;
  }

  /**
   * Advances to the next ID of the same millisecond. Returns false, leaving it unchanged, if there
   * is none.
   */
  incrementSeq(): boolean {
    const { seqHigh, seqLow } = this;
    if (seqLow === WORD_MAX && seqHigh === WORD_MAX) return false;
    this.set(this.msHigh, this.msLow, seqHigh + (seqLow === WORD_MAX ? 1 : 0), seqLow + 1);
    return true;
  }

  /** Steps back to the previous ID. Returns false, leaving it unchanged, at 0-0. */
  decrement(): boolean {
    if (this.isZero) return false;
    const { msHigh, msLow, seqHigh, seqLow } = this;
    if (seqLow > 0) this.set(msHigh, msLow, seqHigh, seqLow - 1);
    else if (seqHigh > 0) this.set(msHigh, msLow, seqHigh - 1, WORD_MAX);
    else this.set(msHigh - (msLow === 0 ? 1 : 0), msLow - 1, WORD_MAX, WORD_MAX);
    return true;
  }

  /** For example `1526919030474-55`. */
  get text(): string {
    return `${uint64Text(this.msHigh, this.msLow)}-${uint64Text(this.seqHigh, this.seqLow)}`;
  }
}

/** Compares two int32 values as unsigned. Returns −1, 0 or 1. */
export function compareWords(a: number, b: number): number {
  return a === b ? 0 : a >>> 0 < b >>> 0 ? -1 : 1;
}

/** The maximum length of an ID's text. */
export const ID_BYTES_MAX = 41;

/** The text of the last timestamp written, cached because consecutive entries often share it. */
const time = new Uint8Array(ID_BYTES_MAX);
let timeHigh = -1, timeLow = -1, timeBytes = 0;

/** Writes an ID's text at `at`, and returns the offset after it. Faster than encoding a string. */
export function writeStreamId(id: StreamId, into: Uint8Array, at: number): number {
  if (id.msLow !== timeLow || id.msHigh !== timeHigh) {
    timeHigh = id.msHigh;
    timeLow = id.msLow;
    timeBytes = writeUint64(timeHigh, timeLow, time, 0);
  }
  for (let i = 0; i < timeBytes; i++) into[at++] = time[i];
  into[at++] = MINUS;
  return writeUint64(id.seqHigh, id.seqLow, into, at);
}

function writeUint64(high: number, low: number, into: Uint8Array, at: number): number {
  if (high >= EXACT_HIGH_WORD_LIMIT) {
    for (const digit of uint64Text(high, low)) into[at++] = digit.charCodeAt(0);
    return at;
  }
  const number = high * WORD_RANGE + low;
  if (number < 10) {
    into[at] = 48 + number;
    return at + 1;
  }
  // Split into two parts, because 32-bit division is faster.
  let upper = Math.floor(number / PART_RANGE), lower = number - upper * PART_RANGE, digits = 1;
  for (let end = 10; end <= number; end *= 10) digits++;
  const last = at + digits;
  let position = last - 1;
  for (; position >= at && position > last - 1 - PART_DIGITS; position--) {
    const rest = (lower / 10) | 0;
    into[position] = 48 + lower - rest * 10;
    lower = rest;
  }
  for (; position >= at; position--) {
    const rest = Math.floor(upper / 10);
    into[position] = 48 + upper - rest * 10;
    upper = rest;
  }
  return last;
}

const PART_DIGITS = 8;
const PART_RANGE = 10 ** PART_DIGITS;

function uint64Text(high: number, low: number): string {
  if (high < EXACT_HIGH_WORD_LIMIT) return String(high * WORD_RANGE + low);
  return String(BigInt(high) * BigInt(WORD_RANGE) + BigInt(low));
}

/** The result of `readStreamId()` for an ID without a sequence number. */
export const WITHOUT_SEQ = 1;
/** The result of `readStreamId()` for an ID whose sequence number is `*`. */
export const ANY_SEQ = 2;

/**
 * Parses the ID `bytes[start..end)`. Returns 0 if it is invalid, WITHOUT_SEQ for `5`, ANY_SEQ for
 * `5-*`, and −1 for a complete ID. An unspecified sequence number is set to 0.
 */
export function readStreamId(into: StreamId, bytes: Uint8Array, start: number, end: number) {
  let dash = start;
  while (dash < end && bytes[dash] !== MINUS) dash++;
  if (!readUint64(bytes, start, dash)) return 0;
  into.set(high, low, 0, 0);
  if (dash === end) return WITHOUT_SEQ;
  if (dash + 2 === end && bytes[dash + 1] === 42) return ANY_SEQ;
  if (!readUint64(bytes, dash + 1, end)) return 0;
  into.set(into.msHigh, into.msLow, high, low);
  return -1;
}

/**
 * The fast path of `readStreamId()` for a complete ID with up to 15 and 9 digits, which it reads in
 * one pass. Returns false for any other text.
 */
export function readShortStreamId(
  into: StreamId,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  let at = start;
  let ms = 0;
  for (; at < end; at++) {
    const digit = bytes[at] - 48;
    if (digit < 0 || digit > 9) break;
    ms = ms * 10 + digit;
  }
  if (at === start || at - start > EXACT_DIGITS_MAX) return false;
  if (end - at < 2 || end - at > 10 || bytes[at] !== MINUS) return false;
  let seq = 0;
  for (at++; at < end; at++) {
    const digit = bytes[at] - 48;
    if (digit < 0 || digit > 9) return false;
    seq = seq * 10 + digit;
  }
  into.set(ms / WORD_RANGE, ms, 0, seq);
  return true;
}

/** The result of `readUint64()`. */
let high = 0, low = 0;

/**
 * Parses a uint64 into `high` and `low`. As in Redis, leading blanks, `+` and zeros are allowed.
 */
function readUint64(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start <= EXACT_DIGITS_MAX) {
    const number = parseInteger(bytes, start, end);
    if (number >= 0) {
      high = number / WORD_RANGE | 0;
      low = number | 0;
      return true;
    }
  }
  while (start < end && (bytes[start] === 32 || bytes[start] >= 9 && bytes[start] <= 13)) start++;
  if (bytes[start] === PLUS && end > start) start++;
  let digits = "";
  for (let at = start; at < end; at++) {
    if (bytes[at] < 48 || bytes[at] > 57) return false;
    digits += String.fromCharCode(bytes[at]);
  }
  const number = digits === "" ? -1n : BigInt(digits);
  if (number < 0n || number > UINT64_MAX) return false;
  high = Number(number >> 32n);
  low = Number(number & 0xffffffffn);
  return true;
}
