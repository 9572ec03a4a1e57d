// Reads a feature that is stored as text: a decimal number, or a word such as `nan` or `true`.
//
// The result is the correctly rounded float64. Most numbers need one exact multiplication or
// division. Longer ones, such as the 17 digits that Python prints, are computed as pairs of floats
// with about 100 bits (Dekker, 1971). Only a number that is still longer, or too close to a tie, is
// given to `Number()`.
import { latin1 } from "./latin1.ts";

const ZERO = 48;
const POINT = 46;
const PLUS = 43;
const MINUS = 45;
const LOWER_E = 101;
const LOWER_CASE_BIT = 32;

/** Up to this value, the rounding errors in the digits add up to less than 2^31. */
const PAIRED_DIGITS_MAX = 1e23;
/** The largest power of ten that is exact as float64. */
const EXACT_EXPONENT_MAX = 22;
/** The range of the tables of powers, within which no intermediate product underflows. */
const EXPONENT_MAX = 100;
/** Higher exponents are only told apart by `Number()`. */
const STATED_EXPONENT_MAX = 100_000;
const NOT_AN_EXPONENT = STATED_EXPONENT_MAX + 1;
/** More than the relative error of the pairs. */
const MARGIN = 2 ** -85;
/** Splits a float64 into two halves whose products are exact. */
const SPLITTER = 2 ** 27 + 1;

const WORD_BYTES_MAX = "+infinity".length;
const WORDS: ReadonlyMap<string, number> = new Map([
  ["nan", NaN],
  ["+nan", NaN],
  // C's printf() writes this for 0.0 / 0.0 on x86.
  ["-nan", NaN],
  ["true", 1],
  ["false", 0],
  ...["inf", "infinity"].flatMap((word): [string, number][] => [
    [word, Infinity],
    [`+${word}`, Infinity],
    [`-${word}`, -Infinity],
  ]),
]);

/** 10^e is the sum of both tables' entries at `EXPONENT_MAX + e`. */
const POWERS = new Float64Array(2 * EXPONENT_MAX + 1);
const POWER_RESTS = new Float64Array(2 * EXPONENT_MAX + 1);
for (let exponent = 0; exponent <= EXPONENT_MAX; exponent++) {
  const exact = 10n ** BigInt(exponent);
  const power = Number(exact);
  const rest = Number(exact - BigInt(power));
  const inverse = 1 / power;
  const product = inverse * power;
  const residue = 1 - product - productError(inverse, power, product) - inverse * rest;
  POWERS[EXPONENT_MAX + exponent] = power;
  POWER_RESTS[EXPONENT_MAX + exponent] = rest;
  POWERS[EXPONENT_MAX - exponent] = inverse;
  POWER_RESTS[EXPONENT_MAX - exponent] = residue / power;
}

/**
 * Stores the value of the text `[start, end)` in `into[index]`, because V8 would allocate a returned
 * float. Returns false if the text as a whole is no number, or is too large for float64. It must not
 * be empty, and may be torn.
 */
export function readDecimalFeature(
  view: DataView,
  start: number,
  end: number,
  into: Float64Array,
  index: number,
): boolean {
  const sign = view.getUint8(start);
  const first = sign === MINUS || sign === PLUS ? start + 1 : start;
  // The number is digits * 10^exponent. `lowBits` has the digits modulo 2^32, without any rounding.
  let digits = 0;
  let lowBits = 0;
  let exponent = 0;
  let at = first;
  for (; at < end; at++) {
    const digit = view.getUint8(at) - ZERO;
    if (digit >>> 0 > 9) break;
    digits = digits * 10 + digit;
    lowBits = Math.imul(lowBits, 10) + digit | 0;
  }
  const wholeCount = at - first;
  if (at < end && view.getUint8(at) === POINT) {
    at++;
    const fraction = at;
    // Four digits at a time, which halves the time for a long fraction.
    for (; at + 4 <= end; at += 4) {
      const word = view.getInt32(at, true) ^ 0x30303030;
      if (((word + 0x06060606 | word) & 0xf0f0f0f0) !== 0) break;
      const pairs = Math.imul(word, 10) + (word >>> 8) & 0xff00ff;
      const four = (pairs & 0xff) * 100 + (pairs >>> 16);
      digits = digits * 10_000 + four;
      lowBits = Math.imul(lowBits, 10_000) + four | 0;
    }
    for (; at < end; at++) {
      const digit = view.getUint8(at) - ZERO;
      if (digit >>> 0 > 9) break;
      digits = digits * 10 + digit;
      lowBits = Math.imul(lowBits, 10) + digit | 0;
    }
    exponent = fraction - at;
  }
  if (wholeCount === 0 && exponent === 0) return readWord(view, start, end, into, index);
  if (at < end) {
    const stated = exponentAt(view, at, end);
    if (stated === NOT_AN_EXPONENT) return false;
    exponent += stated;
  }
  const size = Math.abs(exponent);
  if (digits <= Number.MAX_SAFE_INTEGER && size <= EXACT_EXPONENT_MAX) {
    const power = POWERS[EXPONENT_MAX + size];
    const value = exponent < 0 ? digits / power : digits * power;
    into[index] = sign === MINUS ? -value : value;
    return true;
  }
  if (digits <= PAIRED_DIGITS_MAX && size <= EXPONENT_MAX) {
    const digitsRest = lowBits - (digits | 0) | 0;
    const power = POWERS[EXPONENT_MAX + exponent];
    const product = digits * power;
    const rest = productError(digits, power, product) +
      digits * POWER_RESTS[EXPONENT_MAX + exponent] + digitsRest * power;
    const value = product + (rest + product * MARGIN);
    if (value === product + (rest - product * MARGIN)) {
      into[index] = sign === MINUS ? -value : value;
      return true;
    }
  }
  into[index] = Number(textOf(view, start, end));
  return Number.isFinite(into[index]);
}

/** Returns exactly what the rounded `product` of `a` and `b` lacks. */
function productError(a: number, b: number, product: number): number {
  const aHigh = a * SPLITTER - (a * SPLITTER - a);
  const bHigh = b * SPLITTER - (b * SPLITTER - b);
  const aLow = a - aHigh;
  const bLow = b - bHigh;
  return aHigh * bHigh - product + aHigh * bLow + aLow * bHigh + aLow * bLow;
}

/** Returns the value of a text such as `e-05`, or NOT_AN_EXPONENT. */
function exponentAt(view: DataView, start: number, end: number): number {
  const hasLetter = (view.getUint8(start) | LOWER_CASE_BIT) === LOWER_E;
  if (!hasLetter || start + 1 === end) return NOT_AN_EXPONENT;
  const sign = view.getUint8(start + 1);
  const first = sign === MINUS || sign === PLUS ? start + 2 : start + 1;
  if (first === end) return NOT_AN_EXPONENT;
  let value = 0;
  for (let at = first; at < end; at++) {
    const digit = view.getUint8(at) - ZERO;
    if (digit >>> 0 > 9) return NOT_AN_EXPONENT;
    value = Math.min(value * 10 + digit, STATED_EXPONENT_MAX);
  }
  return sign === MINUS ? 0 - value : value;
}

function readWord(
  view: DataView,
  start: number,
  end: number,
  into: Float64Array,
  index: number,
): boolean {
  if (end - start > WORD_BYTES_MAX) return false;
  let word = "";
  for (let at = start; at < end; at++) word += String.fromCharCode(view.getUint8(at));
  const value = WORDS.get(word.toLowerCase());
  if (value === undefined) return false;
  into[index] = value;
  return true;
}

function textOf({ buffer, byteOffset }: DataView, start: number, end: number): string {
  return latin1(new Uint8Array(buffer, byteOffset + start, end - start));
}
