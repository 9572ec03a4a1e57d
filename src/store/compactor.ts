// Compaction and lazy freeing, which turn the scattered free slots of a shard into free pages.
//
// Each public method takes the locks that it needs, one shard at a time.
import { isDue } from "./buckets/expiry_index.ts";
import { SWEEP_ENTRIES, sweepExpired } from "./buckets/expiry_sweep.ts";
import * as entries from "./entries.ts";
import * as L from "./layout.ts";
import type { Account } from "./memory/account.ts";
import { ANY_FILL, beginEvacuation, isFragmented } from "./memory/arena.ts";
import { hasLazyFreeWork } from "./memory/lazy_free.ts";
import { lazyFreeStep } from "./memory/value_memory.ts";
import { freePending, hasPendingFrees } from "./pending_frees.ts";
import type { Shard } from "./shard.ts";
import * as lock from "./shard_lock.ts";

/** Records moved per lock acquisition when memory is full, and writers are waiting for it anyway. */
const MOVES_PER_RECLAIM = 4096;
/**
 * The most records that background compaction moves per lock acquisition. It is small, because the
 * lock delays clients.
 */
const BACKGROUND_MOVES = 64;
/** Like BACKGROUND_MOVES, for records of several KiB. */
const LONG_MOVES = 8;
/** Examining this many slots takes as long as moving one record. */
const SLOTS_SEEN_PER_MOVE = 8;
/** Parts that background lazy freeing frees per lock acquisition. */
const BACKGROUND_FREES = 256;
/** A key that is still present this long after its expiry time indicates mass expiry. */
const MASS_EXPIRY_LAG_MS = 200;

export class Compactor {
  readonly #shards: readonly Shard[];
  readonly #account: Account;
  readonly #k0: number;
  readonly #k1: number;

  constructor(shards: readonly Shard[], hashKey: readonly [number, number]) {
    this.#shards = shards;
    this.#account = shards[0].account;
    [this.#k0, this.#k1] = hashKey;
  }

  /**
   * Frees memory when it has run out, by a bounded amount of expiry and compaction. Returns whether
   * it freed any. Locks one shard at a time, so it does nothing if this thread holds a shard.
   */
  reclaim(nowMs: number): boolean {
    if (lock.isHolding()) return false;
    const before = this.#account.usedBytes;
    let removed = 0;
    for (const shard of this.#shards) {
      lock.enterWrite(shard.words);
      removed += sweepExpired(shard, SWEEP_ENTRIES, nowMs);
      if (freePending(shard, MOVES_PER_RECLAIM)) removed++;
      this.#compact(shard, MOVES_PER_RECLAIM);
      lock.leaveWrite(shard.words);
    }
    return removed > 0 || this.#account.usedBytes < before;
  }

  /**
   * Does a step of background lazy freeing, or of compaction if the shard is fragmented. Holds the
   * lock for about 50 µs. Writes start a compaction only when they need a new page, so an idle
   * shard depends on this call.
   *
   * Compaction is skipped during mass expiry: the moved records might expire next, and most sparse
   * pages will become empty anyway.
   */
  compactInBackground(shard: Shard, nowMs: number): void {
    if (this.freeBriefly(shard)) return;
    if (!isFragmented(shard) || isDue(shard, nowMs - MASS_EXPIRY_LAG_MS)) return;
    lock.lockWrite(shard.words);
    this.#compact(shard, BACKGROUND_MOVES);
    lock.unlockWrite(shard.words);
  }

  /**
   * Frees the shard's deleted values now instead of lazily, and compacts its pages while
   * `maxmemory` is exceeded. Takes the shard's lock, so the caller must either not have that lock,
   * or have it reentrantly, as through `hold()`.
   */
  freeDeleted(shard: Shard): void {
    for (let isMore = true; isMore;) {
      const before = shard.words[L.PAGES_USED];
      const hadLazyFreeWork = hasLazyFreeWork(shard);
      lock.enterWrite(shard.words);
      if (hadLazyFreeWork) lazyFreeStep(shard, BACKGROUND_FREES);
      else this.#compact(shard, MOVES_PER_RECLAIM);
      isMore = hadLazyFreeWork ||
        shard.words[L.PAGES_USED] < before && this.#account.overdraftBytes > 0;
      lock.leaveWrite(shard.words);
    }
  }

  /**
   * Does a step of pending frees, and moves a few records out of a sparse page, under the shard's
   * lock. With `isThorough`, any page with a free slot counts as sparse. Returns false if neither was possible.
   */
  compactBriefly(shard: Shard, isThorough: boolean = false): boolean {
    const { words } = shard;
    const hasFreed = this.freeBriefly(shard);
    if (words[L.FREE_SLOT_UNITS] < L.PAGE_UNITS) return hasFreed;
    lock.enterWrite(words);
    const moved = shard.counts[L.RECORDS_MOVED];
    this.#compact(shard, LONG_MOVES, isThorough ? ANY_FILL : undefined);
    const isMore = hasFreed || shard.counts[L.RECORDS_MOVED] !== moved;
    lock.leaveWrite(words);
    return isMore;
  }

  /** Frees all deleted values and every page that compaction can free, under one lock acquisition. */
  compactFully(shard: Shard): void {
    lock.lockWrite(shard.words);
    while (freePending(shard, MOVES_PER_RECLAIM));
    this.#compact(shard, Infinity, ANY_FILL);
    lock.unlockWrite(shard.words);
  }

  /** Does a step of pending frees under the shard's lock. Returns false if there were none. */
  freeBriefly(shard: Shard): boolean {
    if (!hasPendingFrees(shard)) return false;
    lock.enterWrite(shard.words);
    freePending(shard, BACKGROUND_FREES);
    lock.leaveWrite(shard.words);
    return true;
  }

  /** Whether any shard has memory that no key needs, and that is not freed yet. */
  get hasPendingFrees(): boolean {
    return this.#shards.some(hasPendingFrees);
  }

  /** Evacuates sparse pages, for about `movesMax` moves. Requires the write lock. */
  #compact(shard: Shard, movesMax: number, fillMax?: number): void {
    for (let left = movesMax; left > 0;) {
      if (
        !hasLazyFreeWork(shard) && shard.words[L.EVACUATING] === 0 &&
        !beginEvacuation(shard, fillMax)
      ) {
        return;
      }
      left -= 1 + entries.moveRecords(shard, this.#k0, this.#k1, left) / SLOTS_SEEN_PER_MOVE;
    }
  }
}
