// A set as its thread reads and changes it, member by member: whole numbers in order, or names in a hash without values.
//
// One object for all sets of a thread, one after the other; it tells neither log nor watches. A set of up to 512 whole numbers
// is words in ascending order. Once it has another member it is a hash, in one piece or in parts, and stays one. What is said
// of locks in `hash_reader.ts` and `hash.ts` holds here too.
import { createWordMemory, type WordMemory } from "../../bytes/word_memory.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import type { Hash } from "../hash/hash.ts";
import { clearSegment, countOf, SEGMENT_WORDS_MAX } from "../hash/segment.ts";
import * as L from "../layout.ts";
import { isOutsideName, NameReader, outsideName } from "../memory/outside_name.ts";
import type { OutsideValue } from "../memory/outside_value.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as N from "./whole_numbers.ts";

/** As Redis has it by default. */
export const NUMBERS_MAX = 512;
/** Bytes of a number's text, and what is read past its end. */
const NUMBER_TEXT_WORDS = 7;
/** Words of an entry and its slot for a short number's text. */
const WORDS_PER_NUMBER = 5;
const SMALL_WORDS = 2048;
/** Words in order are moved to a shorter record where they take less than a quarter of this one. */
const SHRINK_SHIFT = 2;
const SHRINK_WORDS_MIN = 32;

export class MemberSet {
  /** The current member is `[start, end)` of `memory`. `start` is a multiple of 4, and 3 bytes past `end` are readable. */
  start = 0;
  end = 0;
  /** The current member's bytes if they are stored outside its segment; using them avoids the copy that `memory` makes. */
  outside: OutsideValue | null = null;
  /** Whether it is held as whole numbers in order. */
  areNumbers = false;

  readonly #hash: Hash;
  readonly #text: WordMemory = createWordMemory(NUMBER_TEXT_WORDS);
  /** Null while the current member is an outside one. */
  #memory: WordMemory | null = this.#text;
  readonly #names = new NameReader();
  readonly #number = new N.WholeNumber();
  #ownerHash = 0;
  #nowMs = 0;
  /** Of whole numbers: their first word, how many words there are, and the member found. */
  #base = 0;
  #capacity = 0;
  #index = -1;
  #visit: () => void = () => {};
  readonly #visitName = (): void => {
    this.#seeName();
    this.#visit();
  };

  /** `hash`: to open the sets of names with, for nobody else. */
  constructor(hash: Hash) {
    this.#hash = hash;
  }

  /** Copies an outside member on first use. */
  get memory(): WordMemory {
    return this.#memory ?? this.#names.copy(this.outside!);
  }

  /** The bytes of `memory`, and a view of them. */
  get bytes(): Uint8Array {
    return this.memory.u8;
  }

  get view(): DataView {
    return this.memory.view;
  }

  /** The word of the current member, or of its stub, in the shard. Not for a set of integers. */
  get nameWord(): number {
    return this.#hash.place.nameWord;
  }

  // ---- opening --------------------------------------------------------------------------------------

  open(shard: Shard, ref: number, nowMs: number): void {
    this.#hash.open(shard, ref, nowMs);
    this.#look();
  }

  /** Opens it for changes: `slot` refers to it, and its key has that hash. */
  openForChange(shard: Shard, ref: number, slot: number, ownerHash: number, nowMs: number): void {
    this.#ownerHash = ownerHash;
    this.#nowMs = nowMs;
    this.#hash.openForChange(shard, ref, slot, ownerHash, nowMs);
    this.#look();
  }

  #look(): void {
    const { shard, ref, isLarge } = this.#hash;
    this.areNumbers = false;
    if (isLarge) return;
    const base = valueStartOf(shard, ref) >>> 2;
    this.#base = base;
    this.#capacity = Math.min(valueBytesOf(shard, ref) >>> 2, SEGMENT_WORDS_MAX);
    this.#index = -1;
    this.areNumbers = N.areNumbers(shard.i32, base);
  }

  /**
   * Makes an empty set for a key, and opens it for changes; nothing refers to it before `link()`. `members` will come at once,
   * of `words` as `wordsFor()` has them, or `areNumbers`. False if there is no memory.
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
    if (!areNumbers || members > NUMBERS_MAX) {
      if (!this.#hash.prepare(shard, key, words, expiresAtMs, nowMs, members)) return false;
    } else {
      const bytes = N.wordsFor(members, false) * 4;
      const made = entries.prepareRecord(shard, key, L.TYPE_SET, bytes, expiresAtMs);
      if (made === 0) return false;
      N.clearNumbers(shard.i32, valueStartOf(shard, made) >>> 2);
      this.#hash.openForChange(shard, made, 0, key.hash, nowMs);
    }
    this.#ownerHash = key.hash;
    this.#nowMs = nowMs;
    this.#look();
    return true;
  }

  /** `prepare()` for a copy of the set that `ref` is in another shard or the same. */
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
    this.#look();
    return true;
  }

  /** Gives the key the set that was prepared, in the place of whatever it had. */
  link(key: KeyRange, stamp: number): void {
    this.#hash.link(key, stamp);
  }

  /** Frees the set that was prepared. */
  discard(): void {
    this.#hash.discard();
  }

  get shard(): Shard {
    return this.#hash.shard;
  }

  get ref(): number {
    return this.#hash.ref;
  }

  /** The entry of the index that refers to the record. */
  get slot(): number {
    return this.#hash.slot;
  }

  // ---- reading --------------------------------------------------------------------------------------

  /** Whether it lies in parts, so that a walk needs the lock. */
  get isLarge(): boolean {
    return this.#hash.isLarge;
  }

  /** Of a large set, as of a large hash. */
  get segmentCount(): number {
    return this.#hash.segmentCount;
  }

  /** Members; replay leaves some that have expired, and these are counted until `reap()`. */
  get count(): number {
    return this.#hash.fieldCount;
  }

  get isDue(): boolean {
    return !this.areNumbers && this.#hash.isDue;
  }

  /** Whether any member has an expiry time. */
  get hasExpiring(): boolean {
    return !this.areNumbers && this.#hash.earliestMs !== 0;
  }

  /** Whether all members have expired; a large set has others. */
  get isOver(): boolean {
    return this.isDue && !this.isLarge && this.#hash.liveCount() === 0;
  }

  /** Removes members that have expired. */
  reap(): void {
    this.#hash.reap();
    this.#look();
  }

  /** What the names of all members take at most, with `overhead` for each. */
  bytesBound(overhead: number): number {
    return this.areNumbers
      ? this.count * (NUMBER_TEXT_WORDS * 4 + overhead)
      : this.#hash.bytesBound(overhead);
  }

  /** Whether `bytes[start..end)` is a member; `view` sees the same buffer, to 3 bytes past `end`. */
  has(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    if (!this.areNumbers) return this.#hash.has(view, start, end);
    return this.#number.parse(bytes, start, end) && this.#find() >= 0;
  }

  #find(): number {
    return N.findNumber(this.shard.i32, this.#base, this.#capacity, this.#number);
  }

  /** Before the first member, for `next()`; a large set under the lock only. */
  rewind(from?: number, end?: number): void {
    if (this.areNumbers) this.#index = -1;
    else this.#hash.rewind(from, end);
  }

  /** Positions at the next member; false: none is left. */
  next(): boolean {
    if (!this.areNumbers) {
      if (!this.#hash.next()) return false;
      this.#seeName();
      return true;
    }
    if (++this.#index >= N.countNumbers(this.shard.i32, this.#base, this.#capacity)) return false;
    this.#seeNumber(this.#index);
    return true;
  }

  /** Positions at a member, each as likely as the next; false if there is none. A large set under the lock only. */
  random(): boolean {
    if (!this.areNumbers) {
      if (!this.#hash.random()) return false;
      this.#seeName();
      return true;
    }
    const count = N.countNumbers(this.shard.i32, this.#base, this.#capacity);
    if (count > 0) this.#seeNumber(Math.floor(Math.random() * count));
    return count > 0;
  }

  /**
   * A step of a scan: `visit()` is called with the set positioned at each member from `cursor` on, until `countMin` were met.
   * Gives the next cursor, 0 at the end; a small set is met as a whole. With `bytesMax` a step has about as much at most.
   */
  scan(cursor: number, countMin: number, visit: () => void, bytesMax = Infinity): number {
    if (this.areNumbers) {
      for (this.rewind(); this.next();) visit();
      return 0;
    }
    this.#visit = visit;
    return bytesMax === Infinity
      ? this.#hash.scan(cursor, countMin, this.#visitName)
      : this.#hash.scanPart(cursor, countMin, bytesMax, this.#visitName);
  }

  #seeName(): void {
    const { shard, place } = this.#hash;
    if (isOutsideName(place.nameBytes)) {
      this.outside = outsideName(shard, place.nameWord);
      this.#memory = null;
      this.start = 0;
      this.end = this.outside.lengthBytes;
      return;
    }
    this.outside = null;
    this.#memory = shard;
    this.start = place.nameWord * 4;
    this.end = this.start + place.nameBytes;
  }

  #seeNumber(index: number): void {
    N.readNumber(this.shard.i32, this.#base, this.#capacity, index, this.#number);
    this.outside = null;
    this.#memory = this.#text;
    this.start = 0;
    this.end = this.#number.write(this.#text.u8);
  }

  // ---- changing; under the lock for changes ---------------------------------------------------------

  /** Makes `bytes[start..end)` a member: 1; 0 if it is one already; −1: no memory, and nothing changed. */
  add(bytes: Uint8Array, view: DataView, start: number, end: number): number {
    if (this.areNumbers) {
      if (this.#number.parse(bytes, start, end)) {
        const index = this.#find();
        if (index >= 0) return 0;
        if (this.count < NUMBERS_MAX) return this.#insert(-1 - index) ? 1 : -1;
      }
      if (!this.#becomeNames()) return -1;
    }
    return this.#hash.setName(view, start, end);
  }

  /** Removes a member; false if it is none. The last one leaves a set without members. */
  remove(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    if (!this.areNumbers) return this.#hash.remove(view, start, end);
    const index = this.#number.parse(bytes, start, end) ? this.#find() : -1;
    if (index < 0) return false;
    N.removeNumber(this.shard.i32, this.#base, this.#capacity, index);
    const words = N.wordsFor(this.count, N.isWide(this.shard.i32, this.#base));
    if (this.#capacity > SHRINK_WORDS_MIN && words < this.#capacity >>> SHRINK_SHIFT) {
      this.#resize(words + (words >>> 1));
    }
    return true;
  }

  /** Gives a member, which is there, a time at which it expires; false: no memory. */
  expire(view: DataView, start: number, end: number, expiresAtMs: number): boolean {
    if (this.areNumbers && !this.#becomeNames()) return false;
    return this.#hash.setExpiry(view, start, end, expiresAtMs) >= 0;
  }

  /** What a member takes in a set of names, in words. */
  wordsFor(nameBytes: number): number {
    return this.#hash.wordsFor(nameBytes, 0, false);
  }

  /**
   * Makes room for so many more members, of `words` all together and `wordsEach` at most, so that adding them does not stop
   * midway; false: there is no memory. `endRoom()` gives back what was not needed. `namePages`: as in `Hash.makeRoom()`.
   */
  makeRoom(
    members: number,
    words: number,
    wordsEach: number,
    areNumbers: boolean,
    namePages = 0,
  ): boolean {
    if (this.areNumbers) {
      const wanted = this.count + members;
      if (areNumbers && wanted <= NUMBERS_MAX) {
        const least = N.wordsFor(wanted, true);
        return least <= this.#capacity || this.#resize(least);
      }
      if (!this.#becomeNames()) return false;
    }
    if (namePages === 0 && this.#hash.hasRoom(words)) return true;
    return this.#hash.makeRoom(words, wordsEach, members, namePages);
  }

  endRoom(): void {
    this.#hash.endRoom();
  }

  /** Makes the number that was parsed last member `index`; false: no memory. */
  #insert(index: number): boolean {
    const { i32 } = this.shard, hadHigh = N.isWide(i32, this.#base);
    const hasHigh = hadHigh || this.#number.isWide, words = N.wordsFor(this.count + 1, hasHigh);
    if (words > this.#capacity && !this.#resize(words)) return false;
    if (hasHigh && !hadHigh) N.widen(i32, this.#base, this.#capacity);
    N.insertNumber(i32, this.#base, this.#capacity, index, this.#number, hasHigh);
    return true;
  }

  /** Moves the numbers to a record of about so many words; false: no memory. */
  #resize(words: number): boolean {
    const { shard, ref, slot } = this, made = entries.remakeRecord(shard, ref, 0, words * 4);
    if (made === 0) return false;
    const to = valueStartOf(shard, made) >>> 2, toCapacity = valueBytesOf(shard, made) >>> 2;
    N.copyNumbers(shard.i32, this.#base, this.#capacity, to, toCapacity);
    entries.replaceRecord(shard, slot, ref, made);
    this.#hash.openForChange(shard, made, slot, this.#ownerHash, this.#nowMs);
    this.#look();
    return true;
  }

  /** Holds the members as names from now on. False, and nothing changed, if there is no memory. */
  #becomeNames(): boolean {
    const { shard, ref, slot } = this, hash = this.#hash, count = countOf(shard.i32, this.#base);
    const words = Math.min(count * WORDS_PER_NUMBER, SMALL_WORDS);
    const made = entries.remakeRecord(shard, ref, 0, words * 4);
    if (made === 0) return false;
    clearSegment(shard.i32, valueStartOf(shard, made) >>> 2);
    hash.openForChange(shard, made, 0, this.#ownerHash, this.#nowMs);
    const { view } = this.#text, { low, high } = this.#number;
    for (let index = 0; index < count; index++) {
      this.#seeNumber(index);
      if (hash.setName(view, 0, this.end) >= 0) continue;
      entries.discardPrepared(shard, hash.ref);
      hash.openForChange(shard, ref, slot, this.#ownerHash, this.#nowMs);
      return false;
    }
    entries.replaceRecord(shard, slot, ref, hash.ref);
    hash.slot = slot;
    this.#number.low = low;
    this.#number.high = high;
    this.#look();
    return true;
  }
}
