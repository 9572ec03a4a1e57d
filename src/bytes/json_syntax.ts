// Validation of UTF-8 JSON text (RFC 8259). It builds no values, because a document of several
// megabytes would create a great many objects.
import { skipBlanks } from "./json_skipping.ts";
import { hexDigit } from "./hexadecimal.ts";
import { characterBytes } from "./lossless_utf8.ts";

/** The maximum nesting depth, as in RedisJSON. */
export const JSON_DEPTH_MAX = 128;

const QUOTE = 34, PLUS = 43, COMMA = 44, MINUS = 45, POINT = 46, ZERO = 48, NINE = 57, COLON = 58;
const OPEN_ARRAY = 91, BACKSLASH = 92, CLOSE_ARRAY = 93, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
const LETTER_U = 117;
const LITERALS = ["true", "false", "null"].map((word) => new TextEncoder().encode(word));
const ESCAPE_CHARACTERS = new TextEncoder().encode('"\\/bfnrt');

/**
 * Returns the offset of the first invalid byte, the length if the text is truncated, or −1 if it is
 * valid.
 */
export function jsonErrorOffset(bytes: Uint8Array): number {
  // The closing bracket of each open container.
  const closing = new Uint8Array(JSON_DEPTH_MAX);
  let depth = 0, at = skipBlanks(bytes, 0);
  for (;;) {
    // Parse a value. On an error, the helper functions return the complement of its offset.
    const byte = bytes[at];
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      if (depth === JSON_DEPTH_MAX) return at;
      const close = byte === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
      at = skipBlanks(bytes, at + 1);
      if (bytes[at] !== close) {
        closing[depth++] = close;
        if (close === CLOSE_OBJECT) at = afterName(bytes, at);
        if (at < 0) return ~at;
        continue;
      }
      at++;
    } else if (byte === QUOTE) at = afterString(bytes, at + 1);
    else if (byte === MINUS || isDigit(byte)) at = afterNumber(bytes, at);
    else at = afterLiteral(bytes, at);
    if (at < 0) return ~at;
    // The value has ended. Close any containers that end with it.
    for (;;) {
      at = skipBlanks(bytes, at);
      if (depth === 0) return at === bytes.length ? -1 : at;
      if (bytes[at] !== closing[depth - 1]) break;
      depth--;
      at++;
    }
    if (bytes[at] !== COMMA) return at;
    at = skipBlanks(bytes, at + 1);
    if (closing[depth - 1] === CLOSE_OBJECT) at = afterName(bytes, at);
    if (at < 0) return ~at;
  }
}

/** Skips a member's name and colon. */
function afterName(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== QUOTE) return ~at;
  at = afterString(bytes, at + 1);
  if (at < 0) return at;
  at = skipBlanks(bytes, at);
  return bytes[at] === COLON ? skipBlanks(bytes, at + 1) : ~at;
}

/** Skips a string. `at` is the offset after its opening quote. */
function afterString(bytes: Uint8Array, at: number): number {
  const end = bytes.length;
  while (at < end) {
    const byte = bytes[at];
    if (byte === QUOTE) return at + 1;
    if (byte < 32) return ~at;
    if (byte === BACKSLASH) {
      const escaped = bytes[at + 1];
      if (escaped === LETTER_U) {
        for (let i = at + 2; i < at + 6; i++) {
          if (hexDigit(bytes[i]) < 0) return ~Math.min(i, end);
        }
        at += 6;
      } else if (ESCAPE_CHARACTERS.includes(escaped)) at += 2;
      else return ~Math.min(at + 1, end);
    } else if (byte < 128) at++;
    else {
      const count = characterBytes(bytes, at);
      if (count === 0) return ~at;
      at += count;
    }
  }
  return ~end;
}

function afterNumber(bytes: Uint8Array, at: number): number {
  if (bytes[at] === MINUS) at++;
  // No digit follows a leading zero.
  if (bytes[at] === ZERO) at++;
  else at = afterDigits(bytes, at);
  if (at >= 0 && bytes[at] === POINT) at = afterDigits(bytes, at + 1);
  // `e` or `E`.
  if (at < 0 || (bytes[at] | 32) !== 101) return at;
  const sign = bytes[at + 1];
  return afterDigits(bytes, sign === PLUS || sign === MINUS ? at + 2 : at + 1);
}

/** Skips one or more digits. */
function afterDigits(bytes: Uint8Array, at: number): number {
  if (!isDigit(bytes[at])) return ~Math.min(at, bytes.length);
  while (isDigit(bytes[at])) at++;
  return at;
}

function afterLiteral(bytes: Uint8Array, at: number): number {
  const word = LITERALS.find((each) => each[0] === bytes[at]);
  if (word === undefined) return ~at;
  for (let i = 1; i < word.length; i++) {
    if (bytes[at + i] !== word[i]) return ~Math.min(at + i, bytes.length);
  }
  return at + word.length;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE;
}
