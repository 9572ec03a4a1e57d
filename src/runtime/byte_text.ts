// Fast decoding of bytes: for a short string, `TextDecoder` takes 0.8 µs and Buffer's slice methods
// 0.1 µs.
//
// These methods accept any Uint8Array, but are undocumented.
import { Buffer } from "node:buffer";
import { noteFallback } from "./fallbacks.ts";
import { boundLibc } from "./libc.ts";
import { isPublicOnly } from "./public_only.ts";

type Slice = (this: Uint8Array, start: number, end: number) => string;

const { latin1Slice, utf8Slice } = Buffer.prototype as unknown as {
  latin1Slice?: Slice;
  utf8Slice?: Slice;
};
/** With smaller windows, the further calls slow the search of ordinary text. */
const WINDOW_BYTES: number = 262_144;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const hasFastPath = !isPublicOnly && typeof latin1Slice === "function" &&
  typeof utf8Slice === "function";
if (!hasFastPath) noteFallback("text");

/** Decodes `bytes[start..end)`, which must be ASCII. */
export const asciiText: (bytes: Uint8Array, start: number, end: number) => string = hasFastPath
  ? (bytes, start, end) => latin1Slice!.call(bytes, start, end)
  : decodedText;

/** Decodes `bytes[start..end)` as UTF-8. Invalid sequences become U+FFFD. */
export const utf8Text: (bytes: Uint8Array, start: number, end: number) => string = hasFastPath
  ? (bytes, start, end) => utf8Slice!.call(bytes, start, end)
  : decodedText;

/** Whether `bytes` contain these ASCII bytes. Buffer's search is 30 times slower than a string's. */
export function includesAscii(bytes: Uint8Array, ascii: Uint8Array): boolean {
  const libc = boundLibc();
  if (libc === null) {
    return asciiText(bytes, 0, bytes.length).includes(asciiText(ascii, 0, ascii.length));
  }
  const has = (part: Uint8Array, length: number): boolean =>
    libc.memmem(part, part.length, ascii, length) !== null;
  if (bytes.length <= WINDOW_BYTES) return has(bytes, ascii.length);
  for (let at = 0; at < bytes.length; at += WINDOW_BYTES) {
    const window = bytes.subarray(at, at + WINDOW_BYTES + ascii.length);
    // One byte is found ten times faster, and base64 has no quote.
    if (has(window, 1) && has(window, ascii.length)) return true;
  }
  return false;
}

/** The fallback that uses only public APIs. */
function decodedText(bytes: Uint8Array, start: number, end: number): string {
  return decoder.decode(bytes.subarray(start, end));
}
