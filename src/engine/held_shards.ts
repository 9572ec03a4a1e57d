// A set of shards that one command, or one transaction, needs at once; runs nothing.
//
// Locks are always taken in ascending order of the shards' numbers, so that no two workers wait for each other.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import type { Shard, Store } from "../store/store.ts";
import { keysOf } from "./command_keys.ts";

/** Filled anew for each use, by `setKeys()` or by `clear()` and `add()`; then one of the pairs below. */
export class HeldShards {
  readonly #store: Store;
  /** By shard: the round in which it was added last. Only those of the current round are in the set. */
  readonly #roundOf: Uint32Array;
  /** The sequences as `beginRead()` found them. */
  readonly #begun: Int32Array;
  #round = 0;
  /** Those of the set are among these: a script has mostly one. */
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

  /** Instead of what was there: the shards of keys `from` to `to` of the loaded command. */
  setRange(
    { batch: { argHash }, first }: CommandContext,
    command: Command,
    from: number,
    to: number,
  ): void {
    this.clear();
    this.#span();
    // Not by `add()`: a key of MGET takes about 200 ns, and its loads are a few of them.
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
    this.#span();
  }

  /** All may be in the set. */
  #span(): void {
    this.#low = 0;
    this.#high = this.#roundOf.length - 1;
  }

  // ---- reading without lock -------------------------------------------------------------------------

  /** Notes the sequences; false: one of the shards is being changed. */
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

  /** Whether none of them has changed since `beginRead()`; counts a retry of each that has. */
  validateRead(): boolean {
    const store = this.#store, roundOf = this.#roundOf, begun = this.#begun, round = this.#round;
    let isWhole = true;
    for (let i = 0; i < begun.length; i++) {
      if (roundOf[i] !== round || store.validateRead(store.shards[i], begun[i])) continue;
      isWhole = false;
      store.noteRetry(store.shards[i]);
    }
    return isWhole;
  }

  // ---- locks ----------------------------------------------------------------------------------------

  /** For what is called with them locked for changes, and would take these locks itself: it goes through. */
  within(use: () => void): void {
    const store = this.#store, kept: Shard[] = [];
    this.#each((_, shard) => {
      if (store.isHeld(shard)) return;
      store.beginReentrant(shard);
      kept.push(shard);
    });
    try {
      use();
    } finally {
      for (const shard of kept.reverse()) store.endReentrant(shard);
    }
  }

  /** Keeps others from changing them. */
  lockRead(): void {
    this.#each((store, shard) => store.lockRead(shard));
  }

  unlockRead(): void {
    this.#each((store, shard) => store.unlockRead(shard));
  }

  /** For one command that changes them. */
  lockWrite(): void {
    this.#each((store, shard) => store.lockWrite(shard));
  }

  unlockWrite(): void {
    this.#each((store, shard) => store.unlockWrite(shard));
  }

  /** For several commands in a row: what these call may ask for the same locks again. */
  hold(): void {
    this.#each((store, shard) => store.hold(shard));
  }

  release(): void {
    const store = this.#store, roundOf = this.#roundOf, round = this.#round;
    // The last one first: those that are held are a list.
    for (let i = this.#high; i >= this.#low; i--) {
      if (roundOf[i] === round) store.release(store.shards[i]);
    }
  }

  #each(use: (store: Store, shard: Shard) => void): void {
    const store = this.#store, roundOf = this.#roundOf, round = this.#round;
    for (let i = this.#low; i <= this.#high; i++) {
      if (roundOf[i] === round) use(store, store.shards[i]);
    }
  }
}
