// What commands do with lists: one object per context, `c.list`, which speaks of arguments and of replies.
//
// It is at an element, found by its place, and says what is there; what it changes it also logs and tells. It takes no lock and
// reads no clock.
import { joinPieces, startsWith } from "../../bytes/piecewise_bytes.ts";
import {
  type ChangeEvent,
  INLINE_VALUE_BYTES_MAX,
  type List,
  TYPE_LIST,
} from "../../store/store.ts";
import { REMOVE_ELEMENTS } from "../../wal/effect_kinds.ts";
import type { EntryAccess } from "../context/entry_access.ts";
import { isStaged } from "../context/large_arguments.ts";
import type { Staging } from "../context/staging.ts";

/** An element in the log is no longer than what it takes in memory and this. */
const LOG_BYTES_PER_ELEMENT = 16;
/** What a range of removed elements takes there; for so many of them each command has reserved enough. */
const LOG_BYTES_PER_RANGE = 18;
const RANGES_ADMITTED = 500;
const SLACK_BYTES = 8;

/** Bytes that are no argument, readable to 3 bytes past their end. */
export interface ElementCopy {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly length: number;
}

export class ListAccess {
  /** The one that was found last. */
  readonly list: List;
  /** Whether the key holds one. */
  isThere = false;
  /** Places in the list, and how many elements from there on: for `removeRanges()`. */
  readonly ranges: number[] = [];

  constructor(readonly c: EntryAccess, readonly staging: Staging) {
    this.list = c.store.createList();
  }

  // ---- reading --------------------------------------------------------------------------------------

  /**
   * Looks the key at argument `keyIndex` up, and counts a hit or a miss: 0 if it is absent, −1 if it holds no list, and then the
   * error is the reply.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_LIST);
    if (ref > 0) this.openFound();
    else this.isThere = false;
    return ref;
  }

  /** Opens the list that the context has found, for reading. */
  openFound(): void {
    this.isThere = true;
    this.list.open(this.c.shard, this.c.ref);
  }

  /** Replies with the element that the list is at. */
  replyElement(): void {
    const { c, list } = this, { reply } = c;
    if (!list.isOutside) return reply.bulk(list.shard.u8, list.start, list.start + list.bytes);
    if (!list.isBlock) {
      const value = list.outsideValue;
      reply.bulkPieces(value, 0, value.lengthBytes);
    } else if (c.isLocked) reply.bulkSource(list.pinElement());
    else c.needsLock = true;
  }

  /** Whether the element that the list is at is the bytes of argument `index`; without lock, not one in a block. */
  isArgument(index: number): boolean {
    const { list, c: { batch, first } } = this, at = first + index;
    let from = batch.argStart[at];
    const end = batch.argEnd[at];
    if (list.isOutside) {
      if (list.lengthBytes !== end - from) return false;
      if (this.c.isLocked || !list.isBlock) {
        return startsWith(list.outsideValue, batch.bytes.subarray(from, end));
      }
      this.c.needsLock = true;
      return false;
    }
    if (list.bytes !== end - from) return false;
    const { bytes } = batch, { u8 } = list.shard;
    for (let i = list.start; from < end; i++, from++) if (u8[i] !== bytes[from]) return false;
    return true;
  }

  /** A copy of the element that the list is at; under the lock. */
  copyElement(): ElementCopy {
    const { list } = this, length = list.lengthBytes, bytes = new Uint8Array(length + SLACK_BYTES);
    if (list.isOutside) bytes.set(joinPieces(list.outsideValue, 0, length));
    else bytes.set(list.shard.u8.subarray(list.start, list.start + length));
    return { bytes, view: new DataView(bytes.buffer), length };
  }

  /** What the list that the context found takes in the log at most, as a whole; under the lock. */
  logBytes(): number {
    this.list.open(this.c.shard, this.c.ref);
    return this.list.bytesBound(LOG_BYTES_PER_ELEMENT);
  }

  // ---- changing; under the shard's lock -------------------------------------------------------------

  /** As `find()`, for a change; it counts nothing. */
  findForChange(keyIndex: number): number {
    const c = this.c, ref = c.findOfTypeForChange(keyIndex, TYPE_LIST);
    this.isThere = ref > 0;
    if (ref > 0) {
      this.list.openForChange(c.shard, ref, c.shard.slot, c.batch.argHash[c.first + keyIndex]);
    }
    return ref;
  }

  /**
   * Adds the arguments from `from` on, one after the other, before the first element or behind the last one; makes the list if
   * there is none. False, and nothing has changed: there is no memory, or the command runs again; return without reply.
   */
  push(keyIndex: number, from: number, isFirst: boolean): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, count = c.argCount - from, event = isFirst ? "lpush" : "rpush";
    if (count === 1 && this.isThere && this.#append(from, isFirst)) {
      this.#logElements(keyIndex, isFirst ? 0 : list.count - 1, 1, event);
      return true;
    }
    let bytes = 0;
    for (let i = from; i < c.argCount; i++) {
      if (!isStaged(c, this.staging, i)) return false;
      bytes += c.argLength(i);
    }
    if (!this.isThere) {
      if (!this.#make(keyIndex, count, bytes, isFirst)) return false;
    } else if (count > 1 && !list.makeRoom(isFirst, count, bytes)) return this.c.wantMemory(bytes);
    let pushed = 0;
    do this.#give(from + pushed); while (list.push(isFirst) && ++pushed < count);
    if (count > 1) list.endRoom();
    return this.#endPush(keyIndex, pushed, count, isFirst) || this.c.wantMemory(bytes);
  }

  #append(index: number, isFirst: boolean): boolean {
    const { bytes, view, argStart, argEnd } = this.c.batch, at = this.c.first + index;
    return this.list.append(isFirst, bytes, view, argStart[at], argEnd[at]);
  }

  /** The same with one element that is no argument. */
  pushCopy(keyIndex: number, { bytes, view, length }: ElementCopy, isFirst: boolean): boolean {
    this.c.store.beginUnloggedChange();
    const { list } = this;
    if (!this.isThere && !this.#make(keyIndex, 1, length, isFirst)) return false;
    list.give(bytes, view, 0, length);
    const pushed = list.push(isFirst) ? 1 : 0;
    return this.#endPush(keyIndex, pushed, 1, isFirst) || this.c.wantMemory(length);
  }

  #give(index: number): void {
    const { c: { batch, first }, list } = this, at = first + index;
    const block = this.staging.of(index)?.block ?? null;
    list.give(batch.bytes, batch.view, batch.argStart[at], batch.argEnd[at], block);
  }

  #make(keyIndex: number, count: number, bytes: number, isFirst: boolean): boolean {
    const { c, list } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const room = bytes + count * 2;
    if (list.prepare(shard, key, room, c.openExpiry(keyIndex), isFirst)) return true;
    return this.c.wantMemory(room);
  }

  /** So many of `count` elements were pushed: all stay, and are logged and told, or none; gives which. */
  #endPush(keyIndex: number, pushed: number, count: number, isFirst: boolean): boolean {
    const { c, list } = this, isWhole = pushed === count, event = isFirst ? "lpush" : "rpush";
    // What was in blocks goes with the elements; they are of this shard, whose lock is held. If none was used, they are for
    // the next try.
    if (!isWhole && pushed > 0 && !this.staging.isEmpty) {
      c.store.withinChange(c.store.shardOf(c.key(keyIndex).hash), () => this.staging.discard());
    }
    if (!this.isThere) {
      if (isWhole) this.#link(keyIndex);
      else list.discard();
      if (isWhole) c.tell(event, keyIndex);
    } else if (isWhole) {
      this.#logElements(keyIndex, isFirst ? 0 : list.count - count, count, event);
    } else if (pushed > 0) list.removeRange(isFirst ? 0 : list.count - pushed, pushed);
    return isWhole;
  }

  /** The list has changed, and is still there. */
  #noteChange(): void {
    const { list } = this;
    this.c.noteChanged(list.shard, list.slot, list.ref);
  }

  /** So many elements from a place on are new, or have other bytes: logs and tells that. */
  #logElements(keyIndex: number, from: number, count: number, event: ChangeEvent): void {
    const { c, list: { shard } } = this;
    this.#noteChange();
    if (c.effects !== null) c.effects.listElements(shard.number, c.key(keyIndex), from, count);
    c.store.endUnloggedChange();
    c.tell(event, keyIndex);
  }

  /** The key's list was made: it is its own from now on, and logged as a whole. */
  #link(keyIndex: number): void {
    const { c, list } = this;
    list.link(c.key(keyIndex), c.accessClock);
    this.isThere = true;
    c.logMade(keyIndex, list.shard, list.slot, list.ref);
  }

  /** Gives the element at a place the bytes of argument `index`. False: as `push()`. */
  set(keyIndex: number, place: number, index: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this;
    if (!isStaged(c, this.staging, index)) return false;
    list.seek(place);
    this.#give(index);
    if (!list.replace()) return this.c.wantMemory(c.argLength(index));
    this.#logElements(keyIndex, place, 1, "lset");
    return true;
  }

  /** Adds argument `index` before the element at a place, or behind it. False: as `push()`. */
  insert(keyIndex: number, place: number, isBehind: boolean, index: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this;
    if (!isStaged(c, this.staging, index)) return false;
    list.seek(place);
    let number = list.numberBeside(isBehind);
    const isAnew = number !== number;
    if (isAnew) {
      if (!c.hasLogRoom(list.bytesBound(LOG_BYTES_PER_ELEMENT) + c.argLength(index))) return false;
      list.renumber();
      list.seek(place);
      number = list.numberBeside(isBehind);
    }
    this.#give(index);
    const isDone = list.insertBeside(isBehind, number);
    if (isAnew) {
      this.#noteChange();
      c.effects?.put(list.shard.number, c.key(keyIndex));
      c.store.endUnloggedChange();
      if (isDone) c.tell("linsert", keyIndex);
    } else if (isDone) this.#logElements(keyIndex, isBehind ? place + 1 : place, 1, "linsert");
    return isDone || this.c.wantMemory(c.argLength(index));
  }

  /** Removes the element that the list is at: its first one, or its last one. */
  removeEnd(keyIndex: number, event: ChangeEvent): void {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, { effects } = c;
    if (list.count === 1) return this.#removeAll(keyIndex, event);
    const number = effects === null ? 0 : list.number;
    list.removeEnd();
    this.#noteChange();
    if (effects !== null) {
      effects.elements(REMOVE_ELEMENTS, c.key(keyIndex), 1);
      effects.numberRange(number, number);
    }
    c.store.endUnloggedChange();
    c.tell(event, keyIndex);
  }

  #removeAll(keyIndex: number, event: ChangeEvent): void {
    const { c, list: { shard, slot, ref } } = this;
    this.isThere = false;
    c.removeEmpty(keyIndex, shard, slot, ref, event);
  }

  /** Removes so many elements from a place on. False: as `removeRanges()`. */
  remove(keyIndex: number, from: number, count: number, event: ChangeEvent): boolean {
    this.ranges.length = 0;
    this.ranges.push(from, count);
    return this.removeRanges(keyIndex, event);
  }

  /**
   * Removes the elements of `ranges`, which are in order, and the list with the last one. False: the log has no room for that
   * now; or there is no memory for what it takes in the middle of a list, and some of them have gone. Return without reply.
   */
  removeRanges(keyIndex: number, event: ChangeEvent): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list, ranges } = this, { effects } = c;
    let left = list.count;
    for (let i = 1; i < ranges.length; i += 2) left -= ranges[i];
    if (left === 0) {
      this.#removeAll(keyIndex, event);
      return true;
    }
    const count = ranges.length / 2;
    if (count > RANGES_ADMITTED && !c.hasLogRoom(count * LOG_BYTES_PER_RANGE)) return false;
    const numbers: number[] = [];
    let removed = 0;
    // From the end on, so that places stay as they are.
    for (let i = ranges.length - 2; i >= 0; i -= 2, removed++) {
      this.#noteNumbers(ranges[i], ranges[i + 1], numbers);
      if (!list.removeRange(ranges[i], ranges[i + 1])) break;
    }
    this.#noteChange();
    if (removed > 0 && effects !== null) {
      effects.elements(REMOVE_ELEMENTS, c.key(keyIndex), removed);
      for (let i = 0; i < removed * 2; i += 2) effects.numberRange(numbers[i], numbers[i + 1]);
    }
    c.store.endUnloggedChange();
    if (removed > 0) c.tell(event, keyIndex);
    return removed === count || this.c.wantMemory(INLINE_VALUE_BYTES_MAX);
  }

  #noteNumbers(from: number, count: number, numbers: number[]): void {
    const { list } = this;
    list.seek(from);
    numbers.push(list.number);
    if (count > 1) list.seek(from + count - 1);
    numbers.push(list.number);
  }

  /**
   * Gives the key a list of these elements in the place of whatever it had, logged as one effect; the handler tells the event.
   * False: there is no memory, return without reply.
   */
  putWhole(keyIndex: number, elements: readonly Uint8Array[], expiresAtMs: number): boolean {
    const bytes = elements.reduce((sum, { length }) => sum + length, 0);
    return this.putEach(keyIndex, elements.length, bytes, expiresAtMs, (i) => {
      const element = elements[i], { buffer, byteOffset, length } = element;
      this.list.give(element, new DataView(buffer, byteOffset, length), 0, length);
      return this.list.push(false);
    });
  }

  /** The same of so many elements, of so many bytes together: `push()` adds each of them to the list; false: no memory. */
  putEach(
    keyIndex: number,
    count: number,
    bytes: number,
    expiresAtMs: number,
    push: (index: number) => boolean,
  ): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const room = bytes + count * LOG_BYTES_PER_ELEMENT + c.argLength(keyIndex);
    if (!c.hasLogRoom(room)) return false;
    if (!list.prepare(shard, key, bytes + count * 2, expiresAtMs, false)) {
      return this.c.wantMemory(room);
    }
    for (let i = 0; i < count; i++) {
      if (push(i)) continue;
      list.discard();
      return this.c.wantMemory(room);
    }
    this.#link(keyIndex);
    return true;
  }

  /** Stores at argument `toIndex` a copy of what `c.findForChange()` found. False: no memory, return without reply. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, from = c.shard, { ref } = c, bytes = this.logBytes();
    if (!c.hasLogRoom(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    if (!list.prepareCopy(from, ref, shard, key, expiresAtMs)) return this.c.wantMemory(bytes);
    this.#link(toIndex);
    return true;
  }
}
