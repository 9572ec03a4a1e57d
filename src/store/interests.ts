// Counts of who is interested in a shard's changes: listeners for all keys, and clients that watch,
// block on or hold a lease for one key.
//
// A write first checks the total in the shard's header. Only if that is nonzero does it check the
// counter for its own key, which is one of 256 counters selected by hash. A lease therefore slows
// writes to its own key, but to few other keys.
import * as L from "./layout.ts";
import type { Shard } from "./shard.ts";

/** Adds or removes an interest in all keys. Needs no lock. */
export function countListener({ words }: Shard, count: 1 | -1): void {
  // Update the listener count before the total, which writers check first.
  Atomics.add(words, L.LISTENERS, count);
  Atomics.add(words, L.INTERESTS, count);
}

/** Adds or removes an interest in the keys with this hash. Requires the read or write lock. */
export function countInterest(shard: Shard, hash: number, count: 1 | -1): void {
  shard.watches[counterIndexOf(shard, hash)] += count;
  Atomics.add(shard.words, L.INTERESTS, count);
}

/** Returns whether anything may be interested in keys with this hash. Requires the lock. */
export function hasInterestIn(shard: Shard, hash: number): boolean {
  return shard.words[L.LISTENERS] !== 0 || hasKeyInterestIn(shard, hash);
}

/** Like `hasInterestIn()`, without the listeners for all keys. */
export function hasKeyInterestIn(shard: Shard, hash: number): boolean {
  return shard.watches[counterIndexOf(shard, hash)] !== 0;
}

function counterIndexOf(shard: Shard, hash: number): number {
  return L.KEY_INTERESTS + ((hash >>> shard.addressShift) & (L.WATCH_BUCKETS - 1));
}
