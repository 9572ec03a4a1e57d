// Freeing and measuring a value's memory, for every form in which it can be stored.
import { CLASS_UNITS, classOfUnits } from "./arena.ts";
import { countCompressed } from "../string/compressed.ts";
import { countOnDisk } from "../string/disk_reference.ts";
import * as L from "../layout.ts";
import { dropBlock } from "./page.ts";
import {
  blockPageOf,
  deadlineBytesOf,
  hasDiskReference,
  hasExpiry,
  inlineBytesOf,
  isBlock,
  isCompressed,
  keyBytesOf,
  mayHaveParts,
  recordUnits,
  valueBytesOf,
} from "../record.ts";
import { dequeueLazyFree, queuedTypeOf } from "./lazy_free.ts";
import type { Shard } from "../shard.ts";
import { VALUE_TYPES, valueTypeOf } from "../value_types.ts";
import { freePart } from "./part.ts";

/**
 * Frees what a value stores outside its record, before the record is freed. Requires the write
 * lock.
 */
export function dropOutside(shard: Shard, ref: number): void {
  if (hasDiskReference(shard, ref)) countOnDisk(shard, ref, -1);
  if (mayHaveParts(shard, ref)) dropParts(shard, ref);
  else if (isBlock(shard, ref)) dropBlock(shard, blockPageOf(shard, ref));
  else if (isCompressed(shard, ref)) countCompressed(shard, ref, -1);
}

function dropParts(shard: Shard, ref: number): void {
  const { words } = shard, first = words[L.LAZY_FREE_HEAD];
  valueTypeOf(shard, ref).dropParts(shard, ref);
  if (words[L.LAZY_FREE_HEAD] === first) return;
  if (first === 0) shard.counts[L.LAZY_VALUES_FREED] = shard.counts[L.LAZY_VALUES];
  shard.counts[L.LAZY_VALUES]++;
}

/** Lazily frees about `partsMax` parts, and returns how many. Requires the write lock. */
export function lazyFreeStep(shard: Shard, partsMax: number): number {
  const { words } = shard;
  let freed = 0;
  while (words[L.LAZY_FREE_HEAD] !== 0 && freed < partsMax) {
    const part = words[L.LAZY_FREE_HEAD], type = VALUE_TYPES[queuedTypeOf(shard, part)];
    freed += type.freeDescendants(shard, part, partsMax - freed);
    if (freed >= partsMax || words[L.LAZY_FREE_HEAD] !== part) continue;
    dequeueLazyFree(shard);
    freePart(shard, part);
    freed++;
  }
  if (freed > 0) words[L.COMPACTION_DUE] = 1;
  return freed;
}

/** Returns a key's memory in the arena: its slot, and its parts or block. Safe without a lock. */
export function entryBytes(shard: Shard, ref: number): number {
  const inlineBytes = Math.min(inlineBytesOf(shard, ref), L.INLINE_VALUE_BYTES_MAX);
  const restBytes = deadlineBytesOf(shard, ref) + inlineBytes;
  const units = recordUnits(keyBytesOf(shard, ref), restBytes, hasExpiry(shard, ref));
  const recordBytes = CLASS_UNITS[classOfUnits(units)] * 8;
  if (isBlock(shard, ref)) {
    return recordBytes + Math.ceil(valueBytesOf(shard, ref) / L.PAGE_BYTES) * L.PAGE_BYTES;
  }
  if (!mayHaveParts(shard, ref)) return recordBytes;
  return recordBytes + valueTypeOf(shard, ref).partBytes(shard, ref);
}
