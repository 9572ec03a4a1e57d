// The rows of one partition of a shuffle, in memory.
import { grown } from "../../bytes/grown_array.ts";
import type { PageDirectory } from "../../tables/page_directory.ts";
import type { RowLayout } from "../../tables/row_layout.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";
import { REPEATED, shown } from "../rows/key_errors.ts";
import type { SampledKey } from "./key_sample.ts";
import type { Shuffle } from "./shuffle.ts";

export interface SortedRows {
  readonly words: WordBuffer;
  /** The first word of each row, and its place in the directory. */
  readonly starts: Int32Array;
  readonly places: Int32Array;
}

/** It is reused for each partition. */
export class Partition {
  words: WordBuffer = WordBuffer.of(0);
  count = 0;
  /** The first word of each row, and its hash. */
  starts: Int32Array = new Int32Array(1024);
  hashes: Int32Array = new Int32Array(1024);
  #end = 0;

  constructor(readonly shuffle: Shuffle, readonly layout: RowLayout) {}

  /**
   * Throws if two rows have one key. It stops at the first, because a wrong key may fill a partition.
   * It also marks those of the `sampled` keys that a row has.
   */
  checkKeys(partition: number, sampled: readonly SampledKey[] = []): void {
    // Each slot has one more than a row's number.
    const slots = new Int32Array(
      2 ** Math.ceil(Math.log2(2 * this.shuffle.rowCountOf(partition) + 1)),
    );
    let row = 0;
    for (const _ of this.#load(partition)) {
      this.#insertKeys(slots, row);
      row = this.count;
    }
    for (const key of sampled) key.isFound = this.#hasKey(slots, key);
  }

  /** Returns the rows in the order of their places, and otherwise of the file. */
  sort(partition: number, directory: PageDirectory): SortedRows {
    for (const _ of this.#load(partition));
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

  #insertKeys(slots: Int32Array, first: number): void {
    const { starts, hashes, count } = this;
    const mask = slots.length - 1;
    for (let row = first; row < count; row++) {
      let at = hashes[row] & mask;
      for (; slots[at] !== 0; at = at + 1 & mask) {
        const other = slots[at] - 1;
        if (hashes[other] === hashes[row]) this.#checkPair(starts[other], starts[row]);
      }
      slots[at] = row + 1;
    }
  }

  #hasKey(slots: Int32Array, { words, hash }: SampledKey): boolean {
    const mask = slots.length - 1;
    for (let at = hash & mask; slots[at] !== 0; at = at + 1 & mask) {
      const start = this.starts[slots[at] - 1] + this.layout.headWords;
      if (words.every((word, i) => word === this.words.i32[start + i])) return true;
    }
    return false;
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
      if (this.count === this.starts.length) {
        this.starts = grown(this.starts);
        this.hashes = grown(this.hashes);
      }
      this.starts[this.count] = at;
      this.hashes[this.count] = i32[at - 1];
      this.count++;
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
