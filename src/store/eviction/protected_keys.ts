// Counts of the keys that the eviction policy and the cache rules allow to be evicted.
//
// Each shard counts its keys under `evict=no`, together with the ID of the rules that the counts
// are valid for. A thread that has different rules, or none, invalidates the counts when it changes
// a key, and the evictor then counts again.
import type { CacheRules } from "../../config/cache_rules.ts";
import { isVolatile } from "../../config/eviction_policies.ts";
import { DATABASE_COUNT } from "../../limits.ts";
import { CHAIN_READ_MAX, nextBucketWord } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import { expiresAtMsOf, keyBytesOf, keyStartOf } from "../record.ts";
import type { Protection, Shard } from "../shard.ts";

const FNV_PRIME = 0x01000193;

export function protectionOf(rules: CacheRules): Protection | null {
  if (!rules.affectsEviction) return null;
  let id = 1;
  for (const { prefix, evicts } of rules.all) {
    for (const character of `${prefix} ${evicts} `) {
      id = Math.imul(id ^ character.codePointAt(0)!, FNV_PRIME);
    }
  }
  const covers = (shard: Shard, ref: number) => {
    const start = keyStartOf(shard, ref);
    return rules.find(shard.u8, start, start + keyBytesOf(shard, ref))?.evicts === false;
  };
  return { id: id || 1, covers };
}

/** Adjusts the counts for a change to the record `ref`. Requires the write lock. */
export function countProtected(shard: Shard, ref: number, keys: number, expiring: number): void {
  const { words, protection } = shard;
  if (protection?.id !== words[L.PROTECTION_ID]) words[L.PROTECTION_ID] = 0;
  else if (protection.covers(shard, ref)) {
    words[L.PROTECTED_KEYS] += keys;
    words[L.PROTECTED_EXPIRING] += expiring;
  }
}

/** Whether this thread's rules protect keys that the shard has not counted. */
export function needsRecount({ words, protection }: Shard): boolean {
  return protection !== null && protection.id !== words[L.PROTECTION_ID];
}

/** Recounts the protected keys by scanning the whole shard. Requires the write lock. */
export function recountProtected(shard: Shard): void {
  const { words, protection } = shard;
  words[L.PROTECTION_ID] = protection!.id;
  words[L.PROTECTED_KEYS] = words[L.PROTECTED_EXPIRING] = 0;
  const count = (ref: number) => countProtected(shard, ref, 1, +(expiresAtMsOf(shard, ref) !== 0));
  for (let bucket = 0; bucket < words[L.BUCKETS]; bucket++) visitBucket(shard, bucket, count);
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

/**
 * Returns how many keys of a shard the policy could evict if there were no cache rules. Flushed
 * keys are included, as they are in the counts of protected keys. Takes no lock.
 */
export function policyKeyCount({ words }: Shard, policy: number): number {
  if (!isVolatile(policy)) return words[L.ENTRIES];
  let count = words[L.FLUSHED_EXPIRING];
  for (let i = 0; i < DATABASE_COUNT; i++) count += words[L.DB_EXPIRING + i];
  return count;
}

/**
 * Returns how many keys of a shard may be evicted. While `needsRecount()` is true, this is only an
 * upper bound. Takes no lock.
 */
export function candidateCount(shard: Shard, policy: number): number {
  const count = policyKeyCount(shard, policy);
  if (shard.protection === null || needsRecount(shard)) return count;
  return count - shard.words[isVolatile(policy) ? L.PROTECTED_EXPIRING : L.PROTECTED_KEYS];
}
