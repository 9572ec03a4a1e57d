// Read and write access to lists through a cursor (`c.list`). Each change is logged and raises its
// event.
import { dataViewOf, pooledBytes } from "../bytes/pooled_arrays.ts";
import { copyOut } from "../bytes/shared_copy.ts";
import { copyShort, SHORT_COPY_BYTES_MAX } from "../bytes/short_copy.ts";
import { readPieces, startsWith } from "../bytes/piecewise_bytes.ts";
import { LIST_ELEMENTS_MAX, WORD_PADDING_BYTES } from "../limits.ts";
import {
  type ChangeEvent,
  INLINE_VALUE_BYTES_MAX,
  type List,
  PushSize,
  TYPE_LIST,
} from "../store/store.ts";
import { REMOVE_ELEMENTS } from "../wal/effect_kinds.ts";
import type { KeyAccess } from "./key_access.ts";
import { discardStaged, isStaged, unstagedBytes } from "./large_arguments.ts";
import type { Staging } from "./staging.ts";
import type { RestoredElements } from "../rdb/list.ts";
import { collectionFull } from "../protocol/error_replies.ts";

/** The maximum WAL overhead of an element, in addition to its size in memory. */
const LOG_BYTES_PER_ELEMENT = 16;
/** The WAL size of an effect, not counting its key and its elements. */
const LOG_BYTES_PER_EFFECT = 64;
/** The WAL size of one deleted range of elements. */
const LOG_BYTES_PER_RANGE = 18;
/** The number of deleted ranges that fit in the WAL space that every command reserves. */
const RANGES_RESERVED = 500;

/** A copy of an element, padded so that reads may go up to 3 bytes past its end. */
export interface ElementCopy {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly length: number;
}

/** The buffer for the copy of a short element. */
const shortCopy = new Uint8Array(SHORT_COPY_BYTES_MAX + WORD_PADDING_BYTES);
const shortCopyView = dataViewOf(shortCopy);

export class ListAccess {
  /** The list that the last lookup found. */
  readonly list: List;
  exists = false;
  readonly #size = new PushSize();

  constructor(readonly c: KeyAccess, readonly staging: Staging) {
    this.list = c.store.createList();
  }

  // ---- reading ----------------------------------------------------------------------------------

  /**
   * Looks up the key and counts a hit or a miss. Returns 0 if it is missing, and −1 after replying
   * WRONGTYPE.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_LIST);
    if (ref > 0) this.openFound();
    else this.exists = false;
    return ref;
  }

  /** Opens the list at `c.ref`. */
  openFound(): void {
    this.exists = true;
    this.list.open(this.c.shard, this.c.ref);
  }

  /** Replies with the current element. */
  replyElement(): void {
    const { c, list } = this, { reply } = c;
    if (!list.isOutside) return reply.bulk(list.memory.u8, list.start, list.start + list.bytes);
    if (!list.isBlock) {
      const value = list.outsideValue;
      reply.bulkPieces(value, 0, value.lengthBytes);
    } else if (c.isLocked) reply.bulkSource(list.pinElement());
    else c.needsLock = true;
  }

  /** Whether the current element equals argument `index`. An element in a block needs the lock. */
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
    const { bytes } = batch, { u8 } = list.memory;
    for (let i = list.start; from < end; i++, from++) if (u8[i] !== bytes[from]) return false;
    return true;
  }

  /** Copies the current element. The copy is valid until the next call. Needs the lock. */
  copyElement(): ElementCopy {
    const { list } = this, length = list.lengthBytes;
    if (!list.isOutside && length <= SHORT_COPY_BYTES_MAX) {
      copyShort(list.memory.view, list.start, list.start + length, shortCopyView, 0);
      return { bytes: shortCopy, view: shortCopyView, length };
    }
    const bytes = pooledBytes(length + WORD_PADDING_BYTES), view = dataViewOf(bytes);
    if (list.isOutside) readPieces(list.outsideValue, 0, length, bytes);
    else copyOut(list.memory.u8, list.start, length, bytes, 0);
    return { bytes, view, length };
  }

  /** Returns an upper bound on the WAL size of the list at `c.ref`. Needs the lock. */
  logBytes(): number {
    this.list.open(this.c.shard, this.c.ref);
    return this.list.bytesBound(LOG_BYTES_PER_ELEMENT);
  }

  // ---- changes; the shard is locked -------------------------------------------------------------

  /** Like `find()`, but counts no hit or miss. */
  findForWrite(keyIndex: number): number {
    const c = this.c, ref = c.findOfTypeForWrite(keyIndex, TYPE_LIST);
    this.exists = ref > 0;
    if (ref > 0) {
      this.list.openForWrite(c.shard, ref, c.shard.slot, c.batch.argHash[c.first + keyIndex]);
    }
    return ref;
  }

  /** Like `c.mayGrow()`, and also checks the number of elements. */
  mayGrow(): boolean {
    if (!this.exists || this.list.count < LIST_ELEMENTS_MAX) return this.c.mayGrow();
    return this.c.fail(collectionFull(`${LIST_ELEMENTS_MAX} elements`), false);
  }

  /**
   * Pushes all arguments from index `from` onto the head or the tail, or none of them on failure.
   * Creates the list if necessary.
   */
  push(keyIndex: number, from: number, isFirst: boolean): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, count = c.argCount - from, event = isFirst ? "lpush" : "rpush";
    if (count === 1 && this.exists && this.#append(from, isFirst)) {
      this.#logElements(keyIndex, isFirst ? 0 : list.count - 1, 1, event);
      return true;
    }
    const size = this.#size;
    size.clear();
    for (let i = from; i < c.argCount; i++) {
      if (!isStaged(c, this.staging, i)) return false;
      size.add(c.argLength(i));
    }
    if (!this.exists && !this.#create(keyIndex, count, size.bytes, isFirst)) return false;
    // A new list that does not fit is discarded, but that would also free its staged blocks.
    if (count > 1 && (this.exists || !this.staging.isEmpty) && !list.reserve(isFirst, size)) {
      if (!this.exists) list.discard();
      return c.retry.forTotalMemory(size.reservedBytes);
    }
    let pushed = 0;
    for (const { batch } = c; pushed < count; pushed++) {
      const start = c.argStart(from + pushed), end = start + c.argLength(from + pushed);
      if (pushed > 0 && list.appendNext(isFirst, batch.bytes, batch.view, start, end)) continue;
      this.#setPendingElement(from + pushed);
      if (!list.push(isFirst)) break;
    }
    if (count > 1) list.endReservation();
    if (this.#endPush(keyIndex, pushed, count, isFirst)) return true;
    let bytes = 0;
    for (let i = from; i < c.argCount; i++) bytes += unstagedBytes(c, this.staging, i);
    return c.requestMemory(bytes);
  }

  #append(index: number, isFirst: boolean): boolean {
    const { bytes, view, argStart, argEnd } = this.c.batch, at = this.c.first + index;
    return this.list.append(isFirst, bytes, view, argStart[at], argEnd[at]);
  }

  /** Like `push()`, for a single copied element. */
  pushCopy(keyIndex: number, { bytes, view, length }: ElementCopy, isFirst: boolean): boolean {
    this.c.store.beginUnloggedChange();
    const { list } = this;
    if (!this.exists && !this.#create(keyIndex, 1, length, isFirst)) return false;
    list.setElement(bytes, view, 0, length);
    const pushed = list.push(isFirst) ? 1 : 0;
    return this.#endPush(keyIndex, pushed, 1, isFirst) || this.c.requestMemory(length);
  }

  #setPendingElement(index: number): void {
    const { c: { batch, first }, list } = this, at = first + index;
    const block = this.staging.of(index)?.block ?? null;
    list.setElement(batch.bytes, batch.view, batch.argStart[at], batch.argEnd[at], block);
  }

  #create(keyIndex: number, count: number, bytes: number, isFirst: boolean): boolean {
    const { c, list } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const neededBytes = bytes + count * 2;
    if (list.prepare(shard, key, neededBytes, c.defaultExpiry(keyIndex), isFirst)) return true;
    return this.c.requestMemory(neededBytes);
  }

  /**
   * Commits the push if all `count` elements were added, and otherwise undoes it. Returns whether
   * it was committed.
   */
  #endPush(keyIndex: number, pushed: number, count: number, isFirst: boolean): boolean {
    const { c, list } = this, isComplete = pushed === count, event = isFirst ? "lpush" : "rpush";
    if (!isComplete && pushed > 0) discardStaged(c, this.staging, list.shard);
    if (!this.exists) {
      if (isComplete) this.#link(keyIndex);
      else list.discard();
      if (isComplete) c.notify(event, keyIndex);
    } else if (isComplete) {
      this.#logElements(keyIndex, isFirst ? 0 : list.count - count, count, event);
    } else if (pushed > 0) list.removeRange(isFirst ? 0 : list.count - pushed, pushed);
    return isComplete;
  }

  #noteChange(): void {
    const { list } = this;
    this.c.noteChanged(list.shard, list.slot, list.ref);
  }

  /** Logs `count` new or changed elements and raises the event. */
  #logElements(keyIndex: number, from: number, count: number, event: ChangeEvent): void {
    const { c, list: { shard } } = this;
    this.#noteChange();
    if (c.effects !== null) c.effects.listElements(shard.number, c.key(keyIndex), from, count);
    c.store.endUnloggedChange();
    c.notify(event, keyIndex);
  }

  /** Links the new list to its key and logs it in full. */
  #link(keyIndex: number): void {
    const { c, list } = this;
    list.link(c.key(keyIndex), c.accessClock);
    this.exists = true;
    c.logCreated(keyIndex, list.shard, list.slot, list.ref);
  }

  /** Replaces the element at index `position` with argument `index`. */
  set(keyIndex: number, position: number, index: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this;
    if (!isStaged(c, this.staging, index)) return false;
    list.seek(position);
    this.#setPendingElement(index);
    if (!list.replace()) return c.requestMemory(unstagedBytes(c, this.staging, index));
    this.#logElements(keyIndex, position, 1, "lset");
    return true;
  }

  /** Inserts argument `index` before or after the element at index `position`. */
  insert(keyIndex: number, position: number, isAfter: boolean, index: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this;
    if (!isStaged(c, this.staging, index)) return false;
    list.seek(position);
    let number = list.adjacentNumber(isAfter);
    const at = isAfter ? position + 1 : position;
    if (Number.isNaN(number)) {
      if (!this.#openGap(keyIndex, at, c.argLength(index))) return false;
      list.seek(position);
      number = list.adjacentNumber(isAfter);
    }
    this.#setPendingElement(index);
    if (!list.insertAdjacent(isAfter, number)) {
      return c.requestMemory(unstagedBytes(c, this.staging, index));
    }
    this.#logElements(keyIndex, at, 1, "linsert");
    return true;
  }

  /** Renumbers the elements around index `at` for a new one, and logs them as removed and added. */
  #openGap(keyIndex: number, at: number, addedBytes: number): boolean {
    const { c, list } = this;
    const plan = list.planRenumbering(at);
    let logBytes = addedBytes + 2 * (c.argLength(keyIndex) + LOG_BYTES_PER_EFFECT);
    list.seek(plan.from);
    const first = list.number;
    for (let i = 0; i < plan.count; i++) {
      if (i > 0) list.next();
      logBytes += LOG_BYTES_PER_ELEMENT + list.lengthBytes;
    }
    const last = list.number;
    if (!c.hasLogSpace(logBytes)) return false;
    if (!list.renumber(plan)) return c.requestMemory(INLINE_VALUE_BYTES_MAX);
    this.#noteChange();
    c.effects?.elements(REMOVE_ELEMENTS, c.key(keyIndex), 1);
    c.effects?.numberRange(first, last);
    c.effects?.listElements(list.shard.number, c.key(keyIndex), plan.from, plan.count);
    return true;
  }

  /** Removes the current element, which must be the head or the tail. */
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
    c.notify(event, keyIndex);
  }

  #removeAll(keyIndex: number, event: ChangeEvent): void {
    const { c, list: { shard, slot, ref } } = this;
    this.exists = false;
    c.removeEmpty(keyIndex, shard, slot, ref, event);
  }

  /** Removes `count` elements, starting at index `from`. */
  remove(keyIndex: number, from: number, count: number, event: ChangeEvent): boolean {
    return this.removeRanges(keyIndex, [from, count], event);
  }

  /**
   * Removes the elements in `ranges`, ascending pairs of index and count, and deletes the list if it
   * becomes empty. Removal from the middle needs memory, so a failure may leave some ranges removed.
   */
  removeRanges(keyIndex: number, ranges: readonly number[], event: ChangeEvent): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, { effects } = c;
    let left = list.count;
    for (let i = 1; i < ranges.length; i += 2) left -= ranges[i];
    if (left === 0) {
      this.#removeAll(keyIndex, event);
      return true;
    }
    const count = ranges.length / 2;
    if (count > RANGES_RESERVED && !c.hasLogSpace(count * LOG_BYTES_PER_RANGE)) return false;
    const numbers: number[] = [];
    let removed = 0;
    // Remove the ranges from last to first, so that the remaining indexes stay valid.
    for (let i = ranges.length - 2; i >= 0; i -= 2, removed++) {
      if (effects !== null) this.#collectNumbers(ranges[i], ranges[i + 1], numbers);
      if (!list.removeRange(ranges[i], ranges[i + 1])) break;
    }
    this.#noteChange();
    if (removed > 0 && effects !== null) {
      effects.elements(REMOVE_ELEMENTS, c.key(keyIndex), removed);
      for (let i = 0; i < removed * 2; i += 2) effects.numberRange(numbers[i], numbers[i + 1]);
    }
    c.store.endUnloggedChange();
    if (removed > 0) c.notify(event, keyIndex);
    return removed === count || this.c.requestMemory(INLINE_VALUE_BYTES_MAX);
  }

  #collectNumbers(from: number, count: number, numbers: number[]): void {
    const { list } = this;
    list.seek(from);
    numbers.push(list.number);
    if (count > 1) list.seek(from + count - 1);
    numbers.push(list.number);
  }

  /**
   * Replaces the key's value with a list of these elements, logged as one effect. The handler
   * raises the event.
   */
  putAll(keyIndex: number, restored: RestoredElements, expiresAtMs: number): boolean {
    restored.rewind();
    return this.putEach(keyIndex, restored.count, restored.bytes, expiresAtMs, (index) => {
      restored.next();
      const { bytes, view, start, end } = restored.element;
      if (index > 0 && this.list.appendNext(false, bytes, view, start, end)) return true;
      this.list.setElement(bytes, view, start, end);
      return this.list.push(false);
    });
  }

  /**
   * Like `putAll()`, but calls `push()` to add each element. `push()` returns false if out of
   * memory.
   */
  putEach(
    keyIndex: number,
    count: number,
    bytes: number,
    expiresAtMs: number,
    push: (index: number) => boolean,
  ): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!c.hasLogSpace(bytes + count * LOG_BYTES_PER_ELEMENT + c.argLength(keyIndex))) return false;
    const neededBytes = bytes + count * 2;
    if (!list.prepare(shard, key, neededBytes, expiresAtMs, false)) {
      return this.c.requestMemory(neededBytes);
    }
    let pushed = 0;
    while (pushed < count && push(pushed)) pushed++;
    list.clearElement();
    if (pushed < count) {
      list.discard();
      return this.c.requestMemory(neededBytes);
    }
    this.#link(keyIndex);
    return true;
  }

  /** Copies the list that `c.findForWrite()` found to the key at argument `toIndex`. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, list } = this, from = c.shard, { ref } = c, bytes = this.logBytes();
    if (!c.hasLogSpace(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    if (!list.prepareCopy(from, ref, shard, key, expiresAtMs)) return this.c.requestMemory(bytes);
    this.#link(toIndex);
    return true;
  }
}
