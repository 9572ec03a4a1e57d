// C's integer conversions as Redis has them on x86-64, where `long` has 64 bits and `int` 32.
import { type LuaApi, type LuaState, NIL } from "./lua_api.ts";

const LONG_LIMIT = 2 ** 63;
const UNSIGNED_LONG_MAX = 2n ** 64n - 1n;
const UNSIGNED_TEXT = /^[ \t-\r]*([+-]?)([\da-z]+)[ \t-\r]*(?:\0|$)/i;

/** `(long)value`: truncated. NaN and numbers out of range become −2^63. */
export function toLong(value: number): number {
  return Math.abs(value) < LONG_LIMIT ? Math.trunc(value) : -LONG_LIMIT;
}

/** `(unsigned long)value`: negative numbers wrap, and those from 2^64 on become 0. */
export function toUnsignedLong(value: number): bigint {
  if (value >= 2 * LONG_LIMIT) return 0n;
  return value >= LONG_LIMIT ? BigInt(value) : BigInt.asUintN(64, BigInt(toLong(value)));
}

/** `luaL_optinteger()` with a 64-bit result. */
export function optionalLong(api: LuaApi, l: LuaState, argument: number, absent: number): number {
  return api.lua_type(l, argument) <= NIL ? absent : toLong(api.luaL_checknumber(l, argument));
}

/** `luaL_checkint()`: the low 32 bits of the 64-bit integer. */
export function checkInt(api: LuaApi, l: LuaState, argument: number): number {
  return toLong(api.luaL_checknumber(l, argument)) | 0;
}

/**
 * Parses all of `text` like `strtoul()`, allowing white space around it. Returns null if it is not
 * a number in `base`.
 */
export function parseUnsignedLong(text: string, base: number): number | null {
  const match = UNSIGNED_TEXT.exec(text);
  if (match === null) return null;
  let value = 0n;
  for (const character of base === 16 ? match[2].replace(/^0x(?=.)/i, "") : match[2]) {
    const digit = parseInt(character, 36);
    if (digit >= base) return null;
    if (value <= UNSIGNED_LONG_MAX) value = value * BigInt(base) + BigInt(digit);
  }
  if (value > UNSIGNED_LONG_MAX) return Number(UNSIGNED_LONG_MAX);
  return Number(match[1] === "-" ? BigInt.asUintN(64, -value) : value);
}

/**
 * `printf()` of `value` as a `long`. `conversion` is one of `diouxX`; `precision` is −1 if there is
 * none.
 */
export function formatLong(
  value: number,
  flags: string,
  width: number,
  precision: number,
  conversion: string,
): string {
  let digits: string, prefix = "";
  if (conversion === "d" || conversion === "i") {
    const long = toLong(value), size = Math.abs(long);
    digits = String(Number.isSafeInteger(size) ? size : BigInt(size));
    prefix = long < 0 ? "-" : flags.includes("+") ? "+" : flags.includes(" ") ? " " : "";
  } else {
    const base = conversion === "o" ? 8 : conversion === "u" ? 10 : 16;
    digits = toUnsignedLong(value).toString(base);
    if (base === 16 && flags.includes("#") && digits !== "0") prefix = "0x";
  }
  digits = precision === 0 && digits === "0" ? "" : digits.padStart(precision, "0");
  if (conversion === "o" && flags.includes("#") && !digits.startsWith("0")) prefix = "0";
  const isLeft = flags.includes("-");
  if (flags.includes("0") && !isLeft && precision < 0) {
    digits = digits.padStart(width - prefix.length, "0");
  }
  const text = isLeft ? (prefix + digits).padEnd(width) : (prefix + digits).padStart(width);
  return conversion === "X" ? text.toUpperCase() : text;
}
