// Memory that is about to be freed in any shard, which a write uses before a key is evicted or the
// write is rejected: pending frees, the slots that they leave, and expired keys.
import { sweepExpired } from "../buckets/expiry_sweep.ts";
import * as L from "../layout.ts";
import { ANY_FILL, beginEvacuation } from "../memory/arena.ts";
import { hasLazyFreeWork } from "../memory/lazy_free.ts";
import { freePending, hasPendingFrees, hasScatteredSlots } from "../pending_frees.ts";
import type { Shard } from "../shard.ts";

const FREES_PER_LOCK = 512;
const MOVES_PER_LOCK = 256;
/** Lock acquisitions per time slice: a few milliseconds. */
const STEPS_PER_SLICE = 8;
/**
 * Keys examined for expiry in each shard. If more have expired, every shard has some, and a write
 * finds them in its own.
 */
const SWEEP_ENTRIES = 128;

/** The part of `Store` that frees pending memory. */
interface FreeingStore {
  readonly shards: readonly Shard[];
  isDue(shard: Shard, nowMs: number): boolean;
  moveRecords(shard: Shard, movesMax: number): void;
}

/** Calls `change` under the shard's write lock. Returns its result, or false without the lock. */
type WithLock = (shard: Shard, change: () => boolean) => boolean;

export class PendingMemory {
  readonly #store: FreeingStore;
  readonly #withLock: WithLock;
  /** The time of the last `expire()`. A busy cache always has expired keys, so it is not repeated. */
  #sweptAtMs = 0;
  #stepsLeft = Infinity;
  /** The size of the request that the time slice did not suffice for, or 0. */
  #unmetBytes = 0;

  constructor(store: FreeingStore, withLock: WithLock) {
    this.#store = store;
    this.#withLock = withLock;
  }

  /** Whether `freeUntil()` has work. Takes no lock. */
  get hasWork(): boolean {
    return this.#store.shards.some(hasWork);
  }

  /** Returns whether `expire()` has work. Takes no lock. */
  hasExpired(nowMs: number): boolean {
    const store = this.#store;
    return nowMs !== this.#sweptAtMs && store.shards.some((shard) => store.isDue(shard, nowMs));
  }

  /** Deletes a few expired keys in every shard. Returns whether there were any. */
  expire(nowMs: number): boolean {
    if (!this.hasExpired(nowMs)) return false;
    this.#sweptAtMs = nowMs;
    let hasDeleted = false;
    for (const shard of this.#store.shards) {
      const sweep = (): boolean => sweepExpired(shard, SWEEP_ENTRIES, nowMs) > 0;
      if (this.#store.isDue(shard, nowMs) && this.#withLock(shard, sweep)) hasDeleted = true;
    }
    return hasDeleted;
  }

  /** Frees pages in steps, and asks `isEnough` after each. Returns whether it did any work. */
  freeUntil(isEnough: () => boolean): boolean {
    let hasWorked = false;
    for (const shard of this.#store.shards) {
      while (hasWork(shard) && this.#withLock(shard, () => this.#step(shard))) {
        if (isEnough()) return true;
        hasWorked = true;
      }
    }
    return hasWorked;
  }

  /** Limits `freeFor()` to one time slice in total, until `endSlice()`. */
  beginSlice(): void {
    this.#stepsLeft = STEPS_PER_SLICE;
  }

  /** Returns the size of the request that the slice did not suffice for, or 0. */
  endSlice(): number {
    const bytes = this.#unmetBytes;
    this.#stepsLeft = Infinity;
    this.#unmetBytes = 0;
    return bytes;
  }

  /** Whether the time slice has ended too early. Nothing may then be evicted for the write. */
  get isInterrupted(): boolean {
    return this.#unmetBytes > 0;
  }

  /** Frees pages for a request of `bytes`, until `hasRoom()` or the end of the time slice. */
  freeFor(bytes: number, hasRoom: () => boolean): void {
    if (this.isInterrupted || hasRoom()) return;
    this.freeUntil(() => {
      this.#stepsLeft--;
      return hasRoom() || this.#stepsLeft <= 0;
    });
    if (this.#stepsLeft <= 0 && !hasRoom() && this.hasWork) this.#unmetBytes = bytes;
  }

  #step(shard: Shard): boolean {
    const { words } = shard;
    const hasFreed = freePending(shard, FREES_PER_LOCK);
    // Queued parts have no owner, so they cannot move.
    if (hasLazyFreeWork(shard)) return true;
    const canCompact = hasScatteredSlots(shard) &&
      (words[L.EVACUATING] !== 0 || beginEvacuation(shard, ANY_FILL));
    if (canCompact) this.#store.moveRecords(shard, MOVES_PER_LOCK);
    if (!canCompact || !hasScatteredSlots(shard)) words[L.COMPACTION_DUE] = 0;
    return hasFreed || canCompact;
  }
}

function hasWork(shard: Shard): boolean {
  return hasPendingFrees(shard) || hasScatteredSlots(shard);
}
