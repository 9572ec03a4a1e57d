// A cursor over a list's elements, which can be positioned by index or by element number.
//
// A small list is one segment in its record, and a large one is a tree of segments. A thread reuses
// one object for all lists.
//
// Each element has a number, and numbers ascend from head to tail. They change only when the whole
// list is renumbered. The WAL can therefore say "number 5 is x" or "numbers 3 to 4 are gone", which
// can be replayed twice, or onto a newer state. A push takes the next integer, and an insertion a
// number between those of its neighbours.
//
// A leaf's key in the tree is at most its first element's number, and above all numbers in earlier
// leaves. The first leaf's key does not matter, so pushes and pops need not update it.
//
// Only long iterations need the lock. Otherwise torn words are clamped to the view, and the caller
// validates the seqlock.
import { isBlockLength, type OutsideValue, valueOf } from "../memory/outside_value.ts";
import * as L from "../layout.ts";
import { assertKeyLocked } from "../lock_checks.ts";
import { AFTER, OrderedTree } from "../ordered/tree.ts";
import { hasParts, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as P from "./list_parts.ts";
import { ListSegment, type SegmentMemory } from "./segment.ts";
import { PinnedBlock } from "../memory/page_pins.ts";
import { numberBetween, planRenumbering, type Renumbering } from "./element_numbers.ts";

export class ListReader {
  shard!: Shard;
  /** The list's record. */
  ref = 0;
  /** The index slot that refers to the record, or 0 if the record is not linked. */
  slot = 0;
  /**
   * The current element's byte range in `memory`. If `isOutside`, that range holds its reference.
   */
  start = 0;
  bytes = 0;
  isOutside = false;

  /** Whether the list is a tree. */
  isLarge = false;
  protected readonly tree = new OrderedTree(0);
  /** The current segment, and the current element's index in it. */
  protected readonly segment = new ListSegment();
  protected index = 0;
  protected ownerHash = 0;

  open(shard: Shard, ref: number): void {
    this.shard = shard;
    this.ref = ref;
    this.openRecord();
  }

  protected openRecord(): void {
    const { shard, ref } = this, start = valueStartOf(shard, ref);
    this.isLarge = hasParts(shard, ref);
    this.index = -1;
    if (this.isLarge) {
      this.tree.open(shard, start >>> 2, this.ownerHash);
      return;
    }
    const bytes = valueBytesOf(shard, ref);
    this.segment.open(shard.home, start, Math.min(bytes, L.INLINE_VALUE_BYTES_MAX));
  }

  /** Opens a list for writing. `slot` is its index slot, and `ownerHash` its key's hash. */
  openForWrite(shard: Shard, ref: number, slot: number, ownerHash: number): void {
    assertKeyLocked(shard, ownerHash);
    this.slot = slot;
    this.ownerHash = ownerHash;
    this.open(shard, ref);
  }

  /** The memory that holds the current element. */
  get memory(): SegmentMemory {
    return this.segment;
  }

  /** The number of elements. */
  get count(): number {
    return this.isLarge ? this.tree.count : this.segment.count;
  }

  /** Returns an upper bound of the size of all elements, plus `overhead` bytes for each. */
  bytesBound(overhead: number): number {
    const bytes = this.isLarge ? P.partBytes(this.shard, this.ref) : this.segment.elementBytes;
    return bytes + this.count * overhead;
  }

  /** Moves to the element at `index`, which must be below `count`. */
  seek(index: number): void {
    if (this.isLarge) {
      index = this.tree.seekIndex(index);
      this.enterLeaf();
    }
    // Without a lock, the tree's counts may disagree with the leaf.
    this.loadElement(Math.min(index, Math.max(0, this.segment.count - 1)));
  }

  /** Moves to the first or last element of a nonempty list. */
  seekEnd(isFirst: boolean): void {
    if (this.isLarge) {
      this.tree.seekEnd(!isFirst);
      this.enterLeaf();
    }
    this.loadElement(isFirst ? 0 : this.segment.count - 1);
  }

  protected enterLeaf(): void {
    P.openLeaf(this.segment, this.shard, this.tree.leaf);
  }

  protected loadElement(index: number): void {
    const segment = this.segment;
    this.index = index;
    this.start = segment.startOf(index);
    this.bytes = segment.bytesOf(index);
    this.isOutside = segment.isOutside(index);
  }

  /** Moves to the next element. Returns false, without moving, at the last one. */
  next(): boolean {
    let index = this.index + 1;
    if (index >= this.segment.count) {
      if (!this.isLarge || !this.tree.next()) return false;
      this.enterLeaf();
      index = 0;
    }
    this.loadElement(index);
    return true;
  }

  /** Moves to the previous element. Returns false, without moving, at the first one. */
  previous(): boolean {
    let index = this.index - 1;
    if (index < 0) {
      if (!this.isLarge || !this.tree.previous()) return false;
      this.enterLeaf();
      index = this.segment.count - 1;
    }
    this.loadElement(index);
    return true;
  }

  /**
   * Moves to the first element whose number is at least `number`. Returns false if there is none.
   */
  seekNumber(number: number): boolean {
    if (this.isLarge) {
      if (!this.tree.seek(number, AFTER)) return false;
      this.enterLeaf();
    }
    const index = this.segment.indexOf(number);
    if (index < this.segment.count) {
      this.loadElement(index);
      return true;
    }
    this.index = index - 1;
    return this.isLarge && this.next();
  }

  /** The current element's number. */
  get number(): number {
    return this.segment.numberOf(this.index);
  }

  /**
   * Returns the number for a new element before or after the current one. Returns NaN if no number
   * is left between the two neighbours, so that `renumber()` is needed.
   */
  adjacentNumber(isAfter: boolean): number {
    const index = this.index, { number } = this;
    const hasOther = isAfter ? this.next() : this.previous();
    if (!hasOther) return isAfter ? number + 1 : number - 1;
    const between = numberBetween(number, this.number);
    if (isAfter) this.previous();
    else this.next();
    this.index = index;
    return between;
  }

  /** Plans the new numbers that allow an insertion before the element at `index`. Moves the cursor. */
  planRenumbering(index: number): Renumbering {
    return planRenumbering(this.count, index, (at) => {
      this.seek(at);
      return this.number;
    });
  }

  /** The current element's index in the list. */
  protected get rank(): number {
    return this.isLarge ? this.tree.before + this.index : this.index;
  }

  /** The current element's length, wherever it is stored. */
  get lengthBytes(): number {
    return this.isOutside ? P.lengthAt(this.segment, this.index) : this.bytes;
  }

  /** Whether the current element is a block, which must be pinned to be read. */
  get isBlock(): boolean {
    return this.isOutside && isBlockLength(this.lengthBytes);
  }

  /** The current outside element. Without a lock it may be torn, and a block must not be read. */
  get outsideValue(): OutsideValue {
    return valueOf(this.shard, this.lengthBytes, P.referenceAt(this.segment, this.index));
  }

  /** Pins the current element's block. Requires the read or write lock. */
  pinElement(): PinnedBlock {
    return new PinnedBlock(this.shard, this.blockPage, 0, this.lengthBytes);
  }

  /** The first page of the current element's block. */
  get blockPage(): number {
    return P.referenceAt(this.segment, this.index) - 1;
  }
}
