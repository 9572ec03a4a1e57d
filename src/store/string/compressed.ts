// The stored form of compressed strings.
//
// The record's value is one word with the plain length in bytes, followed by the codec's output.
// Only memory holds this form; the WAL and clients see the plain value. Reads may run without the
// lock, so lengths are clamped to the view, and the caller validates the seqlock.
import * as L from "../layout.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";

/** Returns the uncompressed length. Never negative, even if torn. */
export function plainBytesOf(shard: Shard, ref: number): number {
  return shard.i32[valueStartOf(shard, ref) >>> 2] & 0x7fffffff;
}

/** Returns a copy of the stored form: the plain length and the compressed bytes. */
export function storedCopy(shard: Shard, ref: number): Uint8Array<ArrayBuffer> {
  const count = Math.min(valueBytesOf(shard, ref), L.INLINE_VALUE_BYTES_MAX);
  const words = new Int32Array((count + 3) >>> 2);
  copyWords(shard, valueStartOf(shard, ref), words, 0, words.length);
  return new Uint8Array(words.buffer, 0, count);
}

/**
 * Copies `count` words out of the arena. This is three times as fast as `slice()` or `set()`, which
 * copy shared memory byte by byte.
 */
function copyWords(shard: Shard, start: number, into: Int32Array, at: number, count: number): void {
  const i32 = shard.i32;
  for (let from = start >>> 2, end = at + count; at < end; at++) into[at] = i32[from++];
}

/** Returns whether the stored form equals `bytes`, whose offset must be a multiple of 4. */
export function storedEquals(shard: Shard, ref: number, bytes: Uint8Array): boolean {
  const count = bytes.length;
  if (valueBytesOf(shard, ref) !== count) return false;
  const start = valueStartOf(shard, ref), words = count >>> 2;
  const expected = new Int32Array(bytes.buffer, bytes.byteOffset, words), i32 = shard.i32;
  for (let i = 0, at = start >>> 2; i < words; i++, at++) if (expected[i] !== i32[at]) return false;
  for (let i = words * 4; i < count; i++) if (bytes[i] !== shard.u8[start + i]) return false;
  return true;
}

/** Adds (1) or removes (−1) a compressed value in the shard's count and saved bytes. */
export function countCompressed(shard: Shard, ref: number, count: 1 | -1): void {
  const savedUnits = (plainBytesOf(shard, ref) - valueBytesOf(shard, ref)) >> 3;
  shard.words[L.COMPRESSED] += count;
  shard.words[L.COMPRESSED_UNITS] += count * savedUnits;
}
