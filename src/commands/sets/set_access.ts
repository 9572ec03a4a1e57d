// What commands do with sets: one object per context, `c.members`, which speaks of arguments and of replies.
//
// The set of one key is found, read and changed by it, and `commit()` tells the log of all changes of a command together.
// Commands that read several sets open them by `sources()`. It takes no lock and reads no clock.
import { FIELD_NAME_BYTES_MAX, LONG_READ_ELEMENTS } from "../../limits.ts";
import { INTEGER_BYTES_MAX, parseBigInteger } from "../../bytes/number_format.ts";
import type { RestoredMembers } from "../../rdb/set.ts";
import {
  type ChangeEvent,
  entries,
  type MemberSet,
  mutating,
  NUMBERS_MAX,
  TYPE_SET,
} from "../../store/store.ts";
import { ADD_MEMBERS, REMOVE_FIELDS } from "../../wal/effect_kinds.ts";
import type { EntryAccess } from "../context/entry_access.ts";
import type { NameList } from "../context/name_list.ts";
import { BAD_FORMAT, memberTooLong } from "../error_replies.ts";

/** A member in the log is no longer than what it takes in memory and this. */
const LOG_BYTES_PER_MEMBER = 8;
/** Of what the largest set takes there, so much more is asked for where others are added to it. */
const LOG_SLACK_SHIFT = 3;

export class SetAccess {
  /** The set of the key that was found last; it is there if `isThere`, or `isNew`. */
  readonly set: MemberSet;
  isThere = false;
  /** The command has made it, and `commit()` gives it to the key. */
  isNew = false;
  /** Whether room was made that `commit()` has to end. */
  #hasRoom = false;
  /** Arguments that were added or removed, for the log. */
  #done = new Int32Array(64);
  #doneCount = 0;
  #kind = ADD_MEMBERS;
  readonly #sources: MemberSet[] = [];

  constructor(readonly c: EntryAccess) {
    this.set = c.store.createSet();
  }

  // ---- finding --------------------------------------------------------------------------------------

  /**
   * Looks the key at argument `keyIndex` up, and counts a hit or a miss: 0 if it is absent, −1 if it holds no set, and then
   * the error is the reply.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_SET);
    this.isNew = false;
    this.isThere = ref > 0 && this.#open(this.set);
    return this.isThere || ref < 0 ? ref : 0;
  }

  /** Opens the set that `c.find()` has found; false if all its members have expired. */
  #open(set: MemberSet): boolean {
    const c = this.c;
    set.open(c.shard, c.ref, c.nowMs);
    if (!set.isOver) return true;
    c.hits--;
    c.misses++;
    return false;
  }

  /** Opens the set that `c.peek()` has found, for reading. */
  openPeeked(): void {
    const { shard, ref, nowMs } = this.c;
    this.isThere = true;
    this.isNew = false;
    this.set.open(shard, ref, nowMs);
  }

  /** As `find()`, for a change: nothing is counted. A set that is absent is made by the first member that is added. */
  findForChange(keyIndex: number): number {
    const c = this.c, { set } = this;
    this.isThere = false;
    this.isNew = false;
    this.#doneCount = 0;
    const ref = c.findOfTypeForChange(keyIndex, TYPE_SET);
    if (ref <= 0) return ref;
    set.openForChange(c.shard, ref, c.shard.slot, c.key(keyIndex).hash, c.nowMs);
    if (set.isDue) {
      mutating(() => set.reap());
      c.ref = set.ref;
      if (set.count === 0) {
        // It had gone already, as far as anybody could see.
        mutating(() => entries.removeAt(c.shard, set.slot, set.ref));
        return c.ref = 0;
      }
    }
    this.isThere = true;
    return c.ref;
  }

  /**
   * The sets of the keys at arguments `from` to `to`, for use until the next call; null for one that is absent. Null alone:
   * one is no set, and the error is the reply.
   */
  sources(from: number, to: number): (MemberSet | null)[] | null {
    const c = this.c, found: (MemberSet | null)[] = [];
    for (let index = from; index <= to; index++) {
      const ref = c.findOfType(index, TYPE_SET);
      if (ref < 0) return null;
      const set = this.#sources[index - from] ??= c.store.createSet();
      found.push(ref > 0 && this.#open(set) ? set : null);
    }
    return found;
  }

  /** Whether the set may be walked now: without lock one that lies in parts is left for the second run. */
  mayWalk(set: MemberSet = this.set): boolean {
    return this.c.mayWalk(set.isLarge ? Infinity : 0);
  }

  /** In how many pieces the set is read, under the lock; 0: it is short, or members have expired, and it is read at once. */
  get pieces(): number {
    const { set } = this;
    return set.count > LONG_READ_ELEMENTS && set.isLarge && !set.isDue ? set.segmentCount : 0;
  }

  /** Opens it before the first member of these pieces, with `c.peek()` done; false: members have expired since. */
  goOn(from: number, end: number): boolean {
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

  // ---- changing; under the shard's lock for changes -------------------------------------------------

  /**
   * Adds arguments `from` to before `end`; gives how many are new. −1: the error is the reply, or there is no memory: call
   * `commit()` and return without another reply.
   */
  add(keyIndex: number, from: number, end: number): number {
    this.c.store.beginUnloggedChange();
    const c = this.c, { bytes, view, argStart, argEnd } = c.batch, { first } = c, { set } = this;
    if ((!this.isThere || end - from > 1) && !this.#admit(keyIndex, from, end)) return -1;
    let added = 0;
    this.#kind = ADD_MEMBERS;
    for (let i = from; i < end; i++) {
      const start = argStart[first + i], nameEnd = argEnd[first + i];
      if (!this.#isShort(nameEnd - start)) return -1;
      const result = set.add(bytes, view, start, nameEnd);
      if (result < 0) {
        this.#discard();
        c.wantMemory(nameEnd - start);
        return -1;
      }
      if (result === 0) continue;
      added++;
      if (!this.isNew) this.#note(i);
    }
    return added;
  }

  /** Makes sure that all of these arguments find room, so that the command is not stopped midway. */
  #admit(keyIndex: number, from: number, end: number): boolean {
    const c = this.c, { bytes, view, argStart, argEnd } = c.batch, { first } = c, { set } = this;
    let members = 0, words = 0, wordsEach = 0, areNumbers = true;
    for (let i = from; i < end; i++) {
      const start = argStart[first + i], nameEnd = argEnd[first + i];
      if (!this.#isShort(nameEnd - start)) return false;
      if (this.isThere && set.has(bytes, view, start, nameEnd)) continue;
      const each = set.wordsFor(nameEnd - start);
      members++;
      words += each;
      if (each > wordsEach) wordsEach = each;
      areNumbers &&= isNumber(bytes, start, nameEnd);
    }
    if (this.isThere) {
      if (members === 0) return true;
      this.#hasRoom = set.makeRoom(members, words, wordsEach, areNumbers);
      return this.#hasRoom || c.wantMemory(words * 4);
    }
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const expiresAtMs = c.openExpiry(keyIndex);
    // Arguments may name a member twice, so it is not known how many there will be.
    const known = areNumbers ? Math.min(members, NUMBERS_MAX) : 1;
    this.isNew = set.prepare(shard, key, known, words, areNumbers, expiresAtMs, c.nowMs);
    return this.isNew || c.wantMemory(words * 4);
  }

  /** Removes argument `argIndex`; false if it is no member. */
  remove(argIndex: number): boolean {
    this.c.store.beginUnloggedChange();
    const { batch: { bytes, view, argStart, argEnd }, first } = this.c, at = first + argIndex;
    if (!this.isThere || !this.set.remove(bytes, view, argStart[at], argEnd[at])) return false;
    this.#kind = REMOVE_FIELDS;
    this.#note(argIndex);
    return true;
  }

  #note(argIndex: number): void {
    if (this.#doneCount === this.#done.length) {
      const longer = new Int32Array(this.#done.length * 2);
      longer.set(this.#done);
      this.#done = longer;
    }
    this.#done[this.#doneCount++] = argIndex;
  }

  /**
   * Removes these members, which all are there, and tells it as `event`. False: the log has no room for it, and the command
   * runs again; return without reply.
   */
  removeListed(keyIndex: number, names: NameList, event: ChangeEvent): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this, { effects } = c, isAll = names.count === set.count;
    const logBytes = names.bytesTaken + names.count * LOG_BYTES_PER_MEMBER;
    if (!isAll && !c.hasLogRoom(logBytes)) return false;
    if (!isAll) {
      for (names.rewind(); names.next();) {
        set.remove(names.bytes, names.view, names.start, names.end);
      }
      effects?.elements(REMOVE_FIELDS, c.key(keyIndex), names.count);
      for (names.rewind(); effects !== null && names.next();) {
        effects.fieldName(names.view, names.start, names.end);
      }
    }
    this.#end(event, keyIndex, isAll);
    return true;
  }

  /**
   * Ends the changes of a command: a set without members goes, and all is logged and told as `event` (null: the handler tells
   * it). To be called once after changes; without any it does nothing. Gives whether there was one.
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
      if (event !== null) c.tell(event, keyIndex);
      return true;
    }
    if (this.#hasRoom) {
      this.#hasRoom = false;
      set.endRoom();
    }
    if (this.#doneCount === 0) return false;
    const isGone = set.count === 0;
    if (c.effects !== null && !isGone) this.#log(keyIndex);
    this.#doneCount = 0;
    this.#end(event, keyIndex, isGone);
    return true;
  }

  #log(keyIndex: number): void {
    const c = this.c, { view, argStart, argEnd } = c.batch, effects = c.effects!;
    effects.elements(this.#kind, c.key(keyIndex), this.#doneCount);
    for (let i = 0; i < this.#doneCount; i++) {
      const at = c.first + this.#done[i];
      effects.fieldName(view, argStart[at], argEnd[at]);
    }
  }

  /** The set has changed, or goes as a whole. */
  #end(event: ChangeEvent | null, keyIndex: number, isGone: boolean): void {
    const c = this.c, { shard, slot, ref } = this.set;
    if (isGone) {
      this.isThere = false;
      return c.removeEmpty(keyIndex, shard, slot, ref, event);
    }
    c.noteChanged(shard, slot, ref);
    c.store.endUnloggedChange();
    if (event !== null) c.tell(event, keyIndex);
  }

  /**
   * Gives the key a set of these members in the place of whatever it had, which is logged as one effect; the handler
   * tells the event. False: a member comes twice, and the error is the reply, or there is no memory: return without another.
   */
  putWhole(keyIndex: number, members: RestoredMembers, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this;
    let words = 0, areNumbers = true;
    for (members.rewind(); members.next();) {
      const { bytes, start, end } = members;
      if (!this.#isShort(end - start)) return false;
      words += set.wordsFor(end - start);
      areNumbers &&= isNumber(bytes, start, end);
    }
    const { count } = members;
    if (!c.hasLogRoom(words * 4 + count * LOG_BYTES_PER_MEMBER)) return false;
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!set.prepare(shard, key, count, words, areNumbers, expiresAtMs, c.nowMs)) {
      return c.wantMemory(words * 4);
    }
    for (members.rewind(); members.next();) {
      const result = set.add(members.bytes, members.view, members.start, members.end);
      if (result > 0) continue;
      set.discard();
      if (result < 0) return c.wantMemory(words * 4);
      c.reply.error(BAD_FORMAT);
      return false;
    }
    this.#link(keyIndex);
    return true;
  }

  /**
   * Stores at argument `toIndex` a copy of the set that `c.findForChange()` found; `expiresAtMs`: of the key. False: no memory,
   * return without reply.
   */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, from = c.shard, ref = c.ref, bytes = this.logBytes();
    if (!c.hasLogRoom(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    if (!this.set.prepareCopy(from, ref, shard, key, expiresAtMs, c.nowMs)) {
      return c.wantMemory(bytes);
    }
    this.#link(toIndex);
    return true;
  }

  /**
   * Gives the key the members of these sets in the place of whatever it had: adds all others to a copy of the first, which is the
   * largest. Logged as one effect; the handler tells the event. False: no memory, return without reply.
   */
  putUnion(keyIndex: number, [largest, ...others]: readonly MemberSet[]): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    // Before the work is done: the command would else run again with all of it.
    const bytes = largest.bytesBound(LOG_BYTES_PER_MEMBER);
    if (!c.hasLogRoom(bytes + (bytes >>> LOG_SLACK_SHIFT))) return false;
    const { shard: from, ref } = largest, expiresAtMs = c.openExpiry(keyIndex);
    if (!set.prepareCopy(from, ref, shard, key, expiresAtMs, c.nowMs)) return c.wantMemory(bytes);
    for (const other of others) {
      for (other.rewind(); other.next();) {
        if (set.add(other.bytes, other.view, other.start, other.end) >= 0) continue;
        set.discard();
        return c.wantMemory(bytes);
      }
    }
    if (c.hasLogRoom(set.bytesBound(LOG_BYTES_PER_MEMBER))) this.#link(keyIndex);
    else {
      set.discard();
      return false;
    }
    return true;
  }

  /** What the set that the context found last takes in the log at most, as a whole; under the lock. */
  logBytes(): number {
    const { shard, ref, nowMs } = this.c;
    this.set.open(shard, ref, nowMs);
    return this.set.bytesBound(LOG_BYTES_PER_MEMBER);
  }

  /** The set that was made is the key's from now on, and told to the log as a whole. */
  #link(keyIndex: number): void {
    const c = this.c, { set } = this;
    set.link(c.key(keyIndex), c.accessClock);
    this.isThere = true;
    c.logMade(keyIndex, set.shard, set.slot, set.ref);
  }

  /** A set that was made will not be used: the key is as it was. */
  #discard(): void {
    if (this.isNew) this.set.discard();
    this.isNew = false;
  }

  #isShort(nameBytes: number): boolean {
    if (nameBytes <= FIELD_NAME_BYTES_MAX) return true;
    this.c.reply.error(memberTooLong(nameBytes, FIELD_NAME_BYTES_MAX));
    return false;
  }
}

/** Replies with the member at which a set, or a list of names, is positioned. */
export function replyMember(c: EntryAccess, { memory, start, end }: MemberSet | NameList): void {
  c.reply.bulkWords(memory.i32, memory.u8, start, end - start);
}

function isNumber(bytes: Uint8Array, start: number, end: number): boolean {
  return end - start <= INTEGER_BYTES_MAX && parseBigInteger(bytes, start, end) !== null;
}
