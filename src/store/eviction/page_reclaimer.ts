// Eviction across shards: decides which shards give up keys until whole pages are free.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { isHolding } from "../shard_lock.ts";
import { lazyFreeStep } from "../memory/value_memory.ts";
import { CrowdedShards } from "./crowded_shards.ts";
import { hasFewLargeValues, ShardAges } from "./shard_ages.ts";
import { candidateCount } from "./evictable_keys.ts";
import type { Choice } from "./victim_choice.ts";
import { hasFewCandidates, VictimPool } from "./victim_pool.ts";
import { mutating } from "../mutation.ts";
import type { PendingMemory } from "./pending_memory.ts";
import type { EvictableStore, VictimSink } from "./evictable_store.ts";
import type { EvictionLocks } from "./eviction_locks.ts";
import { NONE_SPARED, PARTS_PER_LOCK, type ShardEvictor, usedUnits } from "./shard_evictor.ts";
import { compact, evictForPage } from "./page_emptying.ts";

/** Keys evicted when a write finds no memory, so that the next writes find some. */
export const VICTIMS_PER_WRITE = 16;
/** Keys evicted per lock acquisition by `reclaim()` and in the background: about 20 µs. */
export const VICTIMS_PER_LOCK = 64;
/** Records moved per lock acquisition in a compaction step. */
export const MOVES_PER_LOCK = 1024;
/** The minimum number of rounds over all shards in `reclaim()`. Larger requests get more rounds. */
const ROUNDS_MIN = 8;
const OLDEST_STEPS_PER_PAGE = 4;
/** Extra pages freed for a large value, because other threads allocate concurrently. */
export const RECLAIM_SPARE_PAGES = 4;
/**
 * Eviction for a large value takes at most `keys >>> shift` of a shard's keys, a sixteenth, before
 * it moves to the next shard.
 */
const SHARE_PER_LOCK_SHIFT = 4;
/** The most pages that are compacted after each eviction from the pool. */
const COMPACTIONS_PER_VICTIM = 16;

export class PageReclaimer {
  readonly ages: ShardAges;
  readonly #store: EvictableStore;
  readonly #sink: VictimSink | null;
  readonly #victims: ShardEvictor;
  readonly #locks: EvictionLocks;
  readonly #pending: PendingMemory;
  readonly #choice: Choice;
  readonly #crowded: CrowdedShards;
  /** The next shard for `reclaim()`. */
  #nextShard = 0;

  constructor(
    store: EvictableStore,
    sink: VictimSink | null,
    victims: ShardEvictor,
    locks: EvictionLocks,
    pending: PendingMemory,
  ) {
    this.#store = store;
    this.#sink = sink;
    this.#victims = victims;
    this.#locks = locks;
    this.#pending = pending;
    this.#choice = victims.choice;
    this.ages = new ShardAges(store.shards, store.eviction, victims.choice);
    this.#crowded = new CrowdedShards(store.shards, victims.choice);
  }

  /** Frees `pages` pages. See `Evictor.reclaim()` for the result and `isReserved`. */
  reclaim(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account, shards } = this.#store;
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    // Within the limit, eviction can help only if all banks together lack the pages.
    const hasPages = shards[0].banks.freePages >= pages;
    if (hasPages && (isReserved ? account.reserve(units) : account.hasRoom(units))) return true;
    const hasFew = hasFewCandidates(shards, this.#choice.policy);
    return mutating(() =>
      this.reclaimFreeSlots(pages, isReserved, isInTransaction) ||
      (hasFew && this.#reclaimAcrossShards(pages, isReserved, isInTransaction)) ||
      (this.prefersOldestShard(this.#store.shards[0]) && this.#reclaimOldest(pages, isReserved)) ||
      this.#reclaimInRounds(pages, isReserved, isInTransaction)
    );
  }

  /** Like `reclaim()`, but evicts the current command's keys if nothing else can be freed. */
  reclaimSparedLast(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    if (this.reclaim(pages, isReserved, isInTransaction)) return true;
    const { spared } = this.#victims;
    this.#victims.spared = NONE_SPARED;
    const isReclaimed = spared.length > 0 && this.reclaim(pages, isReserved, isInTransaction);
    this.#victims.spared = spared;
    return isReclaimed;
  }

  /** Returns whether `pages` pages were missing, and compaction alone has freed them. */
  reclaimFreeSlots(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account, shards } = this.#store;
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    if (account.hasRoom(units)) return false;
    const hasRoom = (): boolean => isReserved ? account.reserve(units) : account.hasRoom(units);
    for (const shard of shards) {
      while (shard.words[L.FREE_SLOT_UNITS] >= L.PAGE_UNITS) {
        const before = shard.words[L.PAGES_USED];
        if (
          !this.#freePages(shard, hasRoom, isInTransaction) || shard.words[L.PAGES_USED] >= before
        ) break;
      }
    }
    return hasRoom();
  }

  /**
   * Whether eviction should choose the shard with the oldest keys. It does under plain LRU if
   * values are large, which is judged from `shard` alone.
   */
  prefersOldestShard(shard: Shard): boolean {
    return hasFewLargeValues(shard) && this.#victims.isPlainLru &&
      this.#victims.isMostlyEvictable(shard) &&
      this.#store.shards.length > 1 &&
      !isHolding();
  }

  /**
   * Frees `pages` pages by evicting from the shards with the oldest keys. Returns false if they are
   * not free after OLDEST_STEPS_PER_PAGE steps per page.
   */
  #reclaimOldest(pages: number, isReserved: boolean): boolean {
    const { account, accessClock } = this.#store;
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = (): boolean => isReserved ? account.reserve(units) : account.hasRoom(units);
    for (let steps = 0; steps < pages * OLDEST_STEPS_PER_PAGE && !hasRoom(); steps++) {
      if (this.#pending.freeUntil(hasRoom) && hasRoom()) break;
      const shard = this.ages.oldest(accessClock.tick);
      if (this.evictInsteadOf(shard, hasRoom, false)) continue;
      if (
        !this.#locks.withLock(
          shard,
          false,
          () => this.#victims.evict(shard, VICTIMS_PER_WRITE, L.PAGE_UNITS) > 0,
        )
      ) break;
      this.#freePages(shard, hasRoom, false);
    }
    return hasRoom();
  }

  #reclaimAcrossShards(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account } = this.#store;
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = (): boolean => isReserved ? account.reserve(units) : account.hasRoom(units);
    // Keys that cannot be evicted may be on every page, so that no page ever becomes free. Limit
    // the evictions in that case, and let the write try the slots that were freed.
    const victimsMax = this.#victims.hasUnevictableKeys ? pages * VICTIMS_PER_WRITE : Infinity;
    let isFreed = false;
    for (let round = 0; round < ROUNDS_MIN + pages; round++) {
      if (this.evictAcrossShards(hasRoom, victimsMax, isInTransaction)) isFreed = true;
      if (!this.#victims.isStarved || isInTransaction) break;
      this.#sink!.awaitRoom();
    }
    return isFreed;
  }

  /**
   * Evicts in the policy's order over all shards, until `hasRoom()`. Returns whether anything was
   * freed.
   */
  evictAcrossShards(
    hasRoom: () => boolean,
    victimsMax: number,
    isInTransaction: boolean,
  ): boolean {
    const { shards, accessClock, eviction } = this.#store;
    const pool = new VictimPool(this.#choice, accessClock.tick, eviction[0].words);
    this.#victims.isStarved = false;
    let isFreed = false;
    let removed = 0;
    for (const shard of shards) {
      this.#locks.withLock(shard, isInTransaction, () => {
        this.#victims.applyPolicy(shard);
        if (this.#victims.expire(shard, 0) > 0) isFreed = true;
        pool.add(shard);
        return true;
      });
    }
    const { size } = pool;
    while (removed < victimsMax && !this.#victims.isStarved && !(isFreed && hasRoom())) {
      if (this.#pending.freeUntil(hasRoom)) {
        isFreed = true;
        if (hasRoom()) break;
      }
      const victim = pool.take();
      if (victim === null) break;
      if (
        !this.#locks.withLock(
          victim.shard,
          isInTransaction,
          () => this.#victims.removeCandidate(victim),
        )
      ) {
        continue;
      }
      removed++;
      isFreed = true;
      this.#freePages(victim.shard, hasRoom, isInTransaction);
    }
    if (removed > 0) accessClock.noteEvicted(removed, size);
    return isFreed;
  }

  /**
   * Turns the memory of a shard's removed keys into free pages, by lazy freeing and compaction,
   * until `hasRoom()`. Returns whether it did any work.
   */
  #freePages(shard: Shard, hasRoom: () => boolean, isInTransaction: boolean): boolean {
    let compactions = 0;
    let steps = 0;
    const step = (): boolean =>
      lazyFreeStep(shard, PARTS_PER_LOCK) > 0 ||
      (compactions++ < COMPACTIONS_PER_VICTIM && compact(this.#store, shard, MOVES_PER_LOCK) > 0);
    while (!hasRoom() && this.#locks.withLock(shard, isInTransaction, step)) steps++;
    return steps > 0;
  }

  substituteFor(shard: Shard): Shard | null {
    return this.#crowded.substituteFor(shard, this.#store.accessClock.tick, this.#victims.spared);
  }

  /** Gives the turn of `shard` to a crowded shard with better victims. Returns whether it evicted. */
  evictInsteadOf(shard: Shard, hasRoom: () => boolean, isInTransaction: boolean): boolean {
    const crowded = this.substituteFor(shard);
    if (crowded === null) return false;
    const share = candidateCount(crowded, this.#choice.policy) >>> SHARE_PER_LOCK_SHIFT;
    const count = Math.max(1, Math.min(share, VICTIMS_PER_WRITE));
    const evict = (): boolean => this.#victims.evict(crowded, count, L.PAGE_UNITS) > 0;
    if (!this.#locks.withLock(crowded, isInTransaction, evict)) return false;
    this.#freePages(crowded, hasRoom, isInTransaction);
    return true;
  }

  #reclaimInRounds(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { shards, account } = this.#store;
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = (): boolean => isReserved ? account.reserve(units) : account.hasRoom(units);
    const rounds = ROUNDS_MIN + pages * 2;
    let removed = 0;
    let freedUnits = 0;
    for (let round = 0; round < rounds; round++) {
      const before = removed;
      let candidates = 0;
      // Evict no more than is missing. If the account lacks nothing, the banks are full.
      const missingPages = Math.ceil(account.missingBytes(units) / L.PAGE_BYTES);
      let left = (missingPages > 0 ? Math.min(missingPages, pages) : pages) * L.PAGE_UNITS;
      for (let i = 0; i < shards.length && left > 0; i++) {
        // Another thread may have deleted or evicted a large value meanwhile.
        if (this.#pending.freeUntil(hasRoom) && hasRoom()) return true;
        const shard = shards[this.#nextShard++ & this.#store.shardMask];
        candidates += candidateCount(shard, this.#choice.policy);
        if (this.evictInsteadOf(shard, hasRoom, isInTransaction)) {
          if (hasRoom()) return true;
          removed++;
          left = Math.min(left, account.missingBytes(units) / 8);
          continue;
        }
        if (!isInTransaction) this.#store.lockWrite(shard);
        else if (!this.#locks.tryHold(shard)) continue;
        const used = usedUnits(shard.words);
        const share = Math.max(
          1,
          candidateCount(shard, this.#choice.policy) >>> SHARE_PER_LOCK_SHIFT,
        );
        removed += this.#victims.evict(shard, Math.min(share, VICTIMS_PER_LOCK), left);
        freedUnits += used - usedUnits(shard.words);
        left -= used - usedUnits(shard.words);
        // The freed slots are spread too thinly over the shards and size classes to make pages.
        if (
          freedUnits >= (2 * pages + RECLAIM_SPARE_PAGES) * L.PAGE_UNITS && !account.hasRoom(units)
        ) {
          removed += evictForPage(this.#store, this.#victims, shard);
        }
        if (!isInTransaction) {
          this.#sink?.publish();
          this.#store.unlockWrite(shard);
        }
        if (this.#freePages(shard, hasRoom, isInTransaction)) removed++;
        if ((missingPages > 0 || round > 0 || left <= 0) && hasRoom()) return true;
        if (!this.#victims.isStarved) continue;
        if (isInTransaction) return removed > 0;
        this.#sink!.awaitRoom();
      }
      // A round without evictions does not prove that no victim is left, because sampling may have
      // seen only empty buckets. Give up only if there are no candidates, or some keys are exempt.
      const isExhausted = candidates === 0 || this.#victims.hasUnevictableKeys;
      if (removed === before && !this.#victims.isStarved && isExhausted) break;
    }
    return removed > 0;
  }
}
