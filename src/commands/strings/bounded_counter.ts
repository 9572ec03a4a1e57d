// INCREX: a bounded counter with an optional TTL, for budgets and rate limits.
//
// If the sum is out of bounds, neither the value nor the TTL changes, unless SATURATE clamps the
// sum to the bound.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { NOT_A_FLOAT, SYNTAX } from "../../protocol/error_replies.ts";
import {
  addLongDoubles,
  formatLongDouble,
  INFINITE,
  isLess,
  LONG_DOUBLE_ZERO,
  type LongDouble,
  negated,
  parseLongDoubleBytes,
} from "../../bytes/long_double.ts";
import {
  INT64_MAX,
  INT64_MIN,
  INTEGER_BYTES_MAX,
  parseBigInteger,
  writeBigInteger,
} from "../../bytes/number_format.ts";
import { CHANGE, defineCommands, keyAt } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import type { TimeForm } from "../moments.ts";
import { readExpiry, timeForm } from "./set_options.ts";
import { valueBigInteger } from "./counters.ts";

const BOUNDS_CROSSED = "ERR LBOUND can't be greater than UBOUND";
const ENX_WITHOUT_EXPIRY = "ERR ENX flag requires an expiration flag";
const INCREMENT_INFINITE = "ERR BYFLOAT increment cannot be Infinity";
const VALUE_INFINITE = "ERR value cannot be Infinity";
const APPLIED_INFINITE = "ERR applied increment would be Infinity";
const MINUS = 0x2d;
const APPLIED_OVERFLOW = "ERR applied increment would overflow";

/**
 * The running command's options, in a reused object. Its numbers are the indexes of the options'
 * arguments, or 0 for an absent option.
 */
const options = {
  isFloat: false,
  by: 0,
  lower: 0,
  upper: 0,
  time: 0,
  form: null as TimeForm | null,
  saturates: false,
  persists: false,
  onlyWithoutTtl: false,
};

/**
 * INCREX key [BYINT n | BYFLOAT f] [LBOUND n] [UBOUND n] [SATURATE]
 * [EX s | PX ms | EXAT s | PXAT ms | PERSIST] [ENX]
 *
 * Replies with the new value and the increment that was applied.
 */
function increx(c: CommandContext): void {
  if (!readOptions(c) || !isValidNumber(c, options.by, "Increment")) return;
  if (options.onlyWithoutTtl && options.persists) return c.reply.error(SYNTAX);
  if (!isValidNumber(c, options.lower, "LBOUND") || !isValidNumber(c, options.upper, "UBOUND")) {
    return;
  }
  if (areBoundsCrossed(c)) return c.reply.error(BOUNDS_CROSSED);
  if (options.onlyWithoutTtl && options.form === null) return c.reply.error(ENX_WITHOUT_EXPIRY);
  let expiresAtMs = 0;
  if (options.form !== null) {
    expiresAtMs = readExpiry(c, options.time, options.form, "increx");
    if (expiresAtMs === 0) return;
  }
  if (options.isFloat) addFloat(c, expiresAtMs);
  else addInteger(c, expiresAtMs);
}

/**
 * Parses the options, each at most once and in any order. Returns false after replying with an
 * error.
 */
function readOptions(c: CommandContext): boolean {
  options.by =
    options.lower =
    options.upper =
    options.time =
      0;
  options.isFloat =
    options.saturates =
    options.persists =
    options.onlyWithoutTtl =
      false;
  options.form = null;
  for (let i = 2; i < c.argCount; i++) {
    const optionForm = timeForm(c, i), isLast = i + 1 === c.argCount;
    const isTimed = options.form !== null || options.persists;
    if (optionForm !== null && !isTimed && !isLast) {
      options.form = optionForm;
      options.time = ++i;
    } else if (options.by === 0 && !isLast && c.argIs(i, "BYINT")) options.by = ++i;
    else if (options.by === 0 && !isLast && c.argIs(i, "BYFLOAT")) {
      options.isFloat = true;
      options.by = ++i;
    } else if (options.lower === 0 && !isLast && c.argIs(i, "LBOUND")) options.lower = ++i;
    else if (options.upper === 0 && !isLast && c.argIs(i, "UBOUND")) options.upper = ++i;
    else if (!options.saturates && c.argIs(i, "SATURATE")) options.saturates = true;
    else if (!isTimed && c.argIs(i, "PERSIST")) options.persists = true;
    else if (!options.onlyWithoutTtl && c.argIs(i, "ENX")) options.onlyWithoutTtl = true;
    else return isValidNumber(c, options.by, "Increment") && c.fail(SYNTAX, false);
  }
  return true;
}

/**
 * Checks the increment or bound at argument `index`, which Redis does before it looks up the key.
 * Returns false after replying with an error.
 */
function isValidNumber(c: CommandContext, index: number, name: string): boolean {
  if (index === 0 || !Number.isNaN(c.argSafeInteger(index))) return true;
  if (!options.isFloat) return bigArgument(c, index, name) !== null;
  const parsed = parseLongDoubleBytes(c.argBytes(index));
  if (parsed === INFINITE && index === options.by) return c.fail(INCREMENT_INFINITE, false);
  return parsed !== null || c.fail(`ERR ${name} is not a valid float`, false);
}

/**
 * Whether LBOUND exceeds UBOUND. Both must be valid numbers. A missing bound counts as the largest
 * finite number of its sign.
 */
function areBoundsCrossed(c: CommandContext): boolean {
  const { lower, upper } = options;
  if (options.isFloat) {
    const min = floatBound(c, lower), max = floatBound(c, upper);
    if (min !== null && max !== null) return isLess(max, min);
    const lowerSign = infinitySign(c, lower), upperSign = infinitySign(c, upper);
    return lowerSign > upperSign;
  }
  if (lower === 0 || upper === 0 || c.argSafeInteger(lower) <= c.argSafeInteger(upper)) {
    return false;
  }
  return bigArgument(c, lower, "LBOUND")! > bigArgument(c, upper, "UBOUND")!;
}

// ---- integers ----

/** Adds an integer. Does not allocate while all numbers are within ±2^53. */
function addInteger(c: CommandContext, expiresAtMs: number): void {
  const { by, lower, upper } = options;
  const increment = by === 0 ? 1 : c.argSafeInteger(by);
  const min = lower === 0 ? -Infinity : c.argSafeInteger(lower);
  const max = upper === 0 ? Infinity : c.argSafeInteger(upper);
  const exists = c.findForWrite(1) !== 0;
  if (exists && !c.requireString()) return;
  const old = exists ? c.valueInteger() : 0;
  let sum = old + increment;
  // The slow path handles numbers beyond 2^53 and values that are not integers.
  if (!Number.isSafeInteger(sum) || !(min <= max)) return addBig(c, exists, expiresAtMs);
  if (sum < min || sum > max) {
    if (!options.saturates) return replyIntegers(c, old, 0);
    sum = sum < min ? min : max;
    if (!Number.isSafeInteger(sum - old)) return addBig(c, exists, expiresAtMs);
  }
  const nextMs = expiryFor(c, exists, expiresAtMs);
  if (isPast(c, nextMs)) dropExpired(c, exists);
  else if (c.string.putInteger(1, sum, nextMs)) notifyExpiry(c);
  else return;
  replyIntegers(c, sum, sum - old);
}

function addBig(c: CommandContext, exists: boolean, expiresAtMs: number): void {
  const { by, lower, upper } = options;
  const increment = by === 0 ? 1n : bigArgument(c, by, "Increment")!;
  const min = lower === 0 ? INT64_MIN : bigArgument(c, lower, "LBOUND")!;
  const max = upper === 0 ? INT64_MAX : bigArgument(c, upper, "UBOUND")!;
  const old = exists ? valueBigInteger(c) : 0n;
  if (old === null) return c.failNotInteger();
  let sum = old + increment;
  if (sum < min || sum > max) {
    if (!options.saturates) return replyBigIntegers(c, old, 0n);
    sum = sum < min ? min : max;
  }
  const applied = sum - old;
  if (applied < INT64_MIN || applied > INT64_MAX) return c.reply.error(APPLIED_OVERFLOW);
  const nextMs = expiryFor(c, exists, expiresAtMs);
  if (isPast(c, nextMs)) dropExpired(c, exists);
  else {
    const digits = new Uint8Array(INTEGER_BYTES_MAX);
    const count = writeBigInteger(digits, 0, sum);
    if (!c.string.putFormattedInteger(1, digits.subarray(0, count), nextMs)) return;
    notifyExpiry(c);
  }
  replyBigIntegers(c, sum, applied);
}

/** Parses argument `index` as an int64. Returns null after replying with an error. */
function bigArgument(c: CommandContext, index: number, name: string): bigint | null {
  const parsed = parseBigInteger(c.bytes, c.argStart(index), c.argEnd(index));
  if (parsed === null) c.reply.error(`ERR ${name} is not an integer or out of range`);
  return parsed;
}

function replyIntegers(c: CommandContext, value: number, applied: number): void {
  c.reply.array(2);
  c.reply.integer(value);
  c.reply.integer(applied);
}

function replyBigIntegers(c: CommandContext, value: bigint, applied: bigint): void {
  c.reply.array(2);
  c.reply.bigInteger(value);
  c.reply.bigInteger(applied);
}

// ---- floats ----

function addFloat(c: CommandContext, expiresAtMs: number): void {
  const { by, lower, upper } = options;
  const increment = parseLongDoubleBytes(c.argBytes(by)) as LongDouble;
  const min = floatBound(c, lower), max = floatBound(c, upper);
  const exists = c.findForWrite(1) !== 0;
  if (exists && (!c.requireString() || c.openRead() < 0)) return;
  const old = exists ? parseLongDoubleBytes(c.valueCopy()) : LONG_DOUBLE_ZERO;
  if (old === null) return c.reply.error(NOT_A_FLOAT);
  if (old === INFINITE) return c.reply.error(VALUE_INFINITE);
  // A lower bound of +inf or an upper bound of −inf. Crossed bounds were rejected earlier, so both
  // bounds are that infinity, and every sum is out of bounds.
  if (infinitySign(c, lower) > 0 || infinitySign(c, upper) < 0) {
    if (options.saturates) return c.reply.error(APPLIED_INFINITE);
    return replyFloats(c, old, LONG_DOUBLE_ZERO);
  }
  let sum = addLongDoubles(old, increment);
  const bound = exceededBound(sum, increment, min, max);
  if (bound !== undefined) {
    if (!options.saturates || bound === null) return replyFloats(c, old, LONG_DOUBLE_ZERO);
    sum = bound;
  }
  if (sum === INFINITE) return;
  const applied = addLongDoubles(sum, negated(old));
  if (applied === INFINITE) return c.reply.error(APPLIED_INFINITE);
  const nextMs = expiryFor(c, exists, expiresAtMs);
  if (isPast(c, nextMs)) dropExpired(c, exists);
  else {
    if (!c.string.putBytes(1, latin1Bytes(formatLongDouble(sum)), nextMs)) return;
    c.notify("incrbyfloat", 1);
    notifyExpiry(c);
  }
  replyFloats(c, sum, applied);
}

/** Parses a float bound. Returns null if it is infinite or absent. */
function floatBound(c: CommandContext, index: number): LongDouble | null {
  const parsed = index === 0 ? null : parseLongDoubleBytes(c.argBytes(index));
  return parsed === INFINITE ? null : parsed;
}

/** Returns 1 or −1 for an infinite bound, otherwise 0. */
function infinitySign(c: CommandContext, index: number): number {
  if (index === 0 || floatBound(c, index) !== null) return 0;
  return c.bytes[c.argStart(index)] === MINUS ? -1 : 1;
}

/**
 * Returns the bound that `sum` exceeds, or undefined if it is within bounds. Returns null if the
 * sum overflowed and there is no bound on that side.
 */
function exceededBound(
  sum: LongDouble | typeof INFINITE,
  increment: LongDouble,
  min: LongDouble | null,
  max: LongDouble | null,
): LongDouble | null | undefined {
  if (sum === INFINITE) return increment.mantissa < 0n ? min : max;
  if (min !== null && isLess(sum, min)) return min;
  return max !== null && isLess(max, sum) ? max : undefined;
}

function replyFloats(c: CommandContext, value: LongDouble, applied: LongDouble): void {
  c.reply.array(2);
  c.reply.decimal(formatLongDouble(value));
  c.reply.decimal(formatLongDouble(applied));
}

// ---- expiry ----

/** Returns the counter's new expiry time, or 0 for none. Call it after `findForWrite()`. */
function expiryFor(c: CommandContext, exists: boolean, requestedAtMs: number): number {
  const oldMs = exists ? c.expiresAtMs : 0;
  if (requestedAtMs !== 0 && options.onlyWithoutTtl && oldMs !== 0) options.form = null;
  if (options.form !== null) return requestedAtMs;
  if (options.persists) {
    // Raise the `persist` event only if the key had a TTL.
    options.persists = oldMs !== 0;
    return 0;
  }
  return exists ? oldMs : c.defaultExpiry(1);
}

function isPast(c: CommandContext, expiresAtMs: number): boolean {
  return expiresAtMs !== 0 && expiresAtMs <= c.nowMs;
}

function dropExpired(c: CommandContext, exists: boolean): void {
  if (exists) c.remove(1);
}

function notifyExpiry(c: CommandContext): void {
  if (options.form !== null) c.notify("expire", 1);
  else if (options.persists) c.notify("persist", 1);
}

export const BOUNDED_COUNTER_COMMANDS = defineCommands("string", [
  {
    name: "increx",
    syntax: "key [increment(BYFLOAT=float:double | BYINT=integer:integer)] " +
      "[SATURATE] [LBOUND=lowerbound] [UBOUND=upperbound] [expiration(EX=seconds:integer | " +
      "PX=milliseconds:integer | EXAT=unix-time-seconds:unix-time | " +
      "PXAT=unix-time-milliseconds:unix-time | PERSIST)] [ENX]",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["denyoom", "fast", "small_effects"],
    since: "8.8.0",
    complexity: "O(1)",
    summary: "Increment a number within bounds and set its TTL",
    run: increx,
  },
]);
