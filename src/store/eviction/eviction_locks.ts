// The shard locks that eviction takes, inside and outside a transaction.
import type { Shard } from "../shard.ts";
import { isHeld, isHolding } from "../shard_lock.ts";
import type { EvictableStore, VictimSink } from "./evictable_store.ts";

/** Attempts by a transaction to lock a busy shard before it skips that shard. */
const LOCK_TRIES_MAX = 1000;

export class EvictionLocks {
  readonly #store: EvictableStore;
  readonly #sink: VictimSink | null;
  /** The shards that the running transaction has locked only in order to evict from them. */
  readonly #extraShards: Shard[] = [];
  /** Whether a transaction is running, and may add to `#extraShards`. */
  #mayHoldExtra = false;

  constructor(store: EvictableStore, sink: VictimSink | null) {
    this.#store = store;
    this.#sink = sink;
  }

  /**
   * Starts a transaction. Until `endTransaction()`, eviction may lock extra shards and keep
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

  get mayLockShards(): boolean {
    if (isHolding()) return this.#mayHoldExtra;
    return !this.#store.shards.some((shard) => shard.isWriteLocked);
  }

  /**
   * Calls `change()` with the shard locked, and returns its result. Returns false if a transaction
   * cannot get the lock.
   */
  withLock(shard: Shard, isInTransaction: boolean, change: () => boolean): boolean {
    if (isInTransaction) return this.tryHold(shard) && change();
    this.#store.lockWrite(shard);
    const result = change();
    this.#sink?.publish();
    this.#store.unlockWrite(shard);
    return result;
  }

  /**
   * Returns whether the running transaction holds the shard or can lock it by spinning briefly. It
   * must not block, because the holder may be waiting for one of the transaction's shards.
   */
  tryHold(shard: Shard): boolean {
    if (isHeld(shard.words)) return true;
    for (let looks = 0; looks < LOCK_TRIES_MAX; looks++) {
      if (!this.#store.tryHold(shard)) continue;
      this.#extraShards.push(shard);
      return true;
    }
    return false;
  }
}
