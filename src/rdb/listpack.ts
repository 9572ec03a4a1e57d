// A reader for listpacks, the packed lists in which Redis stores small collections.
//
//   listpack   total bytes (4) | element count (2) | element* | 0xff
//   element    encoding | data | its own length, for iterating backwards
import { bigIntegerText, integerText } from "./number_text.ts";
import { checkPackedCount } from "./reader.ts";

const HEADER_BYTES = 6;
const END = 0xff;

/**
 * Returns all elements: strings as views, and integers as decimal text. Returns null if the
 * listpack is malformed.
 */
export function listpackElements(bytes: Uint8Array): Uint8Array[] | null {
  return listpackValues(bytes)?.map(textOf) ?? null;
}

/** An element of a listpack. Integers of 64 bits are in decimal text. */
export type ListpackValue = Uint8Array | number;

export function textOf(value: ListpackValue): Uint8Array {
  return typeof value === "number" ? integerText(value) : value;
}

/** Like `listpackElements()`, but leaves integers as numbers. */
export function listpackValues(bytes: Uint8Array): ListpackValue[] | null {
  const { buffer, byteOffset } = bytes, view = new DataView(buffer, byteOffset, bytes.length);
  const end = bytes.length - 1, elements: ListpackValue[] = [];
  if (end < HEADER_BYTES || view.getUint32(0, true) !== bytes.length || bytes[end] !== END) {
    return null;
  }
  let at = HEADER_BYTES;
  while (at < end) {
    checkPackedCount(elements.length + 1);
    const first = bytes[at];
    let headerBytes = 1, textBytes = -1, number = 0;
    if (first < 0x80) number = first;
    else if (first < 0xc0) textBytes = first & 0x3f;
    else if (at + 2 > end) return null;
    else if (first < 0xe0) {
      headerBytes = 2;
      // A signed 13-bit integer.
      number = (((first & 0x1f) << 8) | bytes[at + 1]) << 19 >> 19;
    } else if (first < 0xf0) {
      headerBytes = 2;
      textBytes = ((first & 0x0f) << 8) | bytes[at + 1];
    } else if (first === 0xf0) {
      headerBytes = 5;
      if (at + headerBytes > end) return null;
      textBytes = view.getUint32(at + 1, true);
    } else if (first <= 0xf4) {
      headerBytes = [3, 4, 5, 9][first - 0xf1];
      if (at + headerBytes > end) return null;
      if (first === 0xf1) number = view.getInt16(at + 1, true);
      else if (first === 0xf2) number = view.getInt32(at, true) >> 8;
      else if (first === 0xf3) number = view.getInt32(at + 1, true);
    } else return null;
    const entryBytes = headerBytes + Math.max(0, textBytes);
    if (at + entryBytes + backLengthBytes(entryBytes) > end) return null;
    const start = at + headerBytes;
    elements.push(
      textBytes >= 0
        ? new Uint8Array(buffer, byteOffset + start, textBytes)
        : first === 0xf4
        ? bigIntegerText(view.getBigInt64(at + 1, true))
        : number,
    );
    at += entryBytes + backLengthBytes(entryBytes);
  }
  return elements;
}

/** Returns the size of the length field that follows an element. */
function backLengthBytes(entryBytes: number): number {
  if (entryBytes <= 127) return 1;
  if (entryBytes < 16_383) return 2;
  if (entryBytes < 2_097_151) return 3;
  return entryBytes < 268_435_455 ? 4 : 5;
}
