// The rows of one partition of a shuffle, in memory, with an index of their keys.
import { ABSENT } from "../../table_format/page_format.ts";
import type { RowLayout } from "../../table_format/row_layout.ts";
import { shown } from "../rows/key_errors.ts";
import { RowRun } from "./row_run.ts";
import type { Shuffle } from "./shuffle.ts";

/** It is reused for each partition. */
export class Partition extends RowRun {
  /** The number of different keys in the index. */
  keyCount: number = 0;
  /** Each slot has one more than a row's number. */
  #slots: Int32Array = new Int32Array(1);

  constructor(readonly shuffle: Shuffle, layout: RowLayout) {
    super(layout);
  }

  load(partition: number): void {
    for (const _ of this.#loadChunks(partition));
  }

  /**
   * Loads a partition for `find()`. With `repeatedText`, two rows with one key are an error that ends
   * with that text. It stops at the first, because a wrong key may fill a partition.
   */
  index(partition: number, repeatedText: string | null): void {
    const slotBits = Math.ceil(Math.log2(2 * this.shuffle.rowCountOf(partition) + 1));
    this.#slots = new Int32Array(2 ** slotBits);
    this.keyCount = 0;
    for (const first of this.#loadChunks(partition)) this.#insertKeys(first, repeatedText);
  }

  /** Returns the number of the row with the key that starts at `keys[start]`, or ABSENT. */
  find(keys: Int32Array, start: number, hash: number): number {
    return this.#slots[this.#slotOf(keys, start, hash)] + ABSENT;
  }

  /** Returns the word at which a row has its key. */
  keyStartOf(row: number): number {
    return this.starts[row] + this.layout.headWords;
  }

  keyTextOf(row: number): string {
    return shown(this.layout.keyText(this.words, this.keyStartOf(row)));
  }

  #insertKeys(first: number, repeatedText: string | null): void {
    const { words: { i32 }, hashes, count } = this;
    const slots = this.#slots;
    for (let row = first; row < count; row++) {
      const slot = this.#slotOf(i32, this.keyStartOf(row), hashes[row]);
      if (slots[slot] === 0) {
        slots[slot] = row + 1;
        this.keyCount++;
      } else if (repeatedText !== null) {
        throw new Error(`the key ${this.keyTextOf(row)} ${repeatedText}`);
      }
    }
  }

  /** Returns the key's slot, or the empty one that it would take. */
  #slotOf(keys: Int32Array, start: number, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = hash & mask;
    for (; slots[slot] !== 0; slot = slot + 1 & mask) {
      const row = slots[slot] - 1;
      if (this.hashes[row] === hash && this.#hasKey(row, keys, start)) break;
    }
    return slot;
  }

  /** No key is the start of another, so their lengths need no comparison. */
  #hasKey(row: number, keys: Int32Array, start: number): boolean {
    const { layout, words } = this;
    const own = this.keyStartOf(row);
    const keyWords = layout.keyWordsAt(words, own);
    for (let i = 0; i < keyWords; i++) if (words.i32[own + i] !== keys[start + i]) return false;
    return true;
  }

  /** Yields the number of each chunk's first row. */
  *#loadChunks(partition: number): Generator<number> {
    this.clear();
    for (const chunk of this.shuffle.chunksOf(partition)) {
      const first = this.count;
      this.#addRows(chunk);
      yield first;
    }
  }

  #addRows(chunk: Uint8Array): void {
    const start = this.append(chunk);
    const { words: { i32 }, layout: { rowWords }, end } = this;
    for (let at = start + 1; at < end; at += (rowWords || i32[at]) + 1) this.push(at, i32[at - 1]);
  }
}
