// A reader for the primitives of RDB files and DUMP payloads: lengths, strings, times and floats.
import { parseDouble } from "../bytes/double_text.ts";
import type { ByteRange } from "./byte_range.ts";
import {
  ENCODED_INT16,
  ENCODED_INT32,
  ENCODED_INT8,
  ENCODED_LZF,
  LENGTH_14_BITS,
  LENGTH_32_BITS,
  LENGTH_64_BITS,
  LENGTH_6_BITS,
} from "./encoding.ts";
import { unpack, unpackedBytes } from "./lzf.ts";
import { integerText } from "./number_text.ts";
import { PACKED_ELEMENTS_MAX } from "../limits.ts";

/** The length byte that stands for NaN in a double as text. 254 and 255 are the infinities. */
const TEXT_NAN = 253;

/**
 * Limits the groups, consumers and pending entries of a payload: one is allowed for every this many
 * bytes of the payload's size limit, and at least OBJECTS_MIN.
 */
const LIMIT_BYTES_PER_OBJECT = 64;
const OBJECTS_MIN = 65_536;

/**
 * Thrown for a well-formed payload that exceeds a limit. The message completes "DUMP payload ...".
 */
export class PayloadOverLimit extends Error {}

/** Throws if a listpack, ziplist or intset has too many elements. */
export function checkPackedCount(count: number): void {
  if (count <= PACKED_ELEMENTS_MAX) return;
  throw new PayloadOverLimit(`has more than ${PACKED_ELEMENTS_MAX} elements in one packed node`);
}

/**
 * Reads within `[at, end)`. Each method returns null if the input is truncated. Plain strings are
 * returned as views, not copies.
 */
export class RdbReader {
  /** Set if a read returned null because the compressed strings exceeded the limit. */
  isTooLong = false;
  /** The same bytes as `view`. */
  readonly #all: Uint8Array;
  readonly #objectsMax: number;
  #objects = 0;

  /** `unpackedBytesMax` limits the total decompressed size of all strings. */
  constructor(
    readonly view: DataView,
    public at: number,
    readonly end: number,
    private unpackedBytesMax: number,
    bytes: Uint8Array = new Uint8Array(view.buffer, view.byteOffset, view.byteLength),
  ) {
    this.#all = bytes;
    this.#objectsMax = Math.max(OBJECTS_MIN, Math.floor(unpackedBytesMax / LIMIT_BYTES_PER_OBJECT));
  }

  /**
   * Returns a reader of the same payload from an earlier offset. It has no decompression limit,
   * because those strings have already been counted.
   */
  from(at: number): RdbReader {
    return new RdbReader(this.view, at, this.end, Infinity, this.#all);
  }

  /**
   * Counts a group, consumer or pending entry, which stays on the heap until the stream is stored.
   * Throws if there are too many.
   */
  keepObject(): void {
    if (++this.#objects <= this.#objectsMax) return;
    throw new PayloadOverLimit(
      `has more than ${this.#objectsMax} groups, consumers and pending entries (--maxmemory)`,
    );
  }

  /**
   * Rewinds to `at`, and removes the decompression limit, because the strings that are read again
   * have already been counted.
   */
  rewindTo(at: number): void {
    this.at = at;
    this.unpackedBytesMax = Infinity;
  }

  /** Whether the next string is compressed. */
  get isCompressed(): boolean {
    return this.at < this.end && this.view.getUint8(this.at) === ENCODED_LZF;
  }

  /** Reads a string, which may be encoded plainly, as an integer, or compressed. */
  string(): Uint8Array | null {
    if (this.at >= this.end) return null;
    const first = this.view.getUint8(this.at);
    if (first === ENCODED_LZF) {
      this.at++;
      const packedBytes = this.length(), bytes = packedBytes === null ? null : this.length();
      const packed = bytes === null ? null : this.#readBytes(packedBytes!);
      return packed === null ? null : this.#decompress(packed, bytes!);
    }
    if (first >= ENCODED_INT8) {
      const number = this.#readInteger(first);
      return number === null ? null : integerText(number);
    }
    const length = this.length();
    return length === null ? null : this.#readBytes(length);
  }

  /**
   * Reads a string into `into` without allocating. Returns false if it is malformed. The input must
   * be followed by readable padding.
   */
  stringInto(into: ByteRange): boolean {
    const { at } = this;
    if (at >= this.end) return false;
    const first = this.#all[at], end = at + 1 + first;
    if (first >> 6 !== LENGTH_6_BITS || end > this.end) return this.#otherStringInto(first, into);
    into.refer(this.#all, this.view, at + 1, end);
    this.at = end;
    return true;
  }

  /**
   * Validates `count` strings and returns their total length, or −1 if one is malformed. It may
   * overwrite `scratch`.
   */
  skipStrings(count: number, scratch: ByteRange): number {
    const all = this.#all, { end } = this;
    let { at } = this, bytes = 0;
    for (; count > 0 && at < end; count--) {
      const first = all[at];
      if (first >> 6 === LENGTH_6_BITS) {
        at += 1 + first;
        bytes += first;
        continue;
      }
      this.at = at;
      if (!this.#otherStringInto(first, scratch)) return -1;
      at = this.at;
      bytes += scratch.length;
    }
    this.at = at;
    return count === 0 && at <= end ? bytes : -1;
  }

  /** Reads a string whose first byte is not simply its length. */
  #otherStringInto(first: number, into: ByteRange): boolean {
    if (first === ENCODED_LZF) {
      const unpacked = this.string();
      if (unpacked !== null) into.copy(unpacked);
      return unpacked !== null;
    }
    if (first >= ENCODED_INT8) {
      const number = this.#readInteger(first);
      if (number !== null) into.integer(number);
      return number !== null;
    }
    const length = this.length();
    if (length === null || length > this.end - this.at) return false;
    into.refer(this.#all, this.view, this.at, this.at + length);
    this.at += length;
    return true;
  }

  /** Counts bytes that decoding creates. Returns false if they exceed the limit. */
  expand(bytes: number): boolean {
    this.unpackedBytesMax -= bytes;
    this.isTooLong = this.unpackedBytesMax < 0;
    return !this.isTooLong;
  }

  #decompress(packed: Uint8Array, bytes: number): Uint8Array | null {
    // Check before allocating, because the declared length may be false.
    if (unpackedBytes(packed, 0, packed.length) !== bytes) return null;
    if (!this.expand(bytes)) return null;
    const value = new Uint8Array(bytes);
    return unpack(packed, 0, packed.length, value, bytes) ? value : null;
  }

  /** Reads an integer-encoded string, whose first byte gives its size. */
  #readInteger(first: number): number | null {
    const { view } = this, at = this.at + 1, bytes = 1 << (first & 3);
    if (first > ENCODED_INT32 || at + bytes > this.end) return null;
    this.at = at + bytes;
    if (first === ENCODED_INT8) return view.getInt8(at);
    return first === ENCODED_INT16 ? view.getInt16(at, true) : view.getInt32(at, true);
  }

  /** Reads a length, or a number in the same encoding. Values above 2^53 are rounded. */
  length(): number | null {
    if (this.at >= this.end) return null;
    const first = this.view.getUint8(this.at), kind = first >> 6;
    const size = kind === LENGTH_6_BITS
      ? 1
      : kind === LENGTH_14_BITS
      ? 2
      : first === LENGTH_32_BITS
      ? 5
      : first === LENGTH_64_BITS
      ? 9
      : 0;
    if (size === 0 || this.at + size > this.end) return null;
    const at = this.at;
    this.at += size;
    if (size === 1) return first & 0x3f;
    if (size === 2) return this.view.getUint16(at) & 0x3fff;
    return size === 5 ? this.view.getUint32(at + 1) : Number(this.view.getBigUint64(at + 1));
  }

  /** Reads an 8-byte time in Unix milliseconds. */
  time(): number | null {
    if (this.at + 8 > this.end) return null;
    const time = Number(this.view.getBigInt64(this.at, true));
    this.at += 8;
    return time;
  }

  /** Reads an 8-byte double. */
  float(): number | null {
    if (this.at + 8 > this.end) return null;
    const value = this.view.getFloat64(this.at, true);
    this.at += 8;
    return value;
  }

  /**
   * Reads a double as text, after a length byte. Three special lengths stand for NaN and the
   * infinities.
   */
  textFloat(): number | null {
    const length = this.at < this.end ? this.view.getUint8(this.at++) : TEXT_NAN;
    if (length >= TEXT_NAN) {
      return length === TEXT_NAN ? null : length === 254 ? Infinity : -Infinity;
    }
    const text = this.#readBytes(length);
    return text === null ? null : parseDouble(text, 0, length);
  }

  #readBytes(count: number): Uint8Array | null {
    if (count > this.end - this.at) return null;
    const start = this.view.byteOffset + this.at;
    this.at += count;
    return new Uint8Array(this.view.buffer, start, count);
  }
}
