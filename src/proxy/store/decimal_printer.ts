// The printer of the words of `decimal_words.ts`, in WebAssembly.
//
// JavaScript lacks 64-bit integers, and checks each access to a buffer. It takes twice as long.
//
//   memory   table of digits · a packed text of one word · packed text · printed text
import type { Bytes } from "../messages/body_source.ts";
import { PACKED_TEXT_BYTES_MAX } from "../resources/proxy_limits.ts";
import { DECIMAL_PRINTER_CODE } from "./decimal_printer_code.ts";

/** The most bytes that printing a word writes, which may be past the end of its text. */
export const PRINTED_BYTES_MAX = 64;
export const PACKED_BYTES_MAX = PACKED_TEXT_BYTES_MAX / 2;
const TABLE_LENGTH = 10_000;
const SINGLE_AT = 4 * TABLE_LENGTH;
/** A header without a separator, a word and its form. */
const SINGLE_BYTES = 12;
const PACKED_AT = SINGLE_AT + SINGLE_BYTES;
const TEXT_AT = 64 * Math.ceil((PACKED_AT + PACKED_BYTES_MAX) / 64);
const PAGE_COUNT = Math.ceil((TEXT_AT + PACKED_TEXT_BYTES_MAX + PRINTED_BYTES_MAX) / 65_536);

const memory = new WebAssembly.Memory({ initial: PAGE_COUNT, maximum: PAGE_COUNT });
const bytes = new Uint8Array(memory.buffer as ArrayBuffer);
const module = new WebAssembly.Module(Uint8Array.fromBase64(DECIMAL_PRINTER_CODE));
const { printWords } = new WebAssembly.Instance(module, { printer: { memory } }).exports as {
  printWords(packed: number, packedEnd: number, to: number, toEnd: number): number;
};
const table = new Int32Array(memory.buffer, 0, TABLE_LENGTH);
for (let i = 0; i < TABLE_LENGTH; i++) {
  table[i] = 0x30303030 | i / 1000 | i / 100 % 10 << 8 | i / 10 % 10 << 16 | i % 10 << 24;
}
const single = new DataView(memory.buffer, SINGLE_AT, SINGLE_BYTES);
single.setUint8(5, 1);

/** The number that `printNumber()` has printed last. */
export const printed: DataView = new DataView(memory.buffer, TEXT_AT, PRINTED_BYTES_MAX);

/** Prints the number of a word without an index to `printed`, and returns its length. */
export function printNumber(word: number, form: number): number {
  single.setInt32(6, word, true);
  single.setInt16(10, form, true);
  return printWords(SINGLE_AT, SINGLE_AT + SINGLE_BYTES, TEXT_AT, TEXT_AT) - TEXT_AT;
}

/**
 * Returns the text, or null unless the words are valid and print exactly `length` bytes. The result
 * is valid until the next call.
 */
export function printText(packed: Bytes, length: number): Bytes | null {
  if (packed.length > PACKED_BYTES_MAX) return null;
  bytes.set(packed, PACKED_AT);
  const end = printWords(PACKED_AT, PACKED_AT + packed.length, TEXT_AT, TEXT_AT + length);
  return end === TEXT_AT + length ? bytes.subarray(TEXT_AT, end) : null;
}
