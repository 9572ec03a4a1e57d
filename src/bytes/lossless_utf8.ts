// Lossless UTF-8 decoding. Each invalid byte becomes a lone surrogate from U+DC80 to U+DCFF, which
// is encoded as the same byte again, like Python's `surrogateescape`.
import { shortAscii } from "./latin1.ts";

const SURROGATE_BASE = 0xdc00;
const REPLACEMENT = "\ufffd";
/**
 * The number of decoded parts that are joined at a time. Binary data has a part for almost every
 * byte.
 */
const PARTS_MAX = 4096;

/** Decodes any bytes, so that `encodeLossless()` returns exactly the same bytes. */
export function decodeLossless(bytes: Uint8Array): string {
  const text = shortAscii(bytes, 0, bytes.length) ?? decoder.decode(bytes);
  if (!text.includes(REPLACEMENT)) return text;
  const parts: string[] = [];
  let from = 0, done = "";
  for (let at = 0; at < bytes.length;) {
    const length = characterBytes(bytes, at);
    if (length > 0) {
      at += length;
      continue;
    }
    if (at > from) parts.push(decoder.decode(bytes.subarray(from, at)));
    parts.push(String.fromCharCode(SURROGATE_BASE + bytes[at]));
    from = ++at;
    if (parts.length >= PARTS_MAX) done += parts.splice(0).join("");
  }
  parts.push(decoder.decode(bytes.subarray(from)));
  return done + parts.join("");
}

export function encodeLossless(text: string): Uint8Array<ArrayBuffer> {
  if (text.isWellFormed()) return encoder.encode(text);
  // An escaped byte has become the three bytes of U+FFFD, so the result is compacted in place.
  const bytes = encoder.encode(text);
  let from = 0, to = 0;
  for (const character of text) {
    const code = character.codePointAt(0)!;
    if (code >= SURROGATE_BASE + 0x80 && code <= SURROGATE_BASE + 0xff) {
      bytes[to++] = code - SURROGATE_BASE;
      from += 3;
      continue;
    }
    const end = from + (code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4);
    while (from < end) bytes[to++] = bytes[from++];
  }
  return bytes.slice(0, to);
}

/** Returns the length of the UTF-8 sequence at `at`, or 0 if it is invalid. */
export function characterBytes(bytes: Uint8Array, at: number): number {
  const first = bytes[at], second = bytes[at + 1];
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4 || !isContinuation(second)) return 0;
  if (first < 0xe0) return 2;
  // Reject overlong encodings, surrogates, and code points above U+10FFFF.
  if (first === 0xe0 && second < 0xa0) return 0;
  if (first === 0xed && second > 0x9f) return 0;
  if (first === 0xf0 && second < 0x90) return 0;
  if (first === 0xf4 && second > 0x8f) return 0;
  if (!isContinuation(bytes[at + 2])) return 0;
  if (first < 0xf0) return 3;
  return isContinuation(bytes[at + 3]) ? 4 : 0;
}

function isContinuation(byte: number | undefined): boolean {
  return byte !== undefined && (byte & 0xc0) === 0x80;
}

const encoder = new TextEncoder();
// `ignoreBOM` keeps a leading byte order mark in the text.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
