// The set of shards that one command or transaction locks together.
//
// Locks are always taken in ascending shard order, so workers cannot deadlock.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import type { Shard, Store } from "../store/store.ts";
import { keysOf } from "./command_keys.ts";

/**
 * A reusable set. Fill it with `setKeys()`, or with `clear()` and `add()`. Then lock its shards, or
 * read them without a lock.
 */
export class HeldShards {
  readonly #store: Store;
  /**
   * For each shard, the value of `#round` when it was last added. The shard is in the set if the
   * two are still equal, so incrementing `#round` empties the set.
   */
  readonly #roundOf: Uint32Array;
  /** Each shard's sequence number at `beginRead()`. */
  readonly #begun: Int32Array;
  #round = 0;
  /**
   * The lowest and highest shard number in the set. Visiting only this range saves time for
   * scripts, which usually have one shard.
   */
  #low = 0;
  #high = -1;

  constructor(store: Store) {
    this.#store = store;
    this.#roundOf = new Uint32Array(store.shards.length);
    this.#begun = new Int32Array(store.shards.length);
  }

  clear(): void {
    this.#round = (this.#round + 1) >>> 0;
    this.#low = this.#roundOf.length;
    this.#high = -1;
  }

  /** Adds the shard of the key with this hash. */
  add(hash: number): void {
    const number = hash & this.#store.shardMask;
    this.#roundOf[number] = this.#round;
    if (number < this.#low) this.#low = number;
    if (number > this.#high) this.#high = number;
  }

  /** Replaces the set with the shards of keys `from` to `to` of the loaded command. */
  setRange(
    { batch: { argHash }, first }: CommandContext,
    command: Command,
    from: number,
    to: number,
  ): void {
    this.clear();
    this.#widenToAll();
    // `add()` is inlined here, because its field loads are noticeable in MGET's 200 ns per key.
    const roundOf = this.#roundOf, round = this.#round, mask = this.#store.shardMask;
    for (let key = from; key <= to; key += command.keyStep) {
      roundOf[argHash[first + key] & mask] = round;
    }
  }

  /** Replaces the set with the shards of all keys of the loaded command. */
  setKeys(c: CommandContext, command: Command): void {
    this.clear();
    this.addKeys(c, command);
  }

  addKeys(c: CommandContext, command: Command): void {
    const { count, positions } = keysOf(c, command), { batch: { argHash }, first } = c;
    for (let i = 0; i < count; i++) this.add(argHash[first + positions[i]]);
  }

  /** Whether the shard of the key with this hash is in the set. */
  has(hash: number): boolean {
    return this.#roundOf[hash & this.#store.shardMask] === this.#round;
  }

  addAll(): void {
    this.#roundOf.fill(this.#round);
    this.#widenToAll();
  }

  /** Widens the range to all shards. */
  #widenToAll(): void {
    this.#low = 0;
    this.#high = this.#roundOf.length - 1;
  }

  // ---- lock-free reads --------------------------------------------------------------------------

  /** Records the sequence numbers. Returns false if one of the shards is being written. */
  beginRead(): boolean {
    const store = this.#store, roundOf = this.#roundOf, begun = this.#begun, round = this.#round;
    let isFree = true;
    for (let i = 0; i < begun.length; i++) {
      if (roundOf[i] !== round) continue;
      begun[i] = store.beginRead(store.shards[i]);
      if ((begun[i] & 1) !== 0) isFree = false;
    }
    return isFree;
  }

  /** Returns whether no shard has changed since `beginRead()`. Counts a retry for each that has. */
  validateRead(): boolean {
    const store = this.#store, roundOf = this.#roundOf, begun = this.#begun, round = this.#round;
    let isValid = true;
    for (let i = 0; i < begun.length; i++) {
      if (roundOf[i] !== round || store.validateRead(store.shards[i], begun[i])) continue;
      isValid = false;
      store.noteRetry(store.shards[i]);
    }
    return isValid;
  }

  // ---- locks ------------------------------------------------------------------------------------

  /** Runs `use` with the write locks made reentrant, for code that would take them again. */
  within(use: () => void): void {
    const store = this.#store, reentrant: Shard[] = [];
    this.#forEachShard((_, shard) => {
      if (store.isHeld(shard)) return;
      store.beginReentrant(shard);
      reentrant.push(shard);
    });
    try {
      use();
    } finally {
      for (const shard of reentrant.reverse()) store.endReentrant(shard);
    }
  }

  /** Locks the shards against writers. */
  lockRead(): void {
    this.#forEachShard((store, shard) => store.lockRead(shard));
  }

  unlockRead(): void {
    this.#forEachShard((store, shard) => store.unlockRead(shard));
  }

  /** Locks the shards for one write command. */
  lockWrite(): void {
    this.#forEachShard((store, shard) => store.lockWrite(shard));
  }

  unlockWrite(): void {
    this.#forEachShard((store, shard) => store.unlockWrite(shard));
  }

  /** Locks the shards reentrantly, for several commands in a row. */
  hold(): void {
    this.#forEachShard((store, shard) => store.hold(shard));
  }

  release(): void {
    const store = this.#store, roundOf = this.#roundOf, round = this.#round;
    // Release in reverse order, because the held shards form a stack.
    for (let i = this.#high; i >= this.#low; i--) {
      if (roundOf[i] === round) store.release(store.shards[i]);
    }
  }

  #forEachShard(use: (store: Store, shard: Shard) => void): void {
    const store = this.#store, roundOf = this.#roundOf, round = this.#round;
    for (let i = this.#low; i <= this.#high; i++) {
      if (roundOf[i] === round) use(store, store.shards[i]);
    }
  }
}
