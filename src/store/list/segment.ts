// The list segment: a run of elements that is a whole small list, or one leaf of a large list.
//
//   byte 0       number of slots in use (16 bits)
//   byte 2       number of vacated slots before them (16 bits)
//   byte 4       flags: BACKWARDS, NUMBERED, OUTSIDE
//   byte 8       the element number of slot 0 (float64)
//   elements     their bytes, packed in slot order
//   free space
//   slot table   growing downwards from the end: each element's offset (16 bits, with OUTSIDE_BIT),
//                and then the end offset of the last one
//
// An element thus has 2 bytes of overhead. A push always goes after the last slot, so a segment
// that was started at the list's head is BACKWARDS. A pop at the other end only marks slots as
// vacated.
//
// The WAL and snapshots identify elements by ascending numbers (see `list_reader.ts`). These are
// usually consecutive. If not, the segment is NUMBERED, and each offset is followed by a float64
// number. Lock-free readers may see torn bytes, so `open()` checks the counts against the segment's
// size, and offsets stay within the arena's slack.

/** Two views of the same memory. */
export interface SegmentMemory {
  readonly u8: Uint8Array;
  readonly view: DataView;
}

/** A cursor over numbered elements, whose bytes are `[nameStart, nameEnd)` of some buffer. */
export interface ElementSource {
  readonly number: number;
  readonly nameStart: number;
  readonly nameEnd: number;
  /** Returns false at the end. */
  next(): boolean;
}

export const HEADER_BYTES = 16;
const FIRST_SLOT_AT = 2;
const FLAGS_AT = 4;
const BASE_NUMBER_AT = 8;
const BACKWARDS = 1;
const NUMBERED = 2;
const OUTSIDE = 4;
const OFFSET_MASK = 0x3fff;
const OUTSIDE_BIT = 0x8000;
const PLAIN_ENTRY_BYTES = 2;
const NUMBERED_ENTRY_BYTES = 10;
/** Up to this length, copying by words is faster than `set()`. */
const WORD_COPY_BYTES_MAX = 96;

export function entryBytes(isNumbered: boolean): number {
  return isNumbered ? NUMBERED_ENTRY_BYTES : PLAIN_ENTRY_BYTES;
}

export class ListSegment {
  /** The number of elements. */
  count = 0;
  u8!: Uint8Array;
  view!: DataView;
  /** The segment's byte range, `[base, end)`. */
  base = 0;
  end = 0;
  #first = 0;
  #flags = 0;
  #entrySize = PLAIN_ENTRY_BYTES;

  /** Opens the segment of `bytes` bytes at offset `base`. */
  open({ u8, view }: SegmentMemory, base: number, bytes: number): void {
    this.u8 = u8;
    this.view = view;
    this.base = base;
    this.end = base + bytes;
    const flags = this.#flags = view.getInt32(base + FLAGS_AT, true);
    const step = this.#entrySize = (flags & NUMBERED) === 0
      ? PLAIN_ENTRY_BYTES
      : NUMBERED_ENTRY_BYTES;
    const first = view.getUint16(base + FIRST_SLOT_AT, true), count = view.getUint16(base, true);
    const isValid = (first + count + 1) * step <= bytes - HEADER_BYTES;
    this.#first = isValid ? first : 0;
    this.count = isValid ? count : 0;
  }

  /** Empties the segment. `isFirst` lays it out for pushes at the list's head. */
  clear(isFirst: boolean): void {
    const { view, base } = this;
    this.count = this.#first = 0;
    this.#flags = isFirst ? BACKWARDS : 0;
    this.#entrySize = PLAIN_ENTRY_BYTES;
    this.#storeCounts();
    view.setInt32(base + FLAGS_AT, this.#flags, true);
    view.setUint16(this.#entry(0), 0, true);
  }

  #storeCounts(): void {
    this.view.setUint16(this.base, this.count, true);
    this.view.setUint16(this.base + FIRST_SLOT_AT, this.#first, true);
  }

  #setFlags(flags: number): void {
    this.#flags = flags;
    this.view.setInt32(this.base + FLAGS_AT, flags, true);
  }

  // ---- reading ----------------------------------------------------------------------------------

  get isBackwards(): boolean {
    return (this.#flags & BACKWARDS) !== 0;
  }

  get isNumbered(): boolean {
    return (this.#flags & NUMBERED) !== 0;
  }

  /** Whether any element may be stored outside. */
  get hasOutside(): boolean {
    return (this.#flags & OUTSIDE) !== 0;
  }

  #entry(slot: number): number {
    return this.end - (slot + 1) * this.#entrySize;
  }

  /** Returns the offset of a slot's element from the end of the header. */
  #offsetOf(slot: number): number {
    return this.view.getUint16(this.#entry(slot), true) & OFFSET_MASK;
  }

  #slotOf(index: number): number {
    return this.isBackwards ? this.#first + this.count - 1 - index : this.#first + index;
  }

  /** Returns the byte offset of the element at `index`. */
  startOf(index: number): number {
    return this.base + HEADER_BYTES + this.#offsetOf(this.#slotOf(index));
  }

  /** Returns the bytes that the element at `index` takes in the segment. */
  bytesOf(index: number): number {
    const slot = this.#slotOf(index);
    return (this.#offsetOf(slot + 1) - this.#offsetOf(slot)) & OFFSET_MASK;
  }

  isOutside(index: number): boolean {
    if (!this.hasOutside) return false;
    return (this.view.getUint16(this.#entry(this.#slotOf(index)), true) & OUTSIDE_BIT) !== 0;
  }

  numberOf(index: number): number {
    return this.#numberAt(this.#slotOf(index));
  }

  #numberAt(slot: number): number {
    if (this.isNumbered) return this.view.getFloat64(this.#entry(slot) + 2, true);
    const number = this.view.getFloat64(this.base + BASE_NUMBER_AT, true);
    return this.isBackwards ? number - slot : number + slot;
  }

  /** Returns the index of the first element whose number is at least `number`, or `count`. */
  indexOf(number: number): number {
    let low = 0, high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.numberOf(middle) < number) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  // ---- free space -------------------------------------------------------------------------------

  /** The size of all elements. */
  get elementBytes(): number {
    return this.bytesBetween(0, this.count);
  }

  /**
   * Returns the size that the segment needs for `more` additional elements, of `moreBytes` in all.
   */
  bytesWith(more: number, moreBytes: number, isNumbered: boolean): number {
    return HEADER_BYTES + this.elementBytes + moreBytes +
      (this.count + more + 1) * entryBytes(isNumbered);
  }

  /** Returns the size of the elements `[from, end)`. */
  bytesBetween(from: number, end: number): number {
    const slot = this.isBackwards ? this.#first + this.count - end : this.#first + from;
    return this.#offsetOf(slot + end - from) - this.#offsetOf(slot);
  }

  /** Returns whether inserting `number` at `index` extends either end with a consecutive number. */
  isConsecutive(index: number, number: number): boolean {
    if (this.count === 0) return true;
    if (index === 0) return number === this.numberOf(0) - 1;
    return index === this.count && number === this.numberOf(index - 1) + 1;
  }

  /**
   * Returns whether `insert()` has space for an element of `bytes` at `index`. It assumes that
   * `isConsecutive()` or `isNumbered` is true.
   */
  hasRoom(index: number, bytes: number): boolean {
    return this.hasSpaceAtEnd(1, bytes) ||
      this.#isBeforeFirstSlot(index) && this.#first > 0 && this.#offsetOf(this.#first) >= bytes;
  }

  /** Returns whether `elements` elements, of `bytes` in all, fit after the last slot. */
  hasSpaceAtEnd(elements: number, bytes: number): boolean {
    const last = this.#first + this.count;
    const free = this.#entry(last) - (this.base + HEADER_BYTES + this.#offsetOf(last));
    return free >= bytes + elements * this.#entrySize;
  }

  /** Returns whether an element inserted at `index` would come before the first slot. */
  #isBeforeFirstSlot(index: number): boolean {
    return this.count > 0 && index === (this.isBackwards ? this.count : 0);
  }

  // ---- writing ----------------------------------------------------------------------------------

  /** Returns whether `append()` can push an element of this size at that end of the list. */
  mayAppend(isFirst: boolean, bytes: number): boolean {
    return this.count > 0 && (this.#flags & (BACKWARDS | NUMBERED)) === (isFirst ? BACKWARDS : 0) &&
      this.hasSpaceAtEnd(1, bytes);
  }

  /** The fast path of `insert()`: adds an element after the last slot, with the next number. */
  append(bytes: number): number {
    const { view } = this, slot = this.#first + this.count, offset = this.#offsetOf(slot);
    view.setUint16(this.#entry(slot), offset, true);
    view.setUint16(this.#entry(slot + 1), offset + bytes, true);
    view.setUint16(this.base, ++this.count, true);
    return this.base + HEADER_BYTES + offset;
  }

  /**
   * Appends the current element and its successors, while they fit, have consecutive numbers and at
   * most `bytesMax`. The segment is neither BACKWARDS nor NUMBERED. Returns false if none is left.
   */
  appendRun(elements: ElementSource, bytes: Uint8Array, from: DataView, bytesMax: number): boolean {
    const { view } = this;
    const data = this.base + HEADER_BYTES;
    let { number } = elements;
    let entry = this.#entry(this.#first + this.count);
    let offset = this.#offsetOf(this.#first + this.count);
    let hasMore = true;
    if (this.count === 0) view.setFloat64(this.base + BASE_NUMBER_AT, number - this.#first, true);
    view.setUint16(entry, offset, true);
    for (; hasMore && elements.number === number; number++) {
      const length = elements.nameEnd - elements.nameStart;
      entry -= PLAIN_ENTRY_BYTES;
      if (length > bytesMax || data + offset + length > entry) break;
      writeElement(this, data + offset, bytes, from, elements.nameStart, elements.nameEnd);
      offset += length;
      view.setUint16(entry, offset, true);
      this.count++;
      hasMore = elements.next();
    }
    this.#storeCounts();
    return hasMore;
  }

  /**
   * Inserts an element at `index`, which must fit. Returns its byte offset, for the caller to fill.
   */
  insert(index: number, number: number, bytes: number, isOutside = false): number {
    const { view, count } = this, flag = isOutside ? OUTSIDE_BIT : 0;
    if (isOutside && !this.hasOutside) this.#setFlags(this.#flags | OUTSIDE);
    if (count === 0) {
      const slot = this.#first;
      view.setFloat64(
        this.base + BASE_NUMBER_AT,
        this.isBackwards ? number + slot : number - slot,
        true,
      );
    }
    let slot = this.isBackwards ? this.#first + count - index : this.#first + index, offset = 0;
    if (this.#isBeforeFirstSlot(index) && this.#first > 0 && this.#offsetOf(this.#first) >= bytes) {
      slot = --this.#first;
      offset = this.#offsetOf(slot + 1) - bytes;
    } else {
      offset = this.#offsetOf(slot);
      if (slot < this.#first + count) this.#openGap(slot, bytes);
      else view.setUint16(this.#entry(slot + 1), offset + bytes, true);
    }
    view.setUint16(this.#entry(slot), offset | flag, true);
    if (this.isNumbered) view.setFloat64(this.#entry(slot) + 2, number, true);
    this.count = count + 1;
    this.#storeCounts();
    return this.base + HEADER_BYTES + offset;
  }

  /** Opens a gap of one slot and `bytes` bytes at `slot`. */
  #openGap(slot: number, bytes: number): void {
    const { u8 } = this, last = this.#first + this.count, step = this.#entrySize;
    this.#moveElements(slot, bytes);
    u8.copyWithin(this.#entry(last + 1), this.#entry(last), this.#entry(slot) + step);
    this.#shiftOffsets(slot + 1, last + 1, bytes);
    // The elements moved by one slot, so adjust the base number to keep their numbers unchanged.
    const at = this.base + BASE_NUMBER_AT, change = this.isBackwards ? 1 : -1;
    this.view.setFloat64(at, this.view.getFloat64(at, true) + change, true);
  }

  /** Moves the bytes of the elements from `slot` on by `change`. */
  #moveElements(slot: number, change: number): void {
    const from = this.base + HEADER_BYTES, start = from + this.#offsetOf(slot);
    const end = from + this.#offsetOf(this.#first + this.count);
    if (start < end) this.u8.copyWithin(start + change, start, end);
  }

  /** Adds `change` to the offsets in slots `from` to `last`. */
  #shiftOffsets(from: number, last: number, change: number): void {
    const { view } = this, step = this.#entrySize;
    for (let slot = from, at = this.#entry(from); slot <= last; slot++, at -= step) {
      view.setUint16(at, view.getUint16(at, true) + change, true);
    }
  }

  /**
   * Resizes the element at `index`, which must fit. Returns its byte offset, for the caller to
   * fill.
   */
  replace(index: number, bytes: number, isOutside = false): number {
    const slot = this.#slotOf(index),
      last = this.#first + this.count,
      offset = this.#offsetOf(slot);
    const change = bytes - this.bytesOf(index);
    if (isOutside && !this.hasOutside) this.#setFlags(this.#flags | OUTSIDE);
    if (change !== 0) {
      this.#moveElements(slot + 1, change);
      this.#shiftOffsets(slot + 1, last, change);
    }
    this.view.setUint16(this.#entry(slot), offset | (isOutside ? OUTSIDE_BIT : 0), true);
    return this.base + HEADER_BYTES + offset;
  }

  /** Returns whether `replace()` has space to resize the element at `index` to `bytes`. */
  hasRoomFor(index: number, bytes: number): boolean {
    const last = this.#first + this.count, change = bytes - this.bytesOf(index);
    return this.#entry(last) - (this.base + HEADER_BYTES + this.#offsetOf(last)) >= change;
  }

  /**
   * Returns whether `remove()` would preserve the other elements' numbers. In the middle of a
   * segment, that requires NUMBERED.
   */
  mayRemove(index: number, count: number): boolean {
    return this.isNumbered || index === 0 || index + count === this.count;
  }

  /** Removes `count` elements from `index` on. `mayRemove()` must be true. */
  remove(index: number, count: number): void {
    const slot = this.isBackwards ? this.#first + this.count - index - count : this.#first + index;
    const last = this.#first + this.count;
    if (slot === this.#first) this.#first += count;
    else if (slot + count < last) {
      const { u8 } = this, bytes = this.#offsetOf(slot + count) - this.#offsetOf(slot);
      this.#moveElements(slot + count, -bytes);
      const from = this.#entry(last), to = from + count * this.#entrySize;
      u8.copyWithin(to, from, this.#entry(slot + count) + this.#entrySize);
      this.#shiftOffsets(slot, last - count, -bytes);
    }
    this.count -= count;
    // Reset an empty segment, so that its vacated slots can be used again.
    if (this.count === 0) this.clear(this.isBackwards);
    else this.#storeCounts();
  }

  /**
   * Initializes this segment with the elements `[from, end)` of another, in the same direction.
   * Leaves `slots` vacant slots before them, with `bytes` of space each.
   */
  copyFrom(
    source: ListSegment,
    from: number,
    end: number,
    isNumbered: boolean,
    slots = 0,
    bytes = 0,
  ): void {
    const { view } = this, count = end - from;
    this.count = count;
    this.#first = slots;
    this.#entrySize = entryBytes(isNumbered);
    this.#storeCounts();
    this.#setFlags((source.#flags & ~NUMBERED) | (isNumbered ? NUMBERED : 0));
    const firstSlot = source.isBackwards
      ? source.#first + source.count - end
      : source.#first + from;
    const start = source.#offsetOf(firstSlot), stop = source.#offsetOf(firstSlot + count);
    const change = slots * bytes - start, to = this.base + HEADER_BYTES;
    if (stop > start) {
      const all = source.base + HEADER_BYTES;
      this.u8.set(source.u8.subarray(all + start, all + stop), to + start + change);
    }
    for (let i = 0; i <= count; i++) {
      const at = this.#entry(slots + i),
        entry = source.view.getUint16(source.#entry(firstSlot + i), true);
      view.setUint16(at, entry + change, true);
      if (isNumbered && i < count) view.setFloat64(at + 2, source.#numberAt(firstSlot + i), true);
    }
    const number = count === 0 ? 0 : source.#numberAt(firstSlot);
    view.setFloat64(
      to - HEADER_BYTES + BASE_NUMBER_AT,
      this.isBackwards ? number + slots : number - slots,
      true,
    );
  }

  /** Returns whether the elements `[from, end)` have consecutive numbers. */
  isRun(from: number, end: number): boolean {
    if (!this.isNumbered || end - from < 2) return true;
    const first = this.numberOf(from), last = end - 1;
    if (this.numberOf(last) !== first + last - from) return false;
    for (let i = from + 1; i < last; i++) {
      if (this.numberOf(i) !== first + i - from) return false;
    }
    return true;
  }

  /** Sets an element's number. The segment must be numbered. */
  setNumber(index: number, number: number): void {
    this.view.setFloat64(this.#entry(this.#slotOf(index)) + 2, number, true);
  }
}

/** Copies `from[start..end)` to byte offset `to` of a segment's memory. */
export function writeElement(
  { u8, view }: SegmentMemory,
  to: number,
  bytes: Uint8Array,
  from: DataView,
  start: number,
  end: number,
): void {
  if (end - start > WORD_COPY_BYTES_MAX) return u8.set(bytes.subarray(start, end), to);
  for (; start + 4 <= end; start += 4, to += 4) view.setInt32(to, from.getInt32(start, true), true);
  for (; start < end; start++) u8[to++] = bytes[start];
}
