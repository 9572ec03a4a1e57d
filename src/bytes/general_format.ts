// Number formatting like C's `%.<digits>g`.
import { DOUBLE_BYTES_MAX, writeDouble } from "./double_format.ts";

export const GENERAL_BYTES_MAX = DOUBLE_BYTES_MAX;
/** The number of digits examined to decide whether a value is an exact tie. */
const EXACT_DIGITS_MAX = 100;
/** A decimal of so many digits survives conversion to a double and back. */
const SAFE_DIGITS = 15;
const POWERS_OF_TEN = Array.from({ length: SAFE_DIGITS + 1 }, (_, power) => 10 ** power);

/** Formats `value` with `digits` significant digits, from 1 to 17. */
export function formatGeneral(value: number, digits: number): string {
  const magnitude = Math.abs(value);
  if (magnitude < POWERS_OF_TEN[Math.min(digits, SAFE_DIGITS)]) {
    if (Number.isInteger(value)) return Object.is(value, -0) ? "-0" : String(value);
    if (magnitude >= 1e-4 && digits <= SAFE_DIGITS) {
      // If JavaScript's shortest form has at most `digits` digits, it is also the rounded form.
      const shortest = String(value);
      if (shortest.length <= digits + (value < 0 ? 2 : 1)) return shortest;
    }
  }
  if (value !== value) return "-nan";
  if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf";
  const [mantissa, exponentText] = toExponentialHalfEven(value, digits).split("e"),
    exponent = +exponentText;
  if (exponent < -4 || exponent >= digits) {
    const size = Math.abs(exponent);
    return `${trimmed(mantissa)}e${exponent < 0 ? "-" : "+"}${size < 10 ? "0" : ""}${size}`;
  }
  const sign = mantissa[0] === "-" ? "-" : "", all = mantissa.replace(/[-.]/g, "");
  if (exponent < 0) return trimmed(`${sign}0.${"0".repeat(-exponent - 1)}${all}`);
  return trimmed(`${sign}${all.slice(0, exponent + 1)}.${all.slice(exponent + 1)}`);
}

/** Writes `formatGeneral(value, digits)` at `position`, and returns the position after it. */
export function writeGeneral(
  bytes: Uint8Array,
  position: number,
  value: number,
  digits: number,
): number {
  const magnitude = Math.abs(value);
  if (digits <= SAFE_DIGITS && magnitude >= 1e-3 && magnitude < POWERS_OF_TEN[digits]) {
    // A shortest form of so few digits is also the rounded form. One with an exponent is longer.
    const end = writeDouble(bytes, position, value);
    if (end - position <= digits) return end;
  }
  const text = formatGeneral(value, digits);
  for (let i = 0; i < text.length; i++) bytes[position++] = text.charCodeAt(i);
  return position;
}

/**
 * Like `toExponential()`, but rounds ties to even as C does. JavaScript rounds them away from zero.
 */
function toExponentialHalfEven(value: number, digits: number): string {
  const up = value.toExponential(digits - 1);
  // A tie is possible only if the value, printed with one more digit, ends in 5.
  if (!value.toExponential(digits).includes("5e")) return up;
  const [exact] = value.toExponential(EXACT_DIGITS_MAX).split("e");
  const from = exact.indexOf(".") + digits;
  if (!/^50*$/.test(exact.slice(from))) return up;
  const last = exact[from - 1] === "." ? exact[from - 2] : exact[from - 1];
  if (+last % 2 !== 0) return up;
  // The last digit is even, so drop the trailing 5.
  return `${exact.slice(0, from).replace(/\.$/, "")}e${value.toExponential().split("e")[1]}`;
}

function trimmed(text: string): string {
  return text.includes(".") ? text.replace(/\.?0*$/, "") : text;
}
