// What commands do with hashes: one object per context, `c.hash`, which speaks of arguments and of replies.
//
// It positions itself at a field and then says what is there, see `hash_reading.ts`, or changes it. All changes of one
// command are told to the log together by `commit()`. It takes no lock and reads no clock.
import { BAD_FORMAT, fieldNameTooLong } from "../error_replies.ts";
import { FIELD_NAME_BYTES_MAX } from "../../limits.ts";
import { type ChangeEvent, entries, KEEP_EXPIRY, mutating, TYPE_HASH } from "../../store/store.ts";
import type { EntryAccess } from "../context/entry_access.ts";
import type { HashFields } from "../../rdb/hash.ts";
import { isStaged } from "../context/large_arguments.ts";
import type { Staging } from "../context/staging.ts";
import { EXPIRES, GONE, HashChanges, MADE, SET } from "./hash_changes.ts";
import { HashReading, LOG_BYTES_PER_FIELD } from "./hash_reading.ts";
import { PaddedBytes } from "../context/padded_bytes.ts";

export { KEEP_EXPIRY };

/** Its changes are made under the shard's lock for changes. */
export class HashAccess extends HashReading {
  readonly #changes: HashChanges;
  /** Whether room was made that `commit()` has to end. */
  #hasRoom = false;
  /** A value that a handler made. */
  readonly #value = new PaddedBytes();
  /** Memory for long values that `admitPairs()` took ahead: of each the argument, its length, and what refers to it. */
  readonly #ahead: number[] = [];

  constructor(c: EntryAccess, readonly staging: Staging) {
    super(c);
    this.#changes = new HashChanges(c);
  }

  /**
   * As `find()`, for a change: what has expired is removed first, fields too, and nothing is counted. A hash that is
   * absent is made by the first `set()`.
   */
  findForChange(keyIndex: number): number {
    const c = this.c, hash = this.hash;
    this.isThere = false;
    this.isNew = false;
    this.#changes.clear();
    const ref = c.findOfTypeForChange(keyIndex, TYPE_HASH);
    if (ref <= 0) return ref;
    const { hash: keyHash } = c.key(keyIndex);
    hash.openForChange(c.shard, ref, c.shard.slot, keyHash, c.nowMs);
    if (hash.isDue) {
      mutating(() => hash.reap());
      c.ref = hash.ref;
      c.tell("hexpired", keyIndex);
      if (hash.fieldCount === 0) {
        // It had gone already, as far as anybody could see: that is not logged.
        mutating(() => entries.removeAt(c.shard, hash.slot, hash.ref));
        c.tell("del", keyIndex);
        return c.ref = 0;
      }
    }
    this.isThere = true;
    return c.ref;
  }

  /**
   * Makes sure that the pairs of field and value from argument `from` on, `count` of them, find room, so that a command
   * is not stopped midway; `expires`: they will have a moment of expiry. False: the error is the reply (a name is too
   * long), or there is no memory; return without another reply. To be called after `findForChange()`, with the same key.
   * For a large hash memory is taken ahead of need, so that other threads cannot take it meanwhile: `commit()` gives back
   * what is left of it. Where it has free slots alone, of many sizes, the look at them is an estimate: should the command
   * stop midway, what is stored then stays, and is told to the log.
   */
  admitPairs(keyIndex: number, from: number, count: number, expires = false): boolean {
    this.c.store.beginUnloggedChange();
    const isAdmitted = this.#admitPairs(keyIndex, from, count, expires);
    if (!isAdmitted && this.#ahead.length > 0) this.#dropAhead();
    return isAdmitted;
  }

  #admitPairs(keyIndex: number, from: number, count: number, expires: boolean): boolean {
    const c = this.c, { argStart, argEnd, view } = c.batch, hash = this.hash;
    const first = c.first + from, end = first + count * 2;
    let words = 0, wordsEach = 0, hasLong = false;
    for (let at = first; at < end; at += 2) {
      const nameBytes = argEnd[at] - argStart[at], valueBytes = argEnd[at + 1] - argStart[at + 1];
      if (!this.#isShort(nameBytes) || !isStaged(c, this.staging, at + 1 - c.first)) return false;
      const each = hash.wordsFor(nameBytes, valueBytes, expires);
      words += each;
      if (each > wordsEach) wordsEach = each;
      if (hash.isLong(nameBytes, valueBytes)) hasLong = true;
    }
    if (!this.isThere) return this.#make(keyIndex, words);
    if (hash.hasRoom(words) && !hasLong) return true;
    words = 0;
    for (let at = first; at < end; at += 2) {
      const valueBytes = argEnd[at + 1] - argStart[at + 1];
      if (!this.#makeAhead(at, valueBytes)) return false;
      words += hash.wordsToSet(view, argStart[at], argEnd[at], valueBytes, expires);
    }
    return this.#admit(words, wordsEach, count);
  }

  /** The same for moments of expiry of the fields named by `count` arguments from `from` on. */
  admitFields(_keyIndex: number, from: number, count: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.isThere) return true;
    const c = this.c, { argStart, argEnd, view } = c.batch, hash = this.hash;
    let words = 0, wordsEach = 0;
    for (let at = c.first + from; at < c.first + from + count; at++) {
      if (!hash.find(view, argStart[at], argEnd[at])) continue;
      const valueBytes = hash.lengthBytes;
      const each = hash.wordsToSet(view, argStart[at], argEnd[at], valueBytes, true);
      words += each;
      if (each > wordsEach) wordsEach = each;
    }
    return this.#admit(words, wordsEach, count);
  }

  #admit(words: number, wordsEach: number, fields: number): boolean {
    if (words === 0) return true;
    this.#hasRoom = this.hash.makeRoom(words, wordsEach, fields);
    return this.#hasRoom || this.c.wantMemory(words * 4);
  }

  /** Makes the hash of an absent key, for `commit()` to link; false: no memory. */
  #make(keyIndex: number, words: number): boolean {
    const c = this.c, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!this.hash.prepare(shard, key, words, c.openExpiry(keyIndex), c.nowMs)) {
      return this.c.wantMemory(words * 4);
    }
    this.isNew = true;
    return true;
  }

  #isShort(nameBytes: number): boolean {
    if (nameBytes <= FIELD_NAME_BYTES_MAX) return true;
    this.c.reply.error(fieldNameTooLong(nameBytes, FIELD_NAME_BYTES_MAX));
    return false;
  }

  /** Takes memory for the long value behind the name at `at` in the batch; false: there is none. */
  #makeAhead(at: number, valueBytes: number): boolean {
    const { batch: { view, argStart, argEnd }, first } = this.c, index = at + 1 - first;
    if (!this.hash.isLong(argEnd[at] - argStart[at], valueBytes)) return true;
    if (this.staging.of(index) !== null) return true;
    const made = this.hash.makeValue(view, argStart[at], argEnd[at], valueBytes);
    if (made > 0) this.#ahead.push(index, valueBytes, made);
    return made >= 0 || this.c.wantMemory(valueBytes);
  }

  /** What was made ahead for argument `valueIndex`, which is the caller's then; 0: nothing. */
  #takeAhead(valueIndex: number): number {
    const ahead = this.#ahead;
    for (let i = 0; i < ahead.length; i += 3) {
      if (ahead[i] === valueIndex) return ahead.splice(i, 3)[2];
    }
    return 0;
  }

  #dropAhead(): void {
    const ahead = this.#ahead;
    for (let i = 0; i < ahead.length; i += 3) this.hash.freeValue(ahead[i + 1], ahead[i + 2]);
    ahead.length = 0;
  }

  /**
   * Stores the pairs of field and value from argument `from` on, `count` of them, if the hash has all these fields in this
   * order, and each new value takes as many words as the old one; else false, and nothing is done. A third of what it takes
   * to admit and set them.
   */
  overwritePairs(from: number, count: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.isThere) return false;
    const { batch: { argStart, argEnd, view }, first } = this.c, hash = this.hash;
    const begin = first + from, end = begin + count * 2;
    hash.seeFirst();
    for (let at = begin; at < end; at += 2) {
      if (
        !hash.seeNext(view, argStart[at], argEnd[at]) ||
        !hash.fitsSeen(argEnd[at + 1] - argStart[at + 1])
      ) {
        hash.seeFirst();
        return false;
      }
    }
    hash.seeFirst();
    for (let at = begin; at < end; at += 2) {
      hash.seeNext(view, argStart[at], argEnd[at]);
      hash.overwriteSeen(view, argStart[at + 1], argEnd[at + 1]);
      this.#noteDone(SET, at - first, at + 1 - first, 0);
    }
    return true;
  }

  /**
   * Stores argument `valueIndex` in the field named by argument `fieldIndex`, which expires at `expiresAtMs` (0: never,
   * KEEP_EXPIRY: as now). Gives 1 if the field is new, 0 if it was there; −1: no memory, or the name is too long and the
   * error is the reply: call `commit()` and return without reply.
   */
  set(keyIndex: number, fieldIndex: number, valueIndex: number, expiresAtMs: number): number {
    const c = this.c, { bytes, view, argStart } = c.batch, at = c.first + valueIndex;
    const valueBytes = c.argLength(valueIndex);
    return this.#set(
      keyIndex,
      fieldIndex,
      valueIndex,
      bytes,
      view,
      argStart[at],
      argStart[at] + valueBytes,
      expiresAtMs,
    );
  }

  /** The same with a value that a handler made. */
  setBytes(
    keyIndex: number,
    fieldIndex: number,
    value: Uint8Array,
    expiresAtMs: number,
  ): number {
    const { bytes, view } = this.#value.set(value);
    return this.#set(keyIndex, fieldIndex, MADE, bytes, view, 0, value.length, expiresAtMs);
  }

  #set(
    keyIndex: number,
    fieldIndex: number,
    valueIndex: number,
    bytes: Uint8Array,
    view: DataView,
    valueStart: number,
    valueEnd: number,
    expiresAtMs: number,
  ): number {
    this.c.store.beginUnloggedChange();
    const c = this.c, { batch } = c, at = c.first + fieldIndex, hash = this.hash;
    const start = batch.argStart[at], end = batch.argEnd[at];
    const valueBytes = valueEnd - valueStart;
    if (!this.#isShort(end - start)) return -1;
    if (valueIndex !== MADE && !isStaged(c, this.staging, valueIndex)) return -1;
    if (!this.isOpen) {
      const words = hash.wordsFor(end - start, valueBytes, expiresAtMs > 0);
      if (!this.#make(keyIndex, words)) return -1;
    }
    const made = valueIndex === MADE
      ? 0
      : this.staging.of(valueIndex)?.block ?? this.#takeAhead(valueIndex);
    const result = hash.set(
      batch.view,
      start,
      end,
      bytes,
      view,
      valueStart,
      valueEnd,
      expiresAtMs,
      made,
    );
    if (result < 0) {
      if (typeof made === "number" && made !== 0) hash.freeValue(valueBytes, made);
      this.c.wantMemory(valueBytes);
      this.#discard();
    } else this.#noteDone(SET, fieldIndex, valueIndex, hash.place.expiresAtMs);
    return result;
  }

  /** Removes the field named by argument `fieldIndex`; false if there is none. */
  remove(fieldIndex: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.isOpen) return false;
    const { batch, first } = this.c, at = first + fieldIndex;
    if (!this.hash.remove(batch.view, batch.argStart[at], batch.argEnd[at])) return false;
    this.#noteDone(GONE, fieldIndex, 0, 0);
    return true;
  }

  /** Sets when the field named by argument `fieldIndex`, which is there, expires, 0: never. False: no memory, as `set()`'s −1. */
  setFieldExpiry(fieldIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.isOpen) return true;
    const { batch, first } = this.c, at = first + fieldIndex, start = batch.argStart[at];
    const result = this.hash.setExpiry(batch.view, start, batch.argEnd[at], expiresAtMs);
    if (result < 0) {
      this.c.isOutOfMemory = true;
      this.#discard();
      return false;
    }
    if (result > 0) this.#noteDone(EXPIRES, fieldIndex, 0, expiresAtMs);
    return true;
  }

  /**
   * Gives the key a hash of those of these fields that have not expired, in the place of whatever it had, which is told as
   * one effect; `expiresAtMs`: of the key. The handler tells the event. False: the error is the reply, or there is no memory;
   * return without another reply.
   */
  putWhole(keyIndex: number, fields: HashFields, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, hash = this.hash, { name, value } = fields;
    let words = 0, longBytes = 0;
    for (fields.rewind(); fields.next();) {
      if (!this.#isShort(name.length)) return false;
      words += hash.wordsFor(name.length, value.length, fields.expiresAtMs !== 0);
      if (hash.isLong(name.length, value.length)) longBytes += value.length;
    }
    const bytes = words * 4 + longBytes;
    if (!c.hasLogRoom(bytes + fields.length * LOG_BYTES_PER_FIELD)) return false;
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    this.isNew = hash.prepare(shard, key, words, expiresAtMs, c.nowMs, fields.length);
    if (!this.isNew) return this.c.wantMemory(bytes);
    for (fields.rewind(); fields.next();) {
      const atMs = fields.expiresAtMs;
      if (atMs !== 0 && atMs <= c.nowMs) continue;
      const result = hash.set(
        name.view,
        name.start,
        name.end,
        value.bytes,
        value.view,
        value.start,
        value.end,
        atMs,
      );
      if (result > 0) continue;
      this.#discard();
      if (result < 0) return this.c.wantMemory(bytes);
      c.reply.error(BAD_FORMAT);
      return false;
    }
    this.#link(keyIndex);
    return true;
  }

  /**
   * Stores at argument `toIndex` a copy of the hash that `c.findForChange()` found; `expiresAtMs`: of the key. False: no
   * memory, return without reply.
   */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, from = c.shard, ref = c.ref, bytes = this.logBytes();
    if (!c.hasLogRoom(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    this.isNew = this.hash.prepareCopy(from, ref, shard, key, expiresAtMs, c.nowMs);
    if (!this.isNew) return this.c.wantMemory(bytes);
    this.#link(toIndex);
    return true;
  }

  /**
   * Ends the changes of a command: a hash without fields goes, and all is logged and told as `event`. To be called once by
   * each handler that changed anything; without a change it does nothing. Gives whether there was one.
   */
  commit(event: ChangeEvent, keyIndex: number): boolean {
    const c = this.c, hash = this.hash;
    if (this.#ahead.length > 0) this.#dropAhead();
    if (this.isNew) {
      if (hash.fieldCount === 0) {
        this.#discard();
        return false;
      }
      this.#link(keyIndex);
      c.tell(event, keyIndex);
      return true;
    }
    if (this.#hasRoom) {
      this.#hasRoom = false;
      hash.endRoom();
    }
    if (this.#changes.isEmpty) return false;
    if (hash.fieldCount === 0) {
      this.isThere = false;
      this.#changes.clear();
      c.removeEmpty(keyIndex, hash.shard, hash.slot, hash.ref, event);
      return true;
    }
    c.noteChanged(hash.shard, hash.slot, hash.ref);
    if (c.effects !== null) this.#changes.tell(keyIndex, hash);
    this.#changes.clear();
    c.store.endUnloggedChange();
    c.tell(event, keyIndex);
    return true;
  }

  /** The field is positioned at, unless it is gone. A hash that is new is told as a whole. */
  #noteDone(what: number, fieldIndex: number, valueIndex: number, expiresAtMs: number): void {
    if (!this.isNew) this.#changes.note(what, fieldIndex, valueIndex, expiresAtMs);
  }

  /** The key's hash was made: it is its own from now on, and told as a whole. */
  #link(keyIndex: number): void {
    const c = this.c, hash = this.hash, key = c.key(keyIndex);
    hash.link(key, c.accessClock);
    this.isNew = false;
    this.isThere = true;
    this.#changes.clear();
    c.logMade(keyIndex, hash.shard, hash.slot, hash.ref);
  }

  /** A hash that was made will not be used: the key is as it was. */
  #discard(): void {
    if (!this.isNew) return;
    this.hash.discard();
    this.isNew = false;
  }
}
