// Active expiry: deleting the keys that the expiry index finds. Requires the shard's write lock.
//
// These deletions are not written to the WAL. A key that is created again is logged whole, and
// recovery drops the keys that have expired by then.
import { bucketNumber, slotOfRef } from "./bucket_index.ts";
import { notifyRecordChange } from "../change_hook.ts";
import { removeAt } from "../entries.ts";
import { lowerBound, takeDueBucket } from "./expiry_index.ts";
import * as L from "../layout.ts";
import { visitKeys } from "./key_visits.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { expiresAtMsOf, isExpired, typeOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { type ValueType, valueTypeOf } from "../value_types.ts";
import { noteChange } from "../shared_state/watch_table.ts";
import type { FieldTest } from "../hash/field_expiry.ts";
import { grown } from "../../bytes/grown_array.ts";

/**
 * Keys examined for expiry per lock acquisition when memory is full. A long hold is acceptable
 * then, because writers are waiting for memory anyway.
 */
export const SWEEP_ENTRIES = 4096;

/** Selects the expired keys and hash fields that must stay while a WAL is replayed. */
export interface SweepFilter {
  keepsKey(hash: number): boolean;
  /** Returns the test for the expired fields of the key with this hash. */
  keptFields(hash: number): FieldTest;
}

// Per-thread scratch space for the entries of due buckets. It grows to the largest batch.
let dueHash = new Int32Array(128);
let dueRef = new Int32Array(128);
let dueCount = 0;

/**
 * Deletes expired keys and fields until `entriesMax` keys have been examined or no bucket is due.
 * Returns how many keys and fields it deleted, and sets `shard.lateMs` to how overdue the oldest
 * was.
 */
export function sweepExpired(
  shard: Shard,
  entriesMax: number,
  nowMs: number,
  filter?: SweepFilter,
): number {
  assertWriteLocked(shard);
  dueCount = 0;
  for (let seen = 0; seen < entriesMax;) {
    const bucket = takeDueBucket(shard, nowMs);
    if (bucket < 0) break;
    seen += visitKeys(shard, bucket, collectKey);
  }
  let due = 0, earliestMs = nowMs, elements = 0;
  // The records are read in a loop of their own, so that their cache misses overlap.
  for (let i = 0; i < dueCount; i++) {
    const hash = dueHash[i], ref = dueRef[i], expiresAtMs = expiresAtMsOf(shard, ref);
    const isKeyExpired = expiresAtMs !== 0 && expiresAtMs <= nowMs && !filter?.keepsKey(hash);
    if (!isKeyExpired) {
      if (expiresAtMs !== 0) restoreBound(shard, hash, expiresAtMs);
      const type = valueTypeOf(shard, ref), elementMs = type.earliestElementMs(shard, ref);
      if (elementMs === 0) continue;
      // Other types are due only if replay has emptied them, and it may fill them again.
      if (elementMs > nowMs || filter !== undefined && typeOf(shard, ref) !== L.TYPE_HASH) {
        restoreBound(shard, hash, elementMs);
        continue;
      }
      if (elementMs < earliestMs) earliestMs = elementMs;
      elements += sweepElements(shard, type, ref, hash, nowMs, filter?.keptFields(hash));
      if (!type.isEmpty(shard, ref)) continue;
    }
    if (isKeyExpired && expiresAtMs < earliestMs) earliestMs = expiresAtMs;
    dueHash[due] = hash;
    dueRef[due++] = ref;
  }
  // INFO and DBSIZE take no lock. Count first, so that a key that is gone has been counted.
  shard.counts[L.EXPIRED_COUNT] += due;
  shard.counts[L.EXPIRED_ACTIVELY] += due;
  shard.counts[L.EXPIRED_FIELDS_ACTIVELY] += elements;
  const isObserved = shard.words[L.INTERESTS] !== 0;
  for (let i = 0; i < due; i++) {
    // A key whose last field has expired is reported as deleted, not as expired.
    if (isObserved) {
      notifyRecordChange(shard, isExpired(shard, dueRef[i], nowMs) ? "expired" : "del", dueRef[i]);
    }
    removeAt(shard, slotOfRef(shard, dueHash[i] >>> shard.addressShift, dueRef[i]), dueRef[i]);
  }
  shard.lateMs = nowMs - earliestMs;
  return due + elements;
}

/** Deletes a batch of a value's expired elements, and restores the bound for the remaining ones. */
function sweepElements(
  shard: Shard,
  type: ValueType,
  ref: number,
  hash: number,
  nowMs: number,
  isKept: FieldTest | undefined,
): number {
  const removed = type.sweepElements(shard, ref, hash, nowMs, isKept);
  const earliestMs = type.earliestElementMs(shard, ref);
  if (earliestMs !== 0) restoreBound(shard, hash, earliestMs);
  if (removed > 0 && shard.words[L.INTERESTS] !== 0) {
    noteChange(shard, hash);
    notifyRecordChange(shard, "hexpired", ref);
  }
  return removed;
}

/** Restores the bound that `takeDueBucket()` cleared, for a key that remains. */
function restoreBound(shard: Shard, hash: number, expiresAtMs: number): void {
  lowerBound(shard, bucketNumber(shard, hash >>> shard.addressShift), expiresAtMs);
}

function collectKey(ref: number, hash: number): void {
  if (dueCount === dueHash.length) {
    dueHash = grown(dueHash);
    dueRef = grown(dueRef);
  }
  dueHash[dueCount] = hash;
  dueRef[dueCount++] = ref;
}
