// The stored form of a string whose value is in the disk cache, and the changes to and from it.
//
// The key and its deadlines stay in the record. Its value is a reference, in little-endian order:
//
//   0    int32     the length of the value, where a compressed string has its plain length
//   4    int32     the CRC-32 of the value
//   8    float64   the position in the disk cache
//   16   float64   the random ID of the server run that wrote it
//
// The record has FLAG_ENCODED too, so code that is unaware of the disk fails to decompress the
// reference and never sends these bytes. The WAL and snapshots store the same 24 bytes.
//
// A value that has returned to memory unchanged is backed: its reference follows it in the record,
// and the WAL and snapshots still hold only the reference.
//
// Positions are multiples of 8. In memory, the remainder counts the value's recent reads.

import { VALUE_BYTES_BOUND } from "../../config/flags.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { inlineBytesOf, isBacked, keyBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";

export const { DISK_REFERENCE_BYTES } = L;
const READS_MAX = 7;
/**
 * The memory of a key whose value is on disk, without its name, in 8-byte units. It covers the
 * header, the reference, the expiry time and the index entry.
 */
const KEY_OVERHEAD_UNITS = 8;

export interface DiskReference {
  readonly lengthBytes: number;
  readonly checksum: number;
  readonly position: number;
  readonly runId: number;
}

/** Returns the arena offset of a record's reference. It is within the view even if torn. */
function startOf(shard: Shard, ref: number): number {
  const inlineBytes = Math.min(inlineBytesOf(shard, ref), L.INLINE_VALUE_BYTES_MAX);
  return valueStartOf(shard, ref) + Math.max(0, inlineBytes - DISK_REFERENCE_BYTES);
}

/** Reads the disk reference from a record. Without the lock the result may be torn. */
export function referenceOf(shard: Shard, ref: number): DiskReference {
  const { view } = shard, at = startOf(shard, ref);
  return {
    lengthBytes: view.getInt32(at, true),
    checksum: view.getInt32(at + 4, true),
    position: positionOf(shard, ref),
    runId: view.getFloat64(at + 16, true),
  };
}

export function positionOf(shard: Shard, ref: number): number {
  return Math.floor(shard.view.getFloat64(startOf(shard, ref) + 8, true) / 8) * 8;
}

export function readsOf(shard: Shard, ref: number): number {
  return shard.view.getFloat64(startOf(shard, ref) + 8, true) % 8;
}

export function setReads(shard: Shard, ref: number, reads: number): void {
  shard.view.setFloat64(
    startOf(shard, ref) + 8,
    positionOf(shard, ref) + Math.min(reads, READS_MAX),
    true,
  );
}

export function writeReference(
  shard: Shard,
  ref: number,
  reference: DiskReference,
  reads: number,
): void {
  encode(shard.view, startOf(shard, ref), reference);
  setReads(shard, ref, reads);
}

const storedWords = new Int32Array(DISK_REFERENCE_BYTES / 4),
  storedView = new DataView(storedWords.buffer);

/** Returns a record's reference as files store it, in a buffer that the next call overwrites. */
export function storedReference(shard: Shard, ref: number): Int32Array {
  encode(storedView, 0, referenceOf(shard, ref));
  return storedWords;
}

function encode(view: DataView, at: number, reference: DiskReference): void {
  view.setInt32(at, reference.lengthBytes, true);
  view.setInt32(at + 4, reference.checksum, true);
  view.setFloat64(at + 8, reference.position, true);
  view.setFloat64(at + 16, reference.runId, true);
}

/** Whether these bytes from a file are a reference that can be read. */
export function isReference(view: DataView, start: number, end: number): boolean {
  if (end - start !== DISK_REFERENCE_BYTES) return false;
  const lengthBytes = view.getInt32(start, true), position = view.getFloat64(start + 8, true);
  return lengthBytes > 0 && lengthBytes <= VALUE_BYTES_BOUND && Number.isSafeInteger(position) &&
    position >= 0 && !Number.isNaN(view.getFloat64(start + 16, true));
}

export function isSameReference(a: DiskReference, b: DiskReference): boolean {
  return a.position === b.position && a.runId === b.runId && a.lengthBytes === b.lengthBytes &&
    a.checksum === b.checksum;
}

/**
 * Marks a string's record as being on disk. Its value must already hold the bytes of a disk
 * reference. Requires the write lock.
 */
export function markOnDisk(shard: Shard, ref: number): void {
  assertWriteLocked(shard);
  shard.i32[ref * 2] |= L.FLAG_ENCODED | L.FLAG_ON_DISK;
  countOnDisk(shard, ref, 1);
}

/** Adds (1) or removes (−1) a reference in the shard's counts. */
export function countOnDisk(shard: Shard, ref: number, count: 1 | -1): void {
  const { words, view } = shard;
  const bytes = words[L.DISK_VALUE_REST] + count * view.getInt32(startOf(shard, ref), true);
  words[L.DISK_VALUE_KIB] += bytes >> 10;
  words[L.DISK_VALUE_REST] = bytes & 1023;
  if (isBacked(shard, ref)) return;
  words[L.DISK_VALUES] += count;
  words[L.DISK_KEY_UNITS] += count * (KEY_OVERHEAD_UNITS + (keyBytesOf(shard, ref) >>> 3));
}
