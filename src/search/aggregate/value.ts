// What the rows of an aggregation hold, and how values compare; knows neither expressions nor hashes.
import { numberOf } from "../text/tokenizer.ts";

/** Texts have one character for each byte: what a hash holds stays as it is, also where it is no UTF-8. */
export type Value = null | number | string | readonly Value[];

/** By the number of the column; undefined: the hash lacks the field. */
export type Row = (Value | undefined)[];

/** A number with all its digits: it parses back to the same float64, and an integer has no exponent. */
export function numberText(number: number): string {
  if (!Number.isFinite(number)) return Number.isNaN(number) ? "nan" : number > 0 ? "inf" : "-inf";
  const isLong = Number.isInteger(number) && !Number.isSafeInteger(number) &&
    Math.abs(number) <= 2 ** 64;
  return String(isLong ? BigInt(number) : number);
}

/** NaN for what is no number. */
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

/** Below 0: `a` comes first. A number compares with a text that is one as numbers do, and else comes before it. */
export function compareValues(a: Value, b: Value): number {
  if (typeof a === "number" || typeof b === "number") {
    const first = numberIn(a), second = numberIn(b);
    if (first === first && second === second) return first === second ? 0 : first - second;
    return first === first ? -1 : second === second ? 1 : 0;
  }
  const first = textOf(a), second = textOf(b);
  return first < second ? -1 : first > second ? 1 : 0;
}
