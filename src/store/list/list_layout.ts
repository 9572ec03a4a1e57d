// Segment management for lists: making space for an element by repacking or growing its segment,
// using a neighbour, splitting, or adding a leaf.
//
// Every change requires the write lock. If memory runs out, the list keeps the same elements.
import * as entries from "../entries.ts";
import * as L from "../layout.ts";
import { endGrant } from "../memory/page.ts";
import { grant } from "../memory/reservation.ts";
import { hasFreeParts, PART_HEADER_BYTES } from "../memory/part.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { PushSize } from "./push_size.ts";
import * as P from "./list_parts.ts";
import { ListReader } from "./list_reader.ts";
import { entryBytes, HEADER_BYTES, ListSegment, writeElement } from "./segment.ts";

/** Above this size, a small list becomes a large one. */
export const SMALL_BYTES_MAX = 8_000;
/** Below both of these limits, a large list is converted back to a small one. */
const TO_SMALL_BYTES = 1_024;
const TO_SMALL_ELEMENTS = 256;
/** The largest leaf. Eight of them fill a page. */
const LEAF_BYTES_MAX = L.PAGE_BYTES / 8 - PART_HEADER_BYTES;
const FULL_LEAF_ELEMENTS_MIN = 16_384;
/** The initial size of a new leaf at either end. */
const LEAF_BYTES_MIN = 1_024;
/**
 * Adjacent leaves merge if they total at most this size and one of them is below half this size.
 */
const MERGED_BYTES_MAX = LEAF_BYTES_MAX / 2;
/** A record shrinks when it is this many times as large as its contents. */
const SHRINK_FACTOR = 4;
const SHRINK_BYTES_MIN = 256;
/**
 * The most attempts to place one element: in its leaf, in a neighbour, or in one of them after a
 * split.
 */
export const STEPS_MAX = 8;

const scratchBytes = new Uint8Array(L.INLINE_VALUE_BYTES_MAX);
const scratch = { u8: scratchBytes, view: new DataView(scratchBytes.buffer) };
const sourceSegment = new ListSegment();
const target = new ListSegment();

export class ListLayout extends ListReader {
  /**
   * Reserves memory so that pushing elements of this size cannot fail midway.
   * Returns false if out of memory. `endReservation()` releases what was not used.
   */
  reserve(isFirst: boolean, size: PushSize): boolean {
    const { elements, bytes } = size;
    const { shard } = this, segment = this.segment;
    if (
      !this.isLarge && segment.isBackwards === isFirst && !size.hasOutside &&
      bytes <= SMALL_BYTES_MAX
    ) {
      if (segment.hasSpaceAtEnd(elements, bytes)) return true;
      const need = segment.bytesWith(elements, bytes, segment.isNumbered);
      if (this.repack(need, need + (need >>> 3), segment.isNumbered, -1)) return true;
    }
    if (grant(shard, size.reservedBytes)) return true;
    const all = bytes + elements * entryBytes(false);
    return hasFreeParts(shard, LEAF_BYTES_MAX >>> 2, Math.ceil(all / LEAF_BYTES_MAX) + 2);
  }

  endReservation(): void {
    endGrant(this.shard);
  }

  /**
   * Makes space for an element of `bytes` with this number at the current position, which may end
   * up in another segment. Returns false if out of memory.
   */
  protected ensureSpace(number: number, bytes: number, isOutside: boolean): boolean {
    const segment = this.segment, tree = this.tree;
    if (isOutside && !this.isLarge && !this.becomeLarge()) return false;
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      if (this.isLarge && tree.leaf === 0) {
        if (!this.#addLeaf(number, bytes, true)) return false;
      }
      const index = this.index,
        { count } = segment,
        isConsecutive = segment.isConsecutive(index, number);
      if ((isConsecutive || segment.isNumbered) && segment.hasRoom(index, bytes)) return true;
      const isNumbered = !isConsecutive || !segment.isRun(0, count);
      const need = segment.bytesWith(1, bytes, isNumbered),
        isAtEnd = index === 0 || index === count;
      const wanted = this.isLarge && isAtEnd ? need * 2 : need + (need >>> 3);
      const isPrepend = count > 0 && index === (segment.isBackwards ? count : 0);
      if (this.repack(need, wanted, isNumbered, isPrepend ? bytes : -1)) continue;
      if (!this.isLarge) {
        if (!this.becomeLarge()) return false;
      } else if (!isAtEnd) {
        if (!this.split(count >>> 1)) return false;
        if (index > this.segment.count) this.goToNextLeaf(index - this.segment.count);
        else this.index = index;
      } else if (!this.#moveToNeighbour(index, number, bytes)) return false;
    }
    return false;
  }

  protected goToNextLeaf(index: number): void {
    this.tree.next();
    this.enterLeaf();
    this.index = index;
  }

  /**
   * Finds a leaf for an element that belongs at either end of the current, full leaf. Moves to the
   * neighbour on that side if it has space, and otherwise to a new leaf.
   */
  #moveToNeighbour(index: number, number: number, bytes: number): boolean {
    const tree = this.tree, segment = this.segment, isFirst = index === 0;
    if (!(isFirst ? tree.previous() : tree.next())) return this.#addLeaf(number, bytes, !isFirst);
    this.enterLeaf();
    this.index = isFirst ? segment.count : 0;
    if (this.#canFit(number, bytes)) return true;
    if (!isFirst) tree.previous();
    return this.#addLeaf(number, bytes, true);
  }

  /**
   * Returns whether the leaf can take this element at the current position, perhaps after
   * `repack()`.
   */
  #canFit(number: number, bytes: number): boolean {
    const segment = this.segment, index = this.index, capacity = segment.end - segment.base;
    const isNumberStorable = segment.isNumbered || segment.isConsecutive(index, number);
    if (isNumberStorable && segment.hasRoom(index, bytes)) return true;
    const most = capacity < LEAF_BYTES_MAX ? LEAF_BYTES_MAX : capacity - (capacity >>> 2);
    return segment.bytesWith(1, bytes, true) <= most;
  }

  /**
   * Appends an empty leaf of the largest size, and moves to it. Returns false if out of memory, or
   * if the list is so short that the leaf's unused space would matter.
   */
  protected addFullLeaf(number: number): boolean {
    return this.isLarge && this.tree.count >= FULL_LEAF_ELEMENTS_MIN &&
      this.#addLeaf(number, LEAF_BYTES_MAX - HEADER_BYTES - 2 * entryBytes(false), true);
  }

  /** Inserts an empty leaf after or before the current one, and moves to it. */
  #addLeaf(number: number, bytes: number, isAfter: boolean): boolean {
    const { shard } = this, tree = this.tree;
    const least = HEADER_BYTES + bytes + 2 * entryBytes(false);
    if (!isAfter) tree.changeKey(this.segment.numberOf(0));
    const leaf = tree.allocateLeaf(Math.max(LEAF_BYTES_MIN, least) >>> 2, (least + 3) >>> 2);
    if (leaf === 0) return false;
    P.openLeaf(target, shard, leaf);
    target.clear(!isAfter);
    if (!tree.addLeaf(leaf, number, 0, isAfter)) {
      tree.discardLeaf(leaf);
      return false;
    }
    this.enterLeaf();
    this.index = 0;
    return true;
  }

  /**
   * Repacks the segment so that it holds `need` bytes: in place if a quarter then stays free, and
   * otherwise into a new one of about `wanted` bytes. If the next element goes before the first
   * slot, `prependBytes` is its size; otherwise it is −1. Returns false if the segment would be too
   * large, or if out of memory.
   */
  protected repack(
    need: number,
    wanted: number,
    isNumbered: boolean,
    prependBytes: number,
  ): boolean {
    const { shard } = this, segment = this.segment, { count } = segment;
    const capacity = segment.end - segment.base;
    const bytesMax = this.isLarge ? LEAF_BYTES_MAX : SMALL_BYTES_MAX;
    if (need <= capacity - (capacity >>> 2)) {
      scratchBytes.set(segment.u8.subarray(segment.base, segment.end));
      sourceSegment.open(scratch, 0, capacity);
      const slots = slotsBefore(capacity - need, prependBytes, isNumbered);
      segment.copyFrom(sourceSegment, 0, count, isNumbered, slots, prependBytes);
      return true;
    }
    if (need > bytesMax || capacity >= bytesMax) return false;
    wanted = Math.min(wanted, bytesMax);
    if (this.isLarge) {
      const tree = this.tree, leaf = tree.allocateLeaf((wanted + 3) >>> 2, (need + 3) >>> 2);
      if (leaf === 0) return false;
      P.openLeaf(target, shard, leaf);
      this.#repackInto(need, isNumbered, prependBytes);
      tree.replaceLeaf(leaf);
      this.enterLeaf();
      P.adoptOutside(shard, leaf);
      return true;
    }
    const record = entries.reallocateRecord(shard, this.ref, 0, wanted);
    if (record === 0) return false;
    target.open(shard.home, valueStartOf(shard, record), valueBytesOf(shard, record));
    this.#repackInto(need, isNumbered, prependBytes);
    this.replaceRecord(record);
    return true;
  }

  #repackInto(need: number, isNumbered: boolean, prependBytes: number): void {
    const segment = this.segment, free = target.end - target.base - need;
    const slots = slotsBefore(free, prependBytes, isNumbered);
    target.copyFrom(segment, 0, segment.count, isNumbered, slots, prependBytes);
  }

  protected replaceRecord(record: number): void {
    const index = this.index;
    entries.replaceRecord(this.shard, this.slot, this.ref, record);
    this.ref = record;
    this.openRecord();
    this.index = index;
  }

  /** Moves the leaf's elements from `cut` on to a new leaf after it, and stays at this one. */
  protected split(cut: number): boolean {
    const { shard } = this, segment = this.segment, tree = this.tree, { count } = segment;
    if (cut === 0) return false;
    const isNumbered = !segment.isRun(cut, count), key = segment.numberOf(cut);
    const bytes = HEADER_BYTES + segment.bytesBetween(cut, count) +
      (count - cut + 1) * entryBytes(isNumbered);
    const leaf = tree.allocateLeaf((bytes + (bytes >>> 2) + 3) >>> 2, (bytes + 3) >>> 2);
    if (leaf === 0) return false;
    P.openLeaf(target, shard, leaf);
    target.copyFrom(segment, cut, count, isNumbered);
    tree.changeCount(cut - count);
    if (!tree.addLeaf(leaf, key, count - cut)) {
      tree.changeCount(count - cut);
      tree.discardLeaf(leaf);
      return false;
    }
    P.adoptOutside(shard, leaf);
    tree.previous();
    this.enterLeaf();
    segment.remove(cut, count - cut);
    return true;
  }

  /** Converts a small list to a tree with one leaf. */
  protected becomeLarge(): boolean {
    const { shard } = this, segment = this.segment, tree = this.tree, { count } = segment;
    const record = entries.reallocateRecord(shard, this.ref, L.FLAG_PARTS, P.LARGE_WORDS * 4);
    if (record === 0) return false;
    P.clearLarge(shard, record);
    tree.open(shard, P.headerOf(shard, record), this.ownerHash);
    if (count > 0) {
      const bytes = segment.bytesWith(0, 0, segment.isNumbered);
      const leaf = tree.allocateLeaf((bytes + (bytes >>> 3) + 3) >>> 2, (bytes + 3) >>> 2);
      if (leaf === 0) {
        entries.discardPrepared(shard, record);
        return false;
      }
      P.openLeaf(target, shard, leaf);
      target.copyFrom(segment, 0, count, segment.isNumbered);
      tree.addLeaf(leaf, segment.numberOf(0), count);
    }
    this.replaceRecord(record);
    if (tree.seekEnd(false)) this.enterLeaf();
    return true;
  }

  /**
   * Allows a removal from the middle of the segment, by storing a number with each element. If the
   * numbers do not fit, splits the leaf before the current element instead.
   */
  protected makeNumbered(): boolean {
    const segment = this.segment, need = segment.bytesWith(0, 0, true);
    if (this.repack(need, need + (need >>> 3), true, -1)) return true;
    if (!this.isLarge) {
      if (!this.becomeLarge()) return false;
      if (this.repack(need, need + (need >>> 3), true, -1)) return true;
    }
    if (!this.split(this.index)) return false;
    this.goToNextLeaf(0);
    return true;
  }

  /**
   * Merges the current leaf with an adjacent leaf, if both are small enough (see MERGED_BYTES_MAX)
   * and memory is available.
   */
  protected merge(): void {
    const { shard } = this, segment = this.segment, tree = this.tree;
    if (segment.bytesWith(0, 0, segment.isNumbered) > MERGED_BYTES_MAX / 2) return;
    if (tree.neighbour === 0 && !tree.toLeftNeighbour()) return;
    this.enterLeaf();
    P.openLeaf(sourceSegment, shard, tree.neighbour);
    const bytes = segment.bytesWith(sourceSegment.count, sourceSegment.elementBytes, true);
    if (bytes > MERGED_BYTES_MAX) return;
    const leaf = tree.allocateLeaf((bytes + 3) >>> 2, (bytes + 3) >>> 2);
    if (leaf === 0) return;
    P.openLeaf(target, shard, leaf);
    target.copyFrom(segment, 0, segment.count, true);
    for (let index = 0; index < sourceSegment.count; index++) {
      const start = sourceSegment.startOf(index), end = start + sourceSegment.bytesOf(index);
      const isOutside = sourceSegment.isOutside(index), { u8, view } = sourceSegment;
      const at = target.insert(target.count, sourceSegment.numberOf(index), end - start, isOutside);
      writeElement(target, at, u8, view, start, end);
    }
    tree.replaceLeaf(leaf);
    tree.mergeNeighbour();
    this.enterLeaf();
    P.adoptOutside(shard, leaf);
  }

  /** Shrinks the list after removals, if possible. */
  protected shrink(): void {
    const { shard } = this, segment = this.segment, tree = this.tree;
    if (!this.isLarge) {
      const capacity = segment.end - segment.base;
      if (capacity <= SHRINK_BYTES_MIN || segment.count === 0) return;
      const used = segment.bytesWith(0, 0, segment.isNumbered);
      if (used * SHRINK_FACTOR > capacity) return;
      const record = entries.reallocateRecord(shard, this.ref, 0, used + (used >>> 1));
      if (record === 0) return;
      target.open(shard.home, valueStartOf(shard, record), valueBytesOf(shard, record));
      target.copyFrom(segment, 0, segment.count, segment.isNumbered);
      return this.replaceRecord(record);
    }
    const { count } = tree;
    if (count > TO_SMALL_ELEMENTS || count === 0 || !tree.seekEnd(false)) return;
    this.enterLeaf();
    const bytes = segment.bytesWith(0, 0, segment.isNumbered);
    if (segment.count !== count || segment.hasOutside || bytes > TO_SMALL_BYTES) return;
    const record = entries.reallocateRecord(shard, this.ref, 0, bytes + (bytes >>> 1));
    if (record === 0) return;
    target.open(shard.home, valueStartOf(shard, record), valueBytesOf(shard, record));
    target.copyFrom(segment, 0, count, segment.isNumbered);
    P.dropParts(shard, this.ref);
    this.replaceRecord(record);
  }
}

/**
 * Returns how many vacant slots to leave before the first element: enough to fill half the free
 * space with elements of `prependBytes`.
 */
function slotsBefore(freeBytes: number, prependBytes: number, isNumbered: boolean): number {
  return prependBytes < 0
    ? 0
    : 1 + Math.floor(freeBytes / 2 / (prependBytes + entryBytes(isNumbered)));
}
