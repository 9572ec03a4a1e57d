// A writer for the primitives of DUMP payloads: lengths, strings, times and floats.
import { dataViewOf, pooledBytes } from "../bytes/pooled_arrays.ts";
import { parseInteger } from "../bytes/number_format.ts";
import type { PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { copyFromShared } from "../bytes/shared_copy.ts";
import {
  ENCODED_INT16,
  ENCODED_INT32,
  ENCODED_INT8,
  LENGTH_14_BITS,
  LENGTH_32_BITS,
  LENGTH_64_BITS,
} from "./encoding.ts";

/** Redis never integer-encodes a longer string. */
const INTEGER_BYTES_MAX = 11;
const DIGIT_NINE = 57;
const LENGTH_BYTES_MAX = 9;
const INITIAL_BYTES = 256;
/** Up to this length a byte loop is faster than a native copy. The length takes one byte. */
const BYTE_LOOP_MAX = 48;

/** Writes into a buffer that grows without a limit, because it holds one value of limited size. */
export class RdbWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #view: DataView;
  #filled = 0;

  /** `initialBytes` is the expected size, if known. */
  constructor(initialBytes = INITIAL_BYTES) {
    this.#bytes = pooledBytes(initialBytes);
    this.#view = dataViewOf(this.#bytes);
  }

  /** Empties the writer, and reuses its buffer. */
  clear(): void {
    this.#filled = 0;
  }

  /** Returns the written bytes, followed by `more` bytes for the caller to fill. */
  finish(more: number): Uint8Array {
    this.#reserve(more);
    return this.#bytes.subarray(0, this.#filled + more);
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#filled++] = value;
  }

  /** Writes a length, or a number in the same encoding. */
  length(value: number): void {
    this.#reserve(LENGTH_BYTES_MAX);
    const view = this.#view, at = this.#filled;
    if (value < 64) {
      view.setUint8(at, value);
      this.#filled += 1;
    } else if (value < 16_384) {
      view.setUint16(at, (LENGTH_14_BITS << 14) | value);
      this.#filled += 2;
    } else if (value < 2 ** 32) {
      view.setUint8(at, LENGTH_32_BITS);
      view.setUint32(at + 1, value);
      this.#filled += 5;
    } else {
      view.setUint8(at, LENGTH_64_BITS);
      view.setBigUint64(at + 1, BigInt(value));
      this.#filled += 9;
    }
  }

  /** Writes `from[start..end)`, integer-encoded if it is the text of a 32-bit integer. */
  string(from: Uint8Array, start: number, end: number): void {
    const count = end - start;
    if (count > 0 && count <= INTEGER_BYTES_MAX && from[start] <= DIGIT_NINE) {
      const number = parseInteger(from, start, end);
      if (number >= -(2 ** 31) && number < 2 ** 31) return this.#integer(number);
    }
    if (count > BYTE_LOOP_MAX) return this.verbatim(from.subarray(start, end));
    this.#reserve(1 + count);
    const bytes = this.#bytes;
    let at = this.#filled;
    bytes[at++] = count;
    for (let i = start; i < end; i++) bytes[at++] = from[i];
    this.#filled = at;
  }

  /** Writes a string as it is, even if it looks like an integer. */
  verbatim(bytes: Uint8Array): void {
    this.length(bytes.length);
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#filled);
    this.#filled += bytes.length;
  }

  /** Writes a big-endian 32-bit word. */
  word(value: number): void {
    this.#reserve(4);
    this.#view.setUint32(this.#filled, value);
    this.#filled += 4;
  }

  /** Writes a string of `count` bytes verbatim, from several pieces. */
  pieces(from: PiecewiseBytes, count: number): void {
    this.length(count);
    this.part(from, 0, count);
  }

  /** Writes bytes `[start, end)` of a string whose length has already been written. */
  part(from: PiecewiseBytes, start: number, end: number): void {
    this.#reserve(end - start);
    for (let at = start; at < end;) {
      const piece = from.piece(at, end - at);
      copyFromShared(piece, this.#bytes, this.#filled);
      this.#filled += piece.length;
      at += piece.length;
    }
  }

  /** Writes an 8-byte time in Unix milliseconds. */
  time(ms: number): void {
    this.#reserve(8);
    this.#view.setBigInt64(this.#filled, BigInt(ms), true);
    this.#filled += 8;
  }

  /** Writes an 8-byte double. */
  float(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#filled, value, true);
    this.#filled += 8;
  }

  #integer(number: number): void {
    this.#reserve(LENGTH_BYTES_MAX);
    const view = this.#view, at = this.#filled;
    if (number >= -128 && number < 128) {
      view.setUint8(at, ENCODED_INT8);
      view.setInt8(at + 1, number);
      this.#filled += 2;
    } else if (number >= -32_768 && number < 32_768) {
      view.setUint8(at, ENCODED_INT16);
      view.setInt16(at + 1, number, true);
      this.#filled += 3;
    } else {
      view.setUint8(at, ENCODED_INT32);
      view.setInt32(at + 1, number, true);
      this.#filled += 5;
    }
  }

  #reserve(count: number): void {
    const needed = this.#filled + count;
    if (needed > this.#bytes.length) this.#grow(needed);
  }

  #grow(needed: number): void {
    const grown = pooledBytes(needed * 2);
    grown.set(this.#bytes.subarray(0, this.#filled));
    this.#bytes = grown;
    this.#view = dataViewOf(grown);
  }
}
