// HINCRBY and HINCRBYFLOAT, with the same range and precision as in Redis.
import { FloatSum } from "../../bytes/float_sum.ts";
import { latin1Bytes } from "../../bytes/latin1.ts";
import {
  FIELD_NOT_A_FLOAT,
  FIELD_NOT_AN_INTEGER,
  INFINITE_INCREMENT,
  NO_OVERFLOW,
  NOT_A_FLOAT,
  NOT_FINITE,
} from "../../protocol/error_replies.ts";
import {
  addLongDoubles,
  formatLongDouble,
  INFINITE,
  LONG_DOUBLE_ZERO,
  type LongDouble,
  parseLongDoubleBytes,
} from "../../bytes/long_double.ts";
import {
  INT64_MAX,
  INT64_MIN,
  INTEGER_BYTES_MAX,
  parseBigInteger,
  writeBigInteger,
  writeInteger,
} from "../../bytes/number_format.ts";
import { CHANGE, defineCommands, keyAt, ONE_FIELD } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

const floatSum = new FloatSum();

/** HINCRBY key field increment. Uses BigInt only if the sum is outside ±2^53. */
function hincrby(c: CommandContext): void {
  const increment = c.argSafeInteger(3);
  const bigIncrement = increment === increment
    ? null
    : parseBigInteger(c.bytes, c.argStart(3), c.argEnd(3));
  if (increment !== increment && bigIncrement === null) return c.failNotInteger();
  const { hash } = c, found = hash.findForWrite(1);
  if (found < 0 || !c.mayGrow()) return;
  const exists = found !== 0 && hash.findField(2);
  const sum = (exists ? hash.valueInteger() : 0) + increment;
  // The slow path handles numbers beyond 2^53 and values that are not integers.
  if (!Number.isSafeInteger(sum)) return addBig(c, exists, bigIncrement ?? BigInt(increment));
  if (store(c, writeInteger(hash.computed.bytes, 0, sum))) c.reply.integer(sum);
}

function addBig(c: CommandContext, exists: boolean, increment: bigint): void {
  let old: bigint | null = 0n;
  if (exists) {
    const value = c.hash.valueBytes > INTEGER_BYTES_MAX ? null : c.hash.valueCopy();
    old = value === null ? null : parseBigInteger(value, 0, value.length);
  }
  if (old === null) return c.reply.error(FIELD_NOT_AN_INTEGER);
  const sum = old + increment;
  if (sum < INT64_MIN || sum > INT64_MAX) return c.reply.error(NO_OVERFLOW);
  if (store(c, writeBigInteger(c.hash.computed.bytes, 0, sum))) c.reply.bigInteger(sum);
}

/** HINCRBYFLOAT key field increment */
function hincrbyfloat(c: CommandContext): void {
  const isPlain = floatSum.begin(c.bytes, c.argStart(3), c.argEnd(3));
  const increment = isPlain ? undefined : parseLongDoubleBytes(c.argBytes(3));
  if (increment === null) return c.reply.error(NOT_A_FLOAT);
  if (increment === INFINITE) return c.reply.error(INFINITE_INCREMENT);
  const { hash } = c, found = hash.findForWrite(1);
  if (found < 0 || !c.mayGrow()) return;
  const text = found !== 0 && hash.findField(2) ? hash.valueCopy() : null;
  if (isPlain && (text === null || floatSum.add(text))) {
    return storeFloat(c, floatSum.write(hash.computed.bytes));
  }
  const old = text === null ? LONG_DOUBLE_ZERO : parseLongDoubleBytes(text);
  if (old === null) return c.reply.error(FIELD_NOT_A_FLOAT);
  // A plain increment is a valid, finite number.
  const addend = increment ?? parseLongDoubleBytes(c.argBytes(3)) as LongDouble;
  const sum = old === INFINITE ? INFINITE : addLongDoubles(old, addend);
  if (sum === INFINITE) return c.reply.error(NOT_FINITE);
  const digits = latin1Bytes(formatLongDouble(sum));
  hash.computed.set(digits);
  storeFloat(c, digits.length);
}

function storeFloat(c: CommandContext, lengthBytes: number): void {
  if (store(c, lengthBytes, "hincrbyfloat")) c.reply.bulk(c.hash.computed.bytes, 0, lengthBytes);
}

/**
 * Stores the value in `c.hash.computed`. Returns false if memory is short, in which case the handler
 * must not reply.
 */
function store(
  c: CommandContext,
  lengthBytes: number,
  event: "hincrby" | "hincrbyfloat" = "hincrby",
): boolean {
  const created = c.hash.setComputed(1, 2, lengthBytes);
  c.hash.commit(event, 1);
  return created >= 0;
}

export const HASH_COUNTER_COMMANDS = defineCommands("hash", [
  {
    name: "hincrby",
    syntax: "key field increment:integer",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["denyoom", "fast", "small_effects"],
    prefetch: ONE_FIELD,
    complexity: "O(1)",
    summary: "Increment a field by an integer",
    run: hincrby,
  },
  {
    name: "hincrbyfloat",
    syntax: "key field increment:double",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    prefetch: ONE_FIELD,
    since: "2.6.0",
    complexity: "O(1)",
    summary: "Increment a field by a floating-point value",
    run: hincrbyfloat,
  },
]);
