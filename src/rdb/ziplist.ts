// A reader for ziplists, the packed lists in which Redis before 7.0 stored small collections.
//
//   ziplist   total bytes (4) | offset of the last element (4) | count (2) | element* | 0xff
//   element   length of the previous element (1 or 5) | encoding, with a string's length | data
import { bigIntegerText } from "./number_text.ts";
import { checkPackedCount } from "./reader.ts";

const HEADER_BYTES = 10;
const END = 0xff;
/** In place of the previous element's length, this byte means that four bytes of length follow. */
const LONG_LENGTH_MARKER = 0xfe;
const LONG_TEXT = 0x80;
/** The size of an integer, by its encoding byte. */
const INTEGER_BYTES = new Map([[0xc0, 2], [0xd0, 4], [0xe0, 8], [0xf0, 3], [0xfe, 1]]);
/** Encodings that hold a number from 0 to 12. */
const DIGIT_FIRST = 0xf1;
const DIGIT_LAST = 0xfd;

/**
 * Returns all elements: strings as views, and integers as decimal text. Returns null if the ziplist
 * is malformed.
 */
export function ziplistElements(bytes: Uint8Array): Uint8Array[] | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const end = bytes.length - 1, elements: Uint8Array[] = [];
  if (end < HEADER_BYTES || view.getUint32(0, true) !== bytes.length || bytes[end] !== END) {
    return null;
  }
  let at = HEADER_BYTES;
  while (at < end) {
    checkPackedCount(elements.length + 1);
    at += bytes[at] === LONG_LENGTH_MARKER ? 5 : 1;
    if (at >= end) return null;
    const first = bytes[at++];
    if (first < 0xc0) {
      let textBytes = first & 0x3f;
      if (first >= LONG_TEXT) {
        if (first !== LONG_TEXT || at + 4 > end) return null;
        textBytes = view.getUint32(at);
        at += 4;
      } else if (first >= 0x40) textBytes = (textBytes << 8) | bytes[at++];
      if (at + textBytes > end) return null;
      elements.push(bytes.subarray(at, at + textBytes));
      at += textBytes;
      continue;
    }
    let number = BigInt(first - DIGIT_FIRST);
    if (first < DIGIT_FIRST || first > DIGIT_LAST) {
      const size = INTEGER_BYTES.get(first);
      if (size === undefined || at + size > end) return null;
      number = 0n;
      for (let i = size - 1; i >= 0; i--) number = (number << 8n) | BigInt(bytes[at + i]);
      number = BigInt.asIntN(size * 8, number);
      at += size;
    }
    elements.push(bigIntegerText(number));
  }
  return at === end ? elements : null;
}
