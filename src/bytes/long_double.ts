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
  if (NAMED_INFINITE.test(text)) return INFINITE;
  const decimal = DECIMAL.exec(text), match = decimal ?? HEXADECIMAL.exec(text);
  if (match === null) return null;
  const [, sign, digits, exponentText] = match;
  const [whole, fraction = ""] = digits.split(".");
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
      ? rounded(signed * 10n ** BigInt(exponent), 1n, 0)
      : rounded(signed, 10n ** BigInt(-exponent), 0);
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
  const scaled = mantissa * 10n ** BigInt(FRACTION_DIGITS);
  const units = exponent >= 0
    ? scaled << BigInt(exponent)
    : divideRounded(scaled, 1n << BigInt(-exponent));
  const digits = (units < 0n ? -units : units).toString().padStart(FRACTION_DIGITS + 1, "0");
  const point = digits.length - FRACTION_DIGITS;
  const fraction = digits.slice(point).replace(/0+$/, "");
  const text = digits.slice(0, point) + (fraction === "" ? "" : `.${fraction}`);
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
  const size = bitLength(numerator) - bitLength(denominator);
  // The quotient may have one bit too many. Check that first, to avoid double rounding.
  let shift = MANTISSA_BITS - size;
  if (bitLength(scaledQuotient(numerator, denominator, shift)) > MANTISSA_BITS) shift--;
  shift = Math.min(shift, exponent - EXPONENT_MIN);
  const mantissa = shift >= 0
    ? divideRounded(numerator << BigInt(shift), denominator)
    : divideRounded(numerator, denominator << BigInt(-shift));
  if (bitLength(mantissa) + exponent - shift > EXPONENT_MAX) return INFINITE;
  return { mantissa, exponent: exponent - shift };
}

function scaledQuotient(numerator: bigint, denominator: bigint, shift: number): bigint {
  return shift >= 0
    ? (numerator << BigInt(shift)) / denominator
    : numerator / (denominator << BigInt(-shift));
}

/** Divides, rounding to nearest with ties to even. The denominator must be positive. */
function divideRounded(numerator: bigint, denominator: bigint): bigint {
  const isNegative = numerator < 0n, magnitude = isNegative ? -numerator : numerator;
  let quotient = magnitude / denominator;
  const twice = (magnitude % denominator) * 2n;
  if (twice > denominator || (twice === denominator && (quotient & 1n) === 1n)) quotient++;
  return isNegative ? -quotient : quotient;
}

function bitLength(value: bigint): number {
  const hex = (value < 0n ? -value : value).toString(16);
  return (hex.length - 1) * 4 + (32 - Math.clz32(parseInt(hex[0], 16)));
}
