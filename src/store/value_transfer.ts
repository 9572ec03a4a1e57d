// Gives a large value to another key without copying it, for RENAME and MOVE.
//
// The value stays in its shard, and the new name is placed there (see `placement_table.ts`). Only the
// record is rewritten. The value's parts keep the old key's hash, which `part_owner.ts` allows for.
import { COLLECTION_BANKS_MAX, TRANSFERRED_BYTES_MIN } from "../limits.ts";
import { removeEntry } from "./buckets/bucket_index.ts";
import { stripeOf } from "./buckets/flush_stripes.ts";
import * as entries from "./entries.ts";
import type { KeyRange } from "./entries.ts";
import { freeStripe, hasFlushedKeys } from "./flushed_keys.ts";
import * as L from "./layout.ts";
import { assertKeyLocked } from "./lock_checks.ts";
import { freeSlot } from "./memory/arena.ts";
import { entryBytes } from "./memory/value_memory.ts";
import { recordsOfHash } from "./placed_keys.ts";
import * as record from "./record.ts";
import type { Shard } from "./shard.ts";
import { noteChange } from "./shared_state/watch_table.ts";
import { valueTypeOf } from "./value_types.ts";

/**
 * With this many more placements in a shard, a value must be TRANSFERRED_BYTES_MIN larger. That keeps
 * their list short if one temporary name is the source of many keys.
 */
const PLACEMENTS_PER_STEP = 8;

/**
 * Moves the value and expiry time of the existing key `from` to `to`, which it replaces. Requires the
 * write locks of both. Returns false and changes nothing if the value has to be copied instead.
 */
export function transferValue(
  shard: Shard,
  from: KeyRange,
  target: Shard,
  to: KeyRange,
  stamp: number,
): boolean {
  assertKeyLocked(shard, from.hash);
  assertKeyLocked(target, to.hash);
  // A flushed key of the new name would count as another key with its hash.
  if (hasFlushedKeys(target)) freeStripe(target, stripeOf(target, to.hash), entries.removeAt);
  const ref = entries.findKey(shard, from);
  const old = entries.findKey(target, to);
  if (!isWorthTransferring(shard, ref, target)) return false;
  // A placement would hide any other key with the same hash.
  if (target !== shard && recordsOfHash(target, to.hash).some((each) => each !== old)) return false;
  const created = copyRecord(shard, ref, to);
  if (created === 0) return false;
  if (!shard.placements.place(to.hash, shard.number)) {
    freeSlot(shard, created);
    return false;
  }
  const oldType = old === 0 ? 0 : record.typeOf(target, old);
  if (old !== 0) entries.removeFound(target, old);
  removeWithoutValue(shard, entries.findKey(shard, from));
  entries.findKey(shard, to);
  entries.insertRecord(shard, to, created, stamp);
  const earliestMs = valueTypeOf(shard, created).earliestElementMs(shard, created);
  if (earliestMs !== 0) entries.noteExpiry(shard, to.hash, earliestMs);
  const { listeners } = shard;
  const { database, view, start, end, hash } = to;
  if (shard.words[L.LISTENERS] !== 0) {
    if (old === 0) listeners.added(database, view, start, end);
    else if (oldType !== record.typeOf(shard, created)) {
      listeners.retyped(database, view, start, end);
    }
  }
  if (target !== shard) {
    noteChange(target, hash);
    listeners.left(target.number, hash);
  }
  return true;
}

function isWorthTransferring(shard: Shard, ref: number, target: Shard): boolean {
  // The disk thread finds its values by scanning the shards.
  if (record.hasDiskReference(shard, ref)) return false;
  const bytes = entryBytes(shard, ref);
  const placed = shard.placements.of(shard.number).inside.length;
  if (bytes < TRANSFERRED_BYTES_MIN * (1 + Math.floor(placed / PLACEMENTS_PER_STEP))) return false;
  // All anchors of a shard must fit in its home bank, so values must not pile up without a limit.
  const excessPages = shard.words[L.PAGES_USED] - bytes / L.PAGE_BYTES - target.words[L.PAGES_USED];
  return excessPages < COLLECTION_BANKS_MAX << shard.banks.pageShift;
}

/**
 * Returns a record for `key` that refers to the value of `ref`, or 0 if out of memory. As in a copy,
 * the only state of cache rules that it has is a string's soft TTL.
 */
function copyRecord(shard: Shard, ref: number, key: KeyRange): number {
  const { i32 } = shard;
  const softTtlBytes = record.isText(shard, ref) ? record.softTtlBytesOf(shard, ref) : 0;
  const kept = L.TYPE_MASK | L.FLAGS_INDIRECT | (softTtlBytes === 0 ? 0 : L.FLAG_SOFT_TTL);
  const bytes = softTtlBytes + record.inlineBytesOf(shard, ref);
  const created = entries.prepareRecord(
    shard,
    key,
    i32[ref * 2] & kept,
    bytes,
    record.expiresAtMsOf(shard, ref),
  );
  if (created === 0) return 0;
  const start = record.valueStartOf(shard, ref) - softTtlBytes;
  shard.u8.copyWithin(record.valueStartOf(shard, created) - softTtlBytes, start, start + bytes);
  i32[created * 2 + 1] = i32[ref * 2 + 1];
  return created;
}

/** Deletes the key found last, but frees only its record. */
function removeWithoutValue(shard: Shard, ref: number): void {
  const expiring = record.expiresAtMsOf(shard, ref) !== 0 ? -1 : 0;
  entries.adjustKeyCounts(shard, shard.buckets[shard.slot], ref, -1, expiring);
  removeEntry(shard, shard.slot);
  freeSlot(shard, ref);
}
