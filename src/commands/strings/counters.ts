// INCR, DECR, INCRBY and DECRBY, over the full range of signed 64-bit integers.
import { DECREMENT_OVERFLOW, NO_OVERFLOW } from "../../protocol/error_replies.ts";
import {
  INT64_MAX,
  INT64_MIN,
  INTEGER_BYTES_MAX,
  parseBigInteger,
  writeBigInteger,
} from "../../bytes/number_format.ts";
import { CHANGE, defineCommands, keyAt } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

/** INCR key, DECR key */
function addOne(sign: 1 | -1): (c: CommandContext) => void {
  return (c) => add(c, sign);
}

/** INCRBY key increment, DECRBY key decrement */
function addArgument(sign: 1 | -1): (c: CommandContext) => void {
  return (c) => {
    const small = c.argSafeInteger(2);
    // `small` is NaN unless the argument is a safe integer.
    if (small === small) return add(c, sign === 1 ? small : 0 - small);
    const bigDelta = parseBigInteger(c.bytes, c.argStart(2), c.argEnd(2));
    if (bigDelta === null) c.failNotInteger();
    else if (sign === -1 && bigDelta === INT64_MIN) c.reply.error(DECREMENT_OVERFLOW);
    else if (c.findForWrite(1) === 0 || c.requireString()) {
      addBig(c, sign === 1 ? bigDelta : -bigDelta);
    }
  };
}

/** Adds `delta` to the key. Does not allocate while the sum is within ±2^53. */
function add(c: CommandContext, delta: number): void {
  let old = 0, expiresAtMs = 0;
  if (c.findForWrite(1) !== 0) {
    if (!c.requireString()) return;
    old = c.valueInteger();
    expiresAtMs = c.expiresAtMs;
  } else expiresAtMs = c.defaultExpiry(1);
  const sum = old + delta;
  if (!Number.isSafeInteger(sum)) addBig(c, BigInt(delta));
  else if (c.string.putInteger(1, sum, expiresAtMs)) c.reply.integer(sum);
}

/** Adds `delta` with BigInt arithmetic. `findForWrite()` must have found a string or no key. */
function addBig(c: CommandContext, delta: bigint): void {
  let old: bigint | null = 0n, expiresAtMs = 0;
  if (c.ref !== 0) {
    old = valueBigInteger(c);
    expiresAtMs = c.expiresAtMs;
  } else expiresAtMs = c.defaultExpiry(1);
  if (old === null) return c.failNotInteger();
  const sum = old + delta;
  if (sum < INT64_MIN || sum > INT64_MAX) return c.reply.error(NO_OVERFLOW);
  const digits = new Uint8Array(INTEGER_BYTES_MAX);
  const count = writeBigInteger(digits, 0, sum);
  if (c.string.putFormattedInteger(1, digits.subarray(0, count), expiresAtMs)) {
    c.reply.bigInteger(sum);
  }
}

export function valueBigInteger(c: CommandContext): bigint | null {
  if (c.valueBytes > INTEGER_BYTES_MAX) return null;
  const value = c.valueCopy();
  return parseBigInteger(value, 0, value.length);
}

const CHANGES_COUNTER = {
  keys: [keyAt(1, "RW access update")],
  kind: CHANGE,
  flags: ["denyoom", "fast", "small_effects"],
  complexity: "O(1)",
} as const;

export const COUNTER_COMMANDS = defineCommands("string", [
  {
    ...CHANGES_COUNTER,
    name: "incr",
    syntax: "key",
    summary: "Increment an integer by one",
    run: addOne(1),
  },
  {
    ...CHANGES_COUNTER,
    name: "decr",
    syntax: "key",
    summary: "Decrement an integer by one",
    run: addOne(-1),
  },
  {
    ...CHANGES_COUNTER,
    name: "incrby",
    syntax: "key increment:integer",
    summary: "Increment an integer",
    run: addArgument(1),
  },
  {
    ...CHANGES_COUNTER,
    name: "decrby",
    syntax: "key decrement:integer",
    summary: "Decrement an integer",
    run: addArgument(-1),
  },
]);
