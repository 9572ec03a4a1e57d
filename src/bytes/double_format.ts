// Formats doubles as Redis does since 7.2: the shortest digits that parse back to the same number.
import { writeInteger } from "./number_format.ts";

/** The length of the longest result, such as `-1234567890123456700000000`. */
export const DOUBLE_BYTES_MAX = 25;
/** Integers up to this magnitude are written with all their digits. */
const EXACT_MAX = 2 ** 62;
/** The most trailing zeros that are written out. An integer with more gets an exponent. */
const TRAILING_ZEROS_MAX = 7;
/**
 * A number with more decimal places than this gets an exponent. Numbers from 0.001 to 10,000 never
 * do.
 */
const DECIMAL_PLACES_MAX = 6;
/** A decimal of up to 15 digits that parses to a double is that double's shortest form. */
const SHORT_DECIMAL_LIMIT = 1e15;
const MINUS = 45, POINT = 46, ZERO = 48;

/** Formats a double. Non-finite values become `inf`, `-inf` and `nan`. */
export function formatDouble(value: number): string {
  const size = Math.abs(value);
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  if (size >= 0.001 && size < 10_000 || Number.isSafeInteger(value)) return String(value);
  if (!Number.isFinite(value)) return value !== value ? "nan" : value > 0 ? "inf" : "-inf";
  if (Number.isInteger(value) && size <= EXACT_MAX) return String(BigInt(value));
  if (size >= 1 && !Number.isInteger(value)) {
    // Timestamps with a fraction are common scores, and this is faster than the general case.
    const plain = String(value), places = plain.length - 1 - plain.indexOf(".");
    return places <= DECIMAL_PLACES_MAX ? plain : value.toExponential();
  }
  const scientific = value.toExponential(), [mantissa, exponent] = scientific.split("e");
  const digits = mantissa.replace(/[-.]/g, ""), zeros = Number(exponent) + 1 - digits.length;
  if (zeros < -DECIMAL_PLACES_MAX || zeros > TRAILING_ZEROS_MAX) return scientific;
  return zeros < 0 ? String(value) : `${value < 0 ? "-" : ""}${digits}${"0".repeat(zeros)}`;
}

/** Writes `formatDouble(value)` at `position`, and returns the position after it. */
export function writeDouble(bytes: Uint8Array, position: number, value: number): number {
  // Most scores are integers, or short decimals.
  if (Number.isSafeInteger(value) && !Object.is(value, -0)) {
    return writeInteger(bytes, position, value);
  }
  const size = Math.abs(value);
  // Nine places suffice for most float32, and a number below 1 then still has 32 bits.
  const scale = size < 1 ? 1e9 : size < 1e9 ? 1e6 : 1e3;
  const scaled = Math.round(size * scale);
  if (size >= 0.001 && scaled < SHORT_DECIMAL_LIMIT && scaled / scale === size) {
    if (value < 0) bytes[position++] = MINUS;
    return writeDecimal(bytes, position, scaled, scale);
  }
  if (size >= 4 && size < 10_000) {
    if (value < 0) bytes[position++] = MINUS;
    return writeShortest(bytes, position, size);
  }
  const text = formatDouble(value);
  for (let i = 0; i < text.length; i++) bytes[position++] = text.charCodeAt(i);
  return position;
}

/** Writes `scaled / scale`, which must not be an integer. `scale` is a power of ten. */
function writeDecimal(bytes: Uint8Array, position: number, scaled: number, scale: number): number {
  const whole = Math.floor(scaled / scale), point = writeInteger(bytes, position, whole);
  // Adding `scale` keeps the fraction's leading zeros. The point replaces its 1.
  let end = writeInteger(bytes, point, scaled - whole * scale + scale);
  bytes[point] = POINT;
  while (bytes[end - 1] === ZERO) end--;
  return end;
}

/**
 * Writes the shortest digits of a number with a fraction, such as a coordinate (Steele and White,
 * 1990). It must be at least 4, so that its fraction has at most 50 bits and every step is exact.
 */
function writeShortest(bytes: Uint8Array, position: number, size: number): number {
  const whole = size | 0;
  // `margin` is half the distance to the neighbouring doubles.
  let rest = size - whole, margin = (1 << 31 - Math.clz32(whole)) * Number.EPSILON / 2, digit = 0;
  position = writeInteger(bytes, position, whole);
  bytes[position++] = POINT;
  do {
    digit = Math.floor(rest * 10);
    rest = rest * 10 - digit;
    margin *= 10;
    bytes[position++] = ZERO + digit;
  } while (rest > margin && 1 - rest > margin);
  if (rest > 0.5 || rest === 0.5 && digit % 2 === 1) bytes[position - 1]++;
  return position;
}
