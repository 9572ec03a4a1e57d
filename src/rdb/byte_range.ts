// Bytes that a payload has of a string: where they are, or a copy; knows no encoding.
import { INTEGER_BYTES_MAX, writeInteger } from "../bytes/number_format.ts";

/** What copies of whole words may read past an end. */
const SLACK_BYTES = 8;
const OWN_BYTES_MIN = 64;
/** Memory that ranges take their own bytes from: memory for each took longer than all else about a small value. */
const POOL_BYTES = 65_536;
const LOOP_BYTES_MAX = 48;

let pool = new Uint8Array(POOL_BYTES), poolView = new DataView(pool.buffer), taken = 0;

/** One object for many strings, one after the other. Both views are readable to 3 bytes past `end`. */
export class ByteRange {
  bytes: Uint8Array = pool;
  view: DataView = poolView;
  start = 0;
  end = 0;
  /** Where copies go, from one place on: none yet. */
  #own = this.bytes;
  #ownView: DataView = this.view;
  #ownStart = 0;
  #ownBytes = 0;

  get length(): number {
    return this.end - this.start;
  }

  /** Takes bytes where they are; `bytes` and `view` begin at the same place. */
  refer(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    this.bytes = bytes;
    this.view = view;
    this.start = start;
    this.end = end;
  }

  /** Takes a copy of bytes behind which nothing may be read. */
  copy(from: Uint8Array): void {
    const count = from.length, at = this.#reserve(count), own = this.#own;
    if (count > LOOP_BYTES_MAX) own.set(from, at);
    else for (let i = 0; i < count; i++) own[at + i] = from[i];
    this.refer(own, this.#ownView, at, at + count);
  }

  /** Takes the text of a whole number within ±(2^53 − 1). */
  integer(value: number): void {
    const at = this.#reserve(INTEGER_BYTES_MAX);
    this.refer(this.#own, this.#ownView, at, writeInteger(this.#own, at, value));
  }

  /** Where so many bytes may be written: over those of the string before. */
  #reserve(count: number): number {
    const needed = count + SLACK_BYTES;
    if (needed > this.#ownBytes) {
      const bytes = Math.max(OWN_BYTES_MIN, needed);
      if (bytes > POOL_BYTES) {
        this.#own = new Uint8Array(bytes);
        this.#ownView = new DataView(this.#own.buffer);
        this.#ownBytes = bytes;
        return this.#ownStart = 0;
      }
      if (taken + bytes > POOL_BYTES) {
        pool = new Uint8Array(POOL_BYTES);
        poolView = new DataView(pool.buffer);
        taken = 0;
      }
      this.#own = pool;
      this.#ownView = poolView;
      this.#ownStart = taken;
      this.#ownBytes = bytes;
      taken += bytes;
    }
    return this.#ownStart;
  }
}
