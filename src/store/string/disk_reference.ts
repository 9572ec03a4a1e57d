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

import { VALUE_BYTES_BOUND } from "../../config/flags.ts";
import * as L from "../layout.ts";
import { keyBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";

export const DISK_REFERENCE_BYTES = 24;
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

/** Reads the disk reference from a record. Without the lock the result may be torn. */
export function referenceOf(shard: Shard, ref: number): DiskReference {
  const { view } = shard, at = valueStartOf(shard, ref);
  return {
    lengthBytes: view.getInt32(at, true),
    checksum: view.getInt32(at + 4, true),
    position: view.getFloat64(at + 8, true),
    runId: view.getFloat64(at + 16, true),
  };
}

export function positionOf(shard: Shard, ref: number): number {
  return shard.view.getFloat64(valueStartOf(shard, ref) + 8, true);
}

export function writeReference(shard: Shard, ref: number, reference: DiskReference): void {
  const { view } = shard, at = valueStartOf(shard, ref);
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
  shard.i32[ref * 2] |= L.FLAG_ENCODED | L.FLAG_ON_DISK;
  countOnDisk(shard, ref, 1);
}

/** Adds (1) or removes (−1) a reference in the shard's counts. */
export function countOnDisk(shard: Shard, ref: number, count: 1 | -1): void {
  const { words, i32 } = shard;
  words[L.DISK_VALUES] += count;
  words[L.DISK_VALUE_KIB] += count * Math.ceil(i32[valueStartOf(shard, ref) >>> 2] / 1024);
  words[L.DISK_KEY_UNITS] += count * (KEY_OVERHEAD_UNITS + (keyBytesOf(shard, ref) >>> 3));
}
