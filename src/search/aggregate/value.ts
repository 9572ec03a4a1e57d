// The values in an aggregation's rows, with their conversions and ordering.
import { numberOf } from "../text/tokenizer.ts";

/** Strings have one character per byte, so that data which is not UTF-8 is preserved. */
export type Value = null | number | string | readonly Value[];

/** Indexed by column. Undefined means that the document lacks the field. */
export type Row = (Value | undefined)[];

/**
 * Formats a number so that it parses back to the same float64. 64-bit integers are written in full.
 */
export function numberText(number: number): string {
  if (!Number.isFinite(number)) return Number.isNaN(number) ? "nan" : number > 0 ? "inf" : "-inf";
  const isLong = Number.isInteger(number) && !Number.isSafeInteger(number) &&
    Math.abs(number) <= 2 ** 64;
  return String(isLong ? BigInt(number) : number);
}

/** Converts a value to a number, or NaN. */
export function numberIn(value: Value | undefined): number {
  if (typeof value === "number") return value;
  return typeof value === "string" ? numberOf(value) : NaN;
}

export function orNull(number: number): Value {
  return number === number ? number : null;
}

export function textOf(value: Value | undefined): string {
  if (typeof value === "string") return value;
  if (typeof value === "number") return numberText(value);
  return value?.map(textOf).join(",") ?? "";
}

export function isTrue(value: Value): boolean {
  if (typeof value === "number") return value !== 0 && value === value;
  return value !== null && value.length > 0;
}

/**
 * Returns a negative number if `a` sorts first. A number and a numeric string compare as numbers. A
 * number sorts before any other string.
 */
export function compareValues(a: Value, b: Value): number {
  if (typeof a === "number" || typeof b === "number") {
    const first = numberIn(a), second = numberIn(b);
    if (first === first && second === second) return first === second ? 0 : first - second;
    return first === first ? -1 : second === second ? 1 : 0;
  }
  const first = textOf(a), second = textOf(b);
  return first < second ? -1 : first > second ? 1 : 0;
}
