// The keys of the rows that are erased from one file, as a hash set that follows the erasure log.
import { joinPieces, startsWith } from "../bytes/piecewise_bytes.ts";
import { blocksOf, type ErasureLog, isBlockOf, LOG_STAMP_BYTES, readBlock } from "./erasure_log.ts";
import type { Version } from "./manifest.ts";
import { hashOf } from "./page_format.ts";
import type { Schema } from "./schema.ts";
import { TableError } from "./table_error.ts";

export const NOT_ERASED = -1;
const FIRST_CAPACITY = 16;
/** It differs from a file's seed, so that the keys of one page do not collide. */
const SEED = crypto.getRandomValues(new Int32Array(1))[0];

export class ErasedKeys {
  count: number = 0;
  /** The keys in the order of their erasure, and the word at which each starts, and then the end. */
  words: Int32Array = new Int32Array(FIRST_CAPACITY);
  starts: Int32Array = new Int32Array(FIRST_CAPACITY);
  /** For open addressing: one more than a key's index, or 0. At most half are used. */
  #slots: Int32Array = new Int32Array(FIRST_CAPACITY);
  /** By the column's index. */
  readonly #nullCounts = new Map<number, number>();
  /** The log's stamp, and the length that has been read. */
  #stamp: Uint8Array | null = null;
  #offset: number = LOG_STAMP_BYTES;

  /**
   * Reads the blocks that the log has gained. Throws if it lacks erased rows of the version, which
   * is also the case once the version's file has been replaced.
   */
  follow(log: ErasureLog | null, version: Version): this {
    const stamp = this.#stamp;
    if (
      log === null || stamp === null || log.lengthBytes < this.#offset || !startsWith(log, stamp)
    ) {
      this.#clear();
    }
    if (log !== null && log.lengthBytes > this.#offset) this.#read(log, version);
    if (this.count >= (version.erasedCount ?? 0)) return this;
    throw new TableError(
      `the table is damaged: the erased IDs of its version ${version.number} are missing`,
    );
  }

  /** Returns the index of the key `words[start, end)` in the order of erasure, or NOT_ERASED. */
  indexOf(words: Int32Array, start: number, end: number): number {
    return this.#slots[this.#slotOf(words, start, end)] - 1;
  }

  /** Returns the file's schema without the nulls of the erased rows. */
  reduce(schema: Schema): Schema {
    const columns = schema.columns.map((column, i) => ({
      ...column,
      nullCount: Math.max(0, column.nullCount - (this.#nullCounts.get(i) ?? 0)),
    }));
    return { ...schema, columns };
  }

  #clear(): void {
    this.count = 0;
    this.#slots.fill(0);
    this.#nullCounts.clear();
    this.#stamp = null;
    this.#offset = LOG_STAMP_BYTES;
  }

  #read(log: ErasureLog, version: Version): void {
    this.#stamp ??= joinPieces(log, 0, LOG_STAMP_BYTES);
    for (const block of blocksOf(log, this.#offset)) {
      // After a gap, the count would stand for other rows.
      if (isBlockOf(block, version) && block.rowsBefore === version.rowCount - this.count) {
        const { nulls, keys } = readBlock(log, block);
        for (let at = 0; at < keys.length; at += 1 + keys[at]) this.#add(keys, at + 1, keys[at]);
        for (let at = 0; at < nulls.length; at += 2) {
          this.#nullCounts.set(nulls[at], (this.#nullCounts.get(nulls[at]) ?? 0) + nulls[at + 1]);
        }
      }
      this.#offset += block.bytes;
    }
  }

  #add(from: Int32Array, start: number, length: number): void {
    const to = this.starts[this.count];
    this.words = withLength(this.words, to + length);
    this.starts = withLength(this.starts, this.count + 2);
    for (let i = 0; i < length; i++) this.words[to + i] = from[start + i];
    this.count++;
    this.starts[this.count] = to + length;
    const isFull = 2 * this.count > this.#slots.length;
    if (isFull) this.#slots = new Int32Array(2 * this.#slots.length);
    const { words, starts } = this;
    for (let i = isFull ? 0 : this.count - 1; i < this.count; i++) {
      this.#slots[this.#slotOf(words, starts[i], starts[i + 1])] = i + 1;
    }
  }

  /** Returns the key's slot, or the empty one that it would take. */
  #slotOf(words: Int32Array, start: number, end: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = hashOf(words, start, end, SEED) & mask;
    while (slots[slot] !== 0 && !this.#isKey(slots[slot] - 1, words, start, end)) {
      slot = slot + 1 & mask;
    }
    return slot;
  }

  #isKey(index: number, words: Int32Array, start: number, end: number): boolean {
    const shift = this.starts[index] - start;
    if (this.starts[index + 1] - shift !== end) return false;
    for (let at = start; at < end; at++) if (this.words[at + shift] !== words[at]) return false;
    return true;
  }
}

function withLength(array: Int32Array, length: number): Int32Array {
  if (length <= array.length) return array;
  const larger = new Int32Array(Math.ceil(1.5 * length));
  larger.set(array);
  return larger;
}
