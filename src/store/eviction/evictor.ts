// Eviction: decides how many keys to evict and from which shard, and turns them into free pages.
//
// There are three entry points. `makeRoom()` serves a write that failed to allocate: the caller
// holds that shard's write lock, and retries with growing effort. `reclaim()` frees whole pages
// across all shards: the caller holds no lock, or is a transaction between `beginTransaction()` and
// `endTransaction()`. `runBackgroundStep()` keeps some memory free in the background, and takes its
// own locks. Call `begin()` first to set the policy and the time.
//
// Victims come from `victim_choice.ts`, or from `victim_pool.ts` if there are few keys. Removals
// are logged through a `VictimSink`, and eviction stops while the WAL has no space for them.
// Evicting small keys only frees slots, so pages are then compacted, or as a last resort emptied.
// Expiry and compaction lose no key, so both come before further evictions.
// Memory that is about to be freed in any shard (`pending_memory.ts`) comes before the first one.
import {
  ALLKEYS_LRU,
  ALLKEYS_SIEVE,
  BY_FREQUENCY,
  BY_RECENCY,
  BY_SEGMENT,
  clockKindOf,
  isVolatile,
  NO_EVICTION,
} from "../../config/eviction_policies.ts";
import { DISK_KEYS_FRACTION_MAX } from "../../limits.ts";
import { windowSizeMin } from "./admission_window.ts";
import { accessStamp, clockEncoding, kindOfEncoding } from "./access.ts";
import {
  ANY_FILL,
  beginEvacuation,
  CLASS_UNITS,
  emptiestPages,
  oldestPages,
  startOfPage,
} from "../memory/arena.ts";
import { clockOf, nextBucketWord, slotOfHash, slotOfRef } from "../buckets/bucket_index.ts";
import { notifyRecordChange } from "../change_hook.ts";
import { removeAt } from "../entries.ts";
import * as L from "../layout.ts";
import { ownerSlot } from "../memory/part_owner.ts";
import {
  expiresAtMsOf,
  isBlock,
  isExpired,
  isFlushed,
  isOnDisk,
  isTransient,
  keyBytesOf,
  mayHaveParts,
  typeOf,
} from "../record.ts";
import { hasLazyFreeWork } from "../memory/lazy_free.ts";
import type { Shard } from "../shard.ts";
import { isHeld, isHolding } from "../shard_lock.ts";
import type { AccessClock } from "./access_clock.ts";
import type { Account } from "../memory/account.ts";
import { contest, isAdmissionDue, isAdmitting, maintainSketch, setAdmitting } from "./admission.ts";
import { lazyFreeStep } from "../memory/value_memory.ts";
import { valueTypeOf } from "../value_types.ts";
import { rejuvenateClocks } from "./clock_walk.ts";
import { CrowdedShards } from "./crowded_shards.ts";
import { CLOCK_ENCODING, type EvictionState, VICTIM_TICK } from "./eviction_state.ts";
import { hasFewLargeValues, ShardAges } from "./shard_ages.ts";
import { EvictableMemory } from "./evictable_memory.ts";
import { candidateCount, needsRecount, recountProtected } from "./protected_keys.ts";
import { type Choice, chooseStalest, chooseVictim, sampleKeysOf } from "./victim_choice.ts";
import {
  type Candidate,
  hasFewCandidates,
  isBelowShare,
  KEYS_PER_SHARD_MAX,
  VictimPool,
} from "./victim_pool.ts";
import { mutating } from "../mutation.ts";
import { CacheRules } from "../../config/cache_rules.ts";
import type { DiskEvictionCause, DiskState } from "../tables/disk_state.ts";
import { evictionCause, exemptionWithDisk, releaseBacked } from "./disk_candidates.ts";
import type { RuleState } from "../tables/rule_state.ts";
import { freePending, hasPendingFrees } from "../pending_frees.ts";
import { PendingMemory } from "./pending_memory.ts";
import { sweepExpired } from "../buckets/expiry_sweep.ts";

/** Keys evicted when a write finds no memory, so that the next writes find some. */
const VICTIMS_PER_WRITE = 16;
/** Keys evicted per retry, when the victims are of other sizes and whole pages must be freed. */
const VICTIMS_PER_TRY = 128;
/** Keys evicted per lock acquisition by `reclaim()` and in the background: about 20 µs. */
const VICTIMS_PER_LOCK = 64;
/** Records moved per compaction step for a write that is waiting for memory. */
const MOVES_PER_WRITE = 256;
/** Records moved per lock acquisition in all other compaction steps. */
const MOVES_PER_LOCK = 1024;
/**
 * After a write has failed this often, the keys of the emptiest page are evicted, regardless of the
 * policy's order.
 */
const TRIES_BEFORE_EMPTYING_PAGE = 6;
/**
 * `choosePageToEmpty()` compares this many of the emptiest pages, and as many of the oldest pages.
 */
const PAGES_RANKED = 16;
/** The minimum number of rounds over all shards in `reclaim()`. Larger requests get more rounds. */
const ROUNDS_MIN = 8;
const OLDEST_STEPS_PER_PAGE = 4;
/** Attempts by a transaction to lock a busy shard before it skips that shard. */
const LOCK_TRIES_MAX = 1000;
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
/** Extra pages freed for a large value, because other threads allocate concurrently. */
const RECLAIM_SPARE_PAGES = 4;

/** While the disk keeps up, writes exceed `maxmemory` by up to this fraction instead of evicting. */
const DISK_OVERDRAFT_FRACTION = 1 / 4;

/** Keys examined per step of expiry, and the most steps before a batch of victims. */
const SWEEP_ENTRIES = 64, SWEEPS_MAX = 16;
/** Parts of deleted values that are freed in one step under memory pressure. */
const PARTS_PER_LOCK = 512;

/**
 * Eviction for a large value takes at most `keys >>> shift` of a shard's keys, a sixteenth, before
 * it moves to the next shard.
 */
const SHARE_PER_LOCK_SHIFT = 4;
/** The most pages that are compacted after each eviction from the pool. */
const COMPACTIONS_PER_VICTIM = 16;

/**
 * Below this many keys, evictions also advance the access clock. Additions alone would advance it
 * too slowly for SIEVE to distinguish new keys from old ones.
 */
const COARSE_CLOCK_KEYS_MAX = 8192;

export const NONE_SPARED: readonly number[] = [];

/** Receives removals in order to log them. Called under the shard's lock. */
export interface VictimSink {
  /**
   * Whether expired keys are logged too. A slot migration must know of every key that is removed.
   */
  readonly logsExpired?: boolean;
  /** Returns whether the WAL has space for this key's removal. If so, `removing()` follows. */
  admits(keyBytes: number, hash: number): boolean;
  /** Called just before the key is removed. */
  removing(shard: Shard, ref: number, hash: number): void;
  /** Publishes the removals since the last call. The lock is still held. */
  publish(): void;
  /** Blocks until the WAL has space. No lock is held. */
  awaitRoom(): void;
}

/** The part of `Store` that the evictor uses. */
interface EvictableStore {
  readonly onPersistentKeyEvicted?: ((mayBeQueue: boolean) => void) | null;
  readonly shards: readonly Shard[];
  readonly shardMask: number;
  readonly account: Account;
  readonly accessClock: AccessClock;
  readonly ruleState: RuleState;
  readonly disk: DiskState;
  readonly eviction: readonly EvictionState[];
  lockWrite(shard: Shard): void;
  unlockWrite(shard: Shard): void;
  isDue(shard: Shard, nowMs: number): boolean;
  tryHold(shard: Shard): boolean;
  release(shard: Shard): void;
  compactInBackground(shard: Shard, nowMs: number): void;
  moveRecords(shard: Shard, movesMax: number): void;
  hashOfRecord(shard: Shard, ref: number): number;
  useRules(rules: CacheRules): void;
  diskTotals(): { keyBytes: number };
}

export class Evictor {
  /** Set if the last call stopped because the WAL had no space for removals. */
  isStarved = false;
  /** Hashes of the current command's keys, which are evicted only as a last resort. */
  spared: readonly number[] = NONE_SPARED;
  /** Keys that expire by this time are deleted before any victim is chosen. */
  expiryBoundMs = 0;
  /** The inputs of victim selection. See `begin()`. */
  readonly #choice: Choice = {
    policy: NO_EVICTION,
    isAdmitting: false,
    nowMs: 0,
    tick: 0,
    stamp: 0,
    isExempt: null,
  };
  #rules: CacheRules = CacheRules.NONE;

  readonly evictable: EvictableMemory;
  readonly pending: PendingMemory;
  readonly #store: EvictableStore;
  readonly #sink: VictimSink | null;
  readonly #ages: ShardAges;
  readonly #crowded: CrowdedShards;
  /** Set if `makeRoom()` gave up only so that `reclaim()` deletes other shards' expired keys. */
  #awaitsExpiry = false;
  /** The next shard for `reclaim()`. */
  #nextShard = 0;
  /** The shards that the running transaction has locked only in order to evict from them. */
  readonly #extraShards: Shard[] = [];
  /** Whether a transaction is running, and may add to `#extraShards`. */
  #mayHoldExtra = false;

  constructor(store: EvictableStore, sink: VictimSink | null) {
    this.#store = store;
    this.#sink = sink;
    this.#ages = new ShardAges(store.shards, store.eviction);
    this.#crowded = new CrowdedShards(store.shards, this.#choice);
    this.pending = new PendingMemory(
      store,
      (shard, change) => mutating(() => this.#withLock(shard, isHolding(), change)),
    );
    this.evictable = new EvictableMemory(store.shards);
    this.#resetExemption();
  }

  /** Sets the policy, the time and the admission setting for the calls that follow. */
  begin(policy: number, nowMs: number, isAdmitting: boolean): void {
    this.#choice.policy = policy;
    this.#choice.nowMs = nowMs;
    this.#choice.isAdmitting = isAdmitting;
    this.#awaitsExpiry = false;
  }

  /** Sets the cache rules. Keys under a rule with `evict=no` are then exempt from eviction. */
  useRules(rules: CacheRules): void {
    if (rules === this.#rules) return;
    this.#rules = rules;
    this.#store.useRules(rules);
    this.#resetExemption();
  }

  /** Exempts the keys that the cache rules protect, and those that the disk cache should keep. */
  #resetExemption(): void {
    const { shards, disk } = this.#store, covers = shards[0].protection?.covers ?? null;
    this.#choice.isExempt = disk.isOn ? exemptionWithDisk(disk, covers) : covers;
  }

  /** Whether the policy or a cache rule forbids evicting some keys. */
  get #hasUnevictableKeys(): boolean {
    return this.#choice.isExempt !== null || isVolatile(this.#choice.policy);
  }

  /**
   * Returns whether eviction could make a write of `bytes` fit. This call evicts nothing. With
   * `keepsSpared`, the keys in `spared` do not count as evictable, because the write reads them.
   * Under `noeviction` it returns true.
   */
  canFree(bytes: number, keepsSpared = false): boolean {
    const kept = keepsSpared ? this.spared : NONE_SPARED, { policy } = this.#choice;
    if (policy === NO_EVICTION || this.evictable.covers(bytes, policy, kept)) return true;
    if (bytes > this.#store.account.ceilingBytes) return false;
    return this.reclaimPending(bytes) || this.evictable.covers(bytes, policy, kept);
  }

  /**
   * Like `reclaim()`, but takes only memory that is about to be freed, and so works under any
   * policy. Returns whether `bytes` are free now.
   */
  reclaimPending(bytes: number, isReserved = false): boolean {
    if (!this.#mayLockShards) return false;
    const { account, shards } = this.#store;
    const pages = Math.ceil(bytes / L.PAGE_BYTES + 1);
    const units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = (): boolean =>
      shards[0].banks.freePages >= pages &&
      (isReserved ? account.reserve(units) : account.hasRoom(units));
    if (hasRoom()) return true;
    this.pending.expire(this.expiryBoundMs);
    this.pending.freeFor(pages * L.PAGE_BYTES, hasRoom);
    return hasRoom();
  }

  /** Frees all memory that is about to be freed, if this thread may lock the shards. */
  finishPending(): void {
    if (this.#mayLockShards) this.pending.freeFor(this.#store.account.limitBytes, () => false);
  }

  get #mayLockShards(): boolean {
    if (isHolding()) return this.#mayHoldExtra;
    return !this.#store.shards.some((shard) => shard.isWriteLocked);
  }

  /** Whether the disk thread frees memory, by moving values instead of evicting them. */
  get #isDiskReady(): boolean {
    return this.#store.disk.readyUntilMs > this.#choice.nowMs;
  }

  get isOn(): boolean {
    return this.#choice.policy !== NO_EVICTION;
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
    if (this.#choice.policy === NO_EVICTION || this.#isDiskReady) return false;
    if (this.pending.hasWork) return false;
    // Pages that are freed here would go to the backlog, and not to this write.
    if (tries > 0 && this.#store.account.backlogUnits > 0) return false;
    if (hasFewCandidates(this.#store.shards, this.#choice.policy)) return false;
    if (
      this.#prefersOldestShard(shard) && this.#ages.isYoung(shard, this.#store.accessClock.tick)
    ) {
      return false;
    }
    if (this.pending.hasExpired(this.expiryBoundMs)) {
      const usedMin = usedUnits(shard.words) - Math.max(units, L.PAGE_UNITS);
      if (tries === 0 && this.#expire(shard, usedMin) > 0) return true;
      this.#awaitsExpiry = true;
      return false;
    }
    if (tries === 0 && this.#substituteFor(shard) !== null) return false;
    const victims = tries === 0 ? this.#batchSize(shard, VICTIMS_PER_WRITE) : VICTIMS_PER_TRY;
    const usedMin = usedUnits(shard.words) - units;
    let removed = 0;
    do {
      const count = this.evict(
        shard,
        victims,
        units > 0 ? usedUnits(shard.words) - usedMin : L.PAGE_UNITS,
      );
      if (count === 0) break;
      removed += count;
    } while (usedUnits(shard.words) > usedMin);
    if (this.isStarved) return false;
    if (tries >= TRIES_BEFORE_EMPTYING_PAGE) removed += this.#emptyPage(shard);
    else if (tries > 0) removed += this.#compact(shard, MOVES_PER_WRITE);
    return removed > 0;
  }

  /**
   * Starts a transaction. Until `endTransaction()`, `reclaim()` may lock extra shards and keep
   * them.
   */
  beginTransaction(): void {
    this.#mayHoldExtra = true;
  }

  /** Unlocks the extra shards. Their removals must have been published. */
  endTransaction(): void {
    this.#mayHoldExtra = false;
    while (this.#extraShards.length > 0) this.#store.release(this.#extraShards.pop()!);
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
    if (isInTransaction && !this.#mayHoldExtra) return false;
    const { account, disk } = this.#store, pages = Math.ceil(bytes / L.PAGE_BYTES + 1);
    // Evict nothing for a value that can never fit.
    if (pages * L.PAGE_BYTES > account.limitBytes) return false;
    if (this.#choice.policy === NO_EVICTION) return this.reclaimPending(bytes, isReserved);
    // The write returns to `makeRoom()`, because slots are cheaper to free than pages.
    if (this.#awaitsExpiry && isReserved) {
      this.#awaitsExpiry = false;
      this.pending.expire(this.expiryBoundMs);
      return true;
    }
    account.toleratedUnits = account.backlogUnits;
    try {
      if (this.reclaimPending(bytes, isReserved)) return true;
      if (this.pending.isInterrupted) return false;
      return disk.isOn
        ? this.#reclaimWithDisk(pages, isReserved, isInTransaction)
        : this.#reclaimSparedLast(pages, isReserved, isInTransaction);
    } finally {
      account.toleratedUnits = 0;
    }
  }

  #reclaimWithDisk(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account, disk } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    // Values in transit count as client memory. They would not exist without the disk cache, so they
    // must not make a write fail. The reservation stays valid when they count again.
    account.ignoredClientUnits = disk.transitUnits;
    try {
      if (account.ignoredClientUnits > 0 && account.hasRoom(units)) {
        if (!isReserved || account.reserve(units)) return true;
      }
      // The write needs more than it has waited for. The next writes wait until the excess has moved.
      if (
        this.#isDiskReady &&
        account.missingBytes(units) <= account.limitBytes * DISK_OVERDRAFT_FRACTION
      ) {
        if (isReserved) account.forceReserve(units);
        disk.wake();
        return true;
      }
      // Clients hold so much memory that the write would not fit an empty cache.
      if (isReserved && account.missingBytes(units) > account.usedBytes) return false;
      if (this.#reclaim(pages, isReserved, isInTransaction)) return true;
      // The disk thread may have freed the memory meanwhile.
      account.ignoredClientUnits = disk.transitUnits;
      const missingBytes = account.missingBytes(units);
      if (missingBytes <= 0 && (!isReserved || account.reserve(units))) return true;
      this.#choice.isExempt = this.#lastResortExemption(missingBytes);
      return this.#reclaimSparedLast(pages, isReserved, isInTransaction);
    } finally {
      account.ignoredClientUnits = 0;
      this.#resetExemption();
    }
  }

  /**
   * Returns a test for the keys that stay even if a write then fails. Keys whose values are on disk
   * stay if they are within their share of memory, and too small to free `missingBytes`.
   */
  #lastResortExemption(missingBytes: number): Choice["isExempt"] {
    const { shards, account } = this.#store, covers = shards[0].protection?.covers ?? null;
    const { keyBytes } = this.#store.diskTotals();
    const usefulBytes = Math.min(missingBytes, account.limitBytes * DISK_KEYS_FRACTION_MAX);
    if (keyBytes === 0 || keyBytes >= usefulBytes) return covers;
    return (shard, ref) => isOnDisk(shard, ref) || covers !== null && covers(shard, ref);
  }

  #reclaimSparedLast(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    if (this.#reclaim(pages, isReserved, isInTransaction)) return true;
    const { spared } = this;
    this.spared = NONE_SPARED;
    const isReclaimed = spared.length > 0 && this.#reclaim(pages, isReserved, isInTransaction);
    this.spared = spared;
    return isReclaimed;
  }

  #reclaim(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account, shards } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    // Within the limit, eviction can help only if all banks together lack the pages.
    const hasPages = shards[0].banks.freePages >= pages;
    if (hasPages && (isReserved ? account.reserve(units) : account.hasRoom(units))) return true;
    const hasFew = hasFewCandidates(shards, this.#choice.policy);
    return mutating(() =>
      this.#reclaimFreeSlots(pages, isReserved, isInTransaction) ||
      (hasFew && this.#reclaimAcrossShards(pages, isReserved, isInTransaction)) ||
      (this.#prefersOldestShard(this.#store.shards[0]) && this.#reclaimOldest(pages, isReserved)) ||
      this.#reclaimInRounds(pages, isReserved, isInTransaction)
    );
  }

  /** Returns whether `pages` pages were missing, and compaction alone has freed them. */
  #reclaimFreeSlots(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account, shards } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    if (account.hasRoom(units)) return false;
    const hasRoom = () => isReserved ? account.reserve(units) : account.hasRoom(units);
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

  get #isPlainLru(): boolean {
    const { policy, isAdmitting, isExempt } = this.#choice;
    return policy === ALLKEYS_LRU && !isAdmitting && isExempt === null;
  }

  /**
   * Whether eviction should choose the shard with the oldest keys. It does under plain LRU if
   * values are large, which is judged from `shard` alone.
   */
  #prefersOldestShard(shard: Shard): boolean {
    return hasFewLargeValues(shard) && this.#isPlainLru && this.#store.shards.length > 1 &&
      !isHolding();
  }

  /**
   * Frees `pages` pages by evicting from the shards with the oldest keys. Returns false if they are
   * not free after OLDEST_STEPS_PER_PAGE steps per page.
   */
  #reclaimOldest(pages: number, isReserved: boolean): boolean {
    const { account, accessClock } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = () => isReserved ? account.reserve(units) : account.hasRoom(units);
    for (let steps = 0; steps < pages * OLDEST_STEPS_PER_PAGE && !hasRoom(); steps++) {
      if (this.pending.freeUntil(hasRoom) && hasRoom()) break;
      const shard = this.#ages.oldest(accessClock.tick);
      if (this.#evictInsteadOf(shard, hasRoom, false)) continue;
      if (
        !this.#withLock(shard, false, () => this.evict(shard, VICTIMS_PER_WRITE, L.PAGE_UNITS) > 0)
      ) break;
      this.#freePages(shard, hasRoom, false);
    }
    return hasRoom();
  }

  #reclaimAcrossShards(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { account } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = () => isReserved ? account.reserve(units) : account.hasRoom(units);
    // Keys that cannot be evicted may be on every page, so that no page ever becomes free. Limit
    // the evictions in that case, and let the write try the slots that were freed.
    const victimsMax = this.#hasUnevictableKeys ? pages * VICTIMS_PER_WRITE : Infinity;
    let isFreed = false;
    for (let round = 0; round < ROUNDS_MIN + pages; round++) {
      if (this.#evictAcrossShards(hasRoom, victimsMax, isInTransaction)) isFreed = true;
      if (!this.isStarved || isInTransaction) break;
      this.#sink!.awaitRoom();
    }
    return isFreed;
  }

  /**
   * Evicts in the policy's order over all shards, until `hasRoom()`. Returns whether anything was
   * freed.
   */
  #evictAcrossShards(
    hasRoom: () => boolean,
    victimsMax: number,
    isInTransaction: boolean,
  ): boolean {
    const { shards, accessClock, eviction } = this.#store;
    const pool = new VictimPool(this.#choice, accessClock.tick, eviction[0].words);
    this.isStarved = false;
    let isFreed = false, removed = 0;
    for (const shard of shards) {
      this.#withLock(shard, isInTransaction, () => {
        this.#applyPolicy(shard);
        if (this.#expire(shard, 0) > 0) isFreed = true;
        pool.add(shard);
        return true;
      });
    }
    const { size } = pool;
    while (removed < victimsMax && !this.isStarved && !(isFreed && hasRoom())) {
      if (this.pending.freeUntil(hasRoom)) {
        isFreed = true;
        if (hasRoom()) break;
      }
      const victim = pool.take();
      if (victim === null) break;
      if (!this.#withLock(victim.shard, isInTransaction, () => this.#removeCandidate(victim))) {
        continue;
      }
      removed++;
      isFreed = true;
      this.#freePages(victim.shard, hasRoom, isInTransaction);
    }
    if (removed > 0) accessClock.noteEvicted(removed, size);
    return isFreed;
  }

  /** Evicts a candidate from the pool. Returns false if the key no longer exists or must stay. */
  #removeCandidate({ shard, hash }: Candidate): boolean {
    const onlyExpiring = isVolatile(this.#choice.policy);
    let slot = slotOfHash(shard, hash);
    if (slot === 0) return false;
    if (onlyExpiring && expiresAtMsOf(shard, shard.buckets[slot + L.BUCKET_REFS]) === 0) {
      return false;
    }
    if (this.#choice.isAdmitting && isAdmitting(shard)) {
      slot = contest(shard, this.#store.eviction[shard.number], slot, this.#choice);
    }
    return this.#remove(shard, slot);
  }

  /**
   * Turns the memory of a shard's removed keys into free pages, by lazy freeing and compaction,
   * until `hasRoom()`. Returns whether it did any work.
   */
  #freePages(shard: Shard, hasRoom: () => boolean, isInTransaction: boolean): boolean {
    let compactions = 0, steps = 0;
    const step = () =>
      lazyFreeStep(shard, PARTS_PER_LOCK) > 0 ||
      (compactions++ < COMPACTIONS_PER_VICTIM && this.#compact(shard, MOVES_PER_LOCK) > 0);
    while (!hasRoom() && this.#withLock(shard, isInTransaction, step)) steps++;
    return steps > 0;
  }

  /**
   * Calls `change()` with the shard locked, and returns its result. Returns false if a transaction
   * cannot get the lock.
   */
  #withLock(shard: Shard, isInTransaction: boolean, change: () => boolean): boolean {
    if (isInTransaction) return this.#tryHold(shard) && change();
    this.#store.lockWrite(shard);
    const result = change();
    this.#sink?.publish();
    this.#store.unlockWrite(shard);
    return result;
  }

  #substituteFor(shard: Shard): Shard | null {
    return this.#crowded.substituteFor(shard, this.#store.accessClock.tick, this.spared);
  }

  /** Gives the turn of `shard` to a crowded shard with better victims. Returns whether it evicted. */
  #evictInsteadOf(shard: Shard, hasRoom: () => boolean, isInTransaction: boolean): boolean {
    const crowded = this.#substituteFor(shard);
    if (crowded === null) return false;
    const share = candidateCount(crowded, this.#choice.policy) >>> SHARE_PER_LOCK_SHIFT;
    const count = Math.max(1, Math.min(share, VICTIMS_PER_WRITE));
    const evict = (): boolean => this.evict(crowded, count, L.PAGE_UNITS) > 0;
    if (!this.#withLock(crowded, isInTransaction, evict)) return false;
    this.#freePages(crowded, hasRoom, isInTransaction);
    return true;
  }

  #reclaimInRounds(pages: number, isReserved: boolean, isInTransaction: boolean): boolean {
    const { shards, account } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = () => isReserved ? account.reserve(units) : account.hasRoom(units);
    const rounds = ROUNDS_MIN + pages * 2;
    let removed = 0, freedUnits = 0;
    for (let round = 0; round < rounds; round++) {
      const before = removed;
      let candidates = 0;
      // Evict no more than is missing. If the account lacks nothing, the banks are full.
      const missingPages = Math.ceil(account.missingBytes(units) / L.PAGE_BYTES);
      let left = (missingPages > 0 ? Math.min(missingPages, pages) : pages) * L.PAGE_UNITS;
      for (let i = 0; i < shards.length && left > 0; i++) {
        // Another thread may have deleted or evicted a large value meanwhile.
        if (this.pending.freeUntil(hasRoom) && hasRoom()) return true;
        const shard = shards[this.#nextShard++ & this.#store.shardMask];
        candidates += candidateCount(shard, this.#choice.policy);
        if (this.#evictInsteadOf(shard, hasRoom, isInTransaction)) {
          if (hasRoom()) return true;
          removed++;
          left = Math.min(left, account.missingBytes(units) / 8);
          continue;
        }
        if (!isInTransaction) this.#store.lockWrite(shard);
        else if (!this.#tryHold(shard)) continue;
        const used = usedUnits(shard.words);
        const share = Math.max(
          1,
          candidateCount(shard, this.#choice.policy) >>> SHARE_PER_LOCK_SHIFT,
        );
        removed += this.evict(shard, Math.min(share, VICTIMS_PER_LOCK), left);
        freedUnits += used - usedUnits(shard.words);
        left -= used - usedUnits(shard.words);
        // Emptying a page ignores the policy's order, so it waits until that order has failed.
        if (
          freedUnits >= (2 * pages + RECLAIM_SPARE_PAGES) * L.PAGE_UNITS && !account.hasRoom(units)
        ) {
          removed += this.#emptyPage(shard);
        }
        if (!isInTransaction) {
          this.#sink?.publish();
          this.#store.unlockWrite(shard);
        }
        if (this.#freePages(shard, hasRoom, isInTransaction)) removed++;
        if ((missingPages > 0 || round > 0 || left <= 0) && hasRoom()) return true;
        if (!this.isStarved) continue;
        if (isInTransaction) return removed > 0;
        this.#sink!.awaitRoom();
      }
      // A round without evictions does not prove that no victim is left, because sampling may have
      // seen only empty buckets. Give up only if there are no candidates, or some keys are exempt.
      const isExhausted = candidates === 0 || this.#hasUnevictableKeys;
      if (removed === before && !this.isStarved && isExhausted) break;
    }
    return removed > 0;
  }

  /**
   * Returns whether the running transaction holds the shard or can lock it by spinning briefly. It
   * must not block, because the holder may be waiting for one of the transaction's shards.
   */
  #tryHold(shard: Shard): boolean {
    if (isHeld(shard.words)) return true;
    for (let looks = 0; looks < LOCK_TRIES_MAX; looks++) {
      if (!this.#store.tryHold(shard)) continue;
      this.#extraShards.push(shard);
      return true;
    }
    return false;
  }

  /** Runs one step of background work for a shard. Returns whether more remains. */
  runBackgroundStep(shard: Shard): boolean {
    if (hasPendingFrees(shard)) {
      this.#store.compactInBackground(shard, this.#choice.nowMs);
      return true;
    }
    this.#convertClocks(shard);
    if (needsRecount(shard)) this.#withLock(shard, false, () => (recountProtected(shard), true));
    this.#maintainAdmission(shard);
    const state = this.#store.eviction[shard.number].words;
    rejuvenateClocks(shard, state, this.#store.accessClock.tick);
    this.#store.compactInBackground(shard, this.#choice.nowMs);
    if (this.#choice.policy === NO_EVICTION) return false;
    if (this.#isDiskReady) return false;
    const words = shard.words, { account } = this.#store;
    const isLowOnMemory = () =>
      !account.hasRoom(0) || !account.hasRoom(L.PAGE_ACCOUNT_UNITS) &&
        words[L.FREE_SLOT_UNITS] < (words[L.SLAB_PAGES] * L.PAGE_UNITS) >>> HIGH_WATER_SHIFT;
    if (account.hasRoom(L.PAGE_ACCOUNT_UNITS) || account.isAsLoaded) return false;
    if (this.pending.freeUntil(() => true)) return true;
    this.pending.expire(this.expiryBoundMs);
    account.isAsLoaded = false;
    if (hasFewCandidates(this.#store.shards, this.#choice.policy)) {
      // Each key is a large part of the cache, so none is evicted before it has to be.
      const fits = () => account.hasRoom(0);
      if (fits()) return false;
      if (mutating(() => this.#evictAcrossShards(fits, VICTIMS_PER_LOCK, false))) return !fits();
      if (this.isStarved) return false;
    }
    const low = (words[L.SLAB_PAGES] * L.PAGE_UNITS) >>> LOW_WATER_SHIFT;
    if (account.hasRoom(0) && words[L.FREE_SLOT_UNITS] >= low) return false;
    for (let holds = 0; holds < LOCKS_PER_STEP && isLowOnMemory(); holds++) {
      if (this.pending.hasWork) return true;
      // Freed pages go to any shard, so skip a shard that has already evicted its share. Otherwise
      // the shard that is visited first could lose all its keys.
      const isSpared = this.#prefersOldestShard(shard)
        ? this.#ages.isYoung(shard, this.#store.accessClock.tick)
        : isBelowShare(shard, this.#store.shards, this.#choice.policy);
      if (isSpared) return holds > 0;
      if (mutating(() => this.#evictInsteadOf(shard, () => !isLowOnMemory(), false))) continue;
      this.#store.lockWrite(shard);
      const count = this.#batchSize(shard, VICTIMS_PER_LOCK);
      // While the limit is exceeded, free slots are not enough: pages must be released.
      const isOver = !account.hasRoom(0);
      const removed = isOver && this.#compact(shard, MOVES_PER_LOCK) ||
        this.evict(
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

  /**
   * Returns how many keys to evict at once. With the admission filter on, `count` is limited to the
   * window's minimum size, so that every victim can be compared with a key from the window.
   */
  #batchSize(shard: Shard, count: number): number {
    return this.#choice.isAdmitting
      ? Math.min(count, windowSizeMin(shard.words[L.ENTRIES]))
      : count;
  }

  /**
   * Evicts up to `count` keys from a write-locked shard, stopping once `unitsMax` arena units are
   * freed. Returns the number evicted.
   */
  evict(shard: Shard, count: number, unitsMax: number = 2 ** 30): number {
    const { shards, accessClock } = this.#store, entries = shard.words[L.ENTRIES] * shards.length;
    const removed = this.#evict(shard, count, unitsMax);
    const isCoarse = shards.length > 1 && entries < COARSE_CLOCK_KEYS_MAX;
    // Advance the clock only under SIEVE. Under LFU, extra ticks would make the counters decay
    // faster, which costs up to 7 points of hit ratio in a cache this small.
    if (isCoarse && this.#choice.policy === ALLKEYS_SIEVE) {
      accessClock.noteEvicted(removed, Math.max(entries, shards.length * KEYS_PER_SHARD_MAX));
    }
    return removed;
  }

  #evict(shard: Shard, count: number, unitsMax: number): number {
    this.isStarved = false;
    const state = this.#store.eviction[shard.number], usedMin = usedUnits(shard.words) - unitsMax;
    if (freePending(shard, PARTS_PER_LOCK)) return 1;
    const expired = this.#expire(shard, usedMin);
    const hasMore = expired > 0 &&
      (hasLazyFreeWork(shard) || this.#store.isDue(shard, this.expiryBoundMs));
    if (hasMore || expired >= count || usedUnits(shard.words) <= usedMin) return expired;
    this.#applyPolicy(shard);
    const kind = clockKindOf(this.#choice.policy, this.#choice.isAdmitting);
    this.#choice.tick = this.#store.accessClock.tick;
    this.#choice.stamp = accessStamp(kind, this.#choice.tick, false);
    if (this.#isPlainLru) {
      return expired + this.#evictStalest(shard, state.words, count, usedMin);
    }
    let removed = expired;
    for (let tries = 0; tries < count; tries++) {
      if (shard.words[L.ENTRIES] === 0 || usedUnits(shard.words) <= usedMin) break;
      if (hasLazyFreeWork(shard)) break;
      let slot = chooseVictim(shard, state.words, this.#choice, this.spared);
      if (slot === 0) break;
      if (this.#choice.isAdmitting) {
        slot = contest(shard, state, slot, this.#choice);
      }
      if (this.#remove(shard, slot)) removed++;
      else if (this.isStarved) break;
    }
    return removed;
  }

  /**
   * Deletes a bounded number of expired keys and fields, until the shard uses `usedMin` units.
   * Returns how many.
   */
  #expire(shard: Shard, usedMin: number): number {
    let expired = 0;
    for (let steps = 0; steps < SWEEPS_MAX && usedUnits(shard.words) > usedMin; steps++) {
      if (!this.#store.isDue(shard, this.expiryBoundMs)) break;
      expired += sweepExpired(shard, SWEEP_ENTRIES, this.expiryBoundMs);
    }
    return expired;
  }

  /** Brings a locked shard's clocks and sketch up to date before victims are chosen. */
  #applyPolicy(shard: Shard): void {
    this.#store.account.isAsLoaded = false;
    this.#convertClocks(shard);
    if (needsRecount(shard)) recountProtected(shard);
    if (this.#choice.isAdmitting !== isAdmitting(shard)) {
      setAdmitting(shard, this.#choice.isAdmitting);
    }
    if (this.#choice.isAdmitting) maintainSketch(shard);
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

  /**
   * The fast path of `evict()` for plain LRU. It chooses and prefetches the next victim before
   * removing the current one, which saves a fifth of what eviction adds to a SET.
   */
  #evictStalest(shard: Shard, state: Int32Array, count: number, usedMin: number): number {
    const { words, buckets, i32 } = shard,
      stamp = this.#choice.stamp,
      sampleKeys = sampleKeysOf(shard);
    let slot = words[L.ENTRIES] > 0 ? chooseStalest(shard, state, stamp, sampleKeys) : 0,
      removed = 0;
    for (let tries = 1; slot !== 0; tries++) {
      let next = 0, nextRef = 0;
      if (tries < count && words[L.ENTRIES] > 1) {
        next = chooseStalest(shard, state, stamp, sampleKeys);
        nextRef = buckets[next + L.BUCKET_REFS];
        this.loaded = i32[nextRef * 2];
      }
      state[VICTIM_TICK] = shard.clocks[clockOf(slot)];
      if (this.#remove(shard, slot)) removed++;
      else if (this.isStarved) break;
      if (usedUnits(words) <= usedMin || hasLazyFreeWork(shard)) break;
      // The next victim may have been the removed key, or may have moved into its slot.
      if (next !== 0 && buckets[next + L.BUCKET_REFS] !== nextRef) {
        next = words[L.ENTRIES] > 0 ? chooseStalest(shard, state, stamp, sampleKeys) : 0;
      }
      slot = next;
    }
    return removed;
  }

  /** The result of the last prefetch, stored so that the compiler keeps the load. */
  loaded = 0;

  /** Removes the key at `slot`. Returns false if it must stay or the WAL has no space. */
  #remove(shard: Shard, slot: number): boolean {
    if (this.spared.length > 0 && this.spared.includes(shard.buckets[slot])) return false;
    const ref = shard.buckets[slot + L.BUCKET_REFS], { isExempt, nowMs } = this.#choice;
    // The victim may have been chosen before another thread flushed its database.
    if (isFlushed(shard, shard.buckets[slot], ref)) return false;
    if (isExempt !== null && !isExpired(shard, ref, nowMs) && isExempt(shard, ref)) return false;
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
    const ref = shard.buckets[slot + L.BUCKET_REFS], sink = this.#sink, { disk } = this.#store;
    const hasExpired = isExpired(shard, ref, this.#choice.nowMs);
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
      const type = typeOf(shard, ref);
      const mayBeQueue = type === L.TYPE_LIST || type === L.TYPE_STREAM ||
        type === L.TYPE_SORTED_SET;
      if (expiresAtMsOf(shard, ref) === 0) this.#store.onPersistentKeyEvicted?.(mayBeQueue);
    }
    if (shard.words[L.INTERESTS] !== 0) {
      notifyRecordChange(shard, hasExpired ? "expired" : "evicted", ref);
    }
    removeAt(shard, slot, ref);
    // Free a large value now, because it may make further evictions unnecessary.
    if (hasLazyFreeWork(shard)) lazyFreeStep(shard, PARTS_PER_LOCK);
    return true;
  }

  /**
   * Does a step of compaction, which moves records out of a sparse page to free it. Returns 1 if
   * there was work, and 0 if no page is worth compacting. Callers add this to their progress count.
   */
  #compact(shard: Shard, movesMax: number): number {
    const isInProgress = hasLazyFreeWork(shard) || shard.words[L.EVACUATING] !== 0;
    // Victims are spread over all pages. Waiting for a sparse page would take far more evictions.
    const isAnyPage = shard.words[L.FREE_SLOT_UNITS] >= L.PAGE_UNITS;
    if (!isInProgress && !beginEvacuation(shard, isAnyPage ? ANY_FILL : undefined)) return 0;
    this.#store.moveRecords(shard, movesMax);
    return 1;
  }

  /**
   * Evicts all keys of the emptiest slab page, and returns their number. This is the last resort of
   * a shard whose free slots are all of other size classes.
   */
  #emptyPage(shard: Shard): number {
    // If some keys are not evictable, the page may have such a key, and could not be emptied.
    if (this.#hasUnevictableKeys || this.isStarved) return 0;
    // Parts of deleted values may be on any page, and no key refers to them.
    if (freePending(shard, PARTS_PER_LOCK)) return 1;
    const { pages, i32 } = shard;
    const page = choosePageToEmpty(shard);
    if (page < 0) return 0;
    const meta = page * L.PAGE_WORDS, size = CLASS_UNITS[pages[meta + L.PAGE_KIND] - 1];
    const filled = pages[meta + L.PAGE_FILLED], start = startOfPage(shard, page);
    let removed = 0;
    for (let at = 0; at + size <= filled; at += size) {
      const ref = start + at;
      // The last removal freed the page, and another shard may own it by now.
      if (pages[meta + L.PAGE_OWNER] !== shard.number + 1) break;
      if (i32[ref * 2] === 0) continue;
      const slot = typeOf(shard, ref) === L.TYPE_PART
        ? ownerSlot(shard, ref, ref)
        : slotOfRef(shard, this.#store.hashOfRecord(shard, ref) >>> shard.addressShift, ref);
      // An unreferenced record belongs to a write in progress.
      if (slot === 0) continue;
      if (this.#remove(shard, slot)) removed++;
      else if (this.isStarved) break;
      if (hasLazyFreeWork(shard)) break;
    }
    return removed;
  }

  /** Resets all access clocks of a shard if a policy change has altered their encoding. */
  #convertClocks(shard: Shard): void {
    const state = this.#store.eviction[shard.number].words;
    const kind = clockKindOf(this.#choice.policy, this.#choice.isAdmitting),
      encoding = clockEncoding(kind);
    const before = state[CLOCK_ENCODING], kindBefore = kindOfEncoding(before);
    if (before === encoding) return;
    state[CLOCK_ENCODING] = encoding;
    if (before === 0 || storesAccessTick(kind) && storesAccessTick(kindBefore)) return;
    const initialClock = accessStamp(kind, this.#store.accessClock.tick, false);
    // LFU counters survive a change of the decay time.
    const keptBits = kind === BY_FREQUENCY && kindBefore === BY_FREQUENCY ? 0xff : 0;
    const { words, clocks } = shard;
    for (let bucket = 0; bucket < words[L.BUCKETS]; bucket++) {
      for (let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS; base !== 0;) {
        const first = base * 2 + L.BUCKET_CLOCKS;
        for (let at = first; at < first + L.BUCKET_SLOTS; at++) {
          clocks[at] = (initialClock & ~keptBits) | (clocks[at] & keptBits);
        }
        base = nextBucketWord(shard, base);
      }
    }
  }
}

/** Returns the arena in use, including whole pages of long values, in 8-byte units. */
function usedUnits(words: Int32Array): number {
  return words[L.PAGES_USED] * L.PAGE_UNITS - words[L.FREE_SLOT_UNITS];
}

/**
 * Whether this kind of access clock stores the tick of the last access. Its lowest bit may be a
 * flag instead.
 */
function storesAccessTick(kind: number): boolean {
  return kind === BY_RECENCY || kind === BY_SEGMENT;
}

/**
 * Chooses a slab page to empty, among the emptiest and the oldest pages, or returns −1 if there is
 * none. It prefers the page with the fewest slots of large values, and then the emptier page.
 * Evicting such a slot evicts its whole value, and a nearly empty page may hold part of the newest
 * large value.
 */
function choosePageToEmpty(shard: Shard): number {
  let best = -1, least = Infinity;
  for (const choose of [emptiestPages, oldestPages]) {
    for (const page of choose(shard, PAGES_RANKED)) {
      const count = countLargeValueSlots(shard, page);
      if (count === 0) return page;
      if (count < least) best = page, least = count;
    }
  }
  return best;
}

function countLargeValueSlots(shard: Shard, page: number): number {
  const { pages } = shard, meta = page * L.PAGE_WORDS;
  const size = CLASS_UNITS[pages[meta + L.PAGE_KIND] - 1];
  const start = startOfPage(shard, page), end = start + pages[meta + L.PAGE_FILLED];
  let count = 0;
  for (let ref = start; ref < end; ref += size) {
    const isLarge = typeOf(shard, ref) === L.TYPE_PART || isBlock(shard, ref) ||
      (mayHaveParts(shard, ref) && valueTypeOf(shard, ref).partBytes(shard, ref) > 0);
    if (isLarge) count++;
  }
  return count;
}
