// A reader for listpacks, the packed lists in which Redis stores small collections.
//
//   listpack   total bytes (4) | element count (2) | element* | 0xff
//   element    encoding | data | its own length, for iterating backwards
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import type { ByteRange } from "./byte_range.ts";
import { bigIntegerText, integerText } from "./number_text.ts";
import { checkPackedCount } from "./reader.ts";

const HEADER_BYTES = 6;
const END = 0xff;
/** The top two bits of the header of a string of up to 63 bytes. */
const SHORT_STRING = 0b10;
const NO_BYTES: Uint8Array = new Uint8Array(0), NO_VIEW: DataView = dataViewOf(NO_BYTES);

/**
 * Returns all elements: strings as views, and integers as decimal text. Returns null if the
 * listpack is malformed.
 */
export function listpackElements(bytes: Uint8Array): Uint8Array[] | null {
  const cursor = new ListpackCursor(), elements: Uint8Array[] = [];
  if (!cursor.open(bytes)) return null;
  while (cursor.next()) elements.push(textOf(cursor.value));
  return cursor.isAtEnd ? elements : null;
}

/** An element of a listpack. Integers of 64 bits are in decimal text. */
export type ListpackValue = Uint8Array | number;

export function textOf(value: ListpackValue): Uint8Array {
  return typeof value === "number" ? integerText(value) : value;
}

/** A cursor that reads the elements of a listpack in place. */
export class ListpackCursor {
  /** Whether the current element is encoded as an integer of up to 32 bits, which is `int32`. */
  isInt32 = false;
  int32 = 0;
  #bytes = NO_BYTES;
  #view = NO_VIEW;
  #at = 0;
  #end = 0;
  #count = 0;
  /** The offset after the current element's header, and its length if it is a string, or −1. */
  #start = 0;
  #textBytes = 0;

  /** Moves before the first element. Returns false if the header or the end marker is wrong. */
  open(bytes: Uint8Array): boolean {
    const view = dataViewOf(bytes), end = bytes.length - 1;
    if (end < HEADER_BYTES || view.getUint32(0, true) !== bytes.length || bytes[end] !== END) {
      return false;
    }
    this.#bytes = bytes;
    this.#view = view;
    this.#at = HEADER_BYTES;
    this.#end = end;
    this.#count = 0;
    return true;
  }

  /** The offset of the next element. */
  get offset(): number {
    return this.#at;
  }

  /** The length of the current element if it is a string, and otherwise −1. */
  get textBytes(): number {
    return this.isInt32 ? -1 : this.#textBytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#end;
  }

  /** Advances to the next element. Returns false at the end, or if it is malformed. */
  next(): boolean {
    const at = this.#at;
    if (at + 2 > this.#end) return false;
    checkPackedCount(++this.#count);
    const first = this.#bytes[at];
    if (first >= 0x80) return this.#readLonger(first);
    this.isInt32 = true;
    this.int32 = first;
    this.#at = at + 2;
    return true;
  }

  /** Reads an element other than a 7-bit integer. */
  #readLonger(first: number): boolean {
    const bytes = this.#bytes, view = this.#view, at = this.#at, end = this.#end;
    let headerBytes = 1, textBytes = -1, number = 0;
    if (first < 0xc0) textBytes = first & 0x3f;
    else if (first < 0xe0) {
      headerBytes = 2;
      // A signed 13-bit integer.
      number = (((first & 0x1f) << 8) | bytes[at + 1]) << 19 >> 19;
    } else if (first < 0xf0) {
      headerBytes = 2;
      textBytes = ((first & 0x0f) << 8) | bytes[at + 1];
    } else if (first === 0xf0) {
      headerBytes = 5;
      if (at + headerBytes > end) return false;
      textBytes = view.getUint32(at + 1, true);
    } else if (first <= 0xf4) {
      headerBytes = [3, 4, 5, 9][first - 0xf1];
      if (at + headerBytes > end) return false;
      if (first === 0xf1) number = view.getInt16(at + 1, true);
      else if (first === 0xf2) number = view.getInt32(at, true) >> 8;
      else if (first === 0xf3) number = view.getInt32(at + 1, true);
    } else return false;
    const entryBytes = headerBytes + Math.max(0, textBytes);
    const isPadded = isBoundaryLength(entryBytes) && bytes[at + entryBytes] === 0;
    const next = at + entryBytes + backLengthBytes(entryBytes) + (isPadded ? 1 : 0);
    if (next > end) return false;
    this.isInt32 = textBytes < 0 && first !== 0xf4;
    this.int32 = number;
    this.#start = at + headerBytes;
    this.#textBytes = textBytes;
    this.#at = next;
    return true;
  }

  /** The current element. */
  get value(): ListpackValue {
    const start = this.#start;
    if (this.isInt32) return this.int32;
    if (this.#textBytes >= 0) return this.#bytes.subarray(start, start + this.#textBytes);
    return bigIntegerText(this.#view.getBigInt64(start - 8, true));
  }

  /** Like `next()`, but sets only `into`, to the element's text, which may lack padding. */
  nextInto(into: ByteRange): boolean {
    const start = this.#at + 1, first = this.#bytes[start - 1], end = start + (first & 0x3f);
    if (first >> 6 !== SHORT_STRING || end >= this.#end) return this.#otherInto(into);
    checkPackedCount(++this.#count);
    into.refer(this.#bytes, this.#view, start, end);
    this.#at = end + 1;
    return true;
  }

  #otherInto(into: ByteRange): boolean {
    if (!this.next()) return false;
    if (this.isInt32) into.integer(this.int32);
    else if (this.#textBytes < 0) into.copy(textOf(this.value));
    else into.refer(this.#bytes, this.#view, this.#start, this.#start + this.#textBytes);
    return true;
  }
}

/** Returns the size of the length field that follows an element, without padding. */
export function backLengthBytes(entryBytes: number): number {
  if (entryBytes <= 127) return 1;
  if (entryBytes <= 16_383) return 2;
  if (entryBytes <= 2_097_151) return 3;
  return entryBytes <= 268_435_455 ? 4 : 5;
}

/** Returns whether older servers pad the length field of such an element. See `back_lengths.ts`. */
export function isBoundaryLength(entryBytes: number): boolean {
  return entryBytes === 16_383 || entryBytes === 2_097_151 || entryBytes === 268_435_455;
}
