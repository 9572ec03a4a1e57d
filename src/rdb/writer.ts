// A writer for the primitives of DUMP payloads: lengths, strings, times and floats.
import { grown } from "../bytes/grown_array.ts";
import { pooledBytes } from "../bytes/pooled_arrays.ts";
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
const INITIAL_BYTES = 256;
/** Up to this length a byte loop is faster than a native copy. The length takes one byte. */
const BYTE_LOOP_MAX = 48;

/** Encodes numbers. A DataView for each writer would take a tenth of a short DUMP. */
const encoded = new DataView(new ArrayBuffer(8));

/** Writes into a buffer that grows without a limit, because it holds one value of limited size. */
export class RdbWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #filled = 0;
  readonly #drain: ((bytes: Uint8Array) => void) | undefined;

  /**
   * `initial` is the expected size, if known, or a buffer to use until it is full. If `drain` is
   * given, it consumes the written bytes whenever the next ones do not fit.
   */
  constructor(
    initial: number | Uint8Array<ArrayBuffer> = INITIAL_BYTES,
    drain?: (bytes: Uint8Array) => void,
  ) {
    this.#drain = drain;
    this.#bytes = typeof initial === "number" ? pooledBytes(initial) : initial;
  }

  get filledBytes(): number {
    return this.#filled;
  }

  /** Replaces written bytes. */
  overwrite(at: number, bytes: Uint8Array): void {
    this.#bytes.set(bytes, at);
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
    if (value < 64) this.byte(value);
    else if (value < 16_384) {
      this.byte(LENGTH_14_BITS << 6 | value >> 8);
      this.byte(value);
    } else {
      this.byte(value < 2 ** 32 ? LENGTH_32_BITS : LENGTH_64_BITS);
      if (value >= 2 ** 32) this.word(value / 2 ** 32);
      this.word(value);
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
    this.raw(bytes);
  }

  /** Writes bytes that are already encoded. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#filled);
    this.#filled += bytes.length;
  }

  /** Writes a big-endian 32-bit word. */
  word(value: number): void {
    encoded.setUint32(0, value);
    this.#littleEndian(encoded.getInt32(0, true), 4);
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
    this.#littleEndian(ms | 0, 4);
    this.#littleEndian(Math.floor(ms / 2 ** 32) | 0, 4);
  }

  /** Writes an 8-byte double. */
  float(value: number): void {
    encoded.setFloat64(0, value, true);
    this.#littleEndian(encoded.getInt32(0, true), 4);
    this.#littleEndian(encoded.getInt32(4, true), 4);
  }

  #integer(number: number): void {
    if (number >= -128 && number < 128) this.#littleEndian(ENCODED_INT8 | number << 8, 2);
    else if (number >= -32_768 && number < 32_768) {
      this.#littleEndian(ENCODED_INT16 | number << 8, 3);
    } else {
      this.byte(ENCODED_INT32);
      this.#littleEndian(number, 4);
    }
  }

  /** Writes the low `count` bytes of an int32. */
  #littleEndian(value: number, count: number): void {
    this.#reserve(4);
    const bytes = this.#bytes, at = this.#filled;
    bytes[at] = value;
    bytes[at + 1] = value >> 8;
    bytes[at + 2] = value >> 16;
    bytes[at + 3] = value >> 24;
    this.#filled = at + count;
  }

  #reserve(count: number): void {
    if (this.#filled + count > this.#bytes.byteLength) this.#makeSpace(count);
  }

  #makeSpace(count: number): void {
    if (this.#drain !== undefined) {
      this.#drain(this.#bytes.subarray(0, this.#filled));
      this.#filled = 0;
    }
    const needed = this.#filled + count;
    if (needed <= this.#bytes.byteLength) return;
    this.#bytes = grown(this.#bytes.subarray(0, this.#filled), needed * 2, pooledBytes);
  }
}
