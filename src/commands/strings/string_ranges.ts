// GETRANGE, SUBSTR, SETRANGE and INCRBYFLOAT.
import { FLOAT_SUM_BYTES_MAX, FloatSum } from "../../bytes/float_sum.ts";
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import { latin1Bytes } from "../../bytes/latin1.ts";
import {
  NOT_A_FLOAT,
  NOT_FINITE,
  OFFSET_OUT_OF_RANGE,
  STRING_TOO_LONG,
} from "../../protocol/error_replies.ts";
import {
  addLongDoubles,
  formatLongDouble,
  INFINITE,
  LONG_DOUBLE_ZERO,
  parseLongDoubleBytes,
} from "../../bytes/long_double.ts";
import { fillPieces } from "../../bytes/piecewise_bytes.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

const floatSum = new FloatSum(), sumDigits = new Uint8Array(FLOAT_SUM_BYTES_MAX);
const EMPTY = new Uint8Array(0);
/** Values of this length or more are not parsed as floats. */
const FLOAT_BYTES_MAX = 5_120;
/** The bound to which positions are clamped. It exceeds every length and is exact as a double. */
const POSITION_MAX = 2 ** 52;

/** Parses argument `index` as an int64 clamped to ±2^52. Returns NaN if it is not an integer. */
export function argPosition(c: CommandContext, index: number): number {
  return Math.max(-POSITION_MAX, Math.min(POSITION_MAX, c.argInteger(index)));
}

/** GETRANGE key start end, SUBSTR key start end. Negative offsets count from the end. */
function getrange(c: CommandContext): void {
  const start = argPosition(c, 2), end = argPosition(c, 3);
  if (start !== start || end !== end) return c.failNotInteger();
  if (c.find(1) === 0) return c.reply.bulk(EMPTY, 0, 0);
  if (!c.requireString()) return;
  const length = c.openPart();
  if (length < 0) return;
  if (start < 0 && end < 0 && start > end) return c.reply.bulk(EMPTY, 0, 0);
  const from = start < 0 ? Math.max(0, length + start) : start;
  const to = Math.min(length, (end < 0 ? Math.max(0, length + end) : end) + 1);
  if (from >= to) c.reply.bulk(EMPTY, 0, 0);
  else c.replyRange(from, to);
}

/** SETRANGE key offset value */
function setrange(c: CommandContext): void {
  const offset = argPosition(c, 2), added = c.argLength(3);
  if (offset !== offset) return c.failNotInteger();
  if (offset < 0) return c.reply.error(OFFSET_OUT_OF_RANGE);
  const exists = c.findForWrite(1) !== 0;
  if (exists && !c.requireString()) return;
  if (added === 0) return c.reply.integer(exists ? c.valueBytes : 0);
  if (offset + added > c.services.settings.valueBytesMax) return c.reply.error(STRING_TOO_LONG);
  if (!c.string.openString(1, offset, offset + added)) return;
  fillPieces(c.value, offset, c.bytes, c.argStart(3), c.argEnd(3));
  c.string.changed(1, offset, offset + added);
  c.notify("setrange", 1);
  c.reply.integer(c.valueBytes);
}

/** INCRBYFLOAT key increment. Uses x86-64 long double arithmetic, so the digits match Redis's. */
function incrbyfloat(c: CommandContext): void {
  let text: Uint8Array | null = null, expiresAtMs = 0;
  if (c.findForWrite(1) !== 0) {
    if (!c.requireString() || c.openRead() < 0) return;
    if (c.valueBytes >= FLOAT_BYTES_MAX) return c.reply.error(NOT_A_FLOAT);
    text = c.valueCopy();
    expiresAtMs = c.expiresAtMs;
  } else expiresAtMs = c.defaultExpiry(1);
  if (
    floatSum.begin(c.bytes, c.argStart(2), c.argEnd(2)) && (text === null || floatSum.add(text))
  ) {
    return storeFloat(c, pooledCopy(sumDigits, 0, floatSum.write(sumDigits)), expiresAtMs);
  }
  const old = text === null ? LONG_DOUBLE_ZERO : parseLongDoubleBytes(text);
  if (old === null) return c.reply.error(NOT_A_FLOAT);
  if (old === INFINITE) return c.reply.error(NOT_FINITE);
  const increment = parseLongDoubleBytes(c.argBytes(2));
  if (increment === null) return c.reply.error(NOT_A_FLOAT);
  const sum = increment === INFINITE ? INFINITE : addLongDoubles(old, increment);
  if (sum === INFINITE) return c.reply.error(NOT_FINITE);
  storeFloat(c, latin1Bytes(formatLongDouble(sum)), expiresAtMs);
}

function storeFloat(c: CommandContext, digits: Uint8Array, expiresAtMs: number): void {
  if (!c.string.putBytes(1, digits, expiresAtMs)) return;
  c.notify("incrbyfloat", 1);
  c.reply.bulk(digits, 0, digits.length);
}

export const STRING_RANGE_COMMANDS = defineCommands("string", [
  {
    name: "getrange",
    syntax: "key start:integer end:integer",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    since: "2.4.0",
    complexity: "O(N)",
    summary: "Return a substring",
    run: getrange,
  },
  {
    name: "substr",
    syntax: "key start:integer end:integer",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    deprecated: ["2.0.0", "GETRANGE"],
    complexity: "O(N)",
    summary: "Return a substring, like GETRANGE",
    run: getrange,
  },
  {
    name: "setrange",
    syntax: "key offset:integer value",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom"],
    since: "2.2.0",
    complexity: "O(1)",
    summary: "Overwrite part of a string, padding it with zero bytes if necessary",
    run: setrange,
  },
  {
    name: "incrbyfloat",
    syntax: "key increment:double",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    since: "2.6.0",
    complexity: "O(1)",
    summary: "Increment a number by a floating-point value",
    run: incrbyfloat,
  },
]);
