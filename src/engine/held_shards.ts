// The set of shards that one command or transaction locks together.
//
// Locks are always taken in ascending shard order, so workers cannot deadlock. If RENAME has moved
// any key to another shard since the set was filled, the set grows to all shards.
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
  /** One bit per shard, set if it is in the set. */
  readonly #bits: Int32Array;
  /** The numbers of the shards in ascending order, after `#list()`. */
  readonly #numbers: Int32Array;
  /** The length of `#numbers`, or −1 if the set has changed since `#list()`. */
  #count = 0;
  /** For each entry of `#numbers`, the shard's sequence number at `beginRead()`. */
  readonly #begun: Int32Array;
  /** The version of the placements when the set was cleared. */
  #version = 0;

  constructor(store: Store) {
    this.#store = store;
    this.#bits = new Int32Array(Math.ceil(store.shards.length / 32));
    this.#numbers = new Int32Array(store.shards.length);
    this.#begun = new Int32Array(store.shards.length);
  }

  clear(): void {
    for (let i = 0; i < this.#bits.length; i++) this.#bits[i] = 0;
    this.#version = this.#store.placements.version;
    this.#count = 0;
  }

  /** Adds the shard of the key with this hash. */
  add(hash: number): void {
    const number = this.#store.placements.shardNumberOf(hash);
    this.#bits[number >>> 5] |= 1 << number;
    this.#count = -1;
  }

  /** Replaces the set with the shards of keys `from` to `to` of the loaded command. */
  setRange(c: CommandContext, command: Command, from: number, to: number): void {
    this.clear();
    this.#addRange(c, from, to, command.keyStep);
  }

  /** Replaces the set with the shards of the loaded command's keys. Returns the number of keys. */
  setKeys(c: CommandContext, command: Command): number {
    this.clear();
    if (command.locksAllShards) this.addAll();
    return this.addKeys(c, command);
  }

  addKeys(c: CommandContext, command: Command): number {
    if (command.lastKey !== 0) {
      return this.#addRange(c, command.firstKey, command.lastKeyIn(c.argCount), command.keyStep);
    }
    const { count, positions } = keysOf(c, command), { batch: { argHash }, first } = c;
    for (let i = 0; i < count; i++) this.add(argHash[first + positions[i]]);
    return count;
  }

  #addRange(c: CommandContext, from: number, to: number, step: number): number {
    const { batch: { argHash }, first } = c;
    let count = 0;
    for (let key = from; key <= to; key += step, count++) this.add(argHash[first + key]);
    return count;
  }

  /** Whether the shard of the key with this hash is in the set. */
  has(hash: number): boolean {
    const number = this.#store.placements.shardNumberOf(hash);
    return (this.#bits[number >>> 5] & 1 << number) !== 0;
  }

  addAll(): void {
    for (let number = 0; number < this.#numbers.length; number++) {
      this.#bits[number >>> 5] |= 1 << number;
    }
    this.#count = -1;
  }

  /** Whether a key of the set may have moved to a shard outside it. */
  get #isOutdated(): boolean {
    return this.#version !== this.#store.placements.version && this.#list() < this.#numbers.length;
  }

  /** Updates `#numbers`, and returns the number of shards. */
  #list(): number {
    if (this.#count >= 0) return this.#count;
    const bits = this.#bits, numbers = this.#numbers;
    let count = 0;
    for (let i = 0; i < bits.length; i++) {
      for (let word = bits[i]; word !== 0; word &= word - 1) {
        numbers[count++] = i * 32 + 31 - Math.clz32(word & -word);
      }
    }
    return this.#count = count;
  }

  #shardAt(index: number): Shard {
    return this.#store.shards[this.#numbers[index]];
  }

  // ---- lock-free reads --------------------------------------------------------------------------

  /** Records the sequence numbers. Returns false if one of the shards is being written. */
  beginRead(): boolean {
    let all = 0;
    for (let i = 0, count = this.#list(); i < count; i++) {
      all |= this.#begun[i] = this.#store.beginRead(this.#shardAt(i));
    }
    return (all & 1) === 0;
  }

  /** Whether `validateRead()` is already certain to fail. The set must not be empty. */
  get hasChanged(): boolean {
    return !this.#store.validateReads(this.#numbers, this.#begun, this.#list());
  }

  /** Returns whether no shard has changed since `beginRead()`. Counts a retry for each that has. */
  validateRead(): boolean {
    const store = this.#store, begun = this.#begun, count = this.#list();
    if (count === 0 || store.validateReads(this.#numbers, begun, count)) {
      if (!this.#isOutdated) return true;
      this.addAll();
      return false;
    }
    for (let i = 0; i < count; i++) {
      if (!store.validateRead(this.#shardAt(i), begun[i])) store.noteRetry(this.#shardAt(i));
    }
    return false;
  }

  // ---- locks ------------------------------------------------------------------------------------

  /** Runs `use` with the write locks made reentrant, for code that would take them again. */
  within(use: () => void): void {
    const store = this.#store, reentrant: Shard[] = [];
    for (let i = 0, count = this.#list(); i < count; i++) {
      const shard = this.#shardAt(i);
      if (store.isHeld(shard)) continue;
      store.beginReentrant(shard);
      reentrant.push(shard);
    }
    try {
      use();
    } finally {
      for (const shard of reentrant.reverse()) store.endReentrant(shard);
    }
  }

  /** Locks the shards against writers. */
  lockRead(): void {
    for (let i = 0, count = this.#list(); i < count; i++) this.#store.lockRead(this.#shardAt(i));
    if (!this.#isOutdated) return;
    this.unlockRead();
    this.addAll();
    this.lockRead();
  }

  unlockRead(): void {
    for (let i = 0, count = this.#list(); i < count; i++) this.#store.unlockRead(this.#shardAt(i));
  }

  /** Locks the shards for one write command. */
  lockWrite(): void {
    for (let i = 0, count = this.#list(); i < count; i++) this.#store.lockWrite(this.#shardAt(i));
    if (!this.#isOutdated) return;
    this.unlockWrite();
    this.addAll();
    this.lockWrite();
  }

  unlockWrite(): void {
    for (let i = 0, count = this.#list(); i < count; i++) this.#store.unlockWrite(this.#shardAt(i));
  }

  /** Locks the shards reentrantly, for several commands in a row. */
  hold(): void {
    for (let i = 0, count = this.#list(); i < count; i++) this.#store.hold(this.#shardAt(i));
    if (!this.#isOutdated) return;
    this.release();
    this.addAll();
    this.hold();
  }

  release(): void {
    // Release in reverse order, because the held shards form a stack.
    for (let i = this.#list() - 1; i >= 0; i--) this.#store.release(this.#shardAt(i));
  }
}
