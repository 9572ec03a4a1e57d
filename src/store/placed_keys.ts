// Locking, scanning and cleaning up for the keys that RENAME has placed. See `placement_table.ts`.
import { bucketNumber, hasPassed, visitChain } from "./buckets/bucket_index.ts";
import { hasKeyInterestIn } from "./interests.ts";
import * as L from "./layout.ts";
import { visitKeys } from "./buckets/key_visits.ts";
import { scanDatabase } from "./scans.ts";
import type { Shard } from "./shard.ts";
import * as lock from "./shard_lock.ts";
import { STRIPE_COUNT, stripeOfHash } from "./shared_state/change_marks.ts";

type Visitor = (shard: Shard, ref: number) => void;

/** Takes the read lock of the shard that has the keys with this hash, and returns the shard. */
export function lockKeyRead(shards: readonly Shard[], hash: number): Shard {
  const { placements } = shards[0];
  for (;;) {
    const shard = shards[placements.shardNumberOf(hash)];
    lock.lockRead(shard.words);
    if (placements.shardNumberOf(hash) === shard.number) return shard;
    lock.unlockRead(shard.words);
  }
}

/** Returns the records of all keys with this hash, including flushed ones. Requires the lock. */
export function recordsOfHash(shard: Shard, hash: number): number[] {
  const refs: number[] = [];
  visitChain(shard, bucketNumber(shard, hash >>> shard.addressShift), (slot) => {
    if (shard.buckets[slot] === hash) refs.push(shard.buckets[slot + L.BUCKET_REFS]);
  });
  return refs;
}

/**
 * Like `scanDatabase()`, but visits each key with the shard that the low bits of its hash select. A
 * key is thus visited exactly once, even if RENAME moves it to another shard during the scan.
 */
export function scanInHashOrder(
  shards: readonly Shard[],
  shard: Shard,
  cursor: number,
  chains: number,
  database: number,
  visit: Visitor,
): number {
  const { words, placements, number, addressShift } = shard;
  const begun = lock.beginRead(words);
  const isEmpty = words[L.DB_ENTRIES + database] === 0 && placements.of(number).away.length === 0;
  if (isEmpty && lock.validateRead(words, begun)) return 0;
  lock.lockRead(words);
  const { inside, away } = placements.of(number);
  const visitOwn = inside.length === 0 ? visit : skippingGuests(shards, shard, visit);
  const next = lock.withReentrantLock(
    words,
    () => scanDatabase(shard, cursor, chains, database, visitOwn),
  );
  lock.unlockRead(words);
  for (const hash of away) {
    const address = hash >>> addressShift;
    if (hasPassed(cursor, address) || next !== 0 && !hasPassed(next, address)) continue;
    visitPlaced(shards, hash, visit);
  }
  return next;
}

/** Visits the keys of a stripe, including those that RENAME has placed in another shard. */
export function visitStripe(
  shards: readonly Shard[],
  stripe: number,
  visit: (shard: Shard, ref: number, hash: number) => void,
): void {
  const shard = shards[stripe & (shards.length - 1)];
  const { words, placements, number, addressShift } = shard;
  lock.lockRead(words);
  const first = bucketNumber(shard, stripe >>> addressShift);
  for (let bucket = first; bucket < words[L.BUCKETS]; bucket += STRIPE_COUNT >>> addressShift) {
    visitKeys(shard, bucket, (ref, hash) => {
      if (stripeOfHash(hash) === stripe) visit(shard, ref, hash);
    });
  }
  const { away } = placements.of(number);
  lock.unlockRead(words);
  for (const hash of away) {
    if (stripeOfHash(hash) === stripe) visitPlaced(shards, hash, visit);
  }
}

function visitPlaced(
  shards: readonly Shard[],
  hash: number,
  visit: (shard: Shard, ref: number, hash: number) => void,
): void {
  const host = lockKeyRead(shards, hash);
  visitKeys(host, bucketNumber(host, hash >>> host.addressShift), (ref, found) => {
    if (found === hash) visit(host, ref, hash);
  });
  lock.unlockRead(host.words);
}

/** Returns a visitor that skips the keys which belong to other shards' scans. Requires the lock. */
function skippingGuests(shards: readonly Shard[], shard: Shard, visit: Visitor): Visitor {
  const hashes = shard.placements.of(shard.number).inside.filter((hash) =>
    (hash & (shards.length - 1)) !== shard.number
  );
  const guests = new Set(hashes.flatMap((hash) => recordsOfHash(shard, hash)));
  return (_, ref) => {
    if (!guests.has(ref)) visit(shard, ref);
  };
}

/**
 * Removes the shard's placements that have no key, watch, lease or blocked client. Takes the shard's
 * lock. It must not run within a command, whose keys have to stay in the shards that it has locked.
 */
export function cleanPlacements(shard: Shard): void {
  const { words, placements, number } = shard;
  if (placements.of(number).inside.length === 0) return;
  const isUnused = (hash: number): boolean =>
    !hasKeyInterestIn(shard, hash) && recordsOfHash(shard, hash).length === 0;
  // Look first, because the write lock counts as a change of the shard.
  lock.lockRead(words);
  const hasUnused = placements.of(number).inside.some(isUnused);
  lock.unlockRead(words);
  if (!hasUnused) return;
  lock.lockWrite(words);
  for (const hash of placements.of(number).inside.filter(isUnused)) placements.remove(hash);
  lock.unlockWrite(words);
}
