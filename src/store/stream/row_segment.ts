// Rows of a stream in their order: a leaf of its tree, looked up and changed word by word; it knows no tree.
//
//   word 0       rows
//   word 1       where the contents begin that were added last: there is room before them
//   word 2       words of contents that are in use; the others were left by rows that have gone
//   words 3..6   what the rows have in common: space, high words of both numbers of their IDs, piece
//   then         of each row: low words of both numbers | place (16), bytes (16) of its content
//   room
//   contents, from the end on, each a multiple of a word
// So a row takes 12 bytes beside its content. Rows that have less in common are in other leaves.
// Readers without lock see torn words: counts and places are cut to what a leaf may have.
import type { RowKey } from "./row_key.ts";

const ROWS = 0;
const LOW = 1;
const USED = 2;
const SPACE = 3;
const MS_HIGH = 4;
const SEQ_HIGH = 5;
const PIECE = 6;
const HEAD_WORDS = 7;
const SLOT_WORDS = 3;
const PLACE_SHIFT = 16;
const PLACE_MASK = 0xfff;
const BYTES_MASK = 0x3fff;

/** Words of a leaf with so many rows, whose contents take `contentWords`. */
export function segmentWords(rows: number, contentWords: number): number {
  return HEAD_WORDS + rows * SLOT_WORDS + contentWords;
}

export class RowSegment {
  count = 0;
  i32!: Int32Array;
  base = 0;
  words = 0;

  /** Opens the leaf whose first word is `base`, `words` long. */
  open(i32: Int32Array, base: number, words: number): void {
    this.i32 = i32;
    this.base = base;
    this.words = words;
    const count = i32[base + ROWS];
    this.count = count >= 0 && HEAD_WORDS + count * SLOT_WORDS <= words ? count : 0;
  }

  /** Makes it a leaf without rows, for such as this one. */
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

  /** Whether the row may be in a leaf with these. */
  takes(key: RowKey): boolean {
    const { i32, base } = this;
    return i32[base + SPACE] === (key.space | 0) && i32[base + MS_HIGH] === (key.msHigh | 0) &&
      i32[base + SEQ_HIGH] === (key.seqHigh | 0) && i32[base + PIECE] === (key.piece | 0);
  }

  /** Whether those of another leaf may be. */
  takesAllOf({ i32: from, base: other }: RowSegment): boolean {
    const { i32, base } = this;
    for (let word = SPACE; word <= PIECE; word++) {
      if (i32[base + word] !== from[other + word]) return false;
    }
    return true;
  }

  // ---- reading --------------------------------------------------------------------------------------

  #slot(index: number): number {
    return this.base + HEAD_WORDS + index * SLOT_WORDS;
  }

  /** Below 0: the row at `index` comes before `key`; 0: it is the one. */
  compare(index: number, key: RowKey): number {
    const { i32, base } = this, slot = this.#slot(index);
    return (i32[base + SPACE] >>> 0) - key.space || (i32[base + MS_HIGH] >>> 0) - key.msHigh ||
      (i32[slot] >>> 0) - key.msLow || (i32[base + SEQ_HIGH] >>> 0) - key.seqHigh ||
      (i32[slot + 1] >>> 0) - key.seqLow || (i32[base + PIECE] >>> 0) - key.piece;
  }

  /** How many rows come before `key`, or are it if `isWithin`. */
  rowsTo(key: RowKey, isWithin: boolean): number {
    let low = 0, high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1, order = this.compare(middle, key);
      if (order < 0 || (order === 0 && isWithin)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  readKey(index: number, into: RowKey): void {
    const { i32, base } = this, slot = this.#slot(index);
    into.space = i32[base + SPACE] >>> 0;
    into.piece = i32[base + PIECE] >>> 0;
    into.set(
      i32[base + MS_HIGH] >>> 0,
      i32[slot] >>> 0,
      i32[base + SEQ_HIGH] >>> 0,
      i32[slot + 1] >>> 0,
    );
  }

  /** First word of a row's content. */
  contentWord(index: number): number {
    return this.base + (this.i32[this.#slot(index) + 2] >>> PLACE_SHIFT & PLACE_MASK);
  }

  contentBytes(index: number): number {
    return this.i32[this.#slot(index) + 2] & BYTES_MASK;
  }

  // ---- room -----------------------------------------------------------------------------------------

  /** Words that the leaf needs for its rows and one more with so many words of content. */
  wordsWith(contentWords: number): number {
    return segmentWords(this.count + 1, this.i32[this.base + USED] + contentWords);
  }

  /** Words that it needs for what it has. */
  get usedWords(): number {
    return segmentWords(this.count, this.i32[this.base + USED]);
  }

  /** Whether `insert()` finds room as it is. */
  hasRoom(contentWords: number): boolean {
    const end = HEAD_WORDS + (this.count + 1) * SLOT_WORDS;
    return end + contentWords <= this.i32[this.base + LOW];
  }

  // ---- changing -------------------------------------------------------------------------------------

  /** Makes a row at `index`, for which there is room; its content is at `contentWord()`, for the caller to fill. */
  insert(index: number, key: RowKey, bytes: number): void {
    assertRowBytes(bytes);
    const { i32 } = this, slot = this.#slot(index);
    if (index < this.count) i32.copyWithin(slot + SLOT_WORDS, slot, this.#slot(this.count));
    i32[slot] = key.msLow;
    i32[slot + 1] = key.seqLow;
    i32[slot + 2] = this.#takeContent((bytes + 3) >>> 2) << PLACE_SHIFT | bytes;
    i32[this.base + ROWS] = ++this.count;
  }

  /** Gives a row room for other content, as many bytes as there is room for; false: there is too little. */
  replace(index: number, bytes: number): boolean {
    assertRowBytes(bytes);
    const { i32, base } = this, slot = this.#slot(index), words = (bytes + 3) >>> 2;
    const oldWords = (this.contentBytes(index) + 3) >>> 2;
    let place = i32[slot + 2] >>> PLACE_SHIFT;
    if (words > oldWords) {
      if (HEAD_WORDS + this.count * SLOT_WORDS + words > i32[base + LOW]) return false;
      place = this.#takeContent(words);
      i32[base + USED] -= oldWords;
    } else i32[base + USED] += words - oldWords;
    i32[slot + 2] = place << PLACE_SHIFT | bytes;
    return true;
  }

  #takeContent(words: number): number {
    this.i32[this.base + USED] += words;
    return this.i32[this.base + LOW] -= words;
  }

  /** Removes rows `[from, end)`. */
  remove(from: number, end: number): void {
    const { i32, base } = this;
    for (let i = from; i < end; i++) i32[base + USED] -= (this.contentBytes(i) + 3) >>> 2;
    i32.copyWithin(this.#slot(from), this.#slot(end), this.#slot(this.count));
    i32[base + ROWS] = this.count -= end - from;
    if (this.count === 0) i32[base + LOW] = this.words;
  }

  /** Takes the place of what it had: rows `[from, end)` of another leaf, with their contents one behind the other. */
  take(of: RowSegment, from: number, end: number): void {
    const { i32, base } = of;
    this.#clear(i32[base + SPACE], i32[base + MS_HIGH], i32[base + SEQ_HIGH], i32[base + PIECE]);
    const used = i32[base + USED];
    if (end - from === of.count && used === of.words - i32[base + LOW]) this.#takeAll(of, used);
    else this.append(of, from, end);
  }

  /** All rows of a leaf, between whose contents nothing is free: in two pieces, as where a leaf grows. */
  #takeAll(of: RowSegment, used: number): void {
    const { i32, base } = this, first = this.#slot(0), low = this.words - used;
    const end = first + of.count * SLOT_WORDS, moved = (this.words - of.words) << PLACE_SHIFT;
    const last = of.base + of.words;
    i32.set(of.i32.subarray(of.#slot(0), of.#slot(of.count)), first);
    i32.set(of.i32.subarray(last - used, last), base + low);
    for (let word = first + 2; word < end; word += SLOT_WORDS) i32[word] += moved;
    i32[base + LOW] = low;
    i32[base + USED] = used;
    i32[base + ROWS] = this.count = of.count;
  }

  /** Adds rows `[from, end)` of another leaf behind its own. */
  append(of: RowSegment, from: number, end: number): void {
    const { i32 } = this;
    for (let i = from; i < end; i++) {
      const slot = this.#slot(this.count++), other = of.#slot(i), bytes = of.contentBytes(i);
      const words = (bytes + 3) >>> 2, place = this.#takeContent(words), at = of.contentWord(i);
      i32[slot] = of.i32[other];
      i32[slot + 1] = of.i32[other + 1];
      i32[slot + 2] = place << PLACE_SHIFT | bytes;
      for (let word = 0; word < words; word++) i32[this.base + place + word] = of.i32[at + word];
    }
    i32[this.base + ROWS] = this.count;
  }
}

/** A longer content would overflow its length field, and be written past its place. */
function assertRowBytes(bytes: number): void {
  if (bytes > BYTES_MASK) {
    throw new RangeError(`Cannot store a stream row: ${bytes} bytes, at most ${BYTES_MASK}`);
  }
}
