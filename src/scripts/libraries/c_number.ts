// Reads a number as C's strtod does: decimal, hexadecimal, infinite, or none.
import { latin1 } from "../../bytes/latin1.ts";

/** Nobody writes longer numbers; more digits than that change nothing. */
const NUMBER_BYTES_MAX = 1024;
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?/;
const HEXADECIMAL = /^([+-]?)0[xX]([\da-fA-F]*)(?:\.([\da-fA-F]*))?(?:[pP]([+-]?\d+))?/;
const WORD = /^([+-]?)(inf(?:inity)?|nan)/i;

/** So many digits, and the powers of ten up to there, are exact as doubles. Their quotient is then rounded correctly. */
const EXACT_DIGITS_MAX = 15;
const MINUS = 45, POINT = 46, ZERO = 48;

interface FoundNumber {
  readonly value: number;
  readonly end: number;
}

/** The longest number that begins at `at`, and where it ends; null if there is none. */
export function readNumber(bytes: Uint8Array, at: number): FoundNumber | null {
  const isNegative = bytes[at] === MINUS;
  let end = isNegative ? at + 1 : at, value = 0, digits = 0, scale = 0;
  for (; end < bytes.length && digits <= EXACT_DIGITS_MAX; end++) {
    const digit = bytes[end] - ZERO;
    if (digit >= 0 && digit <= 9) {
      value = value * 10 + digit;
      scale *= 10;
      digits++;
    } else if (bytes[end] === POINT && scale === 0) scale = 1;
    else break;
  }
  const isPlain = digits > 0 && digits <= EXACT_DIGITS_MAX &&
    (end === bytes.length || !isPart(bytes[end]));
  if (!isPlain) return readAnyNumber(bytes, at);
  if (scale > 1) value /= scale;
  return { value: isNegative ? -value : value, end };
}

function readAnyNumber(bytes: Uint8Array, at: number): FoundNumber | null {
  let end = at;
  while (end < bytes.length && end - at < NUMBER_BYTES_MAX && isPart(bytes[end])) end++;
  const text = latin1(bytes.slice(at, end));
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) {
    const [all, sign, whole, fraction = "", power = "0"] = hexadecimal;
    if (whole + fraction !== "") {
      let value = 0;
      for (const digit of whole + fraction) value = value * 16 + parseInt(digit, 16);
      value *= 2 ** (Number(power) - fraction.length * 4);
      return { value: sign === "-" ? -value : value, end: at + all.length };
    }
  }
  const decimal = DECIMAL.exec(text);
  if (decimal !== null) return { value: Number(decimal[0]), end: at + decimal[0].length };
  const word = WORD.exec(text);
  if (word === null) return null;
  const size = word[2][0].toLowerCase() === "i" ? Infinity : NaN;
  return { value: word[1] === "-" ? -size : size, end: at + word[0].length };
}

/** Digits, letters, signs and the point. */
function isPart(byte: number): boolean {
  return (byte >= 48 && byte <= 57) || (byte | 32) >= 97 && (byte | 32) <= 122 || byte === 43 ||
    byte === 45 || byte === 46;
}
