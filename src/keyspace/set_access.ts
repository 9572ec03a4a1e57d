// Read and write access to sets (`c.members`). `commit()` logs all changes of one command together.
// Commands that read several sets use `sources()`.
import { grown } from "../bytes/grown_array.ts";
import { LONG_READ_ELEMENTS } from "../limits.ts";
import { INTEGER_BYTES_MAX, parseBigInteger } from "../bytes/number_format.ts";
import type { RestoredMembers } from "../rdb/set.ts";
import {
  type ChangeEvent,
  entries,
  INTEGER_SET_MAX,
  type MemberSet,
  mutating,
  OutsideReservation,
  segmentBytes,
  segmentBytesMin,
  TYPE_SET,
} from "../store/store.ts";
import { ADD_MEMBERS, REMOVE_FIELDS } from "../wal/effect_kinds.ts";
import type { KeyAccess } from "./key_access.ts";
import { replyName } from "./long_names.ts";
import { NameList } from "./name_list.ts";
import { findRepeats, mayEvictMuch, REPEATED } from "./repeated_names.ts";
import { BAD_FORMAT } from "../protocol/error_replies.ts";
import { KEPT_CURSORS, SourceCursors } from "./source_cursors.ts";

/** The maximum WAL overhead of a member, in addition to its size in memory. */
const LOG_BYTES_PER_MEMBER = 8;
/** A union reserves an eighth more WAL space than its largest set takes. */
const LOG_SLACK_SHIFT = 3;

export class SetAccess {
  /** The set that the last lookup found. It is valid if `exists` or `isNew`. */
  readonly set: MemberSet;
  exists = false;
  /** Whether this command has created the set, which `commit()` then links. */
  isNew = false;
  /** Whether `commit()` has to release a memory reservation. */
  #hasReservation = false;
  /** The argument indexes of the members that were added or removed, for the WAL. */
  #changed = new Int32Array(64);
  #changedCount = 0;
  #kind = ADD_MEMBERS;
  readonly #names = new OutsideReservation();
  /** The size of the entries that `add()` has admitted. */
  #admittedWords = 0;
  readonly #sources: MemberSet[] = [];
  #spareList: NameList | null = null;

  constructor(readonly c: KeyAccess) {
    this.set = c.store.createSet();
  }

  // ---- reading ----------------------------------------------------------------------------------

  /**
   * Looks up the key and counts a hit or a miss. Returns 0 if it is missing, and −1 after replying
   * WRONGTYPE.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_SET);
    this.isNew = false;
    this.exists = ref > 0 && this.#open(this.set);
    return this.exists || ref < 0 ? ref : 0;
  }

  /** Opens the set that `c.find()` found. Returns false if all its members have expired. */
  #open(set: MemberSet): boolean {
    const c = this.c;
    set.open(c.shard, c.ref, c.nowMs);
    if (!set.isAllExpired) return true;
    c.hits--;
    c.misses++;
    return false;
  }

  /** Opens the set that `c.peek()` found. */
  openPeeked(): void {
    const { shard, ref, nowMs } = this.c;
    this.exists = true;
    this.isNew = false;
    this.set.open(shard, ref, nowMs);
  }

  /** Like `find()`, but counts no hit or miss. A missing set is created by the first `add()`. */
  findForWrite(keyIndex: number): number {
    const c = this.c, { set } = this;
    this.exists = false;
    this.isNew = false;
    this.#changedCount = 0;
    const ref = c.findOfTypeForWrite(keyIndex, TYPE_SET);
    if (ref <= 0) return ref;
    set.openForWrite(c.shard, ref, c.shard.slot, c.key(keyIndex).hash, c.nowMs);
    if (set.isDue) {
      mutating(() => set.reap());
      c.ref = set.ref;
      if (set.count === 0) {
        // Readers already saw the key as expired, so the deletion is not logged.
        mutating(() => entries.removeAt(c.shard, set.slot, set.ref));
        return c.ref = 0;
      }
    }
    this.exists = true;
    return c.ref;
  }

  /**
   * Returns the sets at arguments `from` to `to` inclusive, with null for a missing key. They are
   * valid until the next call. Returns null after replying WRONGTYPE.
   */
  sources(from: number, to: number): (MemberSet | null)[] | null {
    if (to - from >= KEPT_CURSORS) return this.#manySources(from, to);
    const c = this.c, found: (MemberSet | null)[] = [];
    for (let index = from; index <= to; index++) {
      const ref = c.findOfType(index, TYPE_SET);
      if (ref < 0) return null;
      const set = this.#sources[index - from] ??= c.store.createSet();
      found.push(ref > 0 && this.#open(set) ? set : null);
    }
    return found;
  }

  /**
   * Like `sources()`, for many keys. It lists a repeated key at most twice, because further
   * repetitions cannot change the result.
   */
  #manySources(from: number, to: number): (MemberSet | null)[] | null {
    const c = this.c, found: (MemberSet | null)[] = [];
    const cursors = new SourceCursors(c, () => {
      const set = c.store.createSet();
      return this.#open(set) ? set : null;
    });
    for (let index = from; index <= to; index++) {
      const ref = c.findOfType(index, TYPE_SET);
      const set = ref < 0 ? undefined : ref === 0 ? null : cursors.open();
      if (set === undefined) return null;
      if (set === null || !cursors.isRepeated) found.push(set);
    }
    return found;
  }

  /** Whether the set may be iterated now. A set of several segments needs the lock. */
  mayIterate(set: MemberSet = this.set): boolean {
    return this.c.mayIterate(set.isLarge ? Infinity : 0);
  }

  /**
   * The number of segments, if the set is to be read in several time slices. It is 0 if the set
   * must be read in one step, because it is short or has expired members. Needs the lock.
   */
  get pieces(): number {
    const { set } = this;
    return set.count > LONG_READ_ELEMENTS && set.isLarge && !set.isDue ? set.segmentCount : 0;
  }

  /**
   * Reopens the set to read segments `[from, end)`, after `c.peek()`. Returns false if members have
   * expired in the meantime.
   */
  resume(from: number, end: number): boolean {
    this.openPeeked();
    if (this.set.isDue) return false;
    this.set.rewind(from, end);
    return true;
  }

  /** Whether argument `argIndex` is a member. */
  has(argIndex: number, set: MemberSet = this.set): boolean {
    const { batch: { bytes, view, argStart, argEnd }, first } = this.c, at = first + argIndex;
    return set.has(bytes, view, argStart[at], argEnd[at]);
  }

  /** Returns an empty list. Allocating one costs as much as a short command, so it may be reused. */
  takeList(): NameList {
    const list = this.#spareList ?? new NameList(this.c.store);
    this.#spareList = null;
    return list;
  }

  /** Replies with the members of a list from `takeList()`, which must not be used afterwards. */
  replyList(list: NameList): void {
    for (list.rewind(); list.next();) {
      const { memory, start, end } = list;
      this.c.reply.bulkWords(memory.i32, memory.u8, start, end - start);
    }
    list.clear();
    this.#spareList = list;
  }

  // ---- changes; the shard is locked -------------------------------------------------------------

  /**
   * Adds arguments `[from, end)`. Returns the number of new members, or −1 on failure. The handler
   * must call `commit()` even after a failure.
   */
  add(keyIndex: number, from: number, end: number): number {
    this.c.store.beginUnloggedChange();
    const c = this.c, { bytes, view, argStart, argEnd } = c.batch, { first } = c, { set } = this;
    this.#names.clear();
    if ((!this.exists || end - from > 1) && !this.#admit(keyIndex, from, end)) return -1;
    let added = 0;
    this.#kind = ADD_MEMBERS;
    for (let i = from; i < end; i++) {
      const start = argStart[first + i], nameEnd = argEnd[first + i];
      const result = set.add(bytes, view, start, nameEnd);
      if (result < 0) {
        this.#undoAdd();
        if (end - from > 1) this.#requestAdmitted();
        else c.requestMemory(nameEnd - start);
        return -1;
      }
      if (result === 0) continue;
      added++;
      if (!this.isNew) this.#recordChange(i);
    }
    return added;
  }

  /** Removes the members that a failed `add()` has added. */
  #undoAdd(): void {
    const { batch: { bytes, view, argStart, argEnd }, first } = this.c;
    for (; this.#changedCount > 0; this.#changedCount--) {
      const at = first + this.#changed[this.#changedCount - 1];
      this.set.remove(bytes, view, argStart[at], argEnd[at]);
    }
    this.#discard();
  }

  /** Reserves memory for arguments `[from, end)`, except those that `repeats` marks. */
  #admit(keyIndex: number, from: number, end: number, repeats: Int32Array | null = null): boolean {
    const c = this.c, { bytes, view, argStart, argEnd } = c.batch, { first } = c, { set } = this;
    let members = 0, words = 0, wordsEach = 0, areIntegers = true;
    for (let i = from; i < end; i++) {
      const start = argStart[first + i], nameEnd = argEnd[first + i];
      if (repeats !== null && repeats[i] === REPEATED) continue;
      if (this.exists && set.has(bytes, view, start, nameEnd)) continue;
      const each = set.wordsFor(nameEnd - start);
      this.#names.addName(nameEnd - start);
      members++;
      words += each;
      if (each > wordsEach) wordsEach = each;
      areIntegers &&= isInteger(bytes, start, nameEnd);
    }
    if (repeats === null && mayEvictMuch(c, words * 4 + this.#names.bytes)) {
      const found = findRepeats(c, from, end, 1);
      if (found !== null) {
        this.#names.clear();
        return this.#admit(keyIndex, from, end, found);
      }
    }
    this.#admittedWords = words;
    if (this.exists) {
      if (members === 0) return true;
      this.#hasReservation = set.reserve(
        members,
        words,
        wordsEach,
        areIntegers,
        this.#names.bytes,
      );
      return this.#hasReservation ||
        c.retry.forTotalMemory(segmentBytes(words * 4, members) + this.#names.bytes);
    }
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const expiresAtMs = c.defaultExpiry(keyIndex);
    // The arguments may contain duplicates, so the final size is unknown.
    const known = areIntegers ? Math.min(members, INTEGER_SET_MAX) : 1;
    this.isNew = set.prepare(shard, key, known, words, areIntegers, expiresAtMs, c.nowMs);
    return this.isNew || this.#requestAdmitted();
  }

  #requestAdmitted(): false {
    return this.c.retry.forTotalMemory(
      segmentBytesMin(this.#admittedWords * 4) + this.#names.bytes,
    );
  }

  /** Removes the member at argument `argIndex`. Returns false if the set does not have it. */
  remove(argIndex: number): boolean {
    this.c.store.beginUnloggedChange();
    const { batch: { bytes, view, argStart, argEnd }, first } = this.c, at = first + argIndex;
    if (!this.exists || !this.set.remove(bytes, view, argStart[at], argEnd[at])) return false;
    this.#kind = REMOVE_FIELDS;
    this.#recordChange(argIndex);
    return true;
  }

  #recordChange(argIndex: number): void {
    if (this.#changedCount === this.#changed.length) this.#changed = grown(this.#changed);
    this.#changed[this.#changedCount++] = argIndex;
  }

  /** Removes these members, which must all exist, and raises `event`. */
  removeListed(keyIndex: number, names: NameList, event: ChangeEvent): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this, { effects } = c, isAll = names.count === set.count;
    const logBytes = names.usedBytes + names.count * LOG_BYTES_PER_MEMBER;
    if (!isAll && !c.hasLogSpace(logBytes)) return false;
    if (!isAll) {
      for (names.rewind(); names.next();) {
        set.remove(names.bytes, names.view, names.start, names.end);
      }
      effects?.elements(REMOVE_FIELDS, c.key(keyIndex), names.count);
      for (names.rewind(); effects !== null && names.next();) {
        effects.fieldName(names.view, names.start, names.end);
      }
    }
    this.#finishChange(event, keyIndex, isAll);
    return true;
  }

  /**
   * Logs the command's changes, raises `event` unless it is null, and deletes the set if it is
   * empty. Call it once. Returns whether anything changed.
   */
  commit(event: ChangeEvent | null, keyIndex: number): boolean {
    const c = this.c, { set, isNew } = this;
    if (isNew) {
      this.isNew = false;
      if (set.count === 0) {
        set.discard();
        return false;
      }
      this.#link(keyIndex);
      if (event !== null) c.notify(event, keyIndex);
      return true;
    }
    if (this.#hasReservation) {
      this.#hasReservation = false;
      set.endReservation();
    }
    if (this.#changedCount === 0) return false;
    const isEmptied = set.count === 0;
    if (c.effects !== null && !isEmptied) this.#log(keyIndex);
    this.#changedCount = 0;
    this.#finishChange(event, keyIndex, isEmptied);
    return true;
  }

  #log(keyIndex: number): void {
    const c = this.c, { view, argStart, argEnd } = c.batch, effects = c.effects!;
    effects.elements(this.#kind, c.key(keyIndex), this.#changedCount);
    for (let i = 0; i < this.#changedCount; i++) {
      const at = c.first + this.#changed[i];
      effects.fieldName(view, argStart[at], argEnd[at]);
    }
  }

  #finishChange(event: ChangeEvent | null, keyIndex: number, isEmptied: boolean): void {
    const c = this.c, { shard, slot, ref } = this.set;
    if (isEmptied) {
      this.exists = false;
      return c.removeEmpty(keyIndex, shard, slot, ref, event);
    }
    c.noteChanged(shard, slot, ref);
    c.store.endUnloggedChange();
    if (event !== null) c.notify(event, keyIndex);
  }

  /**
   * Replaces the key's value with these members, logged as one effect. The handler raises the
   * event. A duplicate member is an error.
   */
  putAll(keyIndex: number, members: RestoredMembers, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this;
    let words = 0, areIntegers = true;
    this.#names.clear();
    for (members.rewind(); members.next();) {
      const { bytes, start, end } = members;
      words += set.wordsFor(end - start);
      this.#names.addName(end - start);
      areIntegers &&= isInteger(bytes, start, end);
    }
    const { count } = members, totalBytes = words * 4 + this.#names.bytes;
    if (!c.hasLogSpace(totalBytes + count * LOG_BYTES_PER_MEMBER)) return false;
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!set.prepare(shard, key, count, words, areIntegers, expiresAtMs, c.nowMs)) {
      return c.requestMemory(totalBytes);
    }
    for (members.rewind(); members.next();) {
      const result = set.add(members.bytes, members.view, members.start, members.end);
      if (result > 0) continue;
      set.discard();
      if (result < 0) return c.requestMemory(totalBytes);
      return c.fail(BAD_FORMAT, false);
    }
    this.#link(keyIndex);
    return true;
  }

  /** Copies the set that `c.findForWrite()` found to the key at argument `toIndex`. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, from = c.shard, ref = c.ref, bytes = this.logBytes();
    if (!c.hasLogSpace(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    if (!this.set.prepareCopy(from, ref, shard, key, expiresAtMs, c.nowMs)) {
      return c.requestMemory(bytes);
    }
    this.#link(toIndex);
    return true;
  }

  /**
   * Replaces the key's value with the union of these sets, by adding the others to a copy of the
   * largest. It is logged as one effect, and the handler raises the event.
   */
  putUnion(keyIndex: number, [largest, ...others]: readonly MemberSet[]): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    // Check the WAL space first, because a later retry would repeat all the work.
    const bytes = largest.bytesBound(LOG_BYTES_PER_MEMBER);
    if (!c.hasLogSpace(bytes + (bytes >>> LOG_SLACK_SHIFT))) return false;
    const { shard: from, ref } = largest, expiresAtMs = c.defaultExpiry(keyIndex);
    if (!set.prepareCopy(from, ref, shard, key, expiresAtMs, c.nowMs)) {
      return c.requestMemory(largest.bytesBound(0));
    }
    for (const other of others) {
      for (other.rewind(); other.next();) {
        if (set.add(other.bytes, other.view, other.start, other.end) >= 0) continue;
        const unionBytes = set.bytesBound(0) + missingBytes(set, others);
        set.discard();
        return c.requestMemory(unionBytes);
      }
    }
    if (c.hasLogSpace(set.bytesBound(LOG_BYTES_PER_MEMBER))) this.#link(keyIndex);
    else {
      set.discard();
      return false;
    }
    return true;
  }

  /** Returns an upper bound on the WAL size of the set at `c.ref`. Needs the lock. */
  logBytes(): number {
    const { shard, ref, nowMs } = this.c;
    this.set.open(shard, ref, nowMs);
    return this.set.bytesBound(LOG_BYTES_PER_MEMBER);
  }

  /** Links the new set to its key and logs it in full. */
  #link(keyIndex: number): void {
    const c = this.c, { set } = this;
    set.link(c.key(keyIndex), c.accessClock);
    this.exists = true;
    c.logCreated(keyIndex, set.shard, set.slot, set.ref);
  }

  /** Frees a new set that will not be linked. */
  #discard(): void {
    if (this.isNew) this.set.discard();
    this.isNew = false;
  }
}

/** Replies with the current member of a set. */
export function replyMember(c: KeyAccess, set: MemberSet): void {
  const { start, end } = set;
  if (set.outside !== null) return replyName(c, set.bank, set.nameWord, end - start);
  const { memory } = set;
  c.reply.bulkWords(memory.i32, memory.u8, start, end - start);
}

/** Returns the size of the members of `others` that `set` lacks. */
function missingBytes(set: MemberSet, others: readonly MemberSet[]): number {
  let total = 0;
  for (const other of others) {
    for (other.rewind(); other.next();) {
      const { bytes, view, start, end } = other;
      if (set.has(bytes, view, start, end)) continue;
      total += Math.max(end - start, set.wordsFor(end - start) * 4);
    }
  }
  return total;
}

function isInteger(bytes: Uint8Array, start: number, end: number): boolean {
  return end - start <= INTEGER_BYTES_MAX && parseBigInteger(bytes, start, end) !== null;
}
