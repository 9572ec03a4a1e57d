// The values in an aggregation's rows, with their conversions and ordering.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import { numberOf } from "../text/tokenizer.ts";

/** A value in a row. A string has one character per byte, so that binary data is preserved. */
export type Value = null | number | string | JsonValue | readonly Value[];

/** A value from a JSON document that a plain string cannot stand for. */
export class JsonValue {
  /**
   * Pipeline steps compute with `text`. Replies contain `shown`, which in dialect 3 holds all
   * matches of the path.
   */
  constructor(readonly text: string, readonly isNumber: boolean, readonly shown = text) {}
}

/** The memory of a value in addition to its characters. */
const VALUE_BYTES = 48;
/** The longest string that is converted in a loop. Native code is faster only for longer ones. */
const LOOPED_LENGTH_MAX = 64;
const encoder = new TextEncoder();

/** A row's values, indexed by column. Undefined means that the document lacks the field. */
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
  if (value instanceof JsonValue) return numberOf(value.text);
  return typeof value === "string" ? numberOf(value) : NaN;
}

/** Converts a JSON value to the number or string by which it is compared. */
export function plainOf(value: Value): Exclude<Value, JsonValue> {
  if (!(value instanceof JsonValue)) return value;
  return value.isNumber ? numberIn(value) : value.text;
}

/** The memory that a value or a row takes. */
export function valueBytes(value: Value | Readonly<Row> | undefined): number {
  if (typeof value === "string") return VALUE_BYTES + value.length;
  if (value instanceof JsonValue) return valueBytes(value.text) + valueBytes(value.shown);
  if (!Array.isArray(value)) return VALUE_BYTES / 2;
  return value.reduce((sum, each) => sum + valueBytes(each), VALUE_BYTES);
}

export function orNull(number: number): Value {
  return number === number ? number : null;
}

export function textOf(value: Value | undefined): string {
  if (typeof value === "string") return value;
  if (typeof value === "number") return numberText(value);
  if (value instanceof JsonValue) return value.text;
  return value?.map(textOf).join(",") ?? "";
}

export function isTrue(operand: Value): boolean {
  const value = plainOf(operand);
  if (typeof value === "number") return value !== 0 && value === value;
  return value !== null && value.length > 0;
}

/**
 * Returns a negative number if `a` sorts first. A number and a numeric string compare as numbers. A
 * number sorts before any other string.
 */
export function compareValues(left: Value, right: Value): number {
  const a = plainOf(left), b = plainOf(right);
  if (typeof a === "number" || typeof b === "number") {
    const first = numberIn(a), second = numberIn(b);
    if (first === first && second === second) return first === second ? 0 : first - second;
    return first === first ? -1 : second === second ? 1 : 0;
  }
  const first = textOf(a), second = textOf(b);
  return first < second ? -1 : first > second ? 1 : 0;
}

/** Converts a string to the form that values use: one character per UTF-8 byte. */
export function byteText(text: string): string {
  return latin1(encoder.encode(text));
}

export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  if (text.length > LOOPED_LENGTH_MAX) {
    const { buffer, byteOffset, length } = Buffer.from(text, "latin1");
    return new Uint8Array(buffer, byteOffset, length);
  }
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
