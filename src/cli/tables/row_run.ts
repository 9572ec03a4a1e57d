// The rows of one range of hashes, in memory. A version is planned and built from consecutive runs.
import { grown } from "../../bytes/grown_array.ts";
import type { PageDirectory } from "../../table_format/page_directory.ts";
import type { RowLayout } from "../../table_format/row_layout.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";

export interface SortedRows {
  readonly words: WordBuffer;
  /** The first word of each row, and its place in the directory. */
  readonly starts: Int32Array;
  readonly places: Int32Array;
}

/** It is reused for each range. */
export class RowRun {
  words: WordBuffer = WordBuffer.of(0);
  /** The number of words in use. */
  end: number = 0;
  count: number = 0;
  /** The first word of each row, and its hash. */
  starts: Int32Array = new Int32Array(1024);
  hashes: Int32Array = new Int32Array(1024);

  constructor(readonly layout: RowLayout) {}

  clear(): void {
    this.count = 0;
    this.end = 0;
  }

  /** Returns the first of this many further words. It may replace `words`. */
  reserve(count: number): number {
    const start = this.end;
    this.end += count;
    this.words = this.words.withCapacity(4 * this.end, 4 * start);
    return start;
  }

  /** Copies whole words to the end, and returns the first. */
  append(bytes: Uint8Array): number {
    const start = this.reserve(bytes.length / 4);
    this.words.u8.set(bytes, 4 * start);
    return start;
  }

  /** Adds a row that `words` has. */
  push(start: number, hash: number): void {
    if (this.count === this.starts.length) {
      this.starts = grown(this.starts);
      this.hashes = grown(this.hashes);
    }
    this.starts[this.count] = start;
    this.hashes[this.count] = hash;
    this.count++;
  }

  get rowBytes(): number {
    const { words: { i32 }, starts, count, layout: { rowWords } } = this;
    let words = 0;
    for (let row = 0; row < count; row++) words += rowWords || i32[starts[row]];
    return 4 * words;
  }

  /** Returns the rows in the order of their places, and otherwise in their own. */
  sorted(directory: PageDirectory): SortedRows {
    const { words, starts, hashes, count } = this;
    const places = new Int32Array(count);
    directory.place(hashes, count, places);
    let lowest = 2 ** 30;
    let highest = 0;
    for (let row = 0; row < count; row++) {
      lowest = Math.min(lowest, places[row]);
      highest = Math.max(highest, places[row]);
    }
    const firsts = new Int32Array(Math.max(0, highest - lowest + 2));
    for (let row = 0; row < count; row++) firsts[places[row] - lowest + 1]++;
    for (let i = 1; i < firsts.length; i++) firsts[i] += firsts[i - 1];
    const sorted = { words, starts: new Int32Array(count), places: new Int32Array(count) };
    for (let row = 0; row < count; row++) {
      const to = firsts[places[row] - lowest]++;
      sorted.starts[to] = starts[row];
      sorted.places[to] = places[row];
    }
    return sorted;
  }
}
