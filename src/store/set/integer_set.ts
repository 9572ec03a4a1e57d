// The integer set: a sorted array of 32-bit or 64-bit integers, like Redis's intset.
//
//   word 0       number of members (16 bits) | number of high words (16): the same, or 0
//   word 1       FLAG_INTEGERS
//   low words    one per member, in ascending order of the members
//   free space
//   high words   in the same order, at the end
//
// High words are added once any member needs more than 32 bits. The layout matches the header,
// slots and heap of a hash segment, so the same code copies both. Lock-free readers may see torn
// words, so counts are clamped to the view.
import { moveWords } from "../../bytes/shared_copy.ts";
import { parseBigInteger, parseInteger, writeInteger } from "../../bytes/number_format.ts";
import { COUNT_MASK, HEADER_WORDS, HEAP_SHIFT } from "../hash/segment.ts";
import { INTEGER_MEMBERS } from "../layout.ts";
import type { Shard } from "../shard.ts";

const FLAG_INTEGERS = 1 << 18;
const HIGH = 2 ** 32;

/** A signed 64-bit integer in two words. */
export class Int64 {
  low = 0;
  high = 0;

  /** Parses `bytes[start..end)`. Returns false unless it is an integer in canonical form. */
  parse(bytes: Uint8Array, start: number, end: number): boolean {
    const small = parseInteger(bytes, start, end);
    if (small === small) {
      this.low = small | 0;
      this.high = Math.floor(small / HIGH);
      return true;
    }
    const large = parseBigInteger(bytes, start, end);
    if (large === null) return false;
    this.low = Number(BigInt.asIntN(32, large));
    this.high = Number(large >> 32n);
    return true;
  }

  /**
   * Writes the integer as text at the start of `bytes` (at least 20 long), and returns the length.
   */
  write(bytes: Uint8Array): number {
    const value = this.high * HIGH + (this.low >>> 0);
    if (Number.isSafeInteger(value)) return writeInteger(bytes, 0, value);
    const text = String((BigInt(this.high) << 32n) | BigInt(this.low >>> 0));
    for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
    return text.length;
  }

  get isWide(): boolean {
    return this.high !== this.low >> 31;
  }
}

/** Returns whether the words at `base` are an integer set and not a hash segment. */
export function isIntegerSet(i32: Int32Array, base: number): boolean {
  return (i32[base + 1] & FLAG_INTEGERS) !== 0;
}

/** Adds the members of a small hash or set to the shard's total, or subtracts them, if they are integers. */
export function countIntegerSet({ i32, counts }: Shard, base: number, sign: 1 | -1): void {
  if (isIntegerSet(i32, base)) counts[INTEGER_MEMBERS] += sign * (i32[base] & COUNT_MASK);
}

export function clearIntegers(i32: Int32Array, base: number): void {
  i32[base] = 0;
  i32[base + 1] = FLAG_INTEGERS;
}

/** Returns the number of members, clamped to `capacity`. */
export function countIntegers(i32: Int32Array, base: number, capacity: number): number {
  return Math.min(i32[base] & COUNT_MASK, capacity);
}

/** Returns whether the members have high words. */
export function isWide(i32: Int32Array, base: number): boolean {
  return i32[base] >>> HEAP_SHIFT !== 0;
}

export function wordsFor(count: number, isWide: boolean): number {
  return HEADER_WORDS + (isWide ? count * 2 : count);
}

export function readInteger(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  number: Int64,
): void {
  const low = i32[base + HEADER_WORDS + index], count = countIntegers(i32, base, capacity);
  number.low = low;
  number.high = isWide(i32, base) ? i32[base + capacity - count + index] : low >> 31;
}

/** Returns the index of an integer, or −1 − its insertion point if it is missing. */
export function findInteger(
  i32: Int32Array,
  base: number,
  capacity: number,
  { low, high }: Int64,
): number {
  const count = countIntegers(i32, base, capacity), hasHigh = isWide(i32, base);
  const lows = base + HEADER_WORDS, highs = base + capacity - count, unsigned = low >>> 0;
  let from = 0, to = count;
  while (from < to) {
    const middle = (from + to) >>> 1, seen = i32[lows + middle];
    const seenHigh = hasHigh ? i32[highs + middle] : seen >> 31;
    if (seenHigh === high && seen === low) return middle;
    if (seenHigh < high || (seenHigh === high && seen >>> 0 < unsigned)) from = middle + 1;
    else to = middle;
  }
  return -1 - from;
}

/** Adds a high word for each member. The set must have space for them. */
export function widen(i32: Int32Array, base: number, capacity: number): void {
  const count = i32[base] & COUNT_MASK, highs = base + capacity - count;
  for (let i = 0; i < count; i++) i32[highs + i] = i32[base + HEADER_WORDS + i] >> 31;
  i32[base] = count | (count << HEAP_SHIFT);
}

/**
 * Inserts an integer at `index`. The set must have space. If `hasHigh`, its high word is stored
 * too, and all other members must already have one.
 */
export function insertInteger(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  { low, high }: Int64,
  hasHigh: boolean,
): void {
  const count = i32[base] & COUNT_MASK, at = base + HEADER_WORDS + index;
  moveWords(i32, at + 1, at, base + HEADER_WORDS + count);
  i32[at] = low;
  if (hasHigh) {
    const highs = base + capacity - count;
    moveWords(i32, highs - 1, highs, highs + index);
    i32[highs - 1 + index] = high;
  }
  i32[base] = (count + 1) | (hasHigh ? (count + 1) << HEAP_SHIFT : 0);
}

export function removeInteger(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
): void {
  const count = i32[base] & COUNT_MASK,
    at = base + HEADER_WORDS + index,
    hasHigh = isWide(i32, base);
  moveWords(i32, at, at + 1, base + HEADER_WORDS + count);
  if (hasHigh) {
    const highs = base + capacity - count;
    moveWords(i32, highs + 1, highs, highs + index);
  }
  i32[base] = (count - 1) | (hasHigh ? (count - 1) << HEAP_SHIFT : 0);
}

/** Copies the set to `to`, which must have enough capacity. */
export function copyIntegers(
  i32: Int32Array,
  base: number,
  capacity: number,
  to: number,
  toCapacity: number,
): void {
  const header = i32[base], high = header >>> HEAP_SHIFT, end = base + capacity;
  moveWords(i32, to, base, base + HEADER_WORDS + (header & COUNT_MASK));
  moveWords(i32, to + toCapacity - high, end - high, end);
}
