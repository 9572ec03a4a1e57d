// A list as its thread reads it: an element is found by its place or by its number; it changes nothing.
//
// A small list is one segment in its record. A large one is a tree of such segments. One object for all lists of a thread, one
// after the other.
// Each element has a number that never changes while it is in the list, and that is above those before it. So the log can say
// "number 5 is x" and "nothing is left from 3 to 4", which may be applied twice or onto a newer state. A push takes the next
// whole number; an element that comes between two others takes a number between theirs.
// The tree has a number for each leaf that is at most that of the leaf's first element, and above those before it. For the first
// leaf any will do, so pushes and pops leave it as it is.
// Reading needs no lock, but for long walks: what is torn is cut to what lies in the view, and the caller confirms the shard's
// sequence.
import { isBlockLength, type OutsideValue, valueOf } from "../memory/outside_value.ts";
import * as L from "../layout.ts";
import { pinBlock, pinForLog, type PinnedBlock } from "../memory/block.ts";
import { AFTER, OrderedTree } from "../ordered/tree.ts";
import { hasParts, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as P from "./list_parts.ts";
import { ListSegment } from "./segment.ts";

export class ListReader {
  shard!: Shard;
  /** The record. */
  ref = 0;
  /** The entry of the index that refers to it, 0 while none does. */
  slot = 0;
  /** The element that `seek()` and its like came to: its bytes are at `start` of the shard, or outside. */
  start = 0;
  bytes = 0;
  isOutside = false;

  /** Whether it is a tree. */
  isLarge = false;
  protected readonly tree = new OrderedTree(0);
  /** The segment that it is at, and the element's place in it. */
  protected readonly segment = new ListSegment();
  protected index = 0;
  protected ownerHash = 0;

  /** Opens the list of a record. */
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
    this.segment.open(shard, start, Math.min(bytes, L.INLINE_VALUE_BYTES_MAX));
  }

  /** Opens it for changes: `slot` refers to it, and its key has that hash. */
  openForChange(shard: Shard, ref: number, slot: number, ownerHash: number): void {
    this.slot = slot;
    this.ownerHash = ownerHash;
    this.open(shard, ref);
  }

  /** Elements. */
  get count(): number {
    return this.isLarge ? this.tree.count : this.segment.count;
  }

  /** What all elements take at most, with `overhead` bytes more for each. */
  bytesBound(overhead: number): number {
    const bytes = this.isLarge ? P.partBytes(this.shard, this.ref) : this.segment.elementBytes;
    return bytes + this.count * overhead;
  }

  /** Goes to the element at a place below `count`. */
  seek(index: number): void {
    if (this.isLarge) {
      index = this.tree.seekIndex(index);
      this.enterLeaf();
    }
    // Without lock, what says how many there are may be torn.
    this.see(Math.min(index, Math.max(0, this.segment.count - 1)));
  }

  /** Goes to the first element, or the last one, of a list that has any. */
  seekEnd(isFirst: boolean): void {
    if (this.isLarge) {
      this.tree.seekEnd(!isFirst);
      this.enterLeaf();
    }
    this.see(isFirst ? 0 : this.segment.count - 1);
  }

  protected enterLeaf(): void {
    P.openLeaf(this.segment, this.shard, this.tree.leaf);
  }

  protected see(index: number): void {
    const segment = this.segment;
    this.index = index;
    this.start = segment.startOf(index);
    this.bytes = segment.bytesOf(index);
    this.isOutside = segment.isOutside(index);
  }

  /** Goes on to the next element; false, and it stays: this is the last one. */
  next(): boolean {
    let index = this.index + 1;
    if (index >= this.segment.count) {
      if (!this.isLarge || !this.tree.next()) return false;
      this.enterLeaf();
      index = 0;
    }
    this.see(index);
    return true;
  }

  /** Goes back to the element before; false, and it stays: this is the first one. */
  previous(): boolean {
    let index = this.index - 1;
    if (index < 0) {
      if (!this.isLarge || !this.tree.previous()) return false;
      this.enterLeaf();
      index = this.segment.count - 1;
    }
    this.see(index);
    return true;
  }

  /** Goes to the first element that has at least this number; false if there is none. */
  seekNumber(number: number): boolean {
    if (this.isLarge) {
      if (!this.tree.seek(number, AFTER)) return false;
      this.enterLeaf();
    }
    const index = this.segment.indexOf(number);
    if (index < this.segment.count) {
      this.see(index);
      return true;
    }
    this.index = index - 1;
    return this.isLarge && this.next();
  }

  /** Number of the element that it is at. */
  get number(): number {
    return this.segment.numberOf(this.index);
  }

  /** The number of an element that comes before the one that it is at, or behind it; NaN: `renumber()` has to make one. */
  numberBeside(isBehind: boolean): number {
    const index = this.index, { number } = this;
    const hasOther = isBehind ? this.next() : this.previous();
    if (!hasOther) return isBehind ? number + 1 : number - 1;
    const between = (number + this.number) / 2,
      isOne = between !== number && between !== this.number;
    if (isBehind) this.previous();
    else this.next();
    this.index = index;
    return isOne ? between : NaN;
  }

  /** Place of the element that it is at. */
  protected get place(): number {
    return this.isLarge ? this.tree.before + this.index : this.index;
  }

  /** Length of the element, wherever its bytes are. */
  get lengthBytes(): number {
    return this.isOutside ? P.lengthAt(this.segment, this.index) : this.bytes;
  }

  /** Whether its bytes are in a block, which is pinned to be read. */
  get isBlock(): boolean {
    return this.isOutside && isBlockLength(this.lengthBytes);
  }

  /** The bytes of an element that is stored outside; without lock they may be torn, and a block is not to be read. */
  get outsideValue(): OutsideValue {
    return valueOf(this.shard, this.lengthBytes, P.referenceAt(this.segment, this.index));
  }

  /** Pins the element's block; under a lock. */
  pinElement(): PinnedBlock {
    return pinBlock(this.shard, this.#blockPage, this.lengthBytes);
  }

  /** The same for the log; gives the first page. */
  pinForLog(): number {
    pinForLog(this.shard, this.#blockPage);
    return this.#blockPage;
  }

  get #blockPage(): number {
    return P.referenceAt(this.segment, this.index) - 1;
  }
}
