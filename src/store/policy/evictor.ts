// Lets entries go when memory is short: how many, in which shard, and how memory is won back from them.
//
// Which one goes next says `victim_choice.ts`, or `victim_pool.ts` if there are few. It knows neither commands nor the log: who is to be told is a sink.
// The file is long because eviction for a write, for a large value and in the background share one removal path and its state.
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
import { windowLeast } from "./admission_window.ts";
import { accessStamp, cellMeaning, kindOfMeaning } from "./access.ts";
import {
  beginEvacuation,
  CLASS_UNITS,
  emptiestPages,
  oldestPages,
  startOfPage,
} from "../memory/arena.ts";
import { nextBucketWord, slotOfHash, slotOfRef } from "../buckets/bucket_index.ts";
import { notifyRecordChange } from "../change_hook.ts";
import { removeAt } from "../entries.ts";
import * as L from "../layout.ts";
import { ownerSlot } from "../memory/part_owner.ts";
import {
  expiresAtMsOf,
  isBlock,
  isExpired,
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
import { contest, isAdmissionDue, isAdmitting, setAdmitting, tendAdmission } from "./admission.ts";
import { lazyFreeStep } from "../memory/value_memory.ts";
import { valueTypeOf } from "../value_types.ts";
import { rejuvenateClocks } from "./clock_walk.ts";
import { CLOCK_MEANING, type EvictionState } from "./eviction_state.ts";
import { EvictableMemory } from "./evictable_memory.ts";
import { candidateCount, needsRecount, protectionOf, recountProtected } from "./protected_keys.ts";
import { type Choice, chooseStalest, chooseVictim } from "./victim_choice.ts";
import {
  type Candidate,
  hasFewCandidates,
  isBelowShare,
  KEYS_PER_SHARD_MAX,
  VictimPool,
} from "./victim_pool.ts";
import { mutating } from "../mutation.ts";
import { CacheRules } from "../../config/cache_rules.ts";
import type { RuleState } from "../tables/rule_state.ts";

/** Let go at once when a write finds no memory, so that the next ones find some. */
const VICTIMS_PER_WRITE = 16;
/** The same when that did not help: what goes is of another size, and whole pages have to become free. */
const VICTIMS_PER_TRY = 128;
/** Let go under one hold of the lock where nobody waits for that shard alone: about 20 µs. */
const VICTIMS_PER_HOLD = 64;
/** Records moved to win back a page, by a write that lacks one, and where more time may pass. */
const MOVES_PER_WRITE = 256;
const MOVES_PER_HOLD = 1024;
/** After so many tries of a write the emptiest page is cleared, whatever lies in it. */
const TRIES_BEFORE_PAGE = 6;
/** So many are looked at for the one with the fewest large values: of those with free slots, and of the oldest. */
const PAGES_RANKED = 16;
/** Rounds over all shards in search of memory, beside those that a large value needs. */
const ROUNDS_MIN = 8;
/** Looks at shards that other threads hold, until a transaction does without them. */
const LOOKS_BESIDE_MAX = 1000;
/** Free slots are kept ahead of need up to this part of a shard's pages, from that part on. */
const AHEAD_LOW_SHIFT = 7;
const AHEAD_HIGH_SHIFT = 6;
/** Slices of the sketch's ageing under one hold of the lock: about 50 µs. */
const TENDED_PER_TURN = 8;
/** Holds of one shard's lock by one turn of the background's work. */
const HOLDS_PER_TURN = 8;
/** What goes under one hold frees no more than this by much: of long values a few make the room that is wanted. */
const FREED_PER_HOLD_UNITS = 2 * L.PAGE_UNITS;
/** Room beside what a large value needs: others take of it meanwhile. */
const RECLAIM_SPARE_PAGES = 4;

/** Parts of removed values that are freed at once where memory is short: a little more than the most that is wanted. */
const PARTS_PER_HOLD = 512;

/** A large value takes at most this part of a shard's keys, as a power of two, before the next shard has its turn. */
const SHARE_PER_HOLD_SHIFT = 4;
/** Pages that are compacted after one eviction from the pool. */
const COMPACTIONS_PER_VICTIM = 16;

/** With fewer keys, additions advance the access clock too slowly for SIEVE to tell new keys from old ones. */
const COARSE_CLOCK_KEYS_MAX = 8192;

/** All entries may go. */
export const NONE_SPARED: readonly number[] = [];

/** Who is told of what goes, so that it can be logged. Called under the shard's lock. */
export interface VictimSink {
  /** Whether expired keys are logged too. A slot migration must know of every key that is removed. */
  readonly logsExpired?: boolean;
  /** Whether there is room to log the removal of a key of so many bytes and this hash, which follows if so. */
  admits(keyBytes: number, hash: number): boolean;
  /** The entry is about to be removed. */
  removing(shard: Shard, ref: number, hash: number): void;
  /** What was told since the last call is complete; the lock is still held. */
  publish(): void;
  /** Waits until there is room; no lock is held. */
  awaitRoom(): void;
}

/** What the evictor needs of the store; see there. */
interface EvictableStore {
  readonly onQueueEvicted?: (() => void) | null;
  readonly shards: readonly Shard[];
  readonly shardMask: number;
  readonly account: Account;
  readonly accessClock: AccessClock;
  readonly ruleState: RuleState;
  readonly eviction: readonly EvictionState[];
  lockWrite(shard: Shard): void;
  unlockWrite(shard: Shard): void;
  tryHold(shard: Shard): boolean;
  release(shard: Shard): void;
  compactInBackground(shard: Shard, nowMs: number): void;
  moveRecords(shard: Shard, movesMax: number): void;
  hashOfRecord(shard: Shard, ref: number): number;
}

export class Evictor {
  /** Set when the last call stopped because the log had no room for removals. */
  isStarved = false;
  /** Keys with these hashes go only where nothing else does, because room is made for what is done with them. */
  spared: readonly number[] = NONE_SPARED;
  /** See `begin()`. Under admission new entries have to show that they are used more often than what would go for them. */
  readonly #by: Choice = {
    policy: NO_EVICTION,
    isAdmitting: false,
    nowMs: 0,
    tick: 0,
    stamp: 0,
    isExempt: null,
  };
  #rules: CacheRules = CacheRules.NONE;

  readonly evictable: EvictableMemory;
  readonly #store: EvictableStore;
  readonly #sink: VictimSink | null;
  /** The shard at which the search over all of them goes on. */
  #next = 0;
  /** What a transaction holds beside the shards of its keys, and whether it may. */
  readonly #beside: Shard[] = [];
  #holdsBeside = false;

  constructor(store: EvictableStore, sink: VictimSink | null) {
    this.#store = store;
    this.#sink = sink;
    this.evictable = new EvictableMemory(store.shards);
  }

  /** The moment of what follows, the policy that holds by then, and whether uses are counted for admission. */
  begin(policy: number, nowMs: number, isAdmitting: boolean): void {
    this.#by.policy = policy;
    this.#by.nowMs = nowMs;
    this.#by.isAdmitting = isAdmitting;
  }

  /** Keys under a rule with `evict=no` are exempt from then on. */
  useRules(rules: CacheRules): void {
    if (rules === this.#rules) return;
    this.#rules = rules;
    const protection = protectionOf(rules);
    for (const shard of this.#store.shards) shard.protection = protection;
    this.#by.isExempt = protection?.covers ?? null;
  }

  /** Whether the policy or a cache rule forbids evicting some keys. */
  get #isRestricted(): boolean {
    return this.#by.isExempt !== null || isVolatile(this.#by.policy);
  }

  /**
   * Returns whether eviction can make a write of `bytes` fit, without evicting anything. With `keepsSpared`, the spared
   * keys are the write's sources, which must stay. Under `noeviction` it returns true.
   */
  canFree(bytes: number, keepsSpared = false): boolean {
    const kept = keepsSpared ? this.spared : NONE_SPARED, { policy } = this.#by;
    if (policy === NO_EVICTION || this.evictable.covers(bytes, policy, kept)) return true;
    return this.#finishLazyFreeing() && this.evictable.covers(bytes, policy, kept);
  }

  /** Frees the deleted values of all shards, if this thread may lock them. Returns whether there were any. */
  #finishLazyFreeing(): boolean {
    const { shards } = this.#store, isWithin = isHolding();
    if (isWithin ? !this.#holdsBeside : shards.some((shard) => shard.isWriteLocked)) return false;
    const pending = shards.filter(hasLazyFreeWork);
    for (const shard of pending) {
      mutating(() => this.#freePages(shard, () => !hasLazyFreeWork(shard), isWithin));
    }
    return pending.length > 0;
  }

  get isOn(): boolean {
    return this.#by.policy !== NO_EVICTION;
  }

  /**
   * Makes room in a shard whose lock for changes is held, for a write that found none; `tries` says how often it has
   * been called for the same write, and with it the effort grows. False: nothing could be done in this
   * shard, and the caller is to try `reclaim()`.
   */
  makeRoom(shard: Shard, tries: number): boolean {
    return mutating(() => this.#makeRoom(shard, tries));
  }

  #makeRoom(shard: Shard, tries: number): boolean {
    if (lazyFreeStep(shard, PARTS_PER_HOLD) > 0) return true;
    if (this.#by.policy === NO_EVICTION) return false;
    if (hasFewCandidates(this.#store.shards, this.#by.policy)) return false;
    const victims = tries === 0 ? this.#atOnce(shard, VICTIMS_PER_WRITE) : VICTIMS_PER_TRY;
    let removed = this.evict(shard, victims, FREED_PER_HOLD_UNITS);
    if (this.isStarved) return false;
    if (tries >= TRIES_BEFORE_PAGE) removed += this.#emptyPage(shard);
    else if (tries > 0) removed += this.#compact(shard, MOVES_PER_WRITE);
    return removed > 0;
  }

  /** Until `endBeside()` a transaction runs: `reclaim()` then may lock shards beside those of its keys, and keeps them. */
  beginBeside(): void {
    this.#holdsBeside = true;
  }

  /** Unlocks them: what was removed there has been published. */
  endBeside(): void {
    this.#holdsBeside = false;
    while (this.#beside.length > 0) this.#store.release(this.#beside.pop()!);
  }

  /** Lets entries go unless there is room for so many pages, and for `bytes` beside; with no lock held. */
  makeSure(pagesMin: number, bytes = 0): void {
    const pages = pagesMin + Math.ceil(bytes / L.PAGE_BYTES);
    if (this.#store.account.hasRoom(pages * L.PAGE_ACCOUNT_UNITS)) return;
    if (this.canFree(bytes)) this.reclaim((pages - 1) * L.PAGE_BYTES);
  }

  /** The same for a value of so many bytes, whose parts may need some more. */
  makeSureOf(bytes: number): void {
    this.makeSure(RECLAIM_SPARE_PAGES, bytes);
  }

  /**
   * Makes room for `bytes` in whole pages, in whatever shards; takes their locks one after the other, and within a
   * transaction those that it gets at once. Gives whether there is more room than before, perhaps not enough.
   * `isReserved`: what was wanted is this thread's until the caller ends that with `account.endReserve()`; else others may
   * take it first.
   */
  reclaim(bytes: number, isReserved = false): boolean {
    const isWithin = isHolding();
    if (this.#by.policy === NO_EVICTION || (isWithin && !this.#holdsBeside)) return false;
    const pages = Math.ceil(bytes / L.PAGE_BYTES + 1);
    // Nothing goes for what could never fit.
    if (pages * L.PAGE_BYTES > this.#store.account.limitBytes) return false;
    if (this.#reclaim(pages, isReserved, isWithin)) return true;
    const { spared } = this;
    if (spared.length === 0) return false;
    this.spared = NONE_SPARED;
    const isMade = this.#reclaim(pages, isReserved, isWithin);
    this.spared = spared;
    return isMade;
  }

  #reclaim(pages: number, isReserved: boolean, isWithin: boolean): boolean {
    const hasFew = hasFewCandidates(this.#store.shards, this.#by.policy);
    return mutating(() =>
      (hasFew && this.#reclaimAcrossShards(pages, isReserved, isWithin)) ||
      this.#reclaimInRounds(pages, isReserved, isWithin)
    );
  }

  #reclaimAcrossShards(pages: number, isReserved: boolean, isWithin: boolean): boolean {
    const { account } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    const hasRoom = () => isReserved ? account.reserve(units) : account.hasRoom(units);
    // Between keys that must stay, evictions may never free a whole page. The write tries the free slots first.
    const victimsMax = this.#isRestricted ? pages * VICTIMS_PER_WRITE : Infinity;
    let isFreed = false;
    for (let round = 0; round < ROUNDS_MIN + pages; round++) {
      if (this.#evictAcrossShards(hasRoom, victimsMax, isWithin)) isFreed = true;
      if (!this.isStarved || isWithin) break;
      this.#sink!.awaitRoom();
    }
    return isFreed;
  }

  /** Evicts in the policy's order over all shards, until `hasRoom()`. Returns whether anything was freed. */
  #evictAcrossShards(hasRoom: () => boolean, victimsMax: number, isWithin: boolean): boolean {
    const { shards, accessClock, eviction } = this.#store;
    const pool = new VictimPool(this.#by, accessClock.tick, eviction[0].words);
    this.isStarved = false;
    let isFreed = false, removed = 0;
    for (const shard of shards) {
      this.#withLock(shard, isWithin, () => {
        this.#adoptPolicy(shard);
        pool.add(shard);
        return true;
      });
      if (hasLazyFreeWork(shard) && this.#freePages(shard, hasRoom, isWithin)) isFreed = true;
    }
    const { size } = pool;
    while (removed < victimsMax && !this.isStarved && !(isFreed && hasRoom())) {
      const victim = pool.take();
      if (victim === null) break;
      if (!this.#withLock(victim.shard, isWithin, () => this.#removeCandidate(victim))) continue;
      removed++;
      isFreed = true;
      this.#freePages(victim.shard, hasRoom, isWithin);
    }
    if (removed > 0) accessClock.noteEvicted(removed, size);
    return isFreed;
  }

  /** False if the key is gone by now or must stay. */
  #removeCandidate({ shard, hash }: Candidate): boolean {
    const onlyExpiring = isVolatile(this.#by.policy);
    let slot = slotOfHash(shard, hash);
    if (slot === 0) return false;
    if (onlyExpiring && expiresAtMsOf(shard, shard.buckets[slot + L.BUCKET_REFS]) === 0) {
      return false;
    }
    if (this.#by.isAdmitting && isAdmitting(shard)) {
      slot = contest(shard, this.#store.eviction[shard.number], slot, this.#by);
    }
    return this.#remove(shard, slot);
  }

  /** Turns what removed keys have left in a shard into free pages, until `hasRoom()`. Returns whether it did any work. */
  #freePages(shard: Shard, hasRoom: () => boolean, isWithin: boolean): boolean {
    let compactions = 0, steps = 0;
    const step = () =>
      lazyFreeStep(shard, PARTS_PER_HOLD) > 0 ||
      (compactions++ < COMPACTIONS_PER_VICTIM && this.#compact(shard, MOVES_PER_HOLD) > 0);
    while (!hasRoom() && this.#withLock(shard, isWithin, step)) steps++;
    return steps > 0;
  }

  /** Returns `change()`, called with the shard locked, or false if a transaction cannot get the lock. */
  #withLock(shard: Shard, isWithin: boolean, change: () => boolean): boolean {
    if (isWithin) return this.#holdBeside(shard) && change();
    this.#store.lockWrite(shard);
    const result = change();
    this.#sink?.publish();
    this.#store.unlockWrite(shard);
    return result;
  }

  #reclaimInRounds(pages: number, isReserved: boolean, isWithin: boolean): boolean {
    const { shards, account } = this.#store, units = pages * L.PAGE_ACCOUNT_UNITS;
    const rounds = ROUNDS_MIN + pages * 2;
    let removed = 0, freedUnits = 0;
    for (let round = 0; round < rounds; round++) {
      const before = removed;
      let candidates = 0;
      // No more goes than is wanted: what does not free whole pages at once leaves holes, which are closed next.
      let left = (pages + RECLAIM_SPARE_PAGES) * L.PAGE_UNITS;
      for (let i = 0; i < shards.length; i++) {
        const shard = shards[this.#next++ & this.#store.shardMask];
        candidates += candidateCount(shard, this.#by.policy);
        if (!isWithin) this.#store.lockWrite(shard);
        else if (!this.#holdBeside(shard)) continue;
        const used = usedUnits(shard.words);
        const share = Math.max(1, candidateCount(shard, this.#by.policy) >>> SHARE_PER_HOLD_SHIFT);
        if (left > 0) removed += this.evict(shard, Math.min(share, VICTIMS_PER_HOLD), left);
        freedUnits += used - usedUnits(shard.words);
        left -= used - usedUnits(shard.words);
        if (round > 0) removed += this.#compact(shard, MOVES_PER_HOLD);
        // Emptying a page ignores the policy's order, so small shards first evict in order as much as is wanted.
        const isOrderSpent = share >= VICTIMS_PER_HOLD || freedUnits >= pages * L.PAGE_UNITS;
        if (round > 1 && isOrderSpent && !account.hasRoom(units)) removed += this.#emptyPage(shard);
        if (!isWithin) {
          this.#sink?.publish();
          this.#store.unlockWrite(shard);
        }
        if (round > 0 || left <= 0) {
          if (isReserved ? account.reserve(units) : account.hasRoom(units)) return true;
        }
        if (!this.isStarved) continue;
        if (isWithin) return removed > 0;
        this.#sink!.awaitRoom();
      }
      // Where few are left in an index that was made for many, the hand passes a part of it in each round.
      const isExhausted = candidates === 0 || this.#isRestricted;
      if (removed === before && !this.isStarved && isExhausted) break;
    }
    return removed > 0;
  }

  /**
   * Whether the running transaction holds a shard, or gets it: others hold one for microseconds, but it must not wait for
   * them, because they may wait for what it holds.
   */
  #holdBeside(shard: Shard): boolean {
    if (isHeld(shard.words)) return true;
    for (let looks = 0; looks < LOOKS_BESIDE_MAX; looks++) {
      if (!this.#store.tryHold(shard)) continue;
      this.#beside.push(shard);
      return true;
    }
    return false;
  }

  /** One turn of the work ahead of need, for one shard; gives whether there is more to do. */
  runAhead(shard: Shard): boolean {
    if (hasLazyFreeWork(shard)) {
      this.#store.compactInBackground(shard, this.#by.nowMs);
      return true;
    }
    this.#adoptClocks(shard);
    if (needsRecount(shard)) this.#withLock(shard, false, () => (recountProtected(shard), true));
    this.#tendAhead(shard);
    const state = this.#store.eviction[shard.number].words;
    rejuvenateClocks(shard, state, this.#store.accessClock.tick);
    this.#store.compactInBackground(shard, this.#by.nowMs);
    if (this.#by.policy === NO_EVICTION) return false;
    const words = shard.words, { account } = this.#store;
    const isShort = () =>
      !account.hasRoom(0) || !account.hasRoom(L.PAGE_ACCOUNT_UNITS) &&
        words[L.FREE_SLOT_UNITS] < (words[L.SLAB_PAGES] * L.PAGE_UNITS) >>> AHEAD_HIGH_SHIFT;
    if (account.hasRoom(L.PAGE_ACCOUNT_UNITS)) return false;
    if (hasFewCandidates(this.#store.shards, this.#by.policy)) {
      // Each key is a large part of the cache, so none is evicted before it has to be.
      const fits = () => account.hasRoom(0);
      if (fits()) return false;
      if (mutating(() => this.#evictAcrossShards(fits, VICTIMS_PER_HOLD, false))) return !fits();
      if (this.isStarved) return false;
    }
    const low = (words[L.SLAB_PAGES] * L.PAGE_UNITS) >>> AHEAD_LOW_SHIFT;
    if (account.hasRoom(0) && words[L.FREE_SLOT_UNITS] >= low) return false;
    for (let holds = 0; holds < HOLDS_PER_TURN && isShort(); holds++) {
      // Freed pages go to any shard, so the one that is visited first could otherwise lose all its keys.
      if (isBelowShare(shard, this.#store.shards, this.#by.policy)) return holds > 0;
      this.#store.lockWrite(shard);
      const count = this.#atOnce(shard, VICTIMS_PER_HOLD);
      let removed = this.evict(shard, count, FREED_PER_HOLD_UNITS);
      // Too much is in use, not too little free: pages have to go back.
      if (!account.hasRoom(0)) removed += this.#compact(shard, MOVES_PER_HOLD);
      this.#sink?.publish();
      this.#store.unlockWrite(shard);
      if (removed === 0) return false;
    }
    return isShort();
  }

  /** Under admission, no more than the window has for each one that goes: who would go without has not been compared. */
  #atOnce(shard: Shard, count: number): number {
    return this.#by.isAdmitting ? Math.min(count, windowLeast(shard.words[L.ENTRIES])) : count;
  }

  /**
   * Lets at most `count` entries of a shard go, whose lock for changes is held, and no more once `unitsMax` of the arena
   * are free by that; gives how many went.
   */
  evict(shard: Shard, count: number, unitsMax: number = 2 ** 30): number {
    const { shards, accessClock } = this.#store, entries = shard.words[L.ENTRIES] * shards.length;
    const removed = this.#evict(shard, count, unitsMax);
    const isCoarse = shards.length > 1 && entries < COARSE_CLOCK_KEYS_MAX;
    // Not under LFU: its counts decay with the clock, and a faster decay costs up to 7 points of hit ratio at this size.
    if (isCoarse && this.#by.policy === ALLKEYS_SIEVE) {
      accessClock.noteEvicted(removed, Math.max(entries, shards.length * KEYS_PER_SHARD_MAX));
    }
    return removed;
  }

  #evict(shard: Shard, count: number, unitsMax: number): number {
    this.isStarved = false;
    const state = this.#store.eviction[shard.number], usedMin = usedUnits(shard.words) - unitsMax;
    // What was removed before comes first.
    if (lazyFreeStep(shard, PARTS_PER_HOLD) > 0 && usedUnits(shard.words) <= usedMin) return 1;
    this.#adoptPolicy(shard);
    const kind = clockKindOf(this.#by.policy, this.#by.isAdmitting);
    this.#by.tick = this.#store.accessClock.tick;
    this.#by.stamp = accessStamp(kind, this.#by.tick, false);
    if (kind === BY_RECENCY && this.#by.policy === ALLKEYS_LRU && this.#by.isExempt === null) {
      return this.#evictStalest(shard, state.words, count, usedMin);
    }
    let removed = 0;
    for (let tries = 0; tries < count; tries++) {
      if (shard.words[L.ENTRIES] === 0 || usedUnits(shard.words) <= usedMin) break;
      let slot = chooseVictim(shard, state.words, this.#by);
      if (slot === 0) break;
      if (this.#by.isAdmitting) {
        slot = contest(shard, state, slot, this.#by);
      }
      if (this.#remove(shard, slot)) removed++;
      else if (this.isStarved) break;
    }
    return removed;
  }

  /** Brings a locked shard's clocks and sketch up to date before victims are chosen. */
  #adoptPolicy(shard: Shard): void {
    this.#adoptClocks(shard);
    if (needsRecount(shard)) recountProtected(shard);
    if (this.#by.isAdmitting !== isAdmitting(shard)) setAdmitting(shard, this.#by.isAdmitting);
    if (this.#by.isAdmitting) tendAdmission(shard);
  }

  /** The sketch's growing and ageing, and a change of whether there is one; takes the shard's lock if it is time. */
  #tendAhead(shard: Shard): void {
    const isChanged = this.#by.isAdmitting !== isAdmitting(shard);
    if (!isChanged && !(this.#by.isAdmitting && isAdmissionDue(shard))) return;
    this.#store.lockWrite(shard);
    if (isChanged) setAdmitting(shard, this.#by.isAdmitting);
    for (let i = 0; this.#by.isAdmitting && i < TENDED_PER_TURN && isAdmissionDue(shard); i++) {
      tendAdmission(shard);
    }
    this.#store.unlockWrite(shard);
  }

  /**
   * `evict()` as it mostly is. The next one is chosen, and its record asked for, before one goes, so that the memory's
   * answer is there when its turn comes: a fifth of what eviction costs a SET.
   */
  #evictStalest(shard: Shard, state: Int32Array, count: number, usedMin: number): number {
    const { words, buckets, i32 } = shard, stamp = this.#by.stamp;
    let slot = words[L.ENTRIES] > 0 ? chooseStalest(shard, state, stamp) : 0, removed = 0;
    for (let tries = 1; slot !== 0; tries++) {
      let next = 0, nextRef = 0;
      if (tries < count && words[L.ENTRIES] > 1) {
        next = chooseStalest(shard, state, stamp);
        nextRef = buckets[next + L.BUCKET_REFS];
        this.loaded = i32[nextRef * 2];
      }
      if (this.#remove(shard, slot)) removed++;
      else if (this.isStarved) break;
      if (usedUnits(words) <= usedMin) break;
      // It may have been the same, or have moved into its place.
      if (next !== 0 && buckets[next + L.BUCKET_REFS] !== nextRef) {
        next = words[L.ENTRIES] > 0 ? chooseStalest(shard, state, stamp) : 0;
      }
      slot = next;
    }
    return removed;
  }

  /** What the last load ahead of need came to: kept, so that the load is. */
  loaded = 0;

  /** Removes the entry at `slot`; false if there is no room to log that, or it is to stay. */
  #remove(shard: Shard, slot: number): boolean {
    if (this.spared.length > 0 && this.spared.includes(shard.buckets[slot])) return false;
    const ref = shard.buckets[slot + L.BUCKET_REFS], sink = this.#sink;
    const isGone = isExpired(shard, ref, this.#by.nowMs);
    if (!isGone && this.#by.isExempt?.(shard, ref)) return false;
    const isUnlogged = isTransient(shard, ref) && !this.#store.ruleState.isMigrating;
    if (sink !== null && (!isGone || sink.logsExpired === true) && !isUnlogged) {
      if (!sink.admits(keyBytesOf(shard, ref), shard.buckets[slot])) {
        this.isStarved = true;
        return false;
      }
      sink.removing(shard, ref, shard.buckets[slot]);
    }
    if (isGone) shard.words[L.EXPIRED_COUNT]++;
    else {
      this.#store.eviction[shard.number].noteEvicted();
      const type = typeOf(shard, ref);
      const mayBeQueue = type === L.TYPE_LIST || type === L.TYPE_STREAM ||
        type === L.TYPE_SORTED_SET;
      if (mayBeQueue && expiresAtMsOf(shard, ref) === 0) this.#store.onQueueEvicted?.();
    }
    if (shard.words[L.INTERESTS] !== 0) {
      notifyRecordChange(shard, isGone ? "expired" : "evicted", ref);
    }
    removeAt(shard, slot, ref);
    // A large value is more than is wanted: what goes next depends on what is free by now.
    if (hasLazyFreeWork(shard)) lazyFreeStep(shard, PARTS_PER_HOLD);
    return true;
  }

  /** Moves records together, so that a page may become free; gives 1 if one is on its way. */
  #compact(shard: Shard, movesMax: number): number {
    const isBegun = hasLazyFreeWork(shard) || shard.words[L.EVACUATING] !== 0;
    // Keys that must stay keep pages nearly full, however many others are evicted.
    const isAnyPage = this.#isRestricted && shard.words[L.FREE_SLOT_UNITS] >= 2 * L.PAGE_UNITS;
    if (!isBegun && !beginEvacuation(shard, isAnyPage ? 1 : undefined)) return 0;
    this.#store.moveRecords(shard, movesMax);
    return 1;
  }

  /**
   * Lets all entries of one slab page go, of the one with the most holes: the last resort of a shard that has memory
   * of other sizes only. Gives how many went.
   */
  #emptyPage(shard: Shard): number {
    // Some of the page's keys may have to stay.
    if (this.#isRestricted || this.isStarved) return 0;
    // Parts of what was removed may be on any page, and no entry refers to them.
    if (hasLazyFreeWork(shard)) return lazyFreeStep(shard, PARTS_PER_HOLD) > 0 ? 1 : 0;
    const { pages, i32 } = shard;
    const page = emptiestPage(shard);
    if (page < 0) return 0;
    const meta = page * L.PAGE_WORDS, size = CLASS_UNITS[pages[meta + L.PAGE_KIND] - 1];
    const filled = pages[meta + L.PAGE_FILLED], start = startOfPage(shard, page);
    let removed = 0;
    for (let at = 0; at + size <= filled; at += size) {
      const ref = start + at;
      // The last one was the page's last: by now another shard may have it.
      if (pages[meta + L.PAGE_OWNER] !== shard.number + 1) break;
      if (i32[ref * 2] === 0) continue;
      const slot = typeOf(shard, ref) === L.TYPE_PART
        ? ownerSlot(shard, ref, ref)
        : slotOfRef(shard, this.#store.hashOfRecord(shard, ref) >>> shard.addressShift, ref);
      // A record that no entry refers to is being made by a change that is under way.
      if (slot === 0) continue;
      if (this.#remove(shard, slot)) removed++;
      else if (this.isStarved) break;
      if (hasLazyFreeWork(shard)) break;
    }
    return removed;
  }

  /** After a change of the policy, clocks of another kind mean nothing: all entries begin anew. */
  #adoptClocks(shard: Shard): void {
    const state = this.#store.eviction[shard.number].words;
    const kind = clockKindOf(this.#by.policy, this.#by.isAdmitting), meaning = cellMeaning(kind);
    const before = state[CLOCK_MEANING], kindBefore = kindOfMeaning(before);
    if (before === meaning) return;
    state[CLOCK_MEANING] = meaning;
    if (before === 0 || hasTicks(kind) && hasTicks(kindBefore)) return;
    const fresh = accessStamp(kind, this.#store.accessClock.tick, false);
    // Counts that decay otherwise from now on are counts all the same.
    const keptBits = kind === BY_FREQUENCY && kindBefore === BY_FREQUENCY ? 0xff : 0;
    const { words, clocks } = shard;
    for (let bucket = 0; bucket < words[L.BUCKETS]; bucket++) {
      for (let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS; base !== 0;) {
        const first = base * 2 + L.BUCKET_CLOCKS;
        for (let at = first; at < first + L.BUCKET_SLOTS; at++) {
          clocks[at] = (fresh & ~keptBits) | (clocks[at] & keptBits);
        }
        base = nextBucketWord(shard, base);
      }
    }
  }
}

/** What entries take of a shard's arena, whole pages of long values included, in 8-byte units. */
function usedUnits(words: Int32Array): number {
  return words[L.PAGES_USED] * L.PAGE_UNITS - words[L.FREE_SLOT_UNITS];
}

/** Whether clocks of a kind hold the tick of the last access; the lowest bit then does not matter for the order. */
function hasTicks(kind: number): boolean {
  return kind === BY_RECENCY || kind === BY_SEGMENT;
}

/**
 * The slab page of which the fewest large values have a record or a part, −1 if there is no page: they go as a whole, and
 * the newest of all might be the few in a page of their own. Of equals it is the one with the least in use.
 */
function emptiestPage(shard: Shard): number {
  let best = -1, least = Infinity;
  for (const choose of [emptiestPages, oldestPages]) {
    for (const page of choose(shard, PAGES_RANKED)) {
      const count = countLarge(shard, page);
      if (count === 0) return page;
      if (count < least) best = page, least = count;
    }
  }
  return best;
}

function countLarge(shard: Shard, page: number): number {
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
