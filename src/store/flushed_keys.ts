// Flushing one of a shard's databases: its keys are hidden at once, and freed stripe by stripe. See
// `flush_stripes.ts`.
//
// A flushed key leaves the counts of its database and slot at once. It stays in those that describe
// memory, such as ENTRIES, until it is freed. The caller holds the shard's write lock.
import { bucketNumber, slotOfRef, visitChain } from "./buckets/bucket_index.ts";
import { clearDatabaseBit } from "./buckets/database_groups.ts";
import { markStripes, stripeOf } from "./buckets/flush_stripes.ts";
import { countEvictable } from "./eviction/evictable_keys.ts";
import * as L from "./layout.ts";
import { assertWriteLocked } from "./lock_checks.ts";
import { databaseOf, expiresAtMsOf } from "./record.ts";
import type { Shard } from "./shard.ts";

/** `removeAt()` of `entries.ts`, which imports this file. */
type Remove = (shard: Shard, slot: number, ref: number) => void;

/** The cost of skipping a stripe and of searching one. Freeing a key or a page costs 1. */
const SKIP_COST = 1 / 64;
const SEARCH_COST = 2;

/** Hides all keys of a database. The caller resets its slot counts. */
export function hideDatabase(shard: Shard, database: number): void {
  assertWriteLocked(shard);
  const { words } = shard;
  if (words[L.DB_ENTRIES + database] === 0) return;
  markStripes(shard, database);
  clearDatabaseBit(shard, database);
  words[L.FLUSHED_KEYS] += words[L.DB_ENTRIES + database];
  words[L.DB_ENTRIES + database] = 0;
  words[L.DB_EXPIRING + database] = 0;
}

/** Safe without a lock. */
export function hasFlushedKeys(shard: Shard): boolean {
  return shard.words[L.FLUSHED_DATABASES] !== 0;
}

/** Adjusts the counts for a flushed key that is being freed. */
export function uncountFlushed(shard: Shard, hash: number, ref: number): void {
  const { words } = shard;
  countEvictable(shard, hash, ref, -1, expiresAtMsOf(shard, ref) !== 0 ? -1 : 0);
  words[L.FLUSHED_KEYS]--;
  words[L.COMPACTION_DUE] = 1;
  if (words[L.FLUSHED_KEYS] === 0) words[L.FLUSHED_DATABASES] = 0;
}

/** Resets the counts of flushed keys, after the whole shard has been cleared. */
export function forgetFlushed({ words }: Shard): void {
  words[L.FLUSHED_DATABASES] = 0;
  words[L.FLUSHED_KEYS] = 0;
}

/** Frees up to about `keysMax` flushed keys, and fewer if they are large or rare. */
export function freeFlushed(shard: Shard, keysMax: number, remove: Remove): void {
  const { words, stripes } = shard;
  for (let cost = 0; cost < keysMax && hasFlushedKeys(shard); cost += SKIP_COST) {
    const stripe = words[L.NEXT_STRIPE] & words[L.STRIPE_MASK];
    words[L.NEXT_STRIPE] = stripe + 1;
    if (stripes[stripe] === 0) continue;
    const pagesBefore = words[L.PAGES_USED];
    cost += SEARCH_COST + freeStripe(shard, stripe, remove);
    cost += pagesBefore - words[L.PAGES_USED];
  }
}

/** Frees all flushed keys of one database. */
export function freeFlushedDatabase(shard: Shard, database: number, remove: Remove): void {
  const { words } = shard;
  const bit = 1 << database;
  for (let stripe = 0; stripe <= words[L.STRIPE_MASK]; stripe++) {
    if ((words[L.FLUSHED_DATABASES] & bit) === 0) return;
    removeFromStripe(shard, stripe, bit, remove);
  }
  words[L.FLUSHED_DATABASES] &= ~bit;
}

/** Frees a stripe's flushed keys, and returns their number. Requires `hasFlushedKeys()`. */
export function freeStripe(shard: Shard, stripe: number, remove: Remove): number {
  const count = removeFromStripe(shard, stripe, shard.stripes[stripe], remove);
  shard.counts[L.LAZY_VALUES] += count;
  shard.counts[L.LAZY_VALUES_FREED] += count;
  return count;
}

/** Frees a stripe's flushed keys in a bit set of databases, and returns their number. */
function removeFromStripe(shard: Shard, stripe: number, databases: number, remove: Remove): number {
  const { words, buckets, stripes } = shard;
  const flushed = stripes[stripe] & databases;
  if (flushed === 0) return 0;
  // Pairs of hash and record. A removal moves other entries, so slots would not stay valid.
  const found: number[] = [];
  const collect = (slot: number): void => {
    const ref = buckets[slot + L.BUCKET_REFS];
    if (stripeOf(shard, buckets[slot]) !== stripe) return;
    if ((flushed & (1 << databaseOf(shard, ref))) !== 0) found.push(buckets[slot], ref);
  };
  const stripeCount = words[L.STRIPE_MASK] + 1;
  for (let bucket = bucketNumber(shard, stripe); bucket < words[L.BUCKETS]; bucket += stripeCount) {
    visitChain(shard, bucket, collect);
  }
  for (let i = 0; i < found.length; i += 2) {
    remove(shard, slotOfRef(shard, found[i] >>> shard.addressShift, found[i + 1]), found[i + 1]);
  }
  stripes[stripe] &= ~flushed;
  return found.length / 2;
}
