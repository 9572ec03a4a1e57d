// W-TinyLFU admission: decides whether a new key may displace the eviction policy's victim.
//
// As in the paper (Einziger, Friedman, Manes, ACM Transactions on Storage 13, 2017), new keys enter
// a small window. A key that leaves the window stays only if its estimated frequency exceeds the
// victim's, and is otherwise evicted instead. Keys that are used once thus pass through 1 % of the
// memory and leave the rest alone. Differences from the paper:
//   - The main region is managed by the configured policy, by sampling. Under LRU the
//     victim is the least recently used unprotected key among 16, which approximates segmented LRU.
//   - The window is a FIFO queue. Accesses within it are counted, so a reused key is admitted.
//   - A key's first use is counted when it leaves the window, so a SET costs nothing extra.
//   - Keys differ in size, but each call selects one key regardless of its size.
//
// Uses are counted only while the filter is on. Keys that existed before it was switched on have no
// history, and are evicted first.
import { clearWindow, isWindowFull, leaveWindow } from "./admission_window.ts";
import { ADDED_PER_REPORT } from "./access_clock.ts";
import { slotOfHash } from "../buckets/bucket_index.ts";
import {
  clearSketch,
  countUse,
  estimateUses,
  growOrAgeSketch,
  isSketchDue,
} from "./frequency_sketch.ts";
import * as L from "../layout.ts";
import { isExpired } from "../record.ts";
import type { Shard } from "../shard.ts";
import type { EvictionState } from "./eviction_state.ts";
import type { Choice } from "./victim_choice.ts";

/**
 * The most keys that one `contest()` takes from the window. It needs more than one if a key has
 * been deleted or cannot be evicted.
 */
const CANDIDATES_TRIED_MAX = 16;

/** Whether the admission filter is on for the shard. `contest()` may be called only then. */
export function isAdmitting(shard: Shard): boolean {
  return shard.words[L.ADDED_MASK] === 0;
}

/** Turns admission on or off for a shard. Requires the write lock. */
export function setAdmitting(shard: Shard, isOn: boolean): void {
  if (isOn) {
    clearSketch(shard.sketch, shard.words[L.ENTRIES], shard.sketchBlocksMax);
    clearWindow(shard);
  }
  shard.words[L.ADDED_MASK] = isOn ? 0 : ADDED_PER_REPORT - 1;
}

/** Whether `maintainSketch()` has work. Takes no lock. */
export function isAdmissionDue(shard: Shard): boolean {
  return isSketchDue(shard.sketch, shard.words[L.ENTRIES], shard.sketchBlocksMax);
}

/** Does a bounded step of growing or ageing the sketch. Requires the write lock. */
export function maintainSketch(shard: Shard): void {
  growOrAgeSketch(shard.sketch, shard.words[L.ENTRIES], shard.sketchBlocksMax);
}

/**
 * Compares the key that leaves the admission window with the policy's `victim`, and returns the
 * slot of the key to evict. The window's key is evicted unless it is used more often than the
 * victim. An expired victim is always chosen. A key that the policy may not evict is never chosen.
 */
export function contest(
  shard: Shard,
  state: EvictionState,
  victim: number,
  { nowMs, isExempt }: Choice,
): number {
  const { buckets } = shard, entries = shard.words[L.ENTRIES];
  if (isExpired(shard, buckets[victim + L.BUCKET_REFS], nowMs)) return victim;
  for (let tries = 0; tries < CANDIDATES_TRIED_MAX && isWindowFull(shard, entries); tries++) {
    const hash = leaveWindow(shard);
    countUse(shard, hash);
    const slot = slotOfHash(shard, hash);
    if (slot === 0 || isExempt(shard, buckets[slot + L.BUCKET_REFS])) continue;
    if (slot === victim) return victim;
    if (estimateUses(shard, hash) > estimateUses(shard, buckets[victim])) {
      state.noteAdmitted();
      return victim;
    }
    state.noteRejected();
    return slot;
  }
  return victim;
}
