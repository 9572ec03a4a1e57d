// Reads and writes of a set, member by member. The caller logs changes and notifies listeners.
//
// A set of up to 512 integers is a sorted array. Any other member converts it permanently into a
// hash whose fields have no values. A thread reuses one `MemberSet` object for all sets. The
// locking rules of `hash_reader.ts` and `hash.ts` apply.
import { createWordMemory, type WordMemory } from "../../bytes/word_memory.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import type { Hash } from "../hash/hash.ts";
import { clearSegment, countOf, SEGMENT_WORDS_MAX } from "../hash/segment.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { isOutsideName, NameReader, outsideName } from "../memory/outside_name.ts";
import type { OutsideValue } from "../memory/outside_value.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard, ShardBank } from "../shard.ts";
import * as N from "./integer_set.ts";

/** Redis's default for `set-max-intset-entries`. */
export const INTEGER_SET_MAX = 512;
/** The buffer size for an integer as text, including the slack that is read past its end. */
const INTEGER_TEXT_WORDS = 7;
/** The estimated words that an integer member takes once the set is converted to a hash. */
const WORDS_PER_INTEGER = 5;
const CONVERTED_WORDS_MAX = 2048;
/**
 * An integer array moves to a smaller record when it uses less than a quarter of its current
 * record.
 */
const SHRINK_SHIFT = 2;
const SHRINK_WORDS_MIN = 32;
/** About one random slot in four holds a member, so this many tries almost always suffice. */
const UNLOCKED_TRIES_MAX = 32;

export class MemberSet {
  /**
   * The current member is `[start, end)` of `memory`. `start` is a multiple of 4, and 3 bytes past
   * `end` are readable.
   */
  start = 0;
  end = 0;
  /**
   * The current member's bytes if they are stored outside its segment; using them avoids the copy
   * that `memory` makes.
   */
  outside: OutsideValue | null = null;
  /** Whether the set is stored as a sorted array of integers. */
  isIntegerSet = false;

  readonly #hash: Hash;
  readonly #text: WordMemory = createWordMemory(INTEGER_TEXT_WORDS);
  /**
   * The memory that holds the current member, or null if the member is stored outside its segment.
   */
  #memory: WordMemory | null = this.#text;
  readonly #names = new NameReader();
  readonly #number = new N.Int64();
  #ownerHash = 0;
  #nowMs = 0;
  /**
   * For an integer array: its first word, its capacity in words, and the current member's index.
   */
  #base = 0;
  #capacity = 0;
  #index = -1;
  #visit: () => void = () => {};
  readonly #visitName = (): void => {
    this.#loadName();
    this.#visit();
  };

  /** `hash` is the cursor for sets that are stored as hashes. No other object may use it. */
  constructor(hash: Hash) {
    this.#hash = hash;
  }

  /** The memory that holds the current member. An outside member is copied on first use. */
  get memory(): WordMemory {
    return this.#memory ?? this.#names.copy(this.outside!);
  }

  /** The bytes of `memory`. */
  get bytes(): Uint8Array {
    return this.memory.u8;
  }

  get view(): DataView {
    return this.memory.view;
  }

  /** The bank that `nameWord` refers to. */
  get bank(): ShardBank {
    return this.#hash.bank;
  }

  /** The word index of the current member, or of its stub. Not valid for an integer array. */
  get nameWord(): number {
    return this.#hash.location.nameWord;
  }

  // ---- opening ----------------------------------------------------------------------------------

  open(shard: Shard, ref: number, nowMs: number): void {
    this.#hash.open(shard, ref, nowMs);
    this.#detectForm();
  }

  /** Opens a set for writing. `slot` is its index slot, and `ownerHash` its key's hash. */
  openForWrite(shard: Shard, ref: number, slot: number, ownerHash: number, nowMs: number): void {
    this.#ownerHash = ownerHash;
    this.#nowMs = nowMs;
    this.#hash.openForWrite(shard, ref, slot, ownerHash, nowMs);
    this.#detectForm();
  }

  #detectForm(): void {
    const { shard, ref, isLarge } = this.#hash;
    this.isIntegerSet = false;
    if (isLarge) return;
    const base = valueStartOf(shard, ref) >>> 2;
    this.#base = base;
    this.#capacity = Math.min(valueBytesOf(shard, ref) >>> 2, SEGMENT_WORDS_MAX);
    this.#index = -1;
    this.isIntegerSet = N.isIntegerSet(shard.i32, base);
  }

  /**
   * Creates an empty set and opens it for writing. It is invisible until `link()`. It is sized for
   * `members` members, which are all integers if `areNumbers`, and otherwise take `words` (see
   * `wordsFor()`). Returns false if out of memory.
   */
  prepare(
    shard: Shard,
    key: KeyRange,
    members: number,
    words: number,
    areNumbers: boolean,
    expiresAtMs: number,
    nowMs: number,
  ): boolean {
    if (!areNumbers || members > INTEGER_SET_MAX) {
      if (!this.#hash.prepare(shard, key, words, expiresAtMs, nowMs, members)) return false;
    } else {
      const bytes = N.wordsFor(members, false) * 4;
      const created = entries.prepareRecord(shard, key, L.TYPE_SET, bytes, expiresAtMs);
      if (created === 0) return false;
      N.clearIntegers(shard.i32, valueStartOf(shard, created) >>> 2);
      this.#hash.openForWrite(shard, created, 0, key.hash, nowMs);
    }
    this.#ownerHash = key.hash;
    this.#nowMs = nowMs;
    this.#detectForm();
    return true;
  }

  /** Like `prepare()`, but copies the set `ref` of shard `from`, which may be the same shard. */
  prepareCopy(
    from: Shard,
    ref: number,
    shard: Shard,
    key: KeyRange,
    expiresAtMs: number,
    nowMs: number,
  ): boolean {
    if (!this.#hash.prepareCopy(from, ref, shard, key, expiresAtMs, nowMs)) return false;
    this.#ownerHash = key.hash;
    this.#nowMs = nowMs;
    this.#detectForm();
    return true;
  }

  /** Stores the prepared set under the key, replacing any old value. */
  link(key: KeyRange, stamp: number): void {
    this.#hash.link(key, stamp);
  }

  /** Frees a prepared set that was not linked. */
  discard(): void {
    this.#hash.discard();
  }

  get shard(): Shard {
    return this.#hash.shard;
  }

  get ref(): number {
    return this.#hash.ref;
  }

  /** The index slot that refers to the record. */
  get slot(): number {
    return this.#hash.slot;
  }

  // ---- reading ----------------------------------------------------------------------------------

  /** Whether the set is stored in parts, so that iterating requires the lock. */
  get isLarge(): boolean {
    return this.#hash.isLarge;
  }

  /** The number of segments of a large set. */
  get segmentCount(): number {
    return this.#hash.segmentCount;
  }

  /** The number of members. After WAL replay it may include expired ones, until `reap()`. */
  get count(): number {
    return this.#hash.fieldCount;
  }

  get isDue(): boolean {
    return !this.isIntegerSet && this.#hash.isDue;
  }

  /** Whether any member has an expiry time. */
  get hasExpiring(): boolean {
    return !this.isIntegerSet && this.#hash.earliestMs !== 0;
  }

  /** Whether all members have expired. Always false for a large set. */
  get isAllExpired(): boolean {
    return this.isDue && !this.isLarge && this.#hash.liveCount() === 0;
  }

  /** Deletes expired members. */
  reap(): void {
    this.#hash.reap();
    this.#detectForm();
  }

  /** Returns an upper bound of the size of all members, plus `overhead` for each. */
  bytesBound(overhead: number): number {
    return this.isIntegerSet
      ? this.count * (INTEGER_TEXT_WORDS * 4 + overhead)
      : this.#hash.bytesBound(overhead);
  }

  /**
   * Returns whether `bytes[start..end)` is a member. `view` covers the same buffer, and must be
   * readable for 3 bytes past `end`.
   */
  has(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    if (!this.isIntegerSet) return this.#hash.has(view, start, end);
    return this.#number.parse(bytes, start, end) && this.#find() >= 0;
  }

  /**
   * Returns whether the member that `other.next()` has moved to is in this set. Until the next
   * `open()`, `other` must be the same set, and neither may change.
   */
  hasMemberOf(other: MemberSet): boolean {
    if (!this.#hash.mayHaveFieldOf(other.#hash)) return false;
    const { u8, view } = other.memory;
    return this.has(u8, view, other.start, other.end);
  }

  #find(): number {
    return N.findInteger(this.shard.i32, this.#base, this.#capacity, this.#number);
  }

  /** Moves before the first member, for `next()`. A large set requires the lock. */
  rewind(from?: number, end?: number): void {
    if (this.isIntegerSet) this.#index = -1;
    else this.#hash.rewind(from, end);
  }

  /** Moves to the next member, or returns false at the end. */
  next(): boolean {
    if (!this.isIntegerSet) {
      if (!this.#hash.next()) return false;
      this.#loadName();
      return true;
    }
    if (++this.#index >= N.countIntegers(this.shard.i32, this.#base, this.#capacity)) return false;
    this.#loadInteger(this.#index);
    return true;
  }

  /**
   * Moves to a uniformly random member, or returns false if there is none. A large set requires the
   * lock.
   */
  random(): boolean {
    if (!this.isIntegerSet) {
      if (!this.#hash.random()) return false;
      this.#loadName();
      return true;
    }
    const count = N.countIntegers(this.shard.i32, this.#base, this.#capacity);
    if (count > 0) this.#loadInteger(Math.floor(Math.random() * count));
    return count > 0;
  }

  /** Like `random()`, but safe without a lock. It may fail although the set has members. */
  draw(): boolean {
    if (this.isIntegerSet) return this.random();
    if (!this.#hash.draw(UNLOCKED_TRIES_MAX)) return false;
    this.#loadName();
    return true;
  }

  /**
   * Does one step of SSCAN: calls `visit()` at each member from `cursor` on, until about `countMin`
   * were seen. Returns the next cursor, or 0 at the end. A small set is visited in one step.
   * `bytesMax` approximately limits the size of a step.
   */
  scan(cursor: number, countMin: number, visit: () => void, bytesMax = Infinity): number {
    if (this.isIntegerSet) {
      for (this.rewind(); this.next();) visit();
      return 0;
    }
    this.#visit = visit;
    return bytesMax === Infinity
      ? this.#hash.scan(cursor, countMin, this.#visitName)
      : this.#hash.scanBounded(cursor, countMin, bytesMax, this.#visitName);
  }

  #loadName(): void {
    const { bank, location } = this.#hash;
    if (isOutsideName(location.nameBytes)) {
      this.outside = outsideName(bank, location.nameWord);
      this.#memory = null;
      this.start = 0;
      this.end = this.outside.lengthBytes;
      return;
    }
    this.outside = null;
    this.#memory = bank;
    this.start = location.nameWord * 4;
    this.end = this.start + location.nameBytes;
  }

  #loadInteger(index: number): void {
    N.readInteger(this.shard.i32, this.#base, this.#capacity, index, this.#number);
    this.outside = null;
    this.#memory = this.#text;
    this.start = 0;
    this.end = this.#number.write(this.#text.u8);
  }

  // ---- writing; requires the write lock ---------------------------------------------------------

  /** Adds a member. Returns 1 if it is new, 0 if it existed, and −1 if out of memory. */
  add(bytes: Uint8Array, view: DataView, start: number, end: number): number {
    assertWriteLocked(this.shard);
    if (this.isIntegerSet) {
      if (this.#number.parse(bytes, start, end)) {
        const index = this.#find();
        if (index >= 0) return 0;
        if (this.count < INTEGER_SET_MAX) return this.#insert(-1 - index) ? 1 : -1;
      }
      if (!this.#convertToHash()) return -1;
    }
    return this.#hash.setName(view, start, end);
  }

  /** Deletes a member, or returns false if it is missing. The caller deletes an emptied set. */
  remove(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    assertWriteLocked(this.shard);
    if (!this.isIntegerSet) return this.#hash.remove(view, start, end);
    const index = this.#number.parse(bytes, start, end) ? this.#find() : -1;
    if (index < 0) return false;
    N.removeInteger(this.shard.i32, this.#base, this.#capacity, index);
    this.shard.counts[L.INTEGER_MEMBERS]--;
    const words = N.wordsFor(this.count, N.isWide(this.shard.i32, this.#base));
    if (this.#capacity > SHRINK_WORDS_MIN && words < this.#capacity >>> SHRINK_SHIFT) {
      this.#resize(words + (words >>> 1));
    }
    return true;
  }

  /** Sets the expiry time of an existing member. Returns false if out of memory. */
  expire(view: DataView, start: number, end: number, expiresAtMs: number): boolean {
    if (this.isIntegerSet && !this.#convertToHash()) return false;
    return this.#hash.setExpiry(view, start, end, expiresAtMs) >= 0;
  }

  /** Returns the words that a member takes in a set stored as a hash. */
  wordsFor(nameBytes: number): number {
    return this.#hash.wordsFor(nameBytes, 0, false);
  }

  /**
   * Reserves memory for adding `members` members. Returns false if out of
   * memory. `words` is the total size of their entries, `wordsEach` the size of the largest, and
   * `outsideBytes` the memory for members stored outside their segment. `endReservation()` releases
   * what was not used.
   */
  reserve(
    members: number,
    words: number,
    wordsEach: number,
    areNumbers: boolean,
    outsideBytes = 0,
  ): boolean {
    if (this.isIntegerSet) {
      const wanted = this.count + members;
      if (areNumbers && wanted <= INTEGER_SET_MAX) {
        const least = N.wordsFor(wanted, true);
        return least <= this.#capacity || this.#resize(least);
      }
      if (!this.#convertToHash()) return false;
    }
    if (outsideBytes === 0 && this.#hash.hasSpace(words)) return true;
    return this.#hash.reserve(words, wordsEach, members, outsideBytes);
  }

  endReservation(): void {
    this.#hash.endReservation();
  }

  /** Inserts the last parsed integer at `index`. Returns false if out of memory. */
  #insert(index: number): boolean {
    const { i32 } = this.shard, hadHigh = N.isWide(i32, this.#base);
    const hasHigh = hadHigh || this.#number.isWide, words = N.wordsFor(this.count + 1, hasHigh);
    if (words > this.#capacity && !this.#resize(words)) return false;
    if (hasHigh && !hadHigh) N.widen(i32, this.#base, this.#capacity);
    N.insertInteger(i32, this.#base, this.#capacity, index, this.#number, hasHigh);
    this.shard.counts[L.INTEGER_MEMBERS]++;
    return true;
  }

  /** Moves the integer array to a record of about `words`. Returns false if out of memory. */
  #resize(words: number): boolean {
    const { shard, ref, slot } = this, created = entries.reallocateRecord(shard, ref, 0, words * 4);
    if (created === 0) return false;
    const to = valueStartOf(shard, created) >>> 2, toCapacity = valueBytesOf(shard, created) >>> 2;
    N.copyIntegers(shard.i32, this.#base, this.#capacity, to, toCapacity);
    entries.replaceRecord(shard, slot, ref, created);
    this.#hash.openForWrite(shard, created, slot, this.#ownerHash, this.#nowMs);
    this.#detectForm();
    return true;
  }

  /** Converts the integer array to a hash. Returns false and changes nothing if out of memory. */
  #convertToHash(): boolean {
    const { shard, ref, slot } = this, hash = this.#hash, count = countOf(shard.i32, this.#base);
    const words = Math.min(count * WORDS_PER_INTEGER, CONVERTED_WORDS_MAX);
    const created = entries.reallocateRecord(shard, ref, 0, words * 4);
    if (created === 0) return false;
    clearSegment(shard.i32, valueStartOf(shard, created) >>> 2);
    hash.openForWrite(shard, created, 0, this.#ownerHash, this.#nowMs);
    const { view } = this.#text, { low, high } = this.#number;
    for (let index = 0; index < count; index++) {
      this.#loadInteger(index);
      if (hash.setName(view, 0, this.end) >= 0) continue;
      entries.discardPrepared(shard, hash.ref);
      hash.openForWrite(shard, ref, slot, this.#ownerHash, this.#nowMs);
      return false;
    }
    N.countIntegerSet(shard, this.#base, -1);
    entries.replaceRecord(shard, slot, ref, hash.ref);
    hash.slot = slot;
    this.#number.low = low;
    this.#number.high = high;
    this.#detectForm();
    return true;
  }
}
