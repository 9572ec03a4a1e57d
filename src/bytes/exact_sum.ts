// The fast path of float increments, for sums that a `long double` computes without rounding.
//
// It takes integers, halves, quarters and so on down to 1/512. With an integer part below 2^53, they
// and their sums fit in the 64-bit mantissa, so decimal arithmetic has the same result.
import { INTEGER_BYTES_MAX, writeInteger } from "./number_format.ts";

/** Fractions are counted in units of 1 / SCALE, and must be multiples of STEP. */
const SCALE = 1_000_000_000, STEP = SCALE / 512;
/** The longest operand or result: an integer, the point and nine digits. */
export const EXACT_SUM_BYTES_MAX: number = INTEGER_BYTES_MAX + 10;
/** The largest integer part, with which the sum of two numbers stays below 2^53. */
const WHOLE_MAX = 2 ** 52 - 1;
const MINUS = 45, POINT = 46, ZERO = 48;

export class ExactSum {
  #whole = 0;
  #fraction = 0;

  /** Adds the number `bytes[start..end)`. Returns false if the sum needs `long_double.ts`. */
  add(bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
    if (start === end || end - start > EXACT_SUM_BYTES_MAX) return false;
    const isNegative = bytes[start] === MINUS, first = isNegative ? start + 1 : start;
    let at = first, whole = 0, fraction = 0;
    while (at < end && isDigit(bytes[at])) whole = whole * 10 + (bytes[at++] - ZERO);
    if (at === first || at < end && bytes[at++] !== POINT) return false;
    for (let unit = SCALE / 10; at < end; at++, unit = unit / 10 | 0) {
      if (unit === 0 || !isDigit(bytes[at])) return false;
      fraction += (bytes[at] - ZERO) * unit;
    }
    if (whole > WHOLE_MAX || fraction % STEP !== 0) return false;
    this.#whole += isNegative ? 0 - whole : whole;
    this.#fraction += isNegative ? 0 - fraction : fraction;
    return true;
  }

  /** Writes the sum of up to two numbers as `formatLongDouble()` would, and returns its length. */
  write(into: Uint8Array): number {
    const sign = this.#whole + this.#fraction / SCALE < 0 ? -1 : 1;
    const carry = Math.floor(sign * this.#fraction / SCALE);
    const fraction = sign * this.#fraction - carry * SCALE;
    if (sign < 0) into[0] = MINUS;
    const point = writeInteger(into, sign < 0 ? 1 : 0, sign * this.#whole + carry);
    if (fraction === 0) return point;
    // Adding SCALE keeps the fraction's leading zeros. The point replaces its 1.
    let end = writeInteger(into, point, fraction + SCALE);
    into[point] = POINT;
    while (into[end - 1] === ZERO) end--;
    return end;
  }
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}
