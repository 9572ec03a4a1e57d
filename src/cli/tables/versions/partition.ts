// The rows of one partition of a shuffle, in memory.
import { grown } from "../../../bytes/grown_array.ts";
import type { PageDirectory } from "../../../tables/page_directory.ts";
import type { RowLayout } from "../../../tables/row_layout.ts";
import { WordBuffer } from "../../../tables/word_buffer.ts";
import { REPEATED, shown } from "../key_check.ts";
import type { Shuffle } from "./shuffle.ts";

/** It is reused for each partition. */
export class Partition {
  words: WordBuffer = WordBuffer.of(0);
  count = 0;
  /** The first word of each row, which follows its hash. */
  starts: Int32Array = new Int32Array(1024);
  #end = 0;

  constructor(readonly shuffle: Shuffle, readonly layout: RowLayout) {}

  /** Throws if two rows have one key. It stops at the first, because a wrong key may fill a partition. */
  checkKeys(partition: number): void {
    const slots = new Int32Array(
      2 ** Math.ceil(Math.log2(2 * this.shuffle.rowCountOf(partition) + 1)),
    );
    const mask = slots.length - 1;
    let row = 0;
    for (const _ of this.#load(partition)) {
      const { words: { i32 }, starts } = this;
      for (; row < this.count; row++) {
        const start = starts[row];
        let at = i32[start - 1] & mask;
        for (; slots[at] !== 0; at = at + 1 & mask) {
          if (i32[slots[at] - 1] === i32[start - 1]) this.#checkPair(slots[at], start);
        }
        slots[at] = start;
      }
    }
  }

  /**
   * Returns the first words of the rows in the order of their bins, and otherwise of the file. Each row's
   * place then replaces its hash.
   */
  sort(partition: number, directory: PageDirectory): Int32Array {
    for (const _ of this.#load(partition));
    const { words: { i32 }, starts, count } = this;
    const hashes = new Int32Array(count);
    for (let row = 0; row < count; row++) hashes[row] = i32[starts[row] - 1];
    const bins = new Int32Array(count);
    directory.place(hashes, count, bins);
    let lowest = 2 ** 30;
    let highest = 0;
    for (let row = 0; row < count; row++) {
      i32[starts[row] - 1] = bins[row];
      lowest = Math.min(lowest, bins[row]);
      highest = Math.max(highest, bins[row]);
    }
    const places = new Int32Array(Math.max(0, highest - lowest + 2));
    for (let row = 0; row < count; row++) places[bins[row] - lowest + 1]++;
    for (let bin = 1; bin < places.length; bin++) places[bin] += places[bin - 1];
    const sorted = new Int32Array(count);
    for (let row = 0; row < count; row++) sorted[places[bins[row] - lowest]++] = starts[row];
    return sorted;
  }

  *#load(partition: number): Generator<null> {
    this.count = 0;
    this.#end = 0;
    for (const chunk of this.shuffle.chunksOf(partition)) {
      this.#append(chunk);
      yield null;
    }
  }

  #append(chunk: Uint8Array): void {
    const { rowWords } = this.layout;
    this.words = this.words.withCapacity(4 * this.#end + chunk.length, 4 * this.#end);
    const { u8, i32 } = this.words;
    u8.set(chunk, 4 * this.#end);
    const end = this.#end + chunk.length / 4;
    for (let at = this.#end + 1; at < end; at += (rowWords || i32[at]) + 1) {
      if (this.count === this.starts.length) this.starts = grown(this.starts);
      this.starts[this.count++] = at;
    }
    this.#end = end;
  }

  #checkPair(first: number, second: number): void {
    const { layout, words } = this;
    const { i32 } = words;
    const head = layout.headWords;
    const keyWords = layout.keyWordsAt(words, first + head);
    for (let i = head; i < head + keyWords; i++) if (i32[first + i] !== i32[second + i]) return;
    throw new Error(`the key ${shown(layout.keyText(words, first + head))} ${REPEATED}`);
  }
}
