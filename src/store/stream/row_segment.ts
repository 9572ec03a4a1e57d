// The stream segment: a leaf of a stream's tree, with its rows in order.
//
//   word 0       number of rows
//   word 1       offset of the lowest content, where the free space ends
//   word 2       words of live content; the rest of the content area is dead
//   words 3..6   the rows' common prefix: space, high words of the ID's two numbers, piece
//   slots        one per row: low words of the ID's two numbers, content offset (16) | length (16)
//   free space
//   contents     padded to whole words, growing downwards from the end
//
// A row thus has 12 bytes of overhead. Rows with a different prefix go in another leaf. Lock-free
// readers may see torn words, so counts and offsets are clamped.
import { moveWords } from "../../bytes/shared_copy.ts";
import { compareWords } from "../../bytes/stream_id.ts";
import type { RowKey } from "./row_key.ts";

const ROWS = 0;
const LOW = 1;
const USED = 2;
const SPACE = 3;
const MS_HIGH = 4;
const SEQ_HIGH = 5;
const PIECE = 6;
const HEADER_WORDS = 7;
const SLOT_WORDS = 3;
const OFFSET_SHIFT = 16;
const OFFSET_MASK = 0xfff;
const BYTES_MASK = 0x3fff;

/** Returns the size of a leaf with this many rows, whose contents take `contentWords`. */
export function segmentWords(rows: number, contentWords: number): number {
  return HEADER_WORDS + rows * SLOT_WORDS + contentWords;
}

export class RowSegment {
  count = 0;
  i32!: Int32Array;
  base = 0;
  words = 0;

  /** Opens the leaf of `words` words at word index `base`. */
  open(i32: Int32Array, base: number, words: number): void {
    this.i32 = i32;
    this.base = base;
    this.words = words;
    const count = i32[base + ROWS];
    this.count = count >= 0 && HEADER_WORDS + count * SLOT_WORDS <= words ? count : 0;
  }

  /** Initializes an empty leaf with the prefix of `key`. */
  clear(key: RowKey): void {
    this.#clear(key.space, key.msHigh, key.seqHigh, key.piece);
  }

  #clear(space: number, msHigh: number, seqHigh: number, piece: number): void {
    const { i32, base } = this;
    i32[base + ROWS] = this.count = 0;
    i32[base + LOW] = this.words;
    i32[base + USED] = 0;
    i32[base + SPACE] = space;
    i32[base + MS_HIGH] = msHigh;
    i32[base + SEQ_HIGH] = seqHigh;
    i32[base + PIECE] = piece;
  }

  /** Returns whether `key` has this leaf's prefix. */
  hasPrefixOf(key: RowKey): boolean {
    const { i32, base } = this;
    return i32[base + SPACE] === (key.space | 0) && i32[base + MS_HIGH] === key.msHighBits &&
      i32[base + SEQ_HIGH] === key.seqHighBits && i32[base + PIECE] === (key.piece | 0);
  }

  /** Returns whether `key` has this leaf's prefix, and sorts after its last row. */
  isFollowedBy(key: RowKey): boolean {
    const { i32 } = this;
    const slot = this.#slot(this.count - 1);
    return this.hasPrefixOf(key) &&
      (compareWords(i32[slot], key.msLowBits) || compareWords(i32[slot + 1], key.seqLowBits)) < 0;
  }

  /** Returns whether another leaf has the same prefix. */
  hasSamePrefix({ i32: from, base: other }: RowSegment): boolean {
    const { i32, base } = this;
    for (let word = SPACE; word <= PIECE; word++) {
      if (i32[base + word] !== from[other + word]) return false;
    }
    return true;
  }

  // ---- reading ----------------------------------------------------------------------------------

  #slot(index: number): number {
    return this.base + HEADER_WORDS + index * SLOT_WORDS;
  }

  /** Compares the row at `index` with `key`. Negative if the row sorts first. */
  compare(index: number, key: RowKey): number {
    const { i32, base } = this, slot = this.#slot(index);
    return compareWords(i32[base + SPACE], key.space | 0) ||
      compareWords(i32[base + MS_HIGH], key.msHighBits) || this.#compareRest(slot, key);
  }

  /** Like `compare()`, if the space and the high word of the time are equal. */
  #compareRest(slot: number, key: RowKey): number {
    const { i32, base } = this;
    return compareWords(i32[slot], key.msLowBits) ||
      compareWords(i32[base + SEQ_HIGH], key.seqHighBits) ||
      compareWords(i32[slot + 1], key.seqLowBits) || compareWords(i32[base + PIECE], key.piece | 0);
  }

  /**
   * Returns the index of the row `key`, or else the complement (`~`) of the index at which it
   * belongs. The search starts at row `hint`, which need not exist, and at its neighbour.
   */
  search(key: RowKey, hint: number): number {
    const { i32, base } = this;
    const prefixOrder = compareWords(i32[base + SPACE], key.space | 0) ||
      compareWords(i32[base + MS_HIGH], key.msHighBits);
    let low = 0, high = this.count;
    if (prefixOrder !== 0) return prefixOrder < 0 ? ~high : ~0;
    for (let index = Math.min(hint, high - 1), isFirst = true; low < high; isFirst = false) {
      const order = this.#compareRest(this.#slot(index), key);
      if (order === 0) return index;
      if (order < 0) low = index + 1;
      else high = index;
      index = isFirst ? index - order : (low + high) >> 1;
    }
    return ~low;
  }

  /** Returns how many rows sort before `key`, or equal it if `isInclusive`. */
  countRowsTo(key: RowKey, isInclusive: boolean): number {
    const index = this.search(key, 0);
    return index < 0 ? ~index : isInclusive ? index + 1 : index;
  }

  readKey(index: number, into: RowKey): void {
    const { i32, base } = this, slot = this.#slot(index);
    into.space = i32[base + SPACE] >>> 0;
    into.piece = i32[base + PIECE] >>> 0;
    into.set(i32[base + MS_HIGH], i32[slot], i32[base + SEQ_HIGH], i32[slot + 1]);
  }

  /** Returns the word index of a row's content. */
  contentWord(index: number): number {
    return this.base + (this.i32[this.#slot(index) + 2] >>> OFFSET_SHIFT & OFFSET_MASK);
  }

  contentBytes(index: number): number {
    return this.i32[this.#slot(index) + 2] & BYTES_MASK;
  }

  // ---- free space -------------------------------------------------------------------------------

  /** Returns the size that the leaf needs for one more row with `contentWords` of content. */
  wordsWith(contentWords: number): number {
    return segmentWords(this.count + 1, this.i32[this.base + USED] + contentWords);
  }

  /** The leaf's size without its free and dead words. */
  get usedWords(): number {
    return segmentWords(this.count, this.i32[this.base + USED]);
  }

  /** Returns whether `insert()` has space without repacking. */
  hasRoom(contentWords: number): boolean {
    const end = HEADER_WORDS + (this.count + 1) * SLOT_WORDS;
    return end + contentWords <= this.i32[this.base + LOW];
  }

  // ---- writing ----------------------------------------------------------------------------------

  /** Inserts a row at `index`, which must fit. The caller writes its content at `contentWord()`. */
  insert(index: number, key: RowKey, bytes: number): void {
    assertRowBytes(bytes);
    const { i32 } = this, slot = this.#slot(index);
    if (index < this.count) moveWords(i32, slot + SLOT_WORDS, slot, this.#slot(this.count));
    i32[slot] = key.msLowBits;
    i32[slot + 1] = key.seqLowBits;
    i32[slot + 2] = this.#allocateContent((bytes + 3) >>> 2) << OFFSET_SHIFT | bytes;
    i32[this.base + ROWS] = ++this.count;
  }

  /** Resizes a row's content, for the caller to rewrite. Returns false if it does not fit. */
  replace(index: number, bytes: number): boolean {
    assertRowBytes(bytes);
    const { i32, base } = this, slot = this.#slot(index), words = (bytes + 3) >>> 2;
    const oldWords = (this.contentBytes(index) + 3) >>> 2;
    let offset = i32[slot + 2] >>> OFFSET_SHIFT;
    if (words > oldWords) {
      if (HEADER_WORDS + this.count * SLOT_WORDS + words > i32[base + LOW]) return false;
      offset = this.#allocateContent(words);
      i32[base + USED] -= oldWords;
    } else i32[base + USED] += words - oldWords;
    i32[slot + 2] = offset << OFFSET_SHIFT | bytes;
    return true;
  }

  #allocateContent(words: number): number {
    this.i32[this.base + USED] += words;
    return this.i32[this.base + LOW] -= words;
  }

  /** Removes rows `[from, end)`. */
  remove(from: number, end: number): void {
    const { i32, base } = this;
    for (let i = from; i < end; i++) i32[base + USED] -= (this.contentBytes(i) + 3) >>> 2;
    moveWords(i32, this.#slot(from), this.#slot(end), this.#slot(this.count));
    i32[base + ROWS] = this.count -= end - from;
    if (this.count === 0) i32[base + LOW] = this.words;
  }

  /** Initializes this leaf with the rows `[from, end)` of another, packing their contents. */
  copyFrom(source: RowSegment, from: number, end: number): void {
    const { i32, base } = source;
    this.#clear(i32[base + SPACE], i32[base + MS_HIGH], i32[base + SEQ_HIGH], i32[base + PIECE]);
    const used = i32[base + USED];
    const isPacked = used === source.words - i32[base + LOW];
    if (end - from === source.count && isPacked && i32 === this.i32) {
      this.#copyAll(source, used);
    } else this.append(source, from, end);
  }

  /**
   * Copies a whole leaf of the same bank that has no dead words, with one copy for its slots and
   * one for its contents. This is the usual case when a leaf grows.
   */
  #copyAll(source: RowSegment, used: number): void {
    const { i32, base } = this, first = this.#slot(0), low = this.words - used;
    const end = first + source.count * SLOT_WORDS,
      moved = (this.words - source.words) << OFFSET_SHIFT;
    const last = source.base + source.words;
    moveWords(i32, first, source.#slot(0), source.#slot(source.count));
    moveWords(i32, base + low, last - used, last);
    for (let word = first + 2; word < end; word += SLOT_WORDS) i32[word] += moved;
    i32[base + LOW] = low;
    i32[base + USED] = used;
    i32[base + ROWS] = this.count = source.count;
  }

  /** Appends the rows `[from, end)` of another leaf. */
  append(source: RowSegment, from: number, end: number): void {
    const { i32 } = this;
    for (let i = from; i < end; i++) {
      const slot = this.#slot(this.count++),
        other = source.#slot(i),
        bytes = source.contentBytes(i);
      const words = (bytes + 3) >>> 2,
        offset = this.#allocateContent(words),
        at = source.contentWord(i);
      i32[slot] = source.i32[other];
      i32[slot + 1] = source.i32[other + 1];
      i32[slot + 2] = offset << OFFSET_SHIFT | bytes;
      for (let word = 0; word < words; word++) {
        i32[this.base + offset + word] = source.i32[at + word];
      }
    }
    i32[this.base + ROWS] = this.count;
  }
}

/** Throws if the content would overflow its length field and overwrite other rows. */
function assertRowBytes(bytes: number): void {
  if (bytes > BYTES_MASK) {
    throw new RangeError(`Cannot store a stream row: ${bytes} bytes, at most ${BYTES_MASK}`);
  }
}
