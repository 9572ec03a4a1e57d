// Emulation of C's `long double` on x86-64, with a 64-bit mantissa, so that float increments
// produce the same digits as in Redis.
//
// A value is exactly `mantissa * 2^exponent`. Only parsing and addition round: to nearest, ties to
// even.
import { latin1 } from "./latin1.ts";

const MANTISSA_BITS = 64;
const EXPONENT_MAX = 16_384;
const EXPONENT_MIN = -16_445;
/** Decimal exponents beyond this overflow or underflow whatever the digits are. */
const DECIMAL_EXPONENT_MAX = 10_000;
/** Redis rejects texts of this length or more. */
const TEXT_LENGTH_MAX = 5_120;
const FRACTION_DIGITS = 17;
const POWERS_OF_TEN = Array.from({ length: 24 }, (_, exponent) => 10n ** BigInt(exponent));
/** Integers from 2^HUGE_BITS on may overflow a float64, so `bitLength()` shifts them first. */
const HUGE_BITS = 1000, HUGE = 1n << BigInt(HUGE_BITS);
const FLOAT = new DataView(new ArrayBuffer(8)), FLOAT_BIAS = 1023;
const ZERO_DIGIT = 48;

export interface LongDouble {
  /** The signed mantissa, which is 0n for zero. */
  readonly mantissa: bigint;
  readonly exponent: number;
}

export const INFINITE = "infinite";
export const LONG_DOUBLE_ZERO: LongDouble = { mantissa: 0n, exponent: 0 };
const DECIMAL = /^([+-]?)(\d+\.?\d*|\.\d+)(?:[eE]([+-]?\d+))?$/;
const HEXADECIMAL = /^([+-]?)0[xX]([0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP]([+-]?\d+))?$/;
const NAMED_INFINITE = /^[+-]?inf(?:inity)?$/i;

/**
 * Parses the whole text like C's strtold(). Returns null for invalid text, NaN, overflow or
 * underflow.
 */
function parseLongDouble(text: string): LongDouble | typeof INFINITE | null {
  if (text.length >= TEXT_LENGTH_MAX) return null;
  const decimal = DECIMAL.exec(text), match = decimal ?? HEXADECIMAL.exec(text);
  if (match === null) return NAMED_INFINITE.test(text) ? INFINITE : null;
  const [, sign, digits, exponentText] = match;
  const point = digits.indexOf("."), whole = point < 0 ? digits : digits.slice(0, point);
  const fraction = point < 0 ? "" : digits.slice(point + 1);
  const magnitude = BigInt((decimal === null ? "0x" : "") + (whole + fraction || "0"));
  if (magnitude === 0n) return LONG_DOUBLE_ZERO;
  const writtenExponent = Number(exponentText ?? 0);
  const signed = sign === "-" ? -magnitude : magnitude;
  let read: LongDouble | typeof INFINITE;
  if (decimal === null) {
    if (Math.abs(writtenExponent) > DECIMAL_EXPONENT_MAX * 4) return null;
    read = rounded(signed, 1n, writtenExponent - fraction.length * 4);
  } else {
    const exponent = writtenExponent - fraction.length;
    if (Math.abs(writtenExponent) > DECIMAL_EXPONENT_MAX) return null;
    read = exponent >= 0
      ? rounded(signed * powerOfTen(exponent), 1n, 0)
      : rounded(signed, powerOfTen(-exponent), 0);
  }
  return read === INFINITE || read.mantissa === 0n ? null : read;
}

/** Like `parseLongDouble()`, for bytes. */
export function parseLongDoubleBytes(bytes: Uint8Array): LongDouble | typeof INFINITE | null {
  return bytes.length < TEXT_LENGTH_MAX ? parseLongDouble(latin1(bytes)) : null;
}

/** Returns the rounded sum. */
export function addLongDoubles(a: LongDouble, b: LongDouble): LongDouble | typeof INFINITE {
  const exponent = Math.min(a.exponent, b.exponent);
  const sum = (a.mantissa << BigInt(a.exponent - exponent)) +
    (b.mantissa << BigInt(b.exponent - exponent));
  return rounded(sum, 1n, exponent);
}

export function negated({ mantissa, exponent }: LongDouble): LongDouble {
  return { mantissa: -mantissa, exponent };
}

export function isLess(a: LongDouble, b: LongDouble): boolean {
  const exponent = Math.min(a.exponent, b.exponent);
  return a.mantissa << BigInt(a.exponent - exponent) < b.mantissa << BigInt(b.exponent - exponent);
}

/** Formats like printf's `%.17Lf` without trailing zeros, which is what Redis stores. */
export function formatLongDouble({ mantissa, exponent }: LongDouble): string {
  const scaled = mantissa * powerOfTen(FRACTION_DIGITS);
  const units = exponent >= 0
    ? scaled << BigInt(exponent)
    : divideRounded(scaled, 1n << BigInt(-exponent));
  const digits = (units < 0n ? -units : units).toString().padStart(FRACTION_DIGITS + 1, "0");
  const point = digits.length - FRACTION_DIGITS;
  let end = digits.length;
  while (end > point && digits.charCodeAt(end - 1) === ZERO_DIGIT) end--;
  const text = digits.slice(0, point) + (end === point ? "" : `.${digits.slice(point, end)}`);
  // A value that rounds to zero has no sign, because Redis replaces "-0" with "0".
  return units < 0n ? `-${text}` : text;
}

/** Rounds `numerator / denominator * 2^exponent` to a 64-bit mantissa. */
function rounded(
  numerator: bigint,
  denominator: bigint,
  exponent: number,
): LongDouble | typeof INFINITE {
  if (numerator === 0n) return { mantissa: 0n, exponent: 0 };
  const magnitude = numerator < 0n ? -numerator : numerator;
  const size = bitLength(magnitude) - bitLength(denominator);
  // The quotient may have one bit too many. Check that first, to avoid double rounding.
  const isLonger = size >= 0
    ? magnitude >= denominator << BigInt(size)
    : magnitude << BigInt(-size) >= denominator;
  const shift = Math.min(MANTISSA_BITS - size - (isLonger ? 1 : 0), exponent - EXPONENT_MIN);
  const mantissa = shift >= 0
    ? divideRounded(numerator << BigInt(shift), denominator)
    : divideRounded(numerator, denominator << BigInt(-shift));
  exponent -= shift;
  const isLarge = exponent + MANTISSA_BITS >= EXPONENT_MAX;
  if (isLarge && bitLength(mantissa < 0n ? -mantissa : mantissa) + exponent > EXPONENT_MAX) {
    return INFINITE;
  }
  return { mantissa, exponent };
}

/** Divides, rounding to nearest with ties to even. The denominator must be positive. */
function divideRounded(numerator: bigint, denominator: bigint): bigint {
  if (denominator === 1n) return numerator;
  const isNegative = numerator < 0n, magnitude = isNegative ? -numerator : numerator;
  let quotient = magnitude / denominator;
  const twice = (magnitude - quotient * denominator) << 1n;
  if (twice > denominator || (twice === denominator && (quotient & 1n) === 1n)) quotient++;
  return isNegative ? -quotient : quotient;
}

/** Returns the number of significant bits of `value`, which must be positive. */
function bitLength(value: bigint): number {
  if (value >= HUGE) return HUGE_BITS + bitLength(value >> BigInt(HUGE_BITS));
  FLOAT.setFloat64(0, Number(value));
  const bits = (FLOAT.getUint16(0) >>> 4) - FLOAT_BIAS + 1;
  // The conversion may have rounded up to a power of two.
  const isPower = (FLOAT.getUint32(0) & 0xfffff) === 0 && FLOAT.getUint32(4) === 0;
  return isPower && value >> BigInt(bits - 1) === 0n ? bits - 1 : bits;
}

function powerOfTen(exponent: number): bigint {
  return POWERS_OF_TEN[exponent] ?? 10n ** BigInt(exponent);
}
