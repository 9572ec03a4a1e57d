// A shard's pending frees: deleted values and flushed keys, whose memory still counts as used.
//
// Freeing them yields slots, which may be scattered among those of live keys. Other shards and
// size classes can use them only after compaction.
import { removeAt } from "./entries.ts";
import { freeFlushed, hasFlushedKeys } from "./flushed_keys.ts";
import * as L from "./layout.ts";
import { hasLazyFreeWork } from "./memory/lazy_free.ts";
import { lazyFreeStep } from "./memory/value_memory.ts";
import type { Shard } from "./shard.ts";

/** Twice the fraction of a shard's slabs that background eviction keeps free on purpose. */
const SCATTERED_FRACTION_MIN = 1 / 32;

/** Returns whether `freePending()` has work. Safe without a lock. */
export function hasPendingFrees(shard: Shard): boolean {
  return hasLazyFreeWork(shard) || hasFlushedKeys(shard);
}

/** Frees about `slotsMax` slots. Returns false if nothing was pending. Requires the write lock. */
export function freePending(shard: Shard, slotsMax: number): boolean {
  if (!hasPendingFrees(shard)) return false;
  freeFlushed(shard, slotsMax - lazyFreeStep(shard, slotsMax), removeAt);
  return true;
}

/** Returns whether pending frees have left slots that are worth compacting. Safe without a lock. */
export function hasScatteredSlots({ words }: Shard): boolean {
  if (words[L.COMPACTION_DUE] === 0) return false;
  const pagesMin = Math.max(1, words[L.SLAB_PAGES] * SCATTERED_FRACTION_MIN);
  return words[L.FREE_SLOT_UNITS] >= pagesMin * L.PAGE_UNITS;
}
