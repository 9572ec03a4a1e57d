// The number of expired fields below a leaf of a large hash. Requires the lock.
//
// Readers cannot delete expired fields. Each thread therefore caches its counts, or a client that
// repeats HLEN during a mass expiry would count the same fields each time, and starve the sweep. A
// count is valid until the leaf's version changes or another of its fields expires.
import { nextPart, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { earlierBound, hasPassed } from "./expiry_tree.ts";
import * as S from "./segment.ts";

class LeafCount {
  shard: Shard | null = null;
  /** The index of the leaf's first word. */
  base = 0;
  version = 0;
  countedAtMs = 0;
  /** A lower bound of the unexpired fields' expiry times, or 0 for none. */
  nextAtMs = 0;
  expired = 0;
}

/** The cache has room for all leaves of the largest hash. */
const COUNTS_MAX = 4096;
const counts = new Map<number, LeafCount>();

export function expiredInLeaf(shard: Shard, header: number, leaf: number, nowMs: number): number {
  const count = cachedCount((header + leaf) % COUNTS_MAX);
  const base = D.leafBase(shard, header, leaf);
  const version = shard.i32[base + D.LEAF_VERSION];
  const isUnchanged = count.shard === shard && count.base === base && count.version === version;
  if (isUnchanged && nowMs >= count.countedAtMs && !hasPassed(count.nextAtMs, nowMs)) {
    return count.expired;
  }
  count.shard = shard;
  count.base = base;
  count.version = version;
  count.countedAtMs = nowMs;
  count.nextAtMs = 0;
  count.expired = 0;
  for (let number = leaf << D.LEAF_SHIFT; number < (leaf + 1) << D.LEAF_SHIFT; number++) {
    for (let part = D.firstPart(shard, header, number); part !== 0; part = nextPart(shard, part)) {
      addPart(count, shard, part, nowMs);
    }
  }
  return count.expired;
}

function cachedCount(index: number): LeafCount {
  let count = counts.get(index);
  if (count === undefined) {
    count = new LeafCount();
    counts.set(index, count);
  }
  return count;
}

function addPart(count: LeafCount, shard: Shard, part: number, nowMs: number): void {
  const { i32 } = payloadBank(shard, part);
  const base = payloadBase(shard, part);
  const earliestMs = S.earliestOf(i32, base);
  if (!hasPassed(earliestMs, nowMs)) {
    count.nextAtMs = earlierBound(count.nextAtMs, earliestMs);
    return;
  }
  const end = base + partWords(shard, part);
  const slots = S.slotsAt(i32, base);
  for (let at = slots + S.countOf(i32, base) - 1; at >= slots; at--) {
    const atMs = S.expiryOfSlot(i32, end, i32[at]);
    if (hasPassed(atMs, nowMs)) count.expired++;
    else count.nextAtMs = earlierBound(count.nextAtMs, atMs);
  }
}
