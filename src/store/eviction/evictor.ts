// Eviction: decides how many keys to evict and from which shard, and turns them into free pages.
//
// There are three entry points. `makeRoom()` serves a write that failed to allocate: the caller
// holds that shard's write lock, and retries with growing effort. `reclaim()` frees whole pages
// across all shards: the caller holds no lock, or is a transaction between `beginTransaction()` and
// `endTransaction()`. `runBackgroundStep()` keeps some memory free in the background, and takes its
// own locks. Call `begin()` first to set the policy and the time.
//
// `shard_evictor.ts` evicts within a shard, and `page_reclaimer.ts` chooses among the shards.
// Victims come from `victim_choice.ts`, or from `victim_pool.ts` if there are few keys. Removals
// are logged through a `VictimSink`, and eviction stops while the WAL has no space for them.
// Evicting small keys only frees slots, so pages are then compacted, or as a last resort emptied.
// Expiry and compaction lose no key, so both come before further evictions.
// Memory that is about to be freed in any shard (`pending_memory.ts`) comes before the first one.
import { NO_EVICTION } from "../../config/eviction_policies.ts";
import { DISK_KEYS_FRACTION_MAX } from "../../limits.ts";
import * as L from "../layout.ts";
import { isOnDisk } from "../record.ts";
import type { Shard } from "../shard.ts";
import { isHolding } from "../shard_lock.ts";
import { exemptionOf } from "./evictable_keys.ts";
import { EvictableMemory } from "./evictable_memory.ts";
import type { Choice } from "./victim_choice.ts";
import { hasFewCandidates } from "./victim_pool.ts";
import { mutating } from "../mutation.ts";
import { CacheRules } from "../../config/cache_rules.ts";
import type { DiskEvictionCause } from "../shared_state/disk_state.ts";
import { freePending } from "../pending_frees.ts";
import { PendingMemory } from "./pending_memory.ts";
import type { EvictableStore, VictimSink } from "./evictable_store.ts";
import { EvictionLocks } from "./eviction_locks.ts";
import { NONE_SPARED, PARTS_PER_LOCK, ShardEvictor, usedUnits } from "./shard_evictor.ts";
import { compact, evictForPage, VICTIMS_PER_COMPACTION } from "./page_emptying.ts";
import { PageReclaimer, RECLAIM_SPARE_PAGES, VICTIMS_PER_WRITE } from "./page_reclaimer.ts";
import { BackgroundEviction } from "./background_eviction.ts";

/** Records moved per compaction step for a write that is waiting for memory. */
const MOVES_PER_WRITE = 256;
/** After a write has failed this often, each retry evicts until a whole page is free. */
const TRIES_BEFORE_WHOLE_PAGE = 6;
/** While the disk keeps up, writes exceed `maxmemory` by up to this fraction instead of evicting. */
const DISK_OVERDRAFT_FRACTION = 1 / 4;

export class Evictor {
  readonly evictable: EvictableMemory;
  readonly pending: PendingMemory;
  readonly #store: EvictableStore;
  readonly #victims: ShardEvictor;
  readonly #choice: Choice;
  readonly #locks: EvictionLocks;
  readonly #reclaimer: PageReclaimer;
  readonly #background: BackgroundEviction;
  #rules: CacheRules = CacheRules.NONE;
  /** Set if `makeRoom()` gave up only so that `reclaim()` deletes other shards' expired keys. */
  #awaitsExpiry = false;

  constructor(store: EvictableStore, sink: VictimSink | null) {
    const victims = new ShardEvictor(store, sink);
    const locks = new EvictionLocks(store, sink);
    const pending = new PendingMemory(
      store,
      (shard, change) => mutating(() => locks.withLock(shard, isHolding(), change)),
    );
    const reclaimer = new PageReclaimer(store, sink, victims, locks, pending);
    this.evictable = new EvictableMemory(store.shards);
    this.pending = pending;
    this.#store = store;
    this.#victims = victims;
    this.#choice = victims.choice;
    this.#locks = locks;
    this.#reclaimer = reclaimer;
    this.#background = new BackgroundEviction(store, sink, victims, locks, pending, reclaimer);
  }

  /** Whether the last call stopped because the WAL had no space for removals. */
  get isStarved(): boolean {
    return this.#victims.isStarved;
  }

  set isStarved(isStarved: boolean) {
    this.#victims.isStarved = isStarved;
  }

  set spared(hashes: readonly number[]) {
    this.#victims.spared = hashes;
  }

  set expiryBoundMs(boundMs: number) {
    this.#victims.expiryBoundMs = boundMs;
  }

  /** Whether the policy may evict any of the keys that exist. */
  get hasVictims(): boolean {
    const { policy } = this.#choice;
    return this.evictable.hasCandidates(policy) ||
      policy !== NO_EVICTION && !this.#victims.hasUnevictableKeys;
  }

  /** Sets the policy, the time and the admission setting for the calls that follow. */
  begin(policy: number, nowMs: number, isAdmitting: boolean): void {
    if (policy !== this.#choice.policy) {
      this.#choice.policy = policy;
      this.#victims.resetExemption();
    }
    this.#choice.nowMs = nowMs;
    this.#choice.isAdmitting = isAdmitting;
    this.#awaitsExpiry = false;
  }

  /** Sets the cache rules, which exempt keys from eviction or declare them a cache. */
  useRules(rules: CacheRules): void {
    if (rules === this.#rules) return;
    this.#rules = rules;
    this.#store.useRules(rules);
    this.#victims.resetExemption();
  }

  /**
   * Returns whether eviction could make a write of `bytes` fit. This call evicts nothing. With
   * `keepsSpared`, the keys in `spared` do not count as evictable, because the write reads them.
   */
  canFree(bytes: number, keepsSpared = false): boolean {
    const kept = keepsSpared ? this.#victims.spared : NONE_SPARED;
    const { policy } = this.#choice;
    const { account } = this.#store;
    if (bytes > account.ceilingBytes - account.residentBytes) return false;
    if (this.evictable.covers(bytes, policy, kept)) return true;
    return this.reclaimPending(bytes) || this.evictable.covers(bytes, policy, kept);
  }

  /**
   * Frees resident versions of tables for a write of `bytes` that would otherwise be rejected. Returns
   * false if there are none, or if it would not fit without them either.
   */
  releaseResident(bytes: number): boolean {
    const { account } = this.#store;
    const { residentBytes } = account;
    if (residentBytes === 0 || bytes > account.ceilingBytes) return false;
    // The write waits for memory that is about to be freed.
    if (this.pending.isInterrupted) return false;
    const units = Math.ceil(bytes / L.PAGE_BYTES) * L.PAGE_ACCOUNT_UNITS;
    const couldFit = account.missingBytes(units) <= residentBytes + L.PAGE_BYTES ||
      this.evictable.covers(bytes - residentBytes, this.#choice.policy, NONE_SPARED);
    if (!couldFit || !account.releaseResident()) return false;
    // `bytes` may be an underestimate, so the first version goes in any case.
    account.releaseResidentUntil(() => account.hasRoom(units) || this.canFree(bytes));
    return true;
  }

  /**
   * Like `reclaim()`, but takes only memory that is about to be freed, and so evicts nothing.
   * Returns whether `bytes` are free now.
   */
  reclaimPending(bytes: number, isReserved = false): boolean {
    if (!this.#locks.mayLockShards) return false;
    const { account, shards } = this.#store;
    const pages = Math.ceil(bytes / L.PAGE_BYTES + 1);
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = (): boolean =>
      shards[0].banks.freePages >= pages &&
      (isReserved ? account.reserve(units) : account.hasRoom(units));
    if (hasRoom()) return true;
    this.pending.expire(this.#victims.expiryBoundMs);
    this.pending.freeFor(pages * L.PAGE_BYTES, hasRoom);
    return hasRoom();
  }

  /** Compacts until `bytes` are free, if that is possible. No lock may be held. */
  compactFor(bytes: number): void {
    const pages = Math.ceil(bytes / L.PAGE_BYTES);
    mutating(() => this.#reclaimer.reclaimFreeSlots(pages, false, false));
  }

  /** Frees all memory that is about to be freed, if this thread may lock the shards. */
  finishPending(): void {
    if (this.#locks.mayLockShards) {
      this.pending.freeFor(this.#store.account.limitBytes, () => false);
    }
  }

  /**
   * Frees memory in a write-locked shard after a failed allocation. The effort grows with `tries`,
   * the number of earlier calls for this write. Returns false if nothing was freed in this shard.
   * The caller should then try `reclaim()`.
   * A write of many keys passes the `bytes` that it stores in this shard.
   */
  makeRoom(shard: Shard, tries: number, bytes = 0): boolean {
    return mutating(() => this.#makeRoom(shard, tries, bytes / 8));
  }

  #makeRoom(shard: Shard, tries: number, units: number): boolean {
    // A write of many keys would go on to evict in its other shards.
    if (tries === 0 && units === 0 && freePending(shard, PARTS_PER_LOCK)) return true;
    if (this.#victims.isDiskReady) return false;
    if (this.pending.hasWork) return false;
    // Pages that are freed here would go to the backlog, and not to this write.
    if (tries > 0 && this.#store.account.backlogUnits > 0) return false;
    if (hasFewCandidates(this.#store.shards, this.#choice.policy)) return false;
    if (
      this.#reclaimer.prefersOldestShard(shard) &&
      this.#reclaimer.ages.isYoung(shard, this.#store.accessClock.tick)
    ) {
      return false;
    }
    if (this.pending.hasExpired(this.#victims.expiryBoundMs)) {
      const usedMin = usedUnits(shard.words) - Math.max(units, L.PAGE_UNITS);
      if (tries === 0 && this.#victims.expire(shard, usedMin) > 0) return true;
      this.#awaitsExpiry = true;
      return false;
    }
    if (tries === 0 && this.#reclaimer.substituteFor(shard) !== null) return false;
    const victims = tries === 0
      ? this.#victims.batchSize(shard, VICTIMS_PER_WRITE)
      : VICTIMS_PER_COMPACTION;
    const usedMin = usedUnits(shard.words) - units;
    let removed = 0;
    do {
      const count = this.#victims.evict(
        shard,
        victims,
        units > 0 ? usedUnits(shard.words) - usedMin : L.PAGE_UNITS,
      );
      if (count === 0) break;
      removed += count;
    } while (usedUnits(shard.words) > usedMin);
    if (this.#victims.isStarved) return false;
    if (tries >= TRIES_BEFORE_WHOLE_PAGE) {
      removed += evictForPage(this.#store, this.#victims, shard);
    } else if (tries > 0) removed += compact(this.#store, shard, MOVES_PER_WRITE);
    return removed > 0;
  }

  /**
   * Evicts keys until `pagesMin` pages plus `bytes` are free, if that is possible. No lock may be
   * held.
   */
  ensureFree(pagesMin: number, bytes = 0): void {
    const pages = pagesMin + Math.ceil(bytes / L.PAGE_BYTES);
    if (this.#store.account.hasRoom(pages * L.PAGE_ACCOUNT_UNITS)) return;
    if (this.canFree(bytes)) this.reclaim((pages - 1) * L.PAGE_BYTES);
  }

  /** Whether a value of `bytes` fits with spare pages, without freeing anything. */
  hasRoomForValue(bytes: number): boolean {
    const { account, shards } = this.#store;
    const pages = RECLAIM_SPARE_PAGES + Math.ceil(bytes / L.PAGE_BYTES);
    return shards[0].banks.freePages >= pages && account.hasRoom(pages * L.PAGE_ACCOUNT_UNITS);
  }

  /** Like `ensureFree()` for a value of `bytes`, with spare pages for the overhead of its parts. */
  ensureFreeForValue(bytes: number): void {
    this.ensureFree(RECLAIM_SPARE_PAGES, bytes);
  }

  /**
   * Frees whole pages for `bytes` from any shard, locking one at a time. A transaction uses only
   * the shards that it can lock without waiting. Returns whether anything was freed, which may not
   * be enough. With `isReserved` the memory is reserved for this thread until the caller calls
   * `account.endReserve()`. Otherwise other threads may take it first.
   */
  reclaim(bytes: number, isReserved = false): boolean {
    const isInTransaction = isHolding();
    if (isInTransaction && !this.#locks.mayLockShards) return false;
    const { account, disk } = this.#store;
    const pages = Math.ceil(bytes / L.PAGE_BYTES + 1);
    // Evict nothing for a value that can never fit.
    if (pages * L.PAGE_BYTES > account.limitBytes) return false;
    // The write returns to `makeRoom()`, because slots are cheaper to free than pages.
    if (this.#awaitsExpiry && isReserved) {
      this.#awaitsExpiry = false;
      this.pending.expire(this.#victims.expiryBoundMs);
      return true;
    }
    account.toleratedUnits = account.backlogUnits;
    try {
      if (this.reclaimPending(bytes, isReserved)) return true;
      if (this.pending.isInterrupted) return false;
      return disk.isOn
        ? this.#reclaimWithDisk(pages, isReserved, isInTransaction)
        : this.#reclaimer.reclaimSparedLast(pages, isReserved, isInTransaction);
    } finally {
      account.toleratedUnits = 0;
    }
  }

  #reclaimWithDisk(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account, disk } = this.#store;
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    // Values in transit count as client memory. They would not exist without the disk cache, so they
    // must not make a write fail. The reservation stays valid when they count again.
    account.ignoredClientUnits = disk.transitUnits;
    try {
      if (account.ignoredClientUnits > 0 && account.hasRoom(units)) {
        if (!isReserved || account.reserve(units)) return true;
      }
      // The write needs more than it has waited for. The next writes wait until the excess has moved.
      if (
        this.#victims.isDiskReady &&
        account.missingBytes(units) <= account.limitBytes * DISK_OVERDRAFT_FRACTION
      ) {
        if (isReserved) account.forceReserve(units);
        disk.wake();
        return true;
      }
      // Clients hold so much memory that the write would not fit an empty cache.
      if (isReserved && account.missingBytes(units) > account.usedBytes) return false;
      if (this.#reclaimer.reclaim(pages, isReserved, isInTransaction)) return true;
      // The disk thread may have freed the memory meanwhile.
      account.ignoredClientUnits = disk.transitUnits;
      const missingBytes = account.missingBytes(units);
      if (missingBytes <= 0 && (!isReserved || account.reserve(units))) return true;
      this.#choice.isExempt = this.#lastResortExemption(missingBytes);
      return this.#reclaimer.reclaimSparedLast(pages, isReserved, isInTransaction);
    } finally {
      account.ignoredClientUnits = 0;
      this.#victims.resetExemption();
    }
  }

  /**
   * Returns a test for the keys that stay even if a write then fails. Keys whose values are on disk
   * stay if they are within their share of memory, and too small to free `missingBytes`.
   */
  #lastResortExemption(missingBytes: number): Choice["isExempt"] {
    const { account } = this.#store;
    const covers = exemptionOf(this.#choice.policy);
    const { keyBytes } = this.#store.diskTotals();
    const usefulBytes = Math.min(missingBytes, account.limitBytes * DISK_KEYS_FRACTION_MAX);
    if (keyBytes === 0 || keyBytes >= usefulBytes) return covers;
    return (shard, ref) => isOnDisk(shard, ref) || covers(shard, ref);
  }

  beginTransaction(): void {
    this.#locks.beginTransaction();
  }

  endTransaction(): void {
    this.#locks.endTransaction();
  }

  runBackgroundStep(shard: Shard): boolean {
    return this.#background.runStep(shard);
  }

  evict(shard: Shard, count: number, unitsMax?: number): number {
    return this.#victims.evict(shard, count, unitsMax);
  }

  evictFound(shard: Shard, cause: DiskEvictionCause): boolean {
    return this.#victims.evictFound(shard, cause);
  }
}
