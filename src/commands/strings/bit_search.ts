// Bit counting and bit search over string values.
import { KERNEL_BYTES_MIN, kernelsOf } from "../../bytes/bulk_kernels.ts";
import type { StringValue } from "../../store/store.ts";

const PIECE_BYTES = 1_048_576;

/** Counts the set bits in the bit range `[from, to)`. Throws if the value ends before `to`. */
export function countOnes(value: StringValue, from: number, to: number): number {
  let ones = 0;
  forEachPiece(value, from, to, (bytes, start, firstMask, lastMask) => {
    const last = bytes.length - 1;
    if (last === 0) ones += popcount(bytes[0] & firstMask & lastMask);
    else {
      ones += popcount(bytes[0] & firstMask) + popcount(bytes[last] & lastMask);
      ones += popcountBytes(bytes, 1, last);
    }
    return start < to;
  });
  return ones;
}

/** Returns the offset of the first bit in `[from, to)` that equals `wanted`, or −1. */
export function findBit(value: StringValue, wanted: number, from: number, to: number): number {
  // Invert the bytes when looking for a 0, so that the search is always for a set bit.
  const invert = wanted === 1 ? 0 : 0xff;
  let found = -1;
  forEachPiece(value, from, to, (bytes, start, firstMask, lastMask) => {
    const last = bytes.length - 1;
    let i = 0, byte = (bytes[0] ^ invert) & firstMask & (last === 0 ? lastMask : 0xff);
    if (byte === 0 && last > 0) {
      i = runEnd(bytes, 1, last, invert);
      byte = (bytes[i] ^ invert) & (i === last ? lastMask : 0xff);
    }
    if (byte !== 0) found = start + i * 8 + Math.clz32(byte) - 24;
    return byte === 0;
  });
  return found;
}

/**
 * Calls `use` for each contiguous piece of the bit range `[from, to)` until it returns false.
 * `start` is the piece's bit offset. The masks select the bits of its first and last byte that are
 * in range.
 */
function forEachPiece(
  value: StringValue,
  from: number,
  to: number,
  use: (bytes: Uint8Array, start: number, firstMask: number, lastMask: number) => boolean,
): void {
  const end = Math.ceil(to / 8);
  for (let at = Math.floor(from / 8); at < end;) {
    const bytes = value.piece(at, Math.min(PIECE_BYTES, end - at));
    if (bytes.length === 0) {
      throw new RangeError(`bits ${from} to ${to} of ${value.lengthBytes} bytes`);
    }
    const start = at * 8;
    const firstMask = start < from ? 0xff >>> (from - start) : 0xff;
    const excessBits = (at + bytes.length) * 8 - to;
    if (!use(bytes, start, firstMask, excessBits > 0 ? (0xff << excessBits) & 0xff : 0xff)) return;
    at += bytes.length;
  }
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
