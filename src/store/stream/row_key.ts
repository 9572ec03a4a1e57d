// The key of a row in a stream's tree, and the stored form of stream IDs.
import { StreamId } from "../../bytes/stream_id.ts";

const WORD_RANGE = 2 ** 32;
/** The time in an ID that was generated before the year 2109 is below this. */
const CLOCK_MS_END = 2 ** 42;

/** Rows are ordered by space, then ID, then piece. */
export class RowKey extends StreamId {
  /** The kind of row, such as entries or groups. Below 2^32. */
  space = 0;
  /**
   * Content too long for one row is split into pieces, numbered from 0. Most content has only one
   * piece.
   */
  piece = 0;

  /** Sets this key to the first piece of `id` in a space. */
  at(space: number, id: StreamId): this {
    this.space = space;
    this.piece = 0;
    this.copy(id);
    return this;
  }

  cloneRow(): RowKey {
    const clone = new RowKey().at(this.space, this);
    clone.piece = this.piece;
    return clone;
  }

  compareRow(other: RowKey): number {
    return this.space - other.space || this.compare(other) || this.piece - other.piece;
  }

  /**
   * The float64 by which the tree sorts this row: the space, plus a fraction for the time. It never
   * decreases in row order. Equal values make a search slower, so times from the clock get half of
   * the fraction's range, which keeps them distinct in the first 1,024 spaces.
   */
  get order(): number {
    const ms = this.msHigh * WORD_RANGE + this.msLow;
    if (this.space === 0) return ms / 2 ** 64;
    return this.space + (ms < CLOCK_MS_END ? ms / CLOCK_MS_END : 1 + ms / 2 ** 64) / 2;
  }
}

/** Reads an ID from four words of a record or row. */
export function readId(into: StreamId, i32: Int32Array, word: number): StreamId {
  return into.set(i32[word], i32[word + 1], i32[word + 2], i32[word + 3]);
}

export function writeId(id: StreamId, i32: Int32Array, word: number): void {
  i32[word] = id.msHigh;
  i32[word + 1] = id.msLow;
  i32[word + 2] = id.seqHigh;
  i32[word + 3] = id.seqLow;
}
