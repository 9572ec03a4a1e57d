// What commands do with sorted sets: one object per context, `c.sortedSet`, which speaks of arguments and of replies.
//
// It is at a member, found by name, place or score, and says what is there, or changes it. All changes of one command are
// logged together by `commit()`. It takes no lock and reads no clock.
import { FIELD_NAME_BYTES_MAX } from "../../limits.ts";
import { type ChangeEvent, record, type SortedSet, TYPE_SORTED_SET } from "../../store/store.ts";
import { REMOVE_FIELDS, SET_SCORES } from "../../wal/effect_kinds.ts";
import type { EntryAccess } from "../context/entry_access.ts";
import { memberTooLong } from "../error_replies.ts";
import { ScoredMembers } from "./scored_members.ts";

/** A member in the log is no longer than what it takes in memory and this. */
export const LOG_BYTES_PER_MEMBER = 24;
/** One after the other, a million would take a second to remove or to add. */
const MANY_MEMBERS = 1_000;
/** To add a member takes as long as to remove so many, at most. */
const REMOVED_PER_ADDED = 4;

export class SortedSetAccess {
  /** The one that was found last. */
  readonly set: SortedSet;
  /** Whether the key holds one. */
  isThere = false;
  /** The sorted set that the first `add()` made, and that `commit()` gives to the key. */
  #isNew = false;
  #hasRoom = false;
  #hasChanged = false;
  /** Members that were given a score, and those that were removed, of a sorted set that was there before. */
  readonly #scored = new ScoredMembers();
  readonly #gone = new ScoredMembers();
  readonly #sources: SortedSet[] = [];

  constructor(readonly c: EntryAccess) {
    this.set = c.store.createSortedSet();
  }

  // ---- reading --------------------------------------------------------------------------------------

  /**
   * Looks the key at argument `keyIndex` up, and counts a hit or a miss: 0 if it is absent, −1 if it holds no sorted set, and
   * then the error is the reply.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_SORTED_SET);
    if (ref > 0) this.openFound();
    else this.isThere = this.#isNew = false;
    return ref;
  }

  /** Opens the sorted set that the context has found, for reading. */
  openFound(): void {
    this.isThere = true;
    this.#isNew = false;
    this.set.open(this.c.shard, this.c.ref);
  }

  /** To open one of several sorted sets with that a command reads together, by its number among them. */
  source(number: number): SortedSet {
    return this.#sources[number] ??= this.c.store.createSortedSet();
  }

  /** Finds the member that argument `index` names; false if there is none, or no sorted set. */
  findMember(index: number): boolean {
    if (!this.isThere && !this.#isNew) return false;
    const { batch, first } = this.c, at = first + index;
    return this.set.find(batch.view, batch.argStart[at], batch.argEnd[at]);
  }

  /** Adds `count` members from a place on to a list, in their order. */
  collect(from: number, count: number, members: ScoredMembers): void {
    const { set } = this;
    set.seekRank(from);
    for (let left = count; left > 0; left--) {
      members.addFound(set);
      if (!set.next()) return;
    }
  }

  /** A step of ZSCAN from `cursor` on: `visit()` is called with the sorted set at each member. Gives the next cursor, 0 at the end. */
  scan(cursor: number, countMin: number, visit: () => void): number {
    return this.isThere ? this.set.scan(cursor, countMin, visit) : 0;
  }

  /** Replies with the member that the sorted set is at. */
  replyMember(): void {
    const { shard, place } = this.set;
    this.c.reply.bulkWords(shard.i32, shard.u8, place.word * 4, place.bytes);
  }

  /** What the sorted set that the context found takes in the log at most, as a whole; under the lock. */
  logBytes(): number {
    this.set.open(this.c.shard, this.c.ref);
    return this.set.bytesBound(LOG_BYTES_PER_MEMBER);
  }

  // ---- changing; under the shard's lock -------------------------------------------------------------

  /** As `find()`, for a change; it counts nothing. A sorted set that is absent is made by the first `add()`. */
  findForChange(keyIndex: number): number {
    const c = this.c, ref = c.findOfTypeForChange(keyIndex, TYPE_SORTED_SET);
    this.isThere = ref > 0;
    this.#isNew = false;
    this.#scored.clear();
    this.#gone.clear();
    if (ref > 0) {
      this.set.openForChange(c.shard, ref, c.shard.slot, c.batch.argHash[c.first + keyIndex]);
    }
    return ref;
  }

  /**
   * Makes sure that members with these scores, every `step`th argument from `from` on, find room, so that a command is not
   * stopped midway. False: a member is too long and the error is the reply, or there is no memory; return without another reply.
   */
  admit(keyIndex: number, from: number, step: number, scores: readonly number[]): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this, count = scores.length;
    let words = 0, width = 0;
    for (let i = 0, index = from; i < count; i++, index += step) {
      const bytes = c.argLength(index);
      if (!this.#isShort(bytes)) return false;
      if (count === 1) return true;
      words += set.wordsFor(bytes, 0);
      width = Math.max(width, set.widthFor(scores[i]));
    }
    words += count * width;
    if (!this.isThere) return this.#make(keyIndex, words, count);
    this.#hasRoom = set.makeRoom(words, count, width);
    return this.#hasRoom || this.c.wantMemory(words * 4);
  }

  #isShort(bytes: number): boolean {
    if (bytes <= FIELD_NAME_BYTES_MAX) return true;
    this.c.reply.error(memberTooLong(bytes, FIELD_NAME_BYTES_MAX));
    return false;
  }

  #make(keyIndex: number, words: number, members: number): boolean {
    const c = this.c, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!this.set.prepare(shard, key, words, members, c.openExpiry(keyIndex))) {
      return this.c.wantMemory(words * 4);
    }
    this.#isNew = true;
    return true;
  }

  /** Adds the member at argument `index`, which `findMember()` did not find. False: no memory; `commit()`, and no reply. */
  add(keyIndex: number, index: number, score: number): boolean {
    this.c.store.beginUnloggedChange();
    const { set } = this, bytes = this.c.argLength(index);
    if (!this.isThere && !this.#isNew) {
      if (!this.#make(keyIndex, set.wordsFor(bytes, set.widthFor(score)), 1)) return false;
      this.findMember(index);
    }
    if (!set.add(score)) return this.c.wantMemory(bytes);
    this.#noteScored(index, score);
    return true;
  }

  /** Gives the member at argument `index`, which `findMember()` found, another score. False: as `add()`. */
  setScore(index: number, score: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.set.setScore(score)) return this.c.wantMemory(this.c.argLength(index));
    this.#noteScored(index, score);
    return true;
  }

  #noteScored(index: number, score: number): void {
    this.#hasChanged = true;
    if (this.#isNew || this.c.effects === null) return;
    const { batch, first } = this.c, at = first + index;
    this.#scored.add(batch.bytes, batch.argStart[at], batch.argEnd[at], score);
  }

  /** Removes the member at argument `index`, which `findMember()` found. */
  remove(index: number): void {
    this.c.store.beginUnloggedChange();
    const { batch, first, effects } = this.c, at = first + index;
    this.#hasChanged = true;
    if (effects !== null) {
      this.#gone.add(batch.bytes, batch.argStart[at], batch.argEnd[at], 0);
    }
    this.set.remove();
  }

  /**
   * Removes so many members from place `from` on; `taken()` is called with the sorted set at each of them before. False, and
   * nothing is done: the log has no room for them now, return without reply.
   */
  removeRange(from: number, count: number, taken: (set: SortedSet) => void = () => {}): boolean {
    this.c.store.beginUnloggedChange();
    const { set, c } = this, isAll = count === set.count;
    if (count === 0) return true;
    if (!isAll && !c.hasLogRoom(this.#logBytesOf(from, count))) return false;
    this.#hasChanged = true;
    set.seekRank(from);
    for (let i = 0; i < count; i++) {
      taken(set);
      if (!isAll && c.effects !== null) this.#gone.addFound(set);
      set.next();
    }
    set.removeRange(from, count);
    return true;
  }

  /**
   * The same, and ends the command, which told `event`. Where few members stay of many, these become a sorted set of their own: the
   * old one is freed later, and few changes are logged.
   */
  cutRange(keyIndex: number, from: number, count: number, event: ChangeEvent): boolean {
    const { set, c } = this, left = set.count - count;
    if (count >= MANY_MEMBERS && left > 0 && left * REMOVED_PER_ADDED < count) {
      const kept = new ScoredMembers();
      if (from > 0) this.collect(0, from, kept);
      if (from < left) this.collect(from + count, left - from, kept);
      if (this.putWhole(keyIndex, kept, record.expiresAtMsOf(c.shard, set.ref))) {
        c.tell(event, keyIndex);
        return true;
      }
      if (!c.isOutOfMemory || c.needsLogBytes > 0) return false;
      // What takes members away needs no memory.
      c.isOutOfMemory = false;
      c.wantedBytes = 0;
      this.findForChange(keyIndex);
    }
    if (!this.removeRange(from, count)) return false;
    this.commit(event, keyIndex);
    return true;
  }

  #logBytesOf(from: number, count: number): number {
    const { set } = this;
    if (this.c.effects === null) return 0;
    let bytes = 0;
    set.seekRank(from);
    for (let i = 0; i < count; i++) {
      bytes += set.place.bytes + LOG_BYTES_PER_MEMBER;
      set.next();
    }
    return bytes;
  }

  /**
   * Ends the changes of a command: a sorted set without members goes, and all is logged and told as `event`. To be called once
   * by each handler that may have changed anything. Gives whether there was a change.
   */
  commit(event: ChangeEvent, keyIndex: number): boolean {
    const c = this.c, { set } = this, hasChanged = this.#hasChanged;
    this.#hasChanged = false;
    if (this.#hasRoom) {
      this.#hasRoom = false;
      set.endRoom();
    }
    if (this.#isNew) {
      this.#isNew = false;
      if (set.count === 0) {
        set.discard();
        return false;
      }
      this.#link(keyIndex);
      c.tell(event, keyIndex);
      return true;
    }
    if (!hasChanged) return false;
    if (set.count === 0) {
      this.isThere = false;
      c.removeEmpty(keyIndex, set.shard, set.slot, set.ref, event);
      return true;
    }
    c.noteChanged(set.shard, set.slot, set.ref);
    if (c.effects !== null) this.#logChanges(keyIndex);
    c.store.endUnloggedChange();
    c.tell(event, keyIndex);
    return true;
  }

  #logChanges(keyIndex: number): void {
    const effects = this.c.effects!, scored = this.#scored, gone = this.#gone;
    if (scored.count > 0) effects.elements(SET_SCORES, this.c.key(keyIndex), scored.count);
    for (let i = 0; i < scored.count; i++) {
      effects.memberScore(scored.view, scored.startOf(i), scored.endOf(i), scored.scoreOf(i));
    }
    if (gone.count > 0) effects.elements(REMOVE_FIELDS, this.c.key(keyIndex), gone.count);
    for (let i = 0; i < gone.count; i++) {
      effects.fieldName(gone.view, gone.startOf(i), gone.endOf(i));
    }
    scored.clear();
    gone.clear();
  }

  /** The key's sorted set was made: it is its own from now on, and logged as a whole. */
  #link(keyIndex: number): void {
    const c = this.c, { set } = this;
    set.link(c.key(keyIndex), c.accessClock);
    this.isThere = true;
    c.logMade(keyIndex, set.shard, set.slot, set.ref);
  }

  /**
   * Gives the key a sorted set of these members in the place of whatever it had, logged as one effect; the handler tells the event.
   * `areDifferent`: none of them is there twice. False: the error is the reply, or there is no memory; return without another reply.
   */
  putWhole(
    keyIndex: number,
    members: ScoredMembers,
    expiresAtMs: number,
    areDifferent = true,
  ): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, { set } = this, { count, view } = members, key = c.key(keyIndex);
    const bytes = members.lengthBytes + count * LOG_BYTES_PER_MEMBER;
    if (!c.hasLogRoom(bytes)) return false;
    const shard = c.store.shardOf(key.hash);
    let words = 0, width = 0;
    for (let i = 0; i < count; i++) {
      const memberBytes = members.endOf(i) - members.startOf(i);
      if (!this.#isShort(memberBytes)) return false;
      words += set.wordsFor(memberBytes, 0);
      width = Math.max(width, set.widthFor(members.scoreOf(i)));
    }
    if (!set.prepare(shard, key, words + count * width, count, expiresAtMs)) {
      return this.c.wantMemory(bytes);
    }
    let isMade = true;
    if (areDifferent && count >= MANY_MEMBERS && members.areInOrder()) isMade = set.fill(members);
    else {
      for (let i = 0; i < count && isMade; i++) {
        isMade = set.find(view, members.startOf(i), members.endOf(i)) ||
          set.add(members.scoreOf(i));
      }
    }
    if (isMade) this.#link(keyIndex);
    else set.discard();
    return isMade || this.c.wantMemory(bytes);
  }

  /**
   * Stores what a command has found at the key of its result, or removes that if nothing was found. False: the error is the reply,
   * or there is no memory; return without another reply.
   */
  storeResult(keyIndex: number, members: ScoredMembers, event: ChangeEvent): boolean {
    const c = this.c;
    if (members.count === 0) {
      if (c.findForChange(keyIndex) !== 0) c.remove(keyIndex);
      return true;
    }
    if (!this.putWhole(keyIndex, members, c.openExpiry(keyIndex))) return false;
    c.tell(event, keyIndex);
    return true;
  }

  /** Stores at argument `toIndex` a copy of what `c.findForChange()` found. False: no memory, return without reply. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, from = c.shard, { ref } = c, bytes = this.logBytes();
    if (!c.hasLogRoom(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    if (!this.set.prepareCopy(from, ref, shard, key, expiresAtMs)) return this.c.wantMemory(bytes);
    this.#link(toIndex);
    return true;
  }
}
