// The parsers of integers, sizes, choices and times, for all settings.
//
// CONFIG SET uses them as they are, with Redis's error texts. `flag_shapes.ts` adds
// the spellings that flags, variables, the config file and cache rules also accept.
import { parseMemorySize } from "./memory_size.ts";

/** A kind of setting whose value is stored as a number in shared memory. */
export interface LiveValue {
  /** Whether the value may exceed an int32. */
  readonly isWide: boolean;
  /** Returns the value, as a bigint only above 2^53, or the reason for rejecting the text. */
  readonly read: (text: string) => number | bigint | string;
  readonly write: (value: number | bigint) => string;
}

/** The largest values of Redis's settings. */
export const LONG_MAX = 2n ** 63n - 1n;
export const INT_MAX = 2 ** 31 - 1;

const NOT_INTEGER = "argument couldn't be parsed into an integer";
/** Other bad values get exactly Redis's error. */
const ENDS_LIKE_TIME = /\d ?(?:[um]?s|sec|min|[mhdw])$/i;

export function liveNumber(min: number, max: number | bigint): LiveValue {
  return ranged(min, max, parseLong, NOT_INTEGER);
}

/** A time that is stored in `unit`, which is also that of a bare number. */
export function liveTime(unit: TimeUnit, min: number, max: number | bigint): LiveValue {
  const live = ranged(min, max, (text) => parseTime(text, unit), NOT_INTEGER);
  const hint = `, or a multiple of 1${unit} with one of the units us, ms, s, m, h and d`;
  const read: LiveValue["read"] = (text) => {
    const value = live.read(text);
    return value === NOT_INTEGER && ENDS_LIKE_TIME.test(text) ? value + hint : value;
  };
  return { ...live, read };
}

/** A size in bytes, with or without a unit. */
export function liveMemory(min: number, max: number | bigint, allowsZero = false): LiveValue {
  const kind = ranged(min, max, parseMemory, "argument must be a memory value");
  return { ...kind, read: (text) => allowsZero && parseMemory(text) === 0n ? 0 : kind.read(text) };
}

function ranged(
  min: number,
  max: number | bigint,
  parse: (text: string) => bigint | null,
  malformed: string,
): LiveValue {
  const roundedMax = Number(max);
  return {
    isWide: max > INT_MAX,
    read: (text) => {
      // Most values are short, and each operation on a bigint is a call into the runtime.
      const short = /^[1-9]\d{0,14}$/.test(text) ? Number(text) : NaN;
      if (short >= min && short <= roundedMax) return short;
      const value = parse(text);
      if (value === null) return malformed;
      if (value < min || value > max) return `argument must be between ${min} and ${max} inclusive`;
      return value > Number.MAX_SAFE_INTEGER ? value : Number(value);
    },
    // A float64 rounds LONG_MAX up by one.
    write: (value) =>
      Number.isSafeInteger(value)
        ? `${value}`
        : String(value > LONG_MAX ? LONG_MAX : BigInt(value)),
  };
}

/**
 * A choice among words, stored as its index in `choices`. `aliases` are accepted too. `named` has
 * the words that the error message lists.
 */
export function liveChoice(
  choices: readonly string[],
  aliases: Readonly<Record<string, string>> = {},
  named: readonly string[] = choices,
): LiveValue {
  return {
    isWide: false,
    read: (text) => {
      const word = text.toLowerCase(), index = choices.indexOf(aliases[word] ?? word);
      return index < 0 ? `argument(s) must be one of the following: ${named.join(", ")}` : index;
    },
    write: (index) => choices[Number(index)],
  };
}

const NO_OR_YES = liveChoice(["no", "yes"]);

/** `yes` or `no`, stored as 1 and 0. */
export const LIVE_SWITCH: LiveValue = {
  ...NO_OR_YES,
  read: (text) => {
    const value = NO_OR_YES.read(text);
    return typeof value === "string" ? "argument must be 'yes' or 'no'" : value;
  },
};

/** Parses an integer as Redis does: without spaces, a plus sign or leading zeros. */
function parseLong(text: string): bigint | null {
  return /^(?:0|-?[1-9]\d{0,18})$/.test(text) ? BigInt(text) : null;
}

/** Parses a size with or without a unit. */
export function parseMemory(text: string): bigint | null {
  const bytes = parseMemorySize(text);
  if (bytes !== null) return BigInt(bytes);
  return /^\d{16,19}$/.test(text) ? BigInt(text) : null;
}

const UNIT_US = { us: 1, ms: 1e3, s: 1e6, m: 6e7, h: 3.6e9, d: 8.64e10 } as const;
export type TimeUnit = keyof typeof UNIT_US;

/** Parses a time with a unit in any case, such as `1.5s` or `1 H`. Returns microseconds, or NaN. */
function parseTimeUs(text: string): number {
  const match = /^(\d{1,12}(?:\.\d{1,3})?) ?(us|ms|s|m|h|d)$/.exec(text.toLowerCase());
  if (match === null) return NaN;
  // Thousandths are exact, unlike a decimal fraction.
  return Math.round(Number(match[1]) * 1000) * (UNIT_US[match[2] as TimeUnit] / 1000);
}

/** Parses a time with a unit. Returns rounded milliseconds, or NaN. */
export function parseTimeMs(text: string): number {
  return Math.round(parseTimeUs(text) / 1000);
}

/**
 * Parses an integer of `unit`, or a time with its own unit. A fraction of `unit` is invalid, because
 * rounding could give 0, which turns most settings off.
 */
export function parseTime(text: string, unit: TimeUnit): bigint | null {
  const count = parseTimeUs(text) / UNIT_US[unit];
  return Number.isInteger(count) ? BigInt(count) : parseLong(text);
}
