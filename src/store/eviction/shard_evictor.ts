// Eviction within one write-locked shard: chooses victims by the policy, logs and removes them.
import {
  ALLKEYS_SIEVE,
  clockKindOf,
  isAllKeys,
  isLru,
  NO_EVICTION,
} from "../../config/eviction_policies.ts";
import { windowSizeMin } from "./admission_window.ts";
import { accessStamp } from "./access.ts";
import { clockOf, slotOfHash } from "../buckets/bucket_index.ts";
import { notifyRecordChange } from "../change_hook.ts";
import { removeAt } from "../entries.ts";
import * as L from "../layout.ts";
import { isExpired, isFlushed, isTransient, keyBytesOf } from "../record.ts";
import { hasLazyFreeWork } from "../memory/lazy_free.ts";
import type { Shard } from "../shard.ts";
import { isHolding } from "../shard_lock.ts";
import { contest, isAdmitting, maintainSketch, setAdmitting } from "./admission.ts";
import { lazyFreeStep } from "../memory/value_memory.ts";
import { VICTIM_TICK } from "./eviction_state.ts";
import {
  candidateCount,
  exemptionOf,
  isProtected,
  mayHaveExemptKeys,
  needsRecount,
  recountEvictable,
} from "./evictable_keys.ts";
import {
  type Choice,
  chooseStalest,
  chooseVictim,
  SAMPLE_KEYS,
  sampleKeysOf,
} from "./victim_choice.ts";
import { type Candidate, KEYS_PER_SHARD_MAX } from "./victim_pool.ts";
import type { DiskEvictionCause } from "../shared_state/disk_state.ts";
import { evictionCause, exemptionWithDisk, releaseBacked } from "./disk_candidates.ts";
import { freePending } from "../pending_frees.ts";
import { sweepExpired } from "../buckets/expiry_sweep.ts";
import type { EvictableStore, VictimSink } from "./evictable_store.ts";
import { convertClocks } from "./clock_conversion.ts";

/** Keys examined per step of expiry. */
const SWEEP_ENTRIES = 64;
/** The most steps of expiry before a batch of victims. */
const SWEEPS_MAX = 16;
/** Parts of deleted values that are freed in one step under memory pressure. */
export const PARTS_PER_LOCK = 512;
/**
 * Below this many keys, evictions also advance the access clock. Additions alone would advance it
 * too slowly for SIEVE to distinguish new keys from old ones.
 */
const COARSE_CLOCK_KEYS_MAX = 8192;

/** With a smaller share of evictable keys, it is faster to skip the buckets that have none. */
const FAST_PATH_SHARE_MIN = 1 / 3;
/** From this share of evictable keys on, large values are evicted as exactly as if no key were exempt. */
const MOSTLY_EVICTABLE_SHARE_MIN = 3 / 4;

export const NONE_SPARED: readonly number[] = [];

export class ShardEvictor {
  /** Set if the last call stopped because the WAL had no space for removals. */
  isStarved = false;
  /** Hashes of the current command's keys, which are evicted only as a last resort. */
  spared: readonly number[] = NONE_SPARED;
  /** Keys that expire by this time are deleted before any victim is chosen. */
  expiryBoundMs = 0;
  /** The inputs of victim selection. See `Evictor.begin()`. */
  readonly choice: Choice = {
    policy: NO_EVICTION,
    isAdmitting: false,
    nowMs: 0,
    tick: 0,
    stamp: 0,
    isExempt: isProtected,
  };
  /** The result of the last prefetch, stored so that the compiler keeps the load. */
  loaded = 0;
  readonly #store: EvictableStore;
  readonly #sink: VictimSink | null;

  constructor(store: EvictableStore, sink: VictimSink | null) {
    this.#store = store;
    this.#sink = sink;
    this.resetExemption();
  }

  /** Exempts the keys that the policy or the cache rules keep, and those that the disk cache should keep. */
  resetExemption(): void {
    const { disk } = this.#store;
    const covers = exemptionOf(this.choice.policy);
    this.choice.isExempt = disk.isOn ? exemptionWithDisk(disk, covers) : covers;
  }

  /** Whether the policy, a cache rule or the disk cache may forbid evicting some keys. */
  get hasUnevictableKeys(): boolean {
    const { shards, disk } = this.#store;
    return disk.isOn || shards.some((shard) => mayHaveExemptKeys(shard, this.choice.policy));
  }

  /** Whether nearly any key of the shard may be evicted. */
  isMostlyEvictable(shard: Shard): boolean {
    return this.#evictableShare(shard) >= MOSTLY_EVICTABLE_SHARE_MIN;
  }

  /** Returns 0 with a disk cache, whose exemptions have no count. */
  #evictableShare(shard: Shard): number {
    const { policy } = this.choice;
    if (this.#store.disk.isOn) return 0;
    const entries = shard.words[L.ENTRIES];
    return entries === 0 ? 1 : candidateCount(shard, policy) / entries;
  }

  /** Whether the disk thread frees memory, by moving values instead of evicting them. */
  get isDiskReady(): boolean {
    return this.#store.disk.readyUntilMs > this.choice.nowMs;
  }

  /** Whether the victims are the least recently used keys, with no admission filter. */
  get isPlainLru(): boolean {
    return isLru(this.choice.policy) && !this.choice.isAdmitting;
  }

  /**
   * Returns how many keys to evict at once. With the admission filter on, `count` is limited to the
   * window's minimum size, so that every victim can be compared with a key from the window.
   */
  batchSize(shard: Shard, count: number): number {
    return this.choice.isAdmitting ? Math.min(count, windowSizeMin(shard.words[L.ENTRIES])) : count;
  }

  /**
   * Evicts up to `count` keys from a write-locked shard, stopping once `unitsMax` arena units are
   * freed. Returns the number evicted.
   */
  evict(shard: Shard, count: number, unitsMax: number = 2 ** 30): number {
    const { shards, accessClock } = this.#store;
    const entries = shard.words[L.ENTRIES] * shards.length;
    const removed = this.#evict(shard, count, unitsMax);
    const isCoarse = shards.length > 1 && entries < COARSE_CLOCK_KEYS_MAX;
    // Advance the clock only under SIEVE. Under LFU, extra ticks would make the counters decay
    // faster, which costs up to 7 points of hit ratio in a cache this small.
    if (isCoarse && this.choice.policy === ALLKEYS_SIEVE) {
      accessClock.noteEvicted(removed, Math.max(entries, shards.length * KEYS_PER_SHARD_MAX));
    }
    return removed;
  }

  #evict(shard: Shard, count: number, unitsMax: number): number {
    this.isStarved = false;
    const state = this.#store.eviction[shard.number];
    const usedMin = usedUnits(shard.words) - unitsMax;
    if (freePending(shard, PARTS_PER_LOCK)) return 1;
    const expired = this.expire(shard, usedMin);
    const hasMore = expired > 0 &&
      (hasLazyFreeWork(shard) || this.#store.isDue(shard, this.expiryBoundMs));
    if (hasMore || expired >= count || usedUnits(shard.words) <= usedMin) return expired;
    this.applyPolicy(shard);
    const kind = clockKindOf(this.choice.policy, this.choice.isAdmitting);
    this.choice.tick = this.#store.accessClock.tick;
    this.choice.stamp = accessStamp(kind, this.choice.tick, false);
    // Sampling prefers the expired keys that `expire()` had to leave, which the clocks do not show.
    const hasOverdueKeys = !isAllKeys(this.choice.policy) &&
      this.expiryBoundMs < this.choice.nowMs && this.#store.isDue(shard, this.choice.nowMs);
    if (this.isPlainLru && this.#evictableShare(shard) >= FAST_PATH_SHARE_MIN && !hasOverdueKeys) {
      return expired + this.#evictStalest(shard, state.words, count, usedMin);
    }
    let removed = expired;
    for (let tries = 0; tries < count; tries++) {
      if (shard.words[L.ENTRIES] === 0 || usedUnits(shard.words) <= usedMin) break;
      if (hasLazyFreeWork(shard)) break;
      let slot = chooseVictim(shard, state.words, this.choice, this.spared);
      if (slot === 0) break;
      if (this.choice.isAdmitting) {
        slot = contest(shard, state, slot, this.choice);
      }
      state.words[VICTIM_TICK] = shard.clocks[clockOf(slot)];
      if (this.remove(shard, slot)) removed++;
      else if (this.isStarved) break;
    }
    return removed;
  }

  /**
   * Deletes a bounded number of expired keys and fields, until the shard uses `usedMin` units.
   * Returns how many.
   */
  expire(shard: Shard, usedMin: number): number {
    let expired = 0;
    for (let steps = 0; steps < SWEEPS_MAX && usedUnits(shard.words) > usedMin; steps++) {
      if (!this.#store.isDue(shard, this.expiryBoundMs)) break;
      expired += sweepExpired(shard, SWEEP_ENTRIES, this.expiryBoundMs);
    }
    return expired;
  }

  /** Brings a locked shard's clocks and sketch up to date before victims are chosen. */
  applyPolicy(shard: Shard): void {
    this.#store.account.isAsLoaded = false;
    convertClocks(this.#store, this.choice, shard);
    if (needsRecount(shard)) recountEvictable(shard);
    if (this.choice.isAdmitting !== isAdmitting(shard)) {
      setAdmitting(shard, this.choice.isAdmitting);
    }
    if (this.choice.isAdmitting) maintainSketch(shard);
  }

  /**
   * The fast path of `evict()` for plain LRU. It chooses and prefetches the next victim before
   * removing the current one, which saves a fifth of what eviction adds to a SET.
   */
  #evictStalest(shard: Shard, state: Int32Array, count: number, usedMin: number): number {
    const { words, buckets, i32 } = shard;
    const { spared } = this;
    const stamp = this.choice.stamp;
    const evictableKeys = this.isMostlyEvictable(shard) ? sampleKeysOf(shard) : SAMPLE_KEYS;
    const sampleKeys = Math.ceil(evictableKeys / this.#evictableShare(shard));
    const isExempt = mayHaveExemptKeys(shard, this.choice.policy) ? this.choice.isExempt : null;
    let slot = words[L.ENTRIES] > 0
      ? chooseStalest(shard, state, stamp, sampleKeys, isExempt, spared)
      : 0;
    let removed = 0;
    for (let tries = 1; slot !== 0; tries++) {
      let next = 0;
      let nextRef = 0;
      if (tries < count && words[L.ENTRIES] > 1) {
        next = chooseStalest(shard, state, stamp, sampleKeys, isExempt, spared);
        nextRef = buckets[next + L.BUCKET_REFS];
        this.loaded = i32[nextRef * 2];
      }
      state[VICTIM_TICK] = shard.clocks[clockOf(slot)];
      if (this.remove(shard, slot)) removed++;
      else if (this.isStarved) break;
      if (usedUnits(words) <= usedMin || hasLazyFreeWork(shard)) break;
      // The next victim may have been the removed key, or may have moved into its slot.
      if (next !== 0 && buckets[next + L.BUCKET_REFS] !== nextRef) {
        next = words[L.ENTRIES] > 0
          ? chooseStalest(shard, state, stamp, sampleKeys, isExempt, spared)
          : 0;
      }
      slot = next;
    }
    return removed;
  }

  /** Evicts a candidate from the pool. Returns false if the key no longer exists or must stay. */
  removeCandidate({ shard, hash }: Candidate): boolean {
    let slot = slotOfHash(shard, hash);
    if (slot === 0) return false;
    if (this.choice.isAdmitting && isAdmitting(shard)) {
      slot = contest(shard, this.#store.eviction[shard.number], slot, this.choice);
    }
    return this.remove(shard, slot);
  }

  /** Removes the key at `slot`. Returns false if it must stay or the WAL has no space. */
  remove(shard: Shard, slot: number): boolean {
    if (this.spared.length > 0 && this.spared.includes(shard.buckets[slot])) return false;
    const ref = shard.buckets[slot + L.BUCKET_REFS];
    const { isExempt, nowMs } = this.choice;
    // The victim may have been chosen before another thread flushed its database.
    if (isFlushed(shard, shard.buckets[slot], ref)) return false;
    if (isExempt(shard, ref) && !isExpired(shard, ref, nowMs)) return false;
    return releaseBacked(this.#store.disk, shard, slot) || this.#evictSlot(shard, slot, null);
  }

  /**
   * Evicts the key found last in a write-locked shard, whatever the policy. Returns false if the
   * WAL has no space.
   */
  evictFound(shard: Shard, cause: DiskEvictionCause): boolean {
    const isEvicted = this.#evictSlot(shard, shard.slot, cause);
    if (!isHolding()) this.#sink?.publish();
    return isEvicted;
  }

  #evictSlot(shard: Shard, slot: number, cause: DiskEvictionCause | null): boolean {
    const ref = shard.buckets[slot + L.BUCKET_REFS];
    const sink = this.#sink;
    const { disk } = this.#store;
    const hasExpired = isExpired(shard, ref, this.choice.nowMs);
    const isUnlogged = isTransient(shard, ref) && !this.#store.ruleState.isMigrating;
    if (sink !== null && (!hasExpired || sink.logsExpired === true) && !isUnlogged) {
      if (!sink.admits(keyBytesOf(shard, ref), shard.buckets[slot])) {
        this.isStarved = true;
        return false;
      }
      sink.removing(shard, ref, shard.buckets[slot]);
    }
    if (hasExpired) shard.counts[L.EXPIRED_COUNT]++;
    else {
      this.#store.eviction[shard.number].noteEvicted();
      if (disk.isOn) cause ??= evictionCause(disk, shard, ref);
      if (cause !== null) disk.countEviction(cause, shard.buckets[slot]);
    }
    if (shard.words[L.INTERESTS] !== 0) {
      notifyRecordChange(shard, hasExpired ? "expired" : "evicted", ref);
    }
    removeAt(shard, slot, ref);
    // Free a large value now, because it may make further evictions unnecessary.
    if (hasLazyFreeWork(shard)) lazyFreeStep(shard, PARTS_PER_LOCK);
    return true;
  }
}

/** Returns the arena in use, including whole pages of long values, in 8-byte units. */
export function usedUnits(words: Int32Array): number {
  return words[L.PAGES_USED] * L.PAGE_UNITS - words[L.FREE_SLOT_UNITS];
}
