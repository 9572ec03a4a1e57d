// A growable list of byte strings in one buffer outside the store, for intermediate results.
import { grown } from "../bytes/grown_array.ts";
import { dataViewOf, pooledBytes, pooledFloats } from "../bytes/pooled_arrays.ts";
import { copyFromShared } from "../bytes/shared_copy.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";

const STRINGS_START = 16;
const INITIAL_BYTES = 256;
/** Longer strings are copied faster by a call than by a loop. */
const LOOP_BYTES_MAX = 48;
/** `clear()` frees the buffer if it has grown beyond this size. */
const KEPT_BYTES_MAX = 1_048_576;

export class PackedStrings {
  count = 0;
  /** The concatenated strings. */
  bytes: Uint8Array<ArrayBuffer> = pooledBytes(INITIAL_BYTES);
  #view: DataView<ArrayBuffer> | null = null;
  /** The end offset of each string. */
  #ends: Float64Array = pooledFloats(STRINGS_START);

  /** A view of `bytes`. It is slow to create, and many lists never need it. */
  get view(): DataView<ArrayBuffer> {
    return this.#view ??= dataViewOf(this.bytes);
  }

  get lengthBytes(): number {
    return this.startOf(this.count);
  }

  startOf(index: number): number {
    return index === 0 ? 0 : this.#ends[index - 1];
  }

  endOf(index: number): number {
    return this.#ends[index];
  }

  clear(): void {
    this.count = 0;
    if (this.bytes.length > KEPT_BYTES_MAX) this.#resize(INITIAL_BYTES);
  }

  append(from: Uint8Array, start: number, end: number): void {
    this.reserve(1, end - start);
    const { bytes } = this, at = this.lengthBytes;
    if (end - start > LOOP_BYTES_MAX) copyFromShared(from.subarray(start, end), bytes, at);
    else for (let i = start, into = at; i < end; i++) bytes[into++] = from[i];
    this.#ends[this.count++] = at + end - start;
  }

  /** Allocates space for more strings, for example before a lock is taken. */
  reserve(count: number, lengthBytes: number): void {
    if (this.count + count > this.#ends.length) {
      this.#ends = grown(this.#ends, this.count * 2 + count, pooledFloats);
    }
    const neededBytes = this.lengthBytes + lengthBytes + WORD_PADDING_BYTES;
    if (neededBytes > this.bytes.length) this.#resize(neededBytes * 2);
  }

  compareBytes(a: number, b: number): number {
    const { bytes } = this, endA = this.#ends[a], endB = this.#ends[b];
    let i = this.startOf(a), j = this.startOf(b);
    for (; i < endA && j < endB; i++, j++) {
      if (bytes[i] !== bytes[j]) return bytes[i] - bytes[j];
    }
    return (endA - i) - (endB - j);
  }

  #resize(capacityBytes: number): void {
    this.bytes = grown(this.bytes.subarray(0, this.lengthBytes), capacityBytes, pooledBytes);
    this.#view = null;
  }
}
