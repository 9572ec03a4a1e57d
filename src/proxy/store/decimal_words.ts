// A lossless encoding of JSON text that consists mostly of vectors, with one word for each number.
//
//   length of the text (u32) · length of the separator (u8) · count of forms (u8) · separator
//   · words (u32 each) · forms (u16 each), all little-endian
//
//   word   index of a form (8 bits) · sign (1) · mantissa of a float32 (23)
//          or LITERAL (8 bits) · length (24), followed by that much text
//   form   correction (6 bits, signed) · count of decimals (5) · exponent − EXPONENT_MIN (5)
//
// A word stands for a number and the separator after it. The number is cut off after its decimals.
// Its last digit then grows by the correction, and by 1 if the next digit was at least 5. The
// correction covers the ways in which servers round. A vector has about 40 forms.
//
// The encoder prints each word again, and keeps the text where that differs. So no result depends on
// how a server prints its numbers. The dashboard has a decoder too, in `page/decimal_words.js`.
import { utf8Text } from "../../runtime/byte_text.ts";
import type { Bytes } from "../messages/body_source.ts";
import { PACKED_TEXT_BYTES_MAX } from "../resources/proxy_limits.ts";
import {
  PACKED_BYTES_MAX,
  printed,
  PRINTED_BYTES_MAX,
  printNumber,
  printText,
} from "./decimal_printer.ts";
import type { Allocator } from "./entry_store.ts";

const HEADER_BYTES = 6;
const LITERAL = 255;
/** Words cover the magnitudes from 2^−19 to 2^13, which fit the printer's fixed point. */
const EXPONENT_MIN = -19;
/** The mask of a form's exponent, and of its decimals. */
const FIELD_MAX = 31;
const MANTISSA_MASK = 2 ** 23 - 1;
const SEPARATOR_BYTES_MAX = 24;
/** So much of the middle of a text is searched for a separator. A shorter text is not packed. */
const SAMPLE_BYTES = 256;
const SEPARATOR = /\.\d+(,[ \t\r\n]*)-?\d+\./;
/** Packing ends early once this many more decimals have failed than fitted, as float64s do. */
const FAILURES_MAX = 64;
const MINUS = 45;
const DOT = 46;
const ZERO = 48;

const POWERS_OF_TEN = Float64Array.from({ length: FIELD_MAX + 1 }, (_, i) => 10 ** i);

const float = new Float32Array(1);
const floatBits = new Int32Array(float.buffer);
const forms = new Int16Array(LITERAL);
/** An index is valid only if `forms` confirms it, so this table is never cleared. */
const formIndexes = new Uint8Array(2 ** 16);
const separator = new Uint8Array(SEPARATOR_BYTES_MAX);
const scratch = new Uint8Array(PACKED_BYTES_MAX);
const scratchView = viewOf(scratch);
const encoder = new TextEncoder();

/** Returns null unless packing halves the text. The result is valid until the next call. */
export function packDecimals(text: Bytes): Bytes | null {
  if (text.length < SAMPLE_BYTES || text.length > PACKED_TEXT_BYTES_MAX) return null;
  const sampleAt = text.length - SAMPLE_BYTES >> 1;
  const found = SEPARATOR.exec(utf8Text(text, sampleAt, sampleAt + SAMPLE_BYTES));
  if (found === null) return null;
  const separatorBytes = encoder.encodeInto(found[1], separator).written;
  scratchView.setUint32(0, text.length, true);
  scratch[4] = separatorBytes;
  scratch.set(separator, HEADER_BYTES);
  const end = writeWords(text, separatorBytes);
  return end < 0 ? null : scratch.subarray(0, end);
}

/** Writes the words and their forms to `scratch`. Returns their end, or −1. */
function writeWords(text: Bytes, separatorBytes: number): number {
  const view = viewOf(text);
  const limit = text.length >> 1;
  let to = HEADER_BYTES + separatorBytes;
  let formCount = 0;
  let failureCount = 0;
  let literalAt = 0;
  for (let at = 0; at < text.length && failureCount < FAILURES_MAX;) {
    const start = at;
    const sign = Number(text[start] === MINUS);
    const dotAt = digitsEnd(text, start + sign);
    at = Math.max(dotAt, start + 1);
    if (dotAt === text.length || text[dotAt] !== DOT) continue;
    at = parseFloat32(view, start + sign, dotAt);
    const word = sign << 23 | floatBits[0] & MANTISSA_MASK;
    const form = formOf(word, at - dotAt - 1, view, start, at);
    failureCount++;
    if (form === 0 || !hasSeparator(text, at, separatorBytes)) continue;
    let index = formIndexes[form & 0xffff];
    if (index >= formCount || forms[index] !== form) {
      if (formCount === LITERAL) continue;
      index = formCount++;
      forms[index] = form;
      formIndexes[form & 0xffff] = index;
    }
    if (to + start - literalAt + 8 > limit) return -1;
    if (literalAt < start) to = writeLiteral(text.subarray(literalAt, start), to);
    scratchView.setInt32(to, index << 24 | word, true);
    to += 4;
    at += separatorBytes;
    literalAt = at;
    failureCount -= 2;
  }
  if (to + 4 + text.length - literalAt + 2 * formCount > limit) return -1;
  to = writeLiteral(text.subarray(literalAt), to);
  scratch[5] = formCount;
  for (let i = 0; i < formCount; i++) scratchView.setInt16(to + 2 * i, forms[i], true);
  return to + 2 * formCount;
}

function writeLiteral(text: Bytes, to: number): number {
  scratchView.setInt32(to, LITERAL << 24 | text.length, true);
  scratch.set(text, to + 4);
  return to + 4 + text.length;
}

function digitsEnd(text: Bytes, at: number): number {
  while (at < text.length && text[at] - ZERO >>> 0 < 10) at++;
  return at;
}

/** Reads an unsigned decimal into `float`, and returns its end. */
function parseFloat32(text: DataView, start: number, dotAt: number): number {
  const end = Math.min(text.byteLength, dotAt + 1 + FIELD_MAX);
  let digits = 0;
  let at = start;
  for (; at < dotAt; at++) digits = digits * 10 + (text.getUint8(at) - ZERO);
  for (at++; at + 4 <= end; at += 4) {
    const four = text.getInt32(at, true) ^ 0x30303030;
    if (((four | four + 0x06060606) & 0xf0f0f0f0) !== 0) break;
    const pairs = Math.imul(four, 10) + (four >> 8);
    digits = digits * 10_000 + ((pairs & 255) * 100 + (pairs >> 16 & 255));
  }
  for (; at < end && text.getUint8(at) - ZERO >>> 0 < 10; at++) {
    digits = digits * 10 + (text.getUint8(at) - ZERO);
  }
  float[0] = digits / POWERS_OF_TEN[at - dotAt - 1];
  return at;
}

/** Returns the form with which the word of `float` prints as `[start, end)` of the text, or 0. */
function formOf(
  word: number,
  decimals: number,
  text: DataView,
  start: number,
  end: number,
): number {
  const exponent = (floatBits[0] >> 23) - 127 - EXPONENT_MIN;
  if (exponent < 0 || exponent > FIELD_MAX || decimals === 0) return 0;
  const form = decimals << 5 | exponent;
  const last = end - start - 1;
  if (last < 4 || printNumber(word, form) !== end - start) return 0;
  let difference = printed.getInt32(last - 4, true) ^ text.getInt32(end - 5, true);
  for (let i = 0; i < last - 4; i += 4) {
    difference |= printed.getInt32(i, true) ^ text.getInt32(start + i, true);
  }
  return difference === 0 ? text.getUint8(end - 1) - printed.getUint8(last) << 10 | form : 0;
}

function hasSeparator(text: Bytes, at: number, lengthBytes: number): boolean {
  if (at + lengthBytes > text.length) return false;
  for (let i = 0; i < lengthBytes; i++) if (text[at + i] !== separator[i]) return false;
  return true;
}

/** Returns the length of the text, or 0 if `packed` claims an impossible one. */
export function unpackedLength(packed: Bytes): number {
  const length = (packed[0] | packed[1] << 8 | packed[2] << 16 | packed[3] << 24) >>> 0;
  const lengthMax = (packed.length - HEADER_BYTES) / 4 * PRINTED_BYTES_MAX;
  return length <= Math.min(lengthMax, PACKED_TEXT_BYTES_MAX) ? length : 0;
}

/** Returns the text, or null if `packed` is invalid. */
export function unpackDecimals(packed: Bytes, memory: Allocator): Bytes | null {
  const length = unpackedLength(packed);
  if (length === 0 || packed[4] > SEPARATOR_BYTES_MAX) return null;
  const text = printText(packed, length);
  if (text === null) return null;
  const copy = memory.allocate(length);
  copy.set(text);
  return copy;
}

function viewOf(bytes: Bytes): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
