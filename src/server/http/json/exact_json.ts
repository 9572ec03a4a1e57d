// Parses JSON without rounding numbers. A double holds 15 digits, but a 64-bit ID has 19.
//
// JSON.parse gives a number's source only to a reviver, which makes it ten times slower. So the
// reviver is only used for a second pass, if a number may have changed.

/** The original text of a numeric `id` that would change if it were parsed as a double. */
export class WrittenNumber {
  constructor(readonly text: string) {}
}

type Reviver = (this: unknown, key: string, value: unknown, context: { source: string }) => unknown;

/** Matches more digits than a double always holds, or an exponent that may underflow. */
const MAY_LOSE_PRECISION = /\d[\d.]{15}|\de-/i;
const INTEGER = /^-?\d+$/;
const DIGITS_EXACT_MAX = 15;

/**
 * Parses a command, a list of commands, an object with a command and an ID, or one with a table's
 * `ids`. A number that JavaScript would write differently becomes a string in a list, and a
 * `WrittenNumber` as a command's ID.
 * Integers such as 60.0 or 1e3 stay numbers.
 */
export function parseExact(text: string): unknown {
  const value = JSON.parse(text);
  if (!mayHaveRounded(value, text)) return value;
  const written: Reviver = function (key, value, { source }) {
    if (typeof value !== "number") return value;
    if (!Array.isArray(this) && key !== "id") return value;
    const exact = writtenText(source, value);
    if (exact === String(value)) return value;
    return key === "id" ? new WrittenNumber(exact) : exact;
  };
  return JSON.parse(text, written as Parameters<typeof JSON.parse>[1]);
}

function mayHaveRounded(value: unknown, text: string): boolean {
  let hasNumber = false;
  const isInexact = (word: unknown): boolean => {
    if (typeof word !== "number") return false;
    hasNumber = true;
    return !Number.isSafeInteger(word) || Object.is(word, -0);
  };
  const isList = Array.isArray(value);
  const { id, command, ids } = (isList || value === null ? {} : value) as Record<string, unknown>;
  const words = [value, command, ids].find(Array.isArray) ?? [];
  return isInexact(id) ||
    words.some((word: unknown) => Array.isArray(word) ? word.some(isInexact) : isInexact(word)) ||
    hasNumber && MAY_LOSE_PRECISION.test(text);
}

/** Returns a number's original text. An exact integer such as `1e3` is returned as plain digits. */
function writtenText(source: string, value: number): string {
  if (INTEGER.test(source) || !Number.isSafeInteger(value) || Object.is(value, -0)) return source;
  const digits = source.replace(/e.*$/i, "").replace(/[-.]/g, "").replace(/^0+|0+$/g, "");
  const isExact = digits.length <= DIGITS_EXACT_MAX && (value !== 0 || digits === "");
  return isExact ? String(value) : source;
}
