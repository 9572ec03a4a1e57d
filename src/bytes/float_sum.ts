// The fast path of float increments: `long double` addition of plain decimals, without BigInt.
//
// It takes up to 18 digits after the point and an integer part below 2^52, and has the same results
// as `long_double.ts`. Numbers are binary fixed-point, in limbs of 22 bits with the lowest first. A
// limb times 10^9 is exact in a float64. The 132 bits after the point hold the 64-bit mantissa of
// even the smallest operand, and the bits that decide its rounding.
import { INTEGER_BYTES_MAX, writeInteger } from "./number_format.ts";

const LIMB_BITS = 22, LIMB = 1 << LIMB_BITS, LIMB_MASK = LIMB - 1;
const FRACTION_LIMBS = 6, LIMBS = 9;
const MANTISSA_BITS = 64;
/** Decimal fractions are handled in two groups of digits. */
const GROUP_DIGITS = 9, GROUP = 1e9;
/** A result has 17 digits after the point, so its second group has only eight. */
const LAST_GROUP = 1e8;
/** The value of each digit of a group. */
const DIGIT_UNITS = Int32Array.of(1e8, 1e7, 1e6, 1e5, 1e4, 1e3, 100, 10, 1);
/** The longest operand or result. */
export const FLOAT_SUM_BYTES_MAX: number = INTEGER_BYTES_MAX + 1 + 2 * GROUP_DIGITS;
const WHOLE_MAX = 2 ** 52 - 1;
const MINUS = 45, POINT = 46, ZERO = 48;

/** A reusable sum. If a method returns false, the sum needs `long_double.ts`. */
export class FloatSum {
  readonly #magnitude = new Int32Array(LIMBS);
  readonly #addend = new Int32Array(LIMBS);
  #isNegative = false;

  /** Sets the sum to the number `bytes[start..end)`. */
  begin(bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
    this.#isNegative = start < end && bytes[start] === MINUS;
    return parse(bytes, this.#isNegative ? start + 1 : start, end, this.#magnitude);
  }

  add(bytes: Uint8Array): boolean {
    const sum = this.#magnitude, addend = this.#addend;
    const isNegative = bytes.length > 0 && bytes[0] === MINUS;
    if (!parse(bytes, isNegative ? 1 : 0, bytes.length, addend)) return false;
    for (let i = 0; i < LIMBS; i++) {
      sum[i] += isNegative === this.#isNegative ? addend[i] : 0 - addend[i];
    }
    if (carry(sum) < 0) {
      for (let i = 0; i < LIMBS; i++) sum[i] = 0 - sum[i];
      carry(sum);
      this.#isNegative = isNegative;
    }
    round(sum);
    return wholeOf(sum) <= Number.MAX_SAFE_INTEGER;
  }

  /** Writes the sum as `formatLongDouble()` would, and returns its length. This ends the sum. */
  write(into: Uint8Array): number {
    const sum = this.#magnitude;
    let whole = wholeOf(sum), high = takeDigits(sum, GROUP), low = takeDigits(sum, LAST_GROUP);
    if (roundsUp(sum, FRACTION_LIMBS * LIMB_BITS - 1, low & 1) && ++low === LAST_GROUP) {
      low = 0;
      if (++high === GROUP) high = 0, whole++;
    }
    const hasFraction = high !== 0 || low !== 0;
    const hasSign = this.#isNegative && (whole !== 0 || hasFraction);
    if (hasSign) into[0] = MINUS;
    const point = writeInteger(into, hasSign ? 1 : 0, whole);
    if (!hasFraction) return point;
    // Each group is written with a leading 1, which keeps its zeros and is then overwritten.
    let end = point + 1 + GROUP_DIGITS;
    if (low !== 0) end = writeInteger(into, end - 1, low + LAST_GROUP);
    writeInteger(into, point, high + GROUP);
    into[point] = POINT;
    while (into[end - 1] === ZERO) end--;
    return end;
  }
}

/** Parses an unsigned decimal into `limbs`, rounded. Returns false if it has another form. */
function parse(bytes: Uint8Array, start: number, end: number, limbs: Int32Array): boolean {
  if (end - start > FLOAT_SUM_BYTES_MAX) return false;
  let at = start, whole = 0, high = 0, low = 0;
  while (at < end && isDigit(bytes[at])) whole = whole * 10 + (bytes[at++] - ZERO);
  if (at === start || at < end && bytes[at++] !== POINT) return false;
  if (whole > WHOLE_MAX || end - at > 2 * GROUP_DIGITS) return false;
  for (let i = 0; at < end; at++, i++) {
    if (!isDigit(bytes[at])) return false;
    if (i < GROUP_DIGITS) high += (bytes[at] - ZERO) * DIGIT_UNITS[i];
    else low += (bytes[at] - ZERO) * DIGIT_UNITS[i - GROUP_DIGITS];
  }
  for (let i = FRACTION_LIMBS; i < LIMBS; i++, whole /= LIMB) limbs[i] = whole & LIMB_MASK;
  let next = FRACTION_LIMBS - 1;
  for (; next >= 0 && high + low > 0; next--) {
    const carried = Math.floor(low * LIMB / GROUP), scaled = high * LIMB + carried;
    const limb = limbs[next] = Math.floor(scaled / GROUP);
    low = low * LIMB - carried * GROUP;
    high = scaled - limb * GROUP;
  }
  while (next >= 0) limbs[next--] = 0;
  // A remainder must prevent a tie.
  if (high + low > 0) limbs[0] |= 1;
  round(limbs);
  return true;
}

/** Rounds to MANTISSA_BITS significant bits. */
function round(limbs: Int32Array): void {
  let top = LIMBS - 1;
  while (top > 0 && limbs[top] === 0) top--;
  const lastBit = top * LIMB_BITS + 32 - Math.clz32(limbs[top]) - MANTISSA_BITS;
  if (lastBit <= 0) return;
  const last = lastBit / LIMB_BITS | 0, unit = 1 << lastBit % LIMB_BITS;
  const isUp = roundsUp(limbs, lastBit - 1, limbs[last] & unit);
  for (let i = 0; i < last; i++) limbs[i] = 0;
  limbs[last] &= -unit;
  if (isUp && (limbs[last] += unit) === LIMB) carry(limbs);
}

/** Whether the bits from `halfBit` down round up. A tie does so if `oddBit` is not 0. */
function roundsUp(limbs: Int32Array, halfBit: number, oddBit: number): boolean {
  const at = halfBit / LIMB_BITS | 0, half = 1 << halfBit % LIMB_BITS;
  if ((limbs[at] & half) === 0) return false;
  let rest = oddBit | limbs[at] & (half - 1);
  for (let i = 0; i < at; i++) rest |= limbs[i];
  return rest !== 0;
}

/** Propagates carries and borrows. Returns −1 if the number is negative, and otherwise 0. */
function carry(limbs: Int32Array): number {
  let carried = 0;
  for (let i = 0; i < LIMBS; i++, carried >>= LIMB_BITS) {
    carried += limbs[i];
    limbs[i] = carried & LIMB_MASK;
  }
  return carried;
}

/** Multiplies the fraction by `factor`, and removes and returns the product's integer part. */
function takeDigits(limbs: Int32Array, factor: number): number {
  let carried = 0;
  for (let i = 0; i < FRACTION_LIMBS; i++) {
    if ((limbs[i] | carried) === 0) continue;
    const product = limbs[i] * factor + carried;
    limbs[i] = product & LIMB_MASK;
    carried = product / LIMB | 0;
  }
  return carried;
}

function wholeOf(limbs: Int32Array): number {
  return (limbs[LIMBS - 1] * LIMB + limbs[LIMBS - 2]) * LIMB + limbs[FRACTION_LIMBS];
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}
