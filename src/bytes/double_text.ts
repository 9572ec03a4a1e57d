// Parses floating-point numbers as C's strtod() does, which is how Redis reads scores.
import { NUMBER_TEXT_BYTES_MAX } from "../limits.ts";
import { latin1 } from "./latin1.ts";

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/i;
const HEXADECIMAL = /^[+-]?0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?/i;
const INFINITY_OR_NAN = /^[+-]?(?:inf(?:inity)?|(nan))/i;
const NAMED_INFINITE = /^[+-]?inf(?:inity)?$/i;
const BLANKS = /^[ \t\n\v\f\r]+/;
const NONZERO_DIGIT = /[1-9]/;

const ZERO = 48, POINT = 46, PLUS = 43, MINUS = 45;
/**
 * The most digits that `parsePlain()` accepts. It divides an integer by a power of ten, and up to
 * this length both are exact as float64.
 */
const PLAIN_DIGITS_MAX = 15;
const POWERS_OF_TEN = Array.from({ length: PLAIN_DIGITS_MAX + 1 }, (_, digits) => 10 ** digits);

/**
 * The fast path for most scores: digits with an optional point and minus. Otherwise returns NaN.
 */
function parsePlain(bytes: Uint8Array, start: number, end: number): number {
  const isNegative = bytes[start] === MINUS;
  let value = 0, point = 0, at = isNegative ? start + 1 : start;
  if (end - at > PLAIN_DIGITS_MAX || at >= end) return NaN;
  for (; at < end; at++) {
    const digit = bytes[at] - ZERO;
    if (digit >= 0 && digit <= 9) value = value * 10 + digit;
    else if (bytes[at] === POINT && point === 0) point = at + 1;
    else return NaN;
  }
  if (point !== 0) {
    // A point alone is not a number.
    if (end - start < (isNegative ? 3 : 2)) return NaN;
    value /= POWERS_OF_TEN[end - point];
  }
  return isNegative ? -value : value;
}

/**
 * Parses `bytes[start..end)`. Returns NaN if it is malformed, or overflows or underflows a float64.
 */
export function parseDouble(bytes: Uint8Array, start: number, end: number): number {
  const plain = parsePlain(bytes, start, end);
  if (plain === plain) return plain;
  if (end - start > NUMBER_TEXT_BYTES_MAX) return NaN;
  const text = latin1(bytes.subarray(start, end)), value = read(text);
  const isOutOfRange = Number.isFinite(value)
    ? value === 0 && NONZERO_DIGIT.test(text.split(/[eEpP]/)[0])
    : !NAMED_INFINITE.test(text);
  return isOutOfRange ? NaN : value;
}

/**
 * Parses a range bound. Unlike `parseDouble()` it allows leading spaces, reads an empty text as 0,
 * and overflows to infinity.
 */
export function parseBound(bytes: Uint8Array, start: number, end: number): number {
  const plain = parsePlain(bytes, start, end);
  if (plain === plain) return plain;
  if (end - start > NUMBER_TEXT_BYTES_MAX) return NaN;
  const text = latin1(bytes.subarray(start, end)).replace(BLANKS, "");
  return end === start ? 0 : read(text);
}

/**
 * Returns the longest number that starts at `start`, and where it ends. Returns null if there is
 * none.
 */
export function readNumber(
  bytes: Uint8Array,
  start: number,
): { value: number; end: number } | null {
  const limit = Math.min(bytes.length, start + NUMBER_TEXT_BYTES_MAX);
  let end = start;
  while (end < limit && isNumberByte(bytes[end])) end++;
  const plain = parsePlain(bytes, start, end);
  if (plain === plain) return { value: plain, end };
  const found = readPrefix(latin1(bytes.slice(start, end)));
  return found && { value: found.value, end: start + found.length };
}

/** Whether the byte can be part of a number: a digit, a letter, a sign or the decimal point. */
function isNumberByte(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9 || (byte | 32) >= 97 && (byte | 32) <= 122 ||
    byte === PLUS ||
    byte === MINUS || byte === POINT;
}

/** Returns NaN unless the whole text is a number. */
function read(text: string): number {
  const found = readPrefix(text);
  return found?.length === text.length ? found.value : NaN;
}

function readPrefix(text: string): { value: number; length: number } | null {
  const sign = text[0] === "-" ? -1 : 1, hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) {
    const [{ length }, whole, fraction = "", exponent = "0"] = hexadecimal;
    // Digits beyond 2^53 are rounded as Number() rounds them.
    const value = Number(`0x${whole}${fraction}`) * 2 ** (Number(exponent) - fraction.length * 4);
    return { value: sign * value, length };
  }
  const decimal = DECIMAL.exec(text)?.[0];
  if (decimal !== undefined) return { value: Number(decimal), length: decimal.length };
  const named = INFINITY_OR_NAN.exec(text);
  return named &&
    { value: named[1] === undefined ? sign * Infinity : NaN, length: named[0].length };
}
