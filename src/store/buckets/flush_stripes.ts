// Flush stripes: which keys in a shard's index belong to a flushed database, and wait to be freed.
//
// A stripe is all keys whose addresses have the same low bits, usually a bucket or two. A key stays
// in its stripe when buckets split or merge. Each stripe has one bit per database. A flush sets the
// bits and reads no key. Before a key is inserted, its stripe's flushed keys are freed and the bits
// cleared. So a set bit means that all of the stripe's keys in that database are flushed, however
// many flushes there were, and the index never has two keys of one name.
//
// A flushed key keeps its index entry and its record, so compaction can move it. Everything else
// must skip it, as `key_visits.ts` does. In particular it is never logged or reported, because its
// name may be used again.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

export function stripeOf(shard: Shard, hash: number): number {
  return (hash >>> shard.addressShift) & shard.words[L.STRIPE_MASK];
}

/** Returns whether any key with this hash in `database` is a flushed one. Safe without a lock. */
export function isStripeFlushed(shard: Shard, hash: number, database: number): boolean {
  return shard.words[L.FLUSHED_DATABASES] !== 0 &&
    (shard.stripes[stripeOf(shard, hash)] & (1 << database)) !== 0;
}

/** Marks all keys that the database has now as flushed. Requires the write lock. */
export function markStripes(shard: Shard, database: number): void {
  const { words, stripes } = shard;
  const count = resizeStripes(shard);
  const bit = 1 << database;
  for (let group = 0; group < L.GROUP_COUNT; group++) {
    if ((words[L.DATABASE_GROUPS + group] & bit) === 0) continue;
    for (let stripe = group % count; stripe < count; stripe += L.GROUP_COUNT) {
      stripes[stripe] |= bit;
    }
  }
  words[L.FLUSHED_DATABASES] |= bit;
}

/** Fits the number of stripes to the index, and returns it. Stripes that are in use only split. */
function resizeStripes({ words, stripes }: Shard): number {
  const wanted = Math.min((words[L.HIGH_MASK] >>> 1) + 1, stripes.length);
  let count = words[L.STRIPE_MASK] + 1;
  if (words[L.FLUSHED_DATABASES] === 0) {
    count = wanted;
    stripes.fill(0, 0, count);
  }
  for (; count < wanted; count *= 2) stripes.copyWithin(count, 0, count);
  words[L.STRIPE_MASK] = count - 1;
  return count;
}
