// The two ways to free a slab page of a write-locked shard: moving its records, or evicting them.
//
// The policy's victims are spread over all pages, so a page becomes free only once a size class has
// a page's worth of free slots, and has been compacted. Emptying a page ignores the policy.
import {
  ANY_FILL,
  beginEvacuation,
  CLASS_UNITS,
  emptiestPages,
  oldestPages,
  startOfPage,
} from "../memory/arena.ts";
import { slotOfRef } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import { ownerSlot } from "../memory/part_owner.ts";
import { isBlock, mayHaveParts, typeOf } from "../record.ts";
import { hasLazyFreeWork } from "../memory/lazy_free.ts";
import type { Shard } from "../shard.ts";
import { valueTypeOf } from "../value_types.ts";
import { freePending } from "../pending_frees.ts";
import { candidateCount, mayHaveExemptKeys } from "./evictable_keys.ts";
import type { EvictableStore } from "./evictable_store.ts";
import { PARTS_PER_LOCK, type ShardEvictor } from "./shard_evictor.ts";

/**
 * `choosePageToEmpty()` compares this many of the emptiest pages, and as many of the oldest pages.
 */
const PAGES_RANKED = 16;
/** Keys evicted between two compactions, when whole pages must be freed. */
export const VICTIMS_PER_COMPACTION = 128;
/** The fraction of a shard's slabs that eviction may leave in free slots to get one page. */
const FREE_SLOTS_FRACTION_MAX = 1 / 4;
/** Compaction after a batch of victims fills the slots that they left, in at most this many steps. */
const COMPACTIONS_MAX = 2 * L.CLASSES_MAX;

/**
 * Does a step of compaction, which moves records out of a sparse page to free it. Returns 1 if
 * there was work, and 0 if no page is worth compacting. Callers add this to their progress count.
 */
export function compact(store: EvictableStore, shard: Shard, movesMax: number): number {
  const isInProgress = hasLazyFreeWork(shard) || shard.words[L.EVACUATING] !== 0;
  // Victims are spread over all pages. Waiting for a sparse page would take far more evictions.
  const isAnyPage = shard.words[L.FREE_SLOT_UNITS] >= L.PAGE_UNITS;
  if (!isInProgress && !beginEvacuation(shard, isAnyPage ? ANY_FILL : undefined)) return 0;
  store.moveRecords(shard, movesMax);
  return 1;
}

/**
 * Frees a page by evicting in the policy's order and compacting, or as a last resort by emptying
 * one. Returns 0 if it made no progress.
 */
export function evictForPage(store: EvictableStore, victims: ShardEvictor, shard: Shard): number {
  const { words } = shard;
  const pagesBefore = words[L.PAGES_USED];
  const freeUnitsMax = words[L.SLAB_PAGES] * L.PAGE_UNITS * FREE_SLOTS_FRACTION_MAX;
  let removed = 0;
  for (;;) {
    for (let steps = 0; steps < COMPACTIONS_MAX && words[L.PAGES_USED] >= pagesBefore; steps++) {
      if (compact(store, shard, L.PAGE_UNITS) === 0) break;
    }
    if (words[L.PAGES_USED] < pagesBefore) return removed + 1;
    if (words[L.FREE_SLOT_UNITS] >= freeUnitsMax || !victims.isMostlyEvictable(shard)) break;
    const count = victims.evict(shard, VICTIMS_PER_COMPACTION, L.PAGE_UNITS);
    if (count === 0) break;
    removed += count;
  }
  return removed + emptyPage(store, victims, shard);
}

/**
 * Evicts all keys of the emptiest slab page that has no exempt key, and returns their number. This
 * is the last resort of a shard whose free slots are all of other size classes.
 */
export function emptyPage(store: EvictableStore, victims: ShardEvictor, shard: Shard): number {
  if (victims.isStarved) return 0;
  // Parts of deleted values may be on any page, and no key refers to them.
  if (freePending(shard, PARTS_PER_LOCK)) return 1;
  const { isExempt, policy } = victims.choice;
  // The disk cache's exemptions change from one moment to the next.
  if (store.disk.isOn || candidateCount(shard, policy) === 0) return 0;
  const isKept = (slot: number): boolean => isExempt(shard, shard.buckets[slot + L.BUCKET_REFS]);
  const hasExemptKeys = mayHaveExemptKeys(shard, policy);
  const page = choosePageToEmpty(
    shard,
    (page) => hasExemptKeys && keySlotsOf(store, shard, page).some(isKept),
  );
  if (page < 0) return 0;
  let removed = 0;
  for (const slot of keySlotsOf(store, shard, page)) {
    if (victims.remove(shard, slot)) removed++;
    else if (victims.isStarved) break;
    if (hasLazyFreeWork(shard)) break;
  }
  return removed;
}

/** Yields the index slot of the key of each record or part in a slab page. Each may be removed. */
function* keySlotsOf(store: EvictableStore, shard: Shard, page: number): Generator<number> {
  const { pages, i32 } = shard;
  const meta = page * L.PAGE_WORDS;
  const size = CLASS_UNITS[pages[meta + L.PAGE_KIND] - 1];
  const filled = pages[meta + L.PAGE_FILLED];
  const start = startOfPage(shard, page);
  for (let at = 0; at + size <= filled; at += size) {
    const ref = start + at;
    // The last removal freed the page, and another shard may own it by now.
    if (pages[meta + L.PAGE_OWNER] !== shard.number + 1) return;
    if (i32[ref * 2] === 0) continue;
    const slot = typeOf(shard, ref) === L.TYPE_PART
      ? ownerSlot(shard, ref, ref)
      : slotOfRef(shard, store.hashOfRecord(shard, ref) >>> shard.addressShift, ref);
    // An unreferenced record belongs to a write in progress.
    if (slot !== 0) yield slot;
  }
}

/**
 * Chooses a slab page to empty, among the emptiest and the oldest pages, or returns −1 if there is
 * none. It prefers the page with the fewest slots of large values, and then the emptier page.
 * Evicting such a slot evicts its whole value, and a nearly empty page may hold part of the newest
 * large value.
 */
function choosePageToEmpty(shard: Shard, mustStay: (page: number) => boolean): number {
  let best = -1;
  let least = Infinity;
  for (const choose of [emptiestPages, oldestPages]) {
    for (const page of choose(shard, PAGES_RANKED)) {
      const count = countLargeValueSlots(shard, page);
      if (count >= least || mustStay(page)) continue;
      if (count === 0) return page;
      best = page;
      least = count;
    }
  }
  return best;
}

function countLargeValueSlots(shard: Shard, page: number): number {
  const { pages } = shard;
  const meta = page * L.PAGE_WORDS;
  const size = CLASS_UNITS[pages[meta + L.PAGE_KIND] - 1];
  const start = startOfPage(shard, page);
  const end = start + pages[meta + L.PAGE_FILLED];
  let count = 0;
  for (let ref = start; ref < end; ref += size) {
    const isLarge = typeOf(shard, ref) === L.TYPE_PART || isBlock(shard, ref) ||
      (mayHaveParts(shard, ref) && valueTypeOf(shard, ref).partBytes(shard, ref) > 0);
    if (isLarge) count++;
  }
  return count;
}
