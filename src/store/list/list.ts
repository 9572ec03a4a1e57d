// Writes to a list. The caller logs them and notifies listeners. See also `list_reader.ts`.
//
// Every change requires the write lock, and either completes or, if memory runs out, changes
// nothing.
import { fillPieces } from "../../bytes/piecewise_bytes.ts";
import { slotOfRef } from "../buckets/bucket_index.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import {
  allocateValue,
  freeValue,
  isBlockLength,
  valueOf,
  valueUnits,
} from "../memory/outside_value.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { linkBlock, type StagedBlock } from "../memory/block.ts";
import { copyTree } from "../ordered/tree_parts.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { ListLayout, SMALL_BYTES_MAX, STEPS_MAX } from "./list_layout.ts";
import * as P from "./list_parts.ts";
import { INLINE_BYTES_MAX } from "./push_size.ts";
import {
  type ElementSource,
  entryBytes,
  HEADER_BYTES,
  ListSegment,
  writeElement,
} from "./segment.ts";
import type { Renumbering } from "./element_numbers.ts";

/**
 * A removal of at least this many elements unlinks whole subtrees. Removing a million elements leaf
 * by leaf would take milliseconds.
 */
const MANY_ELEMENTS = 1_000;

const copyTarget = new ListSegment();
const NO_BYTES = new Uint8Array(0), NO_VIEW = new DataView(NO_BYTES.buffer);

export class List extends ListLayout {
  /** The element that the next write stores. See `setElement()`. */
  #element: Uint8Array = NO_BYTES;
  #elementView: DataView = NO_VIEW;
  #elementStart = 0;
  #elementEnd = 0;
  #elementBlock: StagedBlock | null = null;

  // ---- creating ---------------------------------------------------------------------------------

  /**
   * Creates an empty list with capacity for `bytes` of elements, and opens it for writing. It is
   * invisible until `link()`. `isFirst` says that most pushes will be at the head. Returns false if
   * out of memory.
   */
  prepare(
    shard: Shard,
    key: KeyRange,
    bytes: number,
    expiresAtMs: number,
    isFirst: boolean,
  ): boolean {
    const capacity = HEADER_BYTES + entryBytes(false) + Math.min(bytes, SMALL_BYTES_MAX);
    const record = entries.prepareRecord(shard, key, L.TYPE_LIST, capacity, expiresAtMs);
    if (record === 0) return false;
    const segment = this.segment;
    segment.open(shard.home, valueStartOf(shard, record), valueBytesOf(shard, record));
    segment.clear(isFirst);
    this.openForWrite(shard, record, 0, key.hash);
    return true;
  }

  /** Like `prepare()`, but copies the list `ref` of shard `from`, which may be the same shard. */
  prepareCopy(from: Shard, ref: number, shard: Shard, key: KeyRange, expiresAtMs: number): boolean {
    this.open(from, ref);
    if (this.isLarge) return this.#copyLarge(from, ref, shard, key, expiresAtMs);
    const bytes = this.segment.bytesWith(0, 0, this.segment.isNumbered);
    const record = entries.prepareRecord(shard, key, L.TYPE_LIST, bytes, expiresAtMs);
    if (record === 0) return false;
    copyTarget.open(shard.home, valueStartOf(shard, record), valueBytesOf(shard, record));
    copyTarget.copyFrom(this.segment, 0, this.segment.count, this.segment.isNumbered);
    this.openForWrite(shard, record, 0, key.hash);
    return true;
  }

  #copyLarge(from: Shard, ref: number, shard: Shard, key: KeyRange, expiresAtMs: number): boolean {
    const kind = L.TYPE_LIST | L.FLAG_PARTS;
    const record = entries.prepareRecord(shard, key, kind, P.LARGE_WORDS * 4, expiresAtMs);
    if (record === 0) return false;
    P.clearLarge(shard, record);
    const header = P.headerOf(from, ref), to = P.headerOf(shard, record);
    shard.i32[to + P.OUTSIDE_UNITS] = from.i32[header + P.OUTSIDE_UNITS];
    if (!copyTree(from, header, shard, to, key.hash, P.copyLeaf)) {
      entries.discardPrepared(shard, record);
      return false;
    }
    this.openForWrite(shard, record, 0, key.hash);
    return true;
  }

  /** Stores the prepared list under the key, replacing any old value. */
  link(key: KeyRange, stamp: number): void {
    const { shard, ref } = this;
    entries.linkPrepared(shard, key, ref, null, stamp);
    this.slot = slotOfRef(shard, key.hash >>> shard.addressShift, ref);
  }

  /** Frees a prepared list that was not linked. */
  discard(): void {
    entries.discardPrepared(this.shard, this.ref);
  }

  // ---- adding -----------------------------------------------------------------------------------

  /**
   * Sets the element that the next write stores. `bytes` and `view` cover the same buffer. An
   * element above LONG_VALUE_BYTES_MAX may be passed as a block, which that write takes over.
   */
  setElement(
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    block: StagedBlock | null = null,
  ): void {
    this.#element = bytes;
    this.#elementView = view;
    this.#elementStart = start;
    this.#elementEnd = end;
    this.#elementBlock = block;
  }

  /** Drops the reference to the buffer of the last element, which may hold a whole list. */
  clearElement(): void {
    this.setElement(NO_BYTES, NO_VIEW, 0, 0);
  }

  /**
   * The fast path of a push, at the head if `isFirst` and otherwise at the tail. Returns false and
   * changes nothing unless the element fits in the segment as it is.
   */
  append(isFirst: boolean, bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    if (this.isLarge) {
      if (!this.tree.seekEnd(!isFirst)) return false;
      this.enterLeaf();
    }
    return this.appendNext(isFirst, bytes, view, start, end);
  }

  /** Like `append()`, directly after a push at the same end, which has left the cursor there. */
  appendNext(
    isFirst: boolean,
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
  ): boolean {
    assertWriteLocked(this.shard);
    const segment = this.segment, tree = this.tree, count = end - start;
    if (count > INLINE_BYTES_MAX || !segment.mayAppend(isFirst, count)) return false;
    writeElement(segment, segment.append(count), bytes, view, start, end);
    if (this.isLarge) tree.changeCount(1);
    return true;
  }

  /** Pushes the element from `setElement()` at the head or tail. Returns false if out of memory. */
  push(isFirst: boolean): boolean {
    const segment = this.segment;
    if (this.isLarge) {
      if (this.tree.seekEnd(!isFirst)) this.enterLeaf();
      else return this.#store(0);
    }
    const { count } = segment;
    this.index = isFirst ? 0 : count;
    if (count === 0) return this.#store(0);
    return this.#store(isFirst ? segment.numberOf(0) - 1 : segment.numberOf(count - 1) + 1);
  }

  /**
   * Inserts the element from `setElement()` before or after the current one. `number` comes from
   * `adjacentNumber()`. Returns false if out of memory.
   */
  insertAdjacent(isAfter: boolean, number: number): boolean {
    if (isAfter) this.index++;
    return this.#store(number);
  }

  /** Gives elements their planned numbers. Returns false, and changes none, if out of memory. */
  renumber({ from, count, first, step }: Renumbering): boolean {
    const segment = this.segment;
    for (let at = from; at < from + count;) {
      this.seek(at);
      if (segment.isNumbered) at += segment.count - this.index;
      else if (!this.#makeSpaceForNumbers()) return false;
    }
    this.seek(from);
    for (let i = 0; i < count; i++) {
      if (i > 0) this.next();
      segment.setNumber(this.index, first + i * step);
      if (this.isLarge && this.index === 0) this.tree.changeKey(first + i * step);
    }
    return true;
  }

  /** Stores a number with each element of the current segment, or divides it if they do not fit. */
  #makeSpaceForNumbers(): boolean {
    const { count } = this.segment;
    const need = this.segment.bytesWith(0, 0, true);
    if (this.repack(need, need + (need >>> 3), true, -1)) return true;
    return this.isLarge ? count > 1 && this.split(count >>> 1) : this.becomeLarge();
  }

  /**
   * Stores the element from `setElement()` under this number, replacing any element that has it.
   * Returns false if out of memory.
   */
  put(number: number): boolean {
    if (this.seekNumber(number)) {
      if (this.number === number) return this.replace();
    } else if (!this.isLarge || this.tree.seekEnd(true)) {
      if (this.isLarge) this.enterLeaf();
      this.index = this.segment.count;
    }
    return this.#store(number);
  }

  /**
   * The fast path of `put()` for a bulk load: appends elements while their numbers continue the
   * list. Returns true if it stops at one that needs `put()`, and false at their end.
   */
  appendRun(elements: ElementSource, bytes: Uint8Array, view: DataView): boolean {
    assertWriteLocked(this.shard);
    const { segment, tree } = this;
    if (!elements.next()) return false;
    if (this.isLarge) {
      if (!tree.seekEnd(true)) return true;
      this.enterLeaf();
    }
    if (segment.count === 0 || segment.isBackwards || segment.isNumbered) return true;
    while (segment.isConsecutive(segment.count, elements.number)) {
      const before = segment.count;
      const hasMore = segment.appendRun(elements, bytes, view, INLINE_BYTES_MAX);
      if (this.isLarge) tree.changeCount(segment.count - before);
      if (!hasMore) return false;
      const isFull = segment.isConsecutive(segment.count, elements.number) &&
        elements.nameEnd - elements.nameStart <= INLINE_BYTES_MAX;
      if (!isFull || !this.addFullLeaf(elements.number)) break;
    }
    return true;
  }

  /** Inserts the element from `setElement()` at the current position, with this number. */
  #store(number: number): boolean {
    assertWriteLocked(this.shard);
    const { shard } = this, segment = this.segment, lengthBytes = this.#elementLength;
    const isOutside = lengthBytes > INLINE_BYTES_MAX;
    const bytes = isOutside ? P.OUTSIDE_BYTES : lengthBytes;
    const value = isOutside ? this.#storeOutside(lengthBytes) : 0;
    if (isOutside && value === 0) return false;
    if (!this.ensureSpace(number, bytes, isOutside)) {
      if (isOutside && this.#elementBlock === null) freeValue(shard, lengthBytes, value);
      return false;
    }
    const index = this.index, at = segment.insert(index, number, bytes, isOutside);
    if (isOutside) this.#linkOutside(at, lengthBytes, value);
    else this.#writeInline(at);
    if (this.isLarge) {
      this.tree.changeCount(1);
      if (index === 0) this.tree.changeKey(number);
    }
    return true;
  }

  get #elementLength(): number {
    return this.#elementBlock?.lengthBytes ?? this.#elementEnd - this.#elementStart;
  }

  /**
   * Stores the element from `setElement()` outside its segment. Returns its reference, or 0 if out
   * of memory.
   */
  #storeOutside(lengthBytes: number): number {
    const { shard } = this, block = this.#elementBlock;
    if (block !== null && isBlockLength(lengthBytes)) return block.firstPage + 1;
    const value = allocateValue(shard, this.ownerHash, 0, lengthBytes);
    if (value === 0) return 0;
    const to = valueOf(shard, lengthBytes, value);
    fillPieces(to, 0, this.#element.subarray(this.#elementStart, this.#elementEnd));
    return value;
  }

  #writeInline(at: number): void {
    const start = this.#elementStart, end = this.#elementEnd;
    writeElement(this.segment, at, this.#element, this.#elementView, start, end);
  }

  /** Writes the reference to an outside element at byte offset `at` of the leaf. */
  #linkOutside(at: number, lengthBytes: number, value: number): void {
    const { shard } = this;
    P.refer(this.segment, at, lengthBytes, value);
    if (!isBlockLength(lengthBytes)) P.adoptValue(shard, this.tree.leaf, value);
    else if (this.#elementBlock !== null) linkBlock(shard, this.#elementBlock);
    this.#addOutsideUnits(valueUnits(lengthBytes));
  }

  #addOutsideUnits(units: number): void {
    if (units !== 0) this.shard.i32[P.headerOf(this.shard, this.ref) + P.OUTSIDE_UNITS] += units;
  }

  /**
   * Replaces the current element with the one from `setElement()`. Returns false if out of memory.
   */
  replace(): boolean {
    assertWriteLocked(this.shard);
    const { shard } = this, segment = this.segment, lengthBytes = this.#elementLength;
    const isOutside = lengthBytes > INLINE_BYTES_MAX, { number } = this;
    const bytes = isOutside ? P.OUTSIDE_BYTES : lengthBytes;
    const value = isOutside ? this.#storeOutside(lengthBytes) : 0;
    if (isOutside && value === 0) return false;
    if (!this.#ensureSpaceFor(bytes, isOutside, number)) {
      if (isOutside && this.#elementBlock === null) freeValue(shard, lengthBytes, value);
      return false;
    }
    const index = this.index;
    this.#addOutsideUnits(-P.freeOutside(shard, segment, index, index + 1));
    const at = segment.replace(index, bytes, isOutside);
    if (isOutside) this.#linkOutside(at, lengthBytes, value);
    else this.#writeInline(at);
    this.loadElement(index);
    return true;
  }

  /** Ensures that the current element can be resized to `bytes`. Returns false if out of memory. */
  #ensureSpaceFor(bytes: number, isOutside: boolean, number: number): boolean {
    const segment = this.segment;
    if (isOutside && !this.isLarge && !this.becomeLarge()) return false;
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      if (segment.hasRoomFor(this.index, bytes)) return true;
      const more = Math.max(0, bytes - segment.bytesOf(this.index));
      const need = segment.bytesWith(0, more, segment.isNumbered);
      if (this.repack(need, need + (need >>> 3), segment.isNumbered, 0)) continue;
      if (this.isLarge ? !this.split(segment.count >>> 1) : !this.becomeLarge()) return false;
      this.seekNumber(number);
    }
    return false;
  }

  // ---- removing ---------------------------------------------------------------------------------

  /**
   * Removes `count` existing elements, starting at index `from`. The caller deletes an emptied
   * list. Removing from the middle of a segment can need memory. If there is none, it returns
   * false, and some elements may already be gone.
   */
  removeRange(from: number, count: number): boolean {
    assertWriteLocked(this.shard);
    while (count > 0) {
      this.seek(from);
      let removed = this.#removeLeaves(count);
      if (removed === 0) {
        removed = Math.min(count, this.segment.count - this.index);
        if (!this.#removeFromSegment(removed)) return false;
      }
      count -= removed;
    }
    this.shrink();
    return true;
  }

  /**
   * Removes a whole subtree of at most `countMax` elements, if one starts at the current element.
   * Returns how many elements it had.
   */
  #removeLeaves(countMax: number): number {
    if (!this.isLarge || this.index !== 0 || countMax < MANY_ELEMENTS) return 0;
    // Outside elements must be freed one by one, to keep their total size correct.
    if (this.shard.i32[P.headerOf(this.shard, this.ref) + P.OUTSIDE_UNITS] !== 0) return 0;
    return this.tree.removeSubtree(countMax, L.TYPE_LIST);
  }

  /** Removes the current element, which must be the first or the last. */
  removeEnd(): void {
    assertWriteLocked(this.shard);
    const segment = this.segment;
    if (segment.count > 1 && !this.isOutside) {
      segment.remove(this.index, 1);
      if (this.isLarge) this.tree.changeCount(-1);
    } else this.#removeFromSegment(1);
    this.shrink();
  }

  /**
   * Removes the elements numbered `first` to `last`. Returns false if out of memory, which only a
   * removal from the middle of a segment can need.
   */
  removeNumbers(first: number, last: number): boolean {
    if (!this.seekNumber(first) || this.number > last) return true;
    const from = this.rank;
    let end = this.count;
    if (this.seekNumber(last)) end = this.number === last ? this.rank + 1 : this.rank;
    return this.removeRange(from, end - from);
  }

  /** Removes `count` elements of the current segment, starting at the current one. */
  #removeFromSegment(count: number): boolean {
    const segment = this.segment, tree = this.tree;
    if (!segment.mayRemove(this.index, count) && !this.makeNumbered()) return false;
    const index = this.index;
    this.#addOutsideUnits(-P.freeOutside(this.shard, segment, index, index + count));
    if (this.isLarge && count === segment.count) {
      tree.removeLeaf();
      return true;
    }
    const isInside = index > 0 && index + count < segment.count;
    segment.remove(index, count);
    if (!this.isLarge) return true;
    tree.changeCount(-count);
    if (index === 0) tree.changeKey(segment.numberOf(0));
    if (isInside) this.merge();
    return true;
  }
}
