// Which keys the eviction policy and the cache rules allow to be evicted, and how many there are.
//
// Each shard counts the keys that each kind of policy evicts or exempts, and marks the buckets of the
// former (`bucket_marks.ts`). It stores the ID of the rules that both are valid for. A thread that
// has different rules invalidates them when it changes a key, and the evictor then counts again.
import {
  evictionClassOf,
  isCacheClass,
  isLastingClass,
  PROTECTED_KEY,
} from "../../config/eviction_classes.ts";
import { isAllKeys, NO_EVICTION } from "../../config/eviction_policies.ts";
import { bucketNumber, CHAIN_READ_MAX, nextBucketWord } from "../buckets/bucket_index.ts";
import { markBucket, nextMarkedBucket } from "../buckets/bucket_marks.ts";
import * as L from "../layout.ts";
import { expiresAtMsOf, keyBytesOf, keyStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";

/** No rules have this ID. */
const INVALID_ID = -1;

export type ExemptionTest = (shard: Shard, ref: number) => boolean;

/** Returns the test for the keys that must not be evicted. */
export function exemptionOf(policy: number): ExemptionTest {
  if (policy === NO_EVICTION) return isUndeclared;
  return isAllKeys(policy) ? isProtected : isLasting;
}

export function isProtected(shard: Shard, ref: number): boolean {
  return mayHaveProtectedKeys(shard) && classOfRecord(shard, ref) === PROTECTED_KEY;
}

function mayHaveProtectedKeys(shard: Shard): boolean {
  return shard.words[L.PROTECTED_KEYS] !== 0 || needsRecount(shard);
}

function isLasting(shard: Shard, ref: number): boolean {
  const hasTtl = expiresAtMsOf(shard, ref) !== 0;
  if (hasTtl && !mayHaveProtectedKeys(shard)) return false;
  return isLastingClass(classOfRecord(shard, ref), hasTtl);
}

function isUndeclared(shard: Shard, ref: number): boolean {
  return !isCacheClass(classOfRecord(shard, ref), expiresAtMsOf(shard, ref) !== 0);
}

function classOfRecord(shard: Shard, ref: number): number {
  const start = keyStartOf(shard, ref);
  return evictionClassOf(shard.rules, shard.u8, start, start + keyBytesOf(shard, ref));
}

/**
 * Adjusts the counts and marks for a change to the key with this hash and record. `keys` and
 * `expiring` are the changes in the number of all keys, and of those with a TTL. Requires the write
 * lock.
 */
export function countEvictable(
  shard: Shard,
  hash: number,
  ref: number,
  keys: number,
  expiring: number,
): void {
  const { words, rules } = shard;
  if (rules.evictionId !== words[L.RULES_ID]) {
    words[L.RULES_ID] = INVALID_ID;
    return;
  }
  const keyClass = classOfRecord(shard, ref);
  const lasting = (isLastingClass(keyClass, true) ? expiring : 0) +
    (isLastingClass(keyClass, false) ? keys - expiring : 0);
  const cached = (isCacheClass(keyClass, true) ? expiring : 0) +
    (isCacheClass(keyClass, false) ? keys - expiring : 0);
  if (keyClass === PROTECTED_KEY) words[L.PROTECTED_KEYS] += keys;
  if (cached !== 0) words[L.CACHE_KEYS] += cached;
  words[L.LASTING_KEYS] += lasting;
  if (keys <= lasting) return;
  const bucket = bucketNumber(shard, hash >>> shard.addressShift);
  markBucket(shard.volatileMarks, bucket);
  if (cached > 0) markBucket(shard.cacheMarks, bucket);
}

export function clearEvictableCounts({ words }: Shard): void {
  words[L.PROTECTED_KEYS] = 0;
  words[L.LASTING_KEYS] = 0;
  words[L.CACHE_KEYS] = 0;
}

/** Whether the shard's counts and marks are not those of this thread's rules. */
export function needsRecount({ words, rules }: Shard): boolean {
  return rules.evictionId !== words[L.RULES_ID];
}

/** Counts and marks the keys again by scanning the whole shard. Requires the write lock. */
export function recountEvictable(shard: Shard): void {
  const { words } = shard;
  words[L.RULES_ID] = shard.rules.evictionId;
  clearEvictableCounts(shard);
  const count = (ref: number, hash: number): void =>
    countEvictable(shard, hash, ref, 1, expiresAtMsOf(shard, ref) !== 0 ? 1 : 0);
  for (let bucket = 0; bucket < words[L.BUCKETS]; bucket++) visitBucket(shard, bucket, count);
}

/**
 * Returns how many keys of a shard may be evicted, including flushed ones. While `needsRecount()` is
 * true, this is only an upper bound. Takes no lock.
 */
export function candidateCount(shard: Shard, policy: number): number {
  const { words } = shard;
  if (needsRecount(shard)) return words[L.ENTRIES];
  if (policy === NO_EVICTION) return words[L.CACHE_KEYS];
  return words[L.ENTRIES] - words[isAllKeys(policy) ? L.PROTECTED_KEYS : L.LASTING_KEYS];
}

/** Returns false only if all keys of a shard may be evicted. Takes no lock. */
export function mayHaveExemptKeys(shard: Shard, policy: number): boolean {
  return needsRecount(shard) || candidateCount(shard, policy) < shard.words[L.ENTRIES];
}

/** Returns the marks of the buckets with keys that the policy evicts, or null if it uses none. */
export function marksOf(shard: Shard, policy: number): Int32Array | null {
  if (policy === NO_EVICTION) return shard.cacheMarks;
  return isAllKeys(policy) ? null : shard.volatileMarks;
}

/**
 * Returns the first bucket from `from` on that may have a key which the policy evicts, or at least the
 * number of buckets. Takes no lock.
 */
export function nextCandidateBucket(shard: Shard, policy: number, from: number): number {
  const marks = marksOf(shard, policy);
  return marks === null || needsRecount(shard) ? from : nextMarkedBucket(shard, marks, from);
}

/** Calls `visit` for each key of a bucket. Without the lock it may see torn records. */
export function visitBucket(
  shard: Shard,
  bucket: number,
  visit: (ref: number, hash: number, slot: number) => void,
): void {
  const { buckets } = shard;
  let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
  for (let length = 0; base !== 0 && length < CHAIN_READ_MAX; length++) {
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      const ref = buckets[slot + L.BUCKET_REFS];
      if (ref !== 0) visit(ref & shard.unitMask, buckets[slot], slot);
    }
    base = nextBucketWord(shard, base);
  }
}
