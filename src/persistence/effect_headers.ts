// The start of an effect on a collection: the database, key and expiry time, read from its record
// in the store.
import { record, type Shard } from "../store/store.ts";
import type { KeyBytes } from "../wal/effects.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES } from "../wal/record.ts";

/** Returns the record's key, which is valid while its shard is locked. */
export function keyOfRecord(shard: Shard, ref: number): KeyBytes {
  const start = record.keyStartOf(shard, ref);
  const end = start + record.keyBytesOf(shard, ref);
  return { database: record.databaseOf(shard, ref), view: shard.view, start, end };
}

/** Starts a put of the collection. Returns the offset for `endPut()`. */
export function openPut(writer: EffectWriter, shard: Shard, ref: number, type: number): number {
  const keyBytes = record.keyBytesOf(shard, ref);
  writer.reserve(EFFECT_OVERHEAD_BYTES + keyBytes);
  return writer.putElements(
    record.databaseOf(shard, ref),
    shard.i32,
    record.keyStartOf(shard, ref) >>> 2,
    keyBytes,
    type,
    record.expiresAtMsOf(shard, ref),
  );
}

/** Starts a merge effect for part of the collection. Returns the offset for `endList()`. */
export function openMerge(writer: EffectWriter, shard: Shard, ref: number, kind: number): number {
  const keyBytes = record.keyBytesOf(shard, ref);
  writer.reserve(EFFECT_OVERHEAD_BYTES + keyBytes);
  return writer.openList(
    kind,
    record.databaseOf(shard, ref),
    shard.i32,
    record.keyStartOf(shard, ref) >>> 2,
    keyBytes,
    record.expiresAtMsOf(shard, ref),
  );
}
