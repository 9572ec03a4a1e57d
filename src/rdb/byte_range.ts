// A reusable reference to one string of a payload, either in place or as a copy.
import { INTEGER_BYTES_MAX, writeInteger } from "../bytes/number_format.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";

const OWN_BYTES_MIN = 64;
/**
 * The size of the pool from which copies are allocated. An allocation per copy would cost more than
 * all other work on a small value.
 */
const POOL_BYTES = 65_536;
const LOOP_BYTES_MAX = 48;

let pool = new Uint8Array(POOL_BYTES), poolView = new DataView(pool.buffer), poolUsedBytes = 0;

/**
 * A range of bytes, reused for a series of strings. `bytes` and `view` are readable up to 3 bytes
 * past `end`.
 */
export class ByteRange {
  bytes: Uint8Array = pool;
  view: DataView = poolView;
  start = 0;
  end = 0;
  /** This range's part of the pool, for copies. It is empty at first. */
  #own = this.bytes;
  #ownView: DataView = this.view;
  #ownStart = 0;
  #ownBytes = 0;

  get length(): number {
    return this.end - this.start;
  }

  /** Refers to bytes without copying them. `bytes` and `view` must start at the same address. */
  refer(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    // The buffer is usually the same, and storing a reference costs a write barrier.
    if (this.bytes !== bytes) {
      this.bytes = bytes;
      this.view = view;
    }
    this.start = start;
    this.end = end;
  }

  /** Sets the range to a padded copy of `from`, which needs no padding itself. */
  copy(from: Uint8Array): void {
    const count = from.length, at = this.#reserve(count), own = this.#own;
    if (count > LOOP_BYTES_MAX) own.set(from, at);
    else for (let i = 0; i < count; i++) own[at + i] = from[i];
    this.refer(own, this.#ownView, at, at + count);
  }

  /** Sets the range to the decimal text of a safe integer. */
  integer(value: number): void {
    const at = this.#reserve(INTEGER_BYTES_MAX);
    this.refer(this.#own, this.#ownView, at, writeInteger(this.#own, at, value));
  }

  /**
   * Returns an offset at which `count` bytes may be written. They overwrite the previous string.
   */
  #reserve(count: number): number {
    const needed = count + WORD_PADDING_BYTES;
    if (needed > this.#ownBytes) {
      const bytes = Math.max(OWN_BYTES_MIN, needed);
      if (bytes > POOL_BYTES) {
        this.#own = new Uint8Array(bytes);
        this.#ownView = new DataView(this.#own.buffer);
        this.#ownBytes = bytes;
        return this.#ownStart = 0;
      }
      if (poolUsedBytes + bytes > POOL_BYTES) {
        pool = new Uint8Array(POOL_BYTES);
        poolView = new DataView(pool.buffer);
        poolUsedBytes = 0;
      }
      this.#own = pool;
      this.#ownView = poolView;
      this.#ownStart = poolUsedBytes;
      this.#ownBytes = bytes;
      poolUsedBytes += bytes;
    }
    return this.#ownStart;
  }
}
