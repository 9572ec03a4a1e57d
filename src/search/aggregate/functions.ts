// The built-in functions of FILTER and APPLY expressions.
import { latin1 } from "../../bytes/latin1.ts";
import { positionOf } from "../documents/document_parser.ts";
import { metresBetween } from "../query/value_filters.ts";
import { countOccurrences } from "./occurrences.ts";
import { bytesOf, isTrue, numberIn, orNull, textOf, type Value } from "./value.ts";

export interface ValueFunction {
  /** The minimum and maximum number of arguments. */
  readonly least: number;
  readonly most: number;
  readonly call: (...values: Value[]) => Value;
}

const PARTS_MAX = 1024;
/**
 * The longest string result. A longer one becomes NULL, because chained format() calls could
 * otherwise grow exponentially.
 */
const RESULT_LENGTH_MAX = 1_000_000;
/** The length from which a substring in V8 refers to its parent string instead of being a copy. */
const SHARED_SLICE_MIN = 13;
const DAY_S = 86_400;
const MONTHS =
  "January February March April May June July August September October November December"
    .split(" ");
const DAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

export const FUNCTIONS: Readonly<Record<string, ValueFunction>> = {
  abs: numberFunction(Math.abs),
  ceil: numberFunction(Math.ceil),
  exp: numberFunction(Math.exp),
  floor: numberFunction(Math.floor),
  log: numberFunction(Math.log),
  log2: numberFunction(Math.log2),
  sqrt: numberFunction(Math.sqrt),
  lower: stringFunction((text) => text.replace(/[A-Z]+/g, (part) => part.toLowerCase())),
  upper: stringFunction((text) => text.replace(/[a-z]+/g, (part) => part.toUpperCase())),
  strlen: stringFunction((text) => text.length),
  startswith: twoStringFunction((text, start) => text.startsWith(start) ? 1 : 0),
  contains: twoStringFunction((text, part) =>
    part === "" ? text.length + 1 : countOccurrences(text, part)
  ),
  substr: {
    least: 3,
    most: 3,
    call: (text, from, count) => part(text, numberIn(from), numberIn(count)),
  },
  format: { least: 1, most: 100, call: format },
  split: { least: 1, most: 3, call: split },
  to_number: { least: 1, most: 1, call: (value) => orNull(numberIn(value)) },
  to_str: stringFunction((text) => text),
  exists: { least: 1, most: 1, call: (value) => value === null ? 0 : 1 },
  case: { least: 3, most: 3, call: (when, then, otherwise) => isTrue(when) ? then : otherwise },
  geodistance: { least: 2, most: 4, call: geodistance },
  timefmt: { least: 1, most: 2, call: (seconds, text) => timeText(seconds, text ?? "%FT%TZ") },
  minute: timeFunction((date, seconds) => seconds - date.getUTCSeconds()),
  hour: timeFunction((_, seconds) => seconds - seconds % 3600),
  day: timeFunction((_, seconds) => seconds - seconds % DAY_S),
  month: timeFunction((date) => Date.UTC(date.getUTCFullYear(), date.getUTCMonth()) / 1000),
  dayofweek: timeFunction((date) => date.getUTCDay()),
  dayofmonth: timeFunction((date) => date.getUTCDate()),
  dayofyear: timeFunction(dayOfYear),
  monthofyear: timeFunction((date) => date.getUTCMonth()),
  year: timeFunction((date) => date.getUTCFullYear()),
};

function numberFunction(call: (number: number) => number): ValueFunction {
  return { least: 1, most: 1, call: (value) => orNull(call(numberIn(value))) };
}

function stringFunction(call: (text: string) => Value): ValueFunction {
  return { least: 1, most: 1, call: (value) => value === null ? null : call(textOf(value)) };
}

function twoStringFunction(call: (text: string, other: string) => Value): ValueFunction {
  return {
    least: 2,
    most: 2,
    call: (a, b) => a === null || b === null ? null : call(textOf(a), textOf(b)),
  };
}

/** Wraps a function of a Unix time in seconds. An invalid or negative time gives null. */
function timeFunction(call: (date: Date, seconds: number) => number): ValueFunction {
  return {
    least: 1,
    most: 1,
    call: (value) => {
      const seconds = Math.floor(numberIn(value)), date = new Date(seconds * 1000);
      return seconds >= 0 && date.getTime() === date.getTime() ? call(date, seconds) : null;
    },
  };
}

/**
 * Returns the distance in metres. Each position is a `longitude,latitude` string or two numbers.
 */
function geodistance(...values: Value[]): Value {
  const numbers = values.flatMap((value) => positionOf(textOf(value)) ?? numberIn(value));
  if (numbers.length !== 4) return null;
  const [x1, y1, x2, y2] = numbers;
  return orNull(Math.round(metresBetween(x1, y1, x2, y2) * 100) / 100);
}

function dayOfYear(date: Date): number {
  return Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear(), 0)) / 1000 / DAY_S);
}

/** Implements substr(). A negative `from` or `count` counts from the end. */
function part(value: Value, from: number, count: number): Value {
  if (value === null || from !== from || count !== count) return null;
  const text = textOf(value), start = Math.trunc(from), length = Math.trunc(count);
  const first = Math.max(0, start < 0 ? text.length + start : start);
  return copyOf(text.slice(first, length < 0 ? text.length + length : first + length));
}

/**
 * Copies a substring, which would otherwise keep its parent string alive outside the query's memory
 * budget.
 */
function copyOf(slice: string): string {
  return slice.length < SHARED_SLICE_MIN ? slice : latin1(bytesOf(slice));
}

/** Replaces each `%s` with the next value. */
function format(pattern: Value, ...values: Value[]): Value {
  let next = 0;
  return expandSpecifiers(textOf(pattern), (sign) => {
    if (sign === "%") return "%";
    return sign !== "s" ? null : next < values.length ? textOf(values[next++]) : "";
  });
}

/**
 * Replaces each `%x` with `partOf(x)`, unless that is null. Returns null if the result is too long.
 */
function expandSpecifiers(pattern: string, partOf: (letter: string) => string | null): Value {
  let length = pattern.length;
  const text = pattern.replace(/%(.)/g, (all, letter) => {
    const part = partOf(letter) ?? all;
    length += part.length;
    return length > RESULT_LENGTH_MAX ? "" : part;
  });
  return length > RESULT_LENGTH_MAX ? null : text;
}

/** Splits at any of the separators, and trims the characters in `strip` from each part. */
function split(value: Value, separators: Value = ",", strip: Value = " "): Value {
  if (value === null) return null;
  const text = textOf(value), parts: string[] = [];
  const ends = new Set(textOf(separators)), strippedCharacters = new Set(textOf(strip));
  for (let start = 0; start <= text.length && parts.length < PARTS_MAX;) {
    let end = start;
    while (end < text.length && !ends.has(text[end])) end++;
    let first = start, last = end;
    while (first < last && strippedCharacters.has(text[first])) first++;
    while (last > first && strippedCharacters.has(text[last - 1])) last--;
    if (last > first) parts.push(copyOf(text.slice(first, last)));
    start = end + 1;
  }
  return parts;
}

function twoDigits(number: number): string {
  return String(number).padStart(2, "0");
}

/** The supported conversion specifiers of strftime(). */
const TIME_PARTS: Readonly<Record<string, (date: Date) => string>> = {
  Y: (date) => String(date.getUTCFullYear()),
  y: (date) => twoDigits(date.getUTCFullYear() % 100),
  m: (date) => twoDigits(date.getUTCMonth() + 1),
  d: (date) => twoDigits(date.getUTCDate()),
  H: (date) => twoDigits(date.getUTCHours()),
  M: (date) => twoDigits(date.getUTCMinutes()),
  S: (date) => twoDigits(date.getUTCSeconds()),
  j: (date) => String(dayOfYear(date) + 1).padStart(3, "0"),
  F: (date) => date.toISOString().slice(0, 10),
  T: (date) => date.toISOString().slice(11, 19),
  a: (date) => DAYS[date.getUTCDay()].slice(0, 3),
  A: (date) => DAYS[date.getUTCDay()],
  b: (date) => MONTHS[date.getUTCMonth()].slice(0, 3),
  B: (date) => MONTHS[date.getUTCMonth()],
  s: (date) => String(Math.floor(date.getTime() / 1000)),
  Z: () => "UTC",
  z: () => "+0000",
  "%": () => "%",
};

function timeText(seconds: Value, pattern: Value): Value {
  const date = new Date(Math.floor(numberIn(seconds)) * 1000);
  if (date.getTime() !== date.getTime()) return null;
  return expandSpecifiers(textOf(pattern), (letter) => TIME_PARTS[letter]?.(date) ?? null);
}
