// How scans read a shard's index: they see its keys, but not the flushed ones that wait to be freed
// (`flush_stripes.ts`). Only code that manages memory or access clocks reads all entries.
import * as L from "../layout.ts";
import { isFlushed } from "../record.ts";
import type { Shard } from "../shard.ts";
import { nextBucketWord } from "./bucket_index.ts";

/** Receives a key's record, its hash and its index slot. It must not add or remove keys. */
export type KeyVisitor = (ref: number, hash: number, slot: number) => void;

/**
 * Visits the keys of a bucket's chain. Returns the number of entries, including the flushed ones,
 * by which a scan limits its steps. Without the lock, `bucketsMax` must bound a torn chain.
 */
export function visitKeys(
  shard: Shard,
  bucket: number,
  visit: KeyVisitor,
  bucketsMax: number = shard.bucketMask,
): number {
  const { buckets } = shard;
  let count: number = 0;
  let base: number = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
  for (let left: number = bucketsMax; base !== 0 && left > 0; left--) {
    for (let slot: number = base; slot < base + L.BUCKET_SLOTS; slot++) {
      const hash: number = buckets[slot];
      const ref: number = buckets[slot + L.BUCKET_REFS];
      if (ref === 0) return count;
      count++;
      if (!isFlushed(shard, hash, ref)) visit(ref, hash, slot);
    }
    base = nextBucketWord(shard, base);
  }
  return count;
}

/** Like `visitKeys()`, for a cursor's bucket and any that was split from it. Requires the lock. */
export function visitCursor(shard: Shard, cursor: number, visit: KeyVisitor): number {
  const low: number = shard.words[L.HIGH_MASK] >>> 1;
  const count: number = visitKeys(shard, cursor & low, visit);
  const upper: number = (cursor & low) + low + 1;
  return upper < shard.words[L.BUCKETS] ? count + visitKeys(shard, upper, visit) : count;
}
