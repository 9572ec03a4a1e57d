// A shard's pending frees: memory that no key needs any more, but that still counts as used.
//
// Freeing it yields slots, which may be scattered among those of live keys. Other shards and other
// size classes can use them only after compaction.
import * as L from "./layout.ts";
import { hasLazyFreeWork } from "./memory/lazy_free.ts";
import { lazyFreeStep } from "./memory/value_memory.ts";
import type { Shard } from "./shard.ts";

/** Twice the fraction of a shard's slabs that background eviction keeps free on purpose. */
const SCATTERED_FRACTION_MIN = 1 / 32;

/** Returns whether `freePending()` has work. Safe without a lock. */
export function hasPendingFrees(shard: Shard): boolean {
  return hasLazyFreeWork(shard);
}

/** Frees about `slotsMax` slots. Returns false if nothing was pending. Requires the write lock. */
export function freePending(shard: Shard, slotsMax: number): boolean {
  return lazyFreeStep(shard, slotsMax) > 0;
}

/** Returns whether pending frees have left slots that are worth compacting. Safe without a lock. */
export function hasScatteredSlots({ words }: Shard): boolean {
  if (words[L.COMPACTION_DUE] === 0) return false;
  const pagesMin = Math.max(1, words[L.SLAB_PAGES] * SCATTERED_FRACTION_MIN);
  return words[L.FREE_SLOT_UNITS] >= pagesMin * L.PAGE_UNITS;
}
