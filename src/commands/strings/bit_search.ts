// Bit counting and bit search over string values.
import { KERNEL_BYTES_MIN, kernelsOf } from "../../bytes/bulk_kernels.ts";
import {
  byteAt,
  locatorOf,
  type PieceLocator,
  type PiecewiseBytes,
} from "../../bytes/piecewise_bytes.ts";

/** Counts the set bits in the bit range `[from, to)`. Throws if the value ends earlier. */
export function countOnes(bytes: PiecewiseBytes, from: number, to: number): number {
  if (from >= to) return 0;
  const value = locatorOf(bytes), first = Math.floor(from / 8), end = Math.ceil(to / 8);
  let ones = 0 - popcount(byteAt(value, first) & ~maskFrom(from));
  for (let at = first; at < end;) {
    const count = seek(value, at, end);
    ones += popcountBytes(value.memory, value.start, value.start + count);
    at += count;
  }
  return (to & 7) === 0 ? ones : ones - popcount(byteAt(value, end - 1) & maskFrom(to));
}

/** Returns the offset of the first bit in `[from, to)` that equals `wanted`, or −1. */
export function findBit(bytes: PiecewiseBytes, wanted: number, from: number, to: number): number {
  if (from >= to) return -1;
  const value = locatorOf(bytes);
  // Invert the bytes when looking for a 0, so that the search is always for a set bit.
  const invert = wanted === 1 ? 0 : 0xff, end = Math.ceil(to / 8);
  let at = Math.floor(from / 8);
  seek(value, at, at + 1);
  let byte = (value.memory[value.start] ^ invert) & maskFrom(from);
  while (byte === 0 && ++at < end) {
    const count = seek(value, at, end), { memory, start } = value;
    const index = runEnd(memory, start, start + count - 1, invert);
    byte = memory[index] ^ invert;
    at += index - start;
  }
  const found = at * 8 + Math.clz32(byte) - 24;
  return found < to ? found : -1;
}

/** Returns the mask of the bit at `offset` and the later bits of its byte. */
function maskFrom(offset: number): number {
  return 0xff >>> (offset & 7);
}

/** Locates the first piece of the bytes `[at, end)`, and returns its length. */
function seek(value: PieceLocator, at: number, end: number): number {
  const count = value.seek(at, end - at);
  if (count <= 0) throw new RangeError(`Cannot scan bits: the value ends at byte ${at} of ${end}`);
  return count;
}

/** Returns the index of the first byte in `[from, to)` that is not `same` (0 or 255), or `to`. */
function runEnd(bytes: Uint8Array, from: number, to: number, same: number): number {
  let at = from;
  if (to - from >= KERNEL_BYTES_MIN) {
    const { buffer, byteOffset } = bytes;
    while (((byteOffset + at) & 7) !== 0) if (bytes[at++] !== same) return at - 1;
    const kernels = kernelsOf(buffer);
    if (kernels !== null) at += kernels.runLength(byteOffset + at, (to - at) & ~63, same);
    else {
      const longs = new BigInt64Array(buffer, byteOffset + at, (to - at) >> 3);
      at += countEqualLongs(longs, same === 0 ? 0n : -1n) * 8;
    }
  }
  while (
    at + 4 <= to &&
    (bytes[at] ^ same | bytes[at + 1] ^ same | bytes[at + 2] ^ same | bytes[at + 3] ^ same) === 0
  ) at += 4;
  while (at < to && bytes[at] === same) at++;
  return at;
}

/**
 * Counts the leading 8-byte words that equal `same`, and rounds the count down to a multiple of 8.
 * V8 allocates no BigInt here, so this takes a third of the time of a loop over 4-byte words.
 */
function countEqualLongs(longs: BigInt64Array, same: bigint): number {
  const end = longs.length - 7;
  let i = 0;
  while (
    i < end && longs[i] === same && longs[i + 1] === same && longs[i + 2] === same &&
    longs[i + 3] === same && longs[i + 4] === same && longs[i + 5] === same &&
    longs[i + 6] === same && longs[i + 7] === same
  ) i += 8;
  return i;
}

function popcount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x55555555);
  const fours = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((fours + (fours >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

/** Counts the set bits in `bytes[from..to)`. */
function popcountBytes(bytes: Uint8Array, from: number, to: number): number {
  const kernels = to - from < KERNEL_BYTES_MIN ? null : kernelsOf(bytes.buffer);
  const count = kernels === null ? 0 : (to - from) & ~31;
  let ones = kernels?.countOnes(bytes.byteOffset + from, count) ?? 0, at = from + count;
  for (; at + 4 <= to; at += 4) {
    ones += popcount(bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16 | bytes[at + 3] << 24);
  }
  while (at < to) ones += popcount(bytes[at++]);
  return ones;
}
