// Background eviction, which keeps some memory free and maintains the policy's clocks and sketch.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { isAdmissionDue, isAdmitting, maintainSketch, setAdmitting } from "./admission.ts";
import { rejuvenateClocks } from "./clock_walk.ts";
import { needsRecount, recountEvictable } from "./evictable_keys.ts";
import type { Choice } from "./victim_choice.ts";
import { hasFewCandidates, isBelowShare } from "./victim_pool.ts";
import { mutating } from "../mutation.ts";
import { hasPendingFrees } from "../pending_frees.ts";
import type { PendingMemory } from "./pending_memory.ts";
import type { EvictableStore, VictimSink } from "./evictable_store.ts";
import { convertClocks } from "./clock_conversion.ts";
import type { EvictionLocks } from "./eviction_locks.ts";
import type { ShardEvictor } from "./shard_evictor.ts";
import { compact } from "./page_emptying.ts";
import { MOVES_PER_LOCK, type PageReclaimer, VICTIMS_PER_LOCK } from "./page_reclaimer.ts";

/**
 * Background eviction starts when free slots fall below 1/128 of a shard's slabs, and stops at
 * 1/64.
 */
const LOW_WATER_SHIFT = 7;
const HIGH_WATER_SHIFT = 6;
/** Slices of the sketch aged per lock acquisition: about 50 µs. */
const SKETCH_SLICES_PER_LOCK = 8;
/** Lock acquisitions per shard in one background step. */
const LOCKS_PER_STEP = 8;
/**
 * Eviction under one lock acquisition stops after freeing this many 8-byte units, which may take
 * only a few long values.
 */
const FREED_PER_LOCK_UNITS = 2 * L.PAGE_UNITS;
/** A store counts as full if loading leaves less than this fraction of the limit free. */
const FULL_FREE_FRACTION_MAX = 1 / 16;

/** Sets the limit of a store that has just been loaded, and may exceed it slightly. */
export function limitLoadedStore(store: EvictableStore, limitBytes: number): void {
  store.account.isAsLoaded = true;
  // Only now, because workers evict as soon as the limit is exceeded.
  store.account.limitBytes = limitBytes;
  deferReserve(store);
}

/**
 * Call this when loading has ended and the limit is set. A loaded store has no free slots, so if it
 * is full, the first write that takes a page would cost it 1/64 of its keys. Its shards therefore
 * get their reserve of free slots only after writes have evicted as many keys as that takes.
 */
export function deferReserve({ account, shards, eviction }: EvictableStore): void {
  const isFull: boolean = account.usedBytes > account.limitBytes * (1 - FULL_FREE_FRACTION_MAX);
  for (const { number, words } of shards) {
    eviction[number].noteLoaded(isFull ? words[L.ENTRIES] : 0);
  }
}

export class BackgroundEviction {
  readonly #store: EvictableStore;
  readonly #sink: VictimSink | null;
  readonly #victims: ShardEvictor;
  readonly #locks: EvictionLocks;
  readonly #pending: PendingMemory;
  readonly #reclaimer: PageReclaimer;
  readonly #choice: Choice;

  constructor(
    store: EvictableStore,
    sink: VictimSink | null,
    victims: ShardEvictor,
    locks: EvictionLocks,
    pending: PendingMemory,
    reclaimer: PageReclaimer,
  ) {
    this.#store = store;
    this.#sink = sink;
    this.#victims = victims;
    this.#locks = locks;
    this.#pending = pending;
    this.#reclaimer = reclaimer;
    this.#choice = victims.choice;
  }

  /** Runs one step of background work for a shard. Returns whether more remains. */
  runStep(shard: Shard): boolean {
    if (hasPendingFrees(shard)) {
      this.#store.compactor.compactInBackground(shard, this.#choice.nowMs);
      return true;
    }
    convertClocks(this.#store, this.#choice, shard);
    if (needsRecount(shard)) {
      this.#locks.withLock(shard, false, () => {
        recountEvictable(shard);
        return true;
      });
    }
    this.#maintainAdmission(shard);
    const state = this.#store.eviction[shard.number].words;
    rejuvenateClocks(shard, state, this.#store.accessClock.tick);
    this.#store.compactor.compactInBackground(shard, this.#choice.nowMs);
    if (this.#victims.isDiskReady) return false;
    const words = shard.words;
    const { account } = this.#store;
    const isLowOnMemory = (): boolean =>
      !account.hasRoom(0) || !account.hasRoom(L.PAGE_ACCOUNT_UNITS) && this.#keepsReserve(shard) &&
        words[L.FREE_SLOT_UNITS] < (words[L.SLAB_PAGES] * L.PAGE_UNITS) >>> HIGH_WATER_SHIFT;
    if (account.hasRoom(L.PAGE_ACCOUNT_UNITS) || account.isAsLoaded) return false;
    if (this.#pending.freeUntil(() => true)) return true;
    this.#pending.expire(this.#victims.expiryBoundMs);
    account.isAsLoaded = false;
    if (hasFewCandidates(this.#store.shards, this.#choice.policy)) {
      // Each key is a large part of the cache, so none is evicted before it has to be.
      const fits = (): boolean => account.hasRoom(0);
      if (fits()) return false;
      if (mutating(() => this.#reclaimer.evictAcrossShards(fits, VICTIMS_PER_LOCK, false))) {
        return !fits();
      }
      if (this.#victims.isStarved) return false;
    }
    const low = (words[L.SLAB_PAGES] * L.PAGE_UNITS) >>> LOW_WATER_SHIFT;
    if (account.hasRoom(0) && words[L.FREE_SLOT_UNITS] >= low) return false;
    for (let holds = 0; holds < LOCKS_PER_STEP && isLowOnMemory(); holds++) {
      if (this.#pending.hasWork) return true;
      // Freed pages go to any shard, so skip a shard that has already evicted its share. Otherwise
      // the shard that is visited first could lose all its keys.
      const isSpared = this.#reclaimer.prefersOldestShard(shard)
        ? this.#reclaimer.ages.isYoung(shard, this.#store.accessClock.tick)
        : isBelowShare(shard, this.#store.shards, this.#choice.policy);
      if (isSpared) return holds > 0;
      if (mutating(() => this.#reclaimer.evictInsteadOf(shard, () => !isLowOnMemory(), false))) {
        continue;
      }
      this.#store.lockWrite(shard);
      const count = this.#victims.batchSize(shard, VICTIMS_PER_LOCK);
      // While the limit is exceeded, free slots are not enough: pages must be released.
      const isOver = !account.hasRoom(0);
      const removed = isOver && compact(this.#store, shard, MOVES_PER_LOCK) ||
        this.#victims.evict(
          shard,
          count,
          isOver ? FREED_PER_LOCK_UNITS : Math.min(FREED_PER_LOCK_UNITS, low + 1),
        );
      this.#sink?.publish();
      this.#store.unlockWrite(shard);
      if (removed === 0) return false;
    }
    return isLowOnMemory();
  }

  /** Whether keys are evicted ahead of the writes that need their slots. See `deferReserve()`. */
  #keepsReserve({ number, words }: Shard): boolean {
    const { evictedSinceLoad, loadedKeys } = this.#store.eviction[number];
    return evictedSinceLoad >= Math.min(loadedKeys, words[L.ENTRIES]) >>> HIGH_WATER_SHIFT;
  }

  /**
   * Grows or ages the sketch, or turns admission on or off. Locks the shard only if there is work.
   */
  #maintainAdmission(shard: Shard): void {
    const isChanged = this.#choice.isAdmitting !== isAdmitting(shard);
    if (!isChanged && !(this.#choice.isAdmitting && isAdmissionDue(shard))) return;
    this.#store.lockWrite(shard);
    if (isChanged) setAdmitting(shard, this.#choice.isAdmitting);
    for (
      let i = 0;
      this.#choice.isAdmitting && i < SKETCH_SLICES_PER_LOCK && isAdmissionDue(shard);
      i++
    ) {
      maintainSketch(shard);
    }
    this.#store.unlockWrite(shard);
  }
}
