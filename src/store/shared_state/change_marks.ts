// The record of which keys have changed during a backup, which all threads share.
//
// A stripe is the set of keys whose hashes agree in their low 24 bits. Each stripe has one bit, so
// the table has a fixed size. A writer sets the bit under the key's lock, and the backup clears it
// before it takes that lock to read the stripe again.
//
//   whether a backup runs · a count of flushes for each database · the bits
import { DATABASE_COUNT } from "../../limits.ts";
import type { ChangeEvent, ChangeListener } from "../change_listeners.ts";
import { hashKey } from "../key_hash.ts";

export const STRIPE_COUNT = 2 ** 24;

const IS_ON_AT = 0;
const FLUSHES_AT = 1;
const HEADER_WORDS = FLUSHES_AT + DATABASE_COUNT;

export function stripeOfHash(hash: number): number {
  return hash & (STRIPE_COUNT - 1);
}

/** A set of stripes. Adding and deleting are atomic. */
export class StripeSet {
  readonly #words: Int32Array;

  constructor(words: Int32Array = new Int32Array(STRIPE_COUNT / 32)) {
    this.#words = words;
  }

  has(stripe: number): boolean {
    return (this.#words[stripe >>> 5] & 1 << stripe) !== 0;
  }

  add(stripe: number): void {
    Atomics.or(this.#words, stripe >>> 5, 1 << stripe);
  }

  delete(stripe: number): void {
    Atomics.and(this.#words, stripe >>> 5, ~(1 << stripe));
  }

  clear(): void {
    this.#words.fill(0);
  }

  /** Returns the first stripe of the set from `start` on, or −1. */
  next(start: number): number {
    const words = this.#words;
    for (let at = start >>> 5; at < words.length; at++) {
      const bits = at === start >>> 5 ? words[at] & -1 << start : words[at];
      if (bits !== 0) return at * 32 + 31 - Math.clz32(bits & -bits);
    }
    return -1;
  }
}

/** A store that no backup reads needs no bits. */
export function createChangeMarkMemory(hasBits: boolean): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_WORDS * 4 + (hasBits ? STRIPE_COUNT / 8 : 0));
}

export class ChangeMarks implements ChangeListener {
  /** The stripes in which a key has been written or removed, other than by a flush. */
  readonly stripes: StripeSet;
  readonly #header: Int32Array;
  readonly #hashKey: readonly [number, number];
  readonly #countInterest: (count: 1 | -1) => void;

  constructor(
    memory: SharedArrayBuffer,
    key: readonly [number, number],
    countInterest: (count: 1 | -1) => void,
  ) {
    this.#header = new Int32Array(memory, 0, HEADER_WORDS);
    this.stripes = new StripeSet(new Int32Array(memory, HEADER_WORDS * 4));
    this.#hashKey = key;
    this.#countInterest = countInterest;
  }

  /** Starts marking changes. Returns false if another backup is using the marks. */
  tryBegin(): boolean {
    if (Atomics.compareExchange(this.#header, IS_ON_AT, 0, 1) !== 0) return false;
    this.stripes.clear();
    this.#countInterest(1);
    return true;
  }

  end(): void {
    this.#countInterest(-1);
    Atomics.store(this.#header, IS_ON_AT, 0);
  }

  /** Marks a change for which no event is raised. Requires the key's write lock. */
  mark(hash: number): void {
    if (this.mayWant()) this.stripes.add(stripeOfHash(hash));
  }

  /** Counts a flush of a database, or of all for −1. All shards must be locked. */
  countFlush(database: number): void {
    for (let each = 0; each < DATABASE_COUNT; each++) {
      if (database < 0 || each === database) this.#header[FLUSHES_AT + each]++;
    }
  }

  /** Returns a number that changes with each flush of the database. Requires any shard's lock. */
  flushCountOf(database: number): number {
    return this.#header[FLUSHES_AT + database];
  }

  mayWant(): boolean {
    return this.#header[IS_ON_AT] !== 0;
  }

  changed(_event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void {
    if (this.mayWant()) this.mark(hash ?? this.#hashOf(database, key));
  }

  /** A swap changes no key, and the store counts each flush itself. */
  replaced(): void {}

  unlocked(): void {}

  #hashOf(database: number, key: Uint8Array): number {
    const [k0, k1] = this.#hashKey;
    return hashKey(new DataView(key.buffer), key.byteOffset, key.length, k0, k1, database);
  }
}
