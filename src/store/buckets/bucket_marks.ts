// Marks of the primary buckets whose chains may have a key that a policy evicts.
//
// Each shard has two sets of marks, with one bit per bucket: one for the volatile policies, and one
// for the declared caches. Eviction thus finds rare victims among many other keys, without reading
// their records. The expiry index cannot do that, because it also covers the TTLs of fields, and
// keeps the bound of an evicted key until its time has passed. A removal leaves the bit set. The
// evictor clears it when it finds no such key in the chain, so a stale bit costs one visit.
//
// Changes require the shard's write lock.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

export function markBucket(marks: Int32Array, bucket: number): void {
  const word = marks[bucket >>> 5];
  // Storing an unchanged word would invalidate its cache line on the other cores.
  if ((word & (1 << bucket)) === 0) marks[bucket >>> 5] = word | (1 << bucket);
}

export function unmarkBucket(marks: Int32Array, bucket: number): void {
  marks[bucket >>> 5] &= ~(1 << bucket);
}

/** Call this when a split or a merge may have moved keys from one bucket to another. */
export function copyMarks({ volatileMarks, cacheMarks }: Shard, from: number, to: number): void {
  if ((volatileMarks[from >>> 5] & (1 << from)) !== 0) markBucket(volatileMarks, to);
  if ((cacheMarks[from >>> 5] & (1 << from)) !== 0) markBucket(cacheMarks, to);
}

/** Returns the first marked bucket from `from` on, or the number of buckets. Needs no lock. */
export function nextMarkedBucket({ words }: Shard, marks: Int32Array, from: number): number {
  const count = words[L.BUCKETS];
  for (let bucket = from; bucket < count; bucket = (bucket | 31) + 1) {
    const bits = marks[bucket >>> 5] >> bucket;
    if (bits !== 0) return Math.min(count, bucket + 31 - Math.clz32(bits & -bits));
  }
  return count;
}
