// A writer for listpacks, in which Redis stores stream entries. `listpack.ts` describes the layout.
import { grown } from "../bytes/grown_array.ts";
import { dataViewOf, pooledBytes } from "../bytes/pooled_arrays.ts";
import { backLengthBytes } from "./listpack.ts";

const HEADER_BYTES = 6;
const END = 0xff;
const COUNT_MAX = 65_535;
const SPARE_BYTES = 256;
/** Up to this length a byte loop is faster than a native copy. */
const BYTE_LOOP_MAX = 48;
/** The maximum size of an element's header and trailing length. */
const ELEMENT_OVERHEAD_BYTES = 14;

export class ListpackWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #end = HEADER_BYTES;
  #count = 0;

  constructor(expectedBytes: number) {
    this.#bytes = pooledBytes(expectedBytes + SPARE_BYTES);
    this.#view = dataViewOf(this.#bytes);
  }

  /** The buffer, which an append may replace. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** Replaces the first element. Both it and `value` must be integers from 0 to 127. */
  replaceFirst(value: number): void {
    this.#bytes[HEADER_BYTES] = value;
  }

  get length(): number {
    return this.#end;
  }

  /** Appends a safe integer. */
  integer(value: number): void {
    this.#reserve(ELEMENT_OVERHEAD_BYTES);
    if (value < 0 || value >= 128) return this.#longInteger(value);
    // The value, and the element's length of 1.
    this.#view.setUint16(this.#end, value | 0x100, true);
    this.#end += 2;
    this.#count++;
  }

  #longInteger(value: number): void {
    const start = this.#end, view = this.#view;
    if (value >= -4_096 && value < 4_096) {
      view.setUint16(start, 0xc000 | (value & 0x1fff));
      this.#end += 2;
    } else if (value >= -32_768 && value < 32_768) {
      view.setUint8(start, 0xf1);
      view.setInt16(start + 1, value, true);
      this.#end += 3;
    } else if (value >= -(2 ** 31) && value < 2 ** 31) {
      view.setUint8(start, 0xf3);
      view.setInt32(start + 1, value, true);
      this.#end += 5;
    } else {
      view.setUint8(start, 0xf4);
      view.setBigInt64(start + 1, BigInt(value), true);
      this.#end += 9;
    }
    this.#endElement(start);
  }

  /** Appends `from[first..end)`, and returns its offset in `bytes`. */
  string(from: Uint8Array, first: number, end: number): number {
    const count = end - first;
    this.#reserve(ELEMENT_OVERHEAD_BYTES + count);
    const start = this.#end, view = this.#view;
    if (count < 64) view.setUint8(start, 0x80 | count), this.#end += 1;
    else if (count < 4_096) {
      view.setUint16(start, 0xe000 | count);
      this.#end += 2;
    } else {
      view.setUint8(start, 0xf0);
      view.setUint32(start + 1, count, true);
      this.#end += 5;
    }
    const bytes = this.#bytes, at = this.#end;
    if (count > BYTE_LOOP_MAX) bytes.set(from.subarray(first, end), at);
    else for (let i = 0; i < count; i++) bytes[at + i] = from[first + i];
    this.#end += count;
    this.#endElement(start);
    return at;
  }

  /**
   * Appends the element's length, 7 bits per byte, most significant first. All bytes except the
   * first have the top bit set.
   */
  #endElement(start: number): void {
    const length = this.#end - start;
    const size = backLengthBytes(length);
    for (let i = size - 1; i >= 0; i--) {
      const bits = length >>> 7 * i & 127;
      this.#bytes[this.#end++] = i === size - 1 ? bits : bits | 128;
    }
    this.#count++;
  }

  finish(): Uint8Array {
    this.#reserve(1);
    this.#bytes[this.#end++] = END;
    this.#view.setUint32(0, this.#end, true);
    this.#view.setUint16(4, Math.min(COUNT_MAX, this.#count), true);
    return this.#bytes.subarray(0, this.#end);
  }

  #reserve(count: number): void {
    if (this.#end + count <= this.#bytes.length) return;
    this.#bytes = grown(this.#bytes.subarray(0, this.#end), (this.#end + count) * 2, pooledBytes);
    this.#view = dataViewOf(this.#bytes);
  }
}
