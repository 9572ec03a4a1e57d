// Argument parsing for the hash commands with a `FIELDS numfields ...` block. Options may precede
// or follow the block.
//
// On bad input, each function replies with the error and returns null, 0 or NaN.
import { fromWallMs } from "../../clock.ts";
import { KEEP_EXPIRY } from "../../keyspace/hash_access.ts";
import { FIELD_EXPIRES_AT_MS_MAX } from "../../limits.ts";
import {
  FIELDS_MISSING,
  invalidExpire,
  NEGATIVE_EXPIRE,
  NO_FIELDS,
  NOT_AN_INTEGER,
  NUMFIELDS_MISMATCH,
} from "../../protocol/error_replies.ts";
import type { CommandContext } from "../context/context.ts";
import type { Condition } from "../keys/keys.ts";
import type { TimeForm } from "../moments.ts";
import { timeForm } from "../strings/set_options.ts";
import { argPosition } from "../strings/string_ranges.ts";

const ALWAYS: Condition = { nx: false, xx: false, gt: false, lt: false };
const CONDITIONS: readonly (readonly [word: string, condition: Condition])[] = [
  ["NX", { ...ALWAYS, nx: true }],
  ["XX", { ...ALWAYS, xx: true }],
  ["GT", { ...ALWAYS, gt: true }],
  ["LT", { ...ALWAYS, lt: true }],
];
const FIELDS_TWICE = "ERR FIELDS keyword specified multiple times";
const NO_FIELDS_ARGUMENT = "ERR missing FIELDS argument";
const COUNT_MAX = 2 ** 31 - 1;

/** The arguments `[from, end)` are the fields, or the fields and their values. */
interface FieldBlock {
  from: number;
  end: number;
}

export interface AccessOptions extends FieldBlock {
  /** True if the key must exist (XX), false if it must not (NX), and otherwise null. */
  needsKey: boolean | null;
  /** True if all fields must exist (FXX), false if none may (FNX), and otherwise null. */
  needsFields: boolean | null;
  hasExpiryOption: boolean;
  /** The fields' new expiry time, 0 for no TTL, or KEEP_EXPIRY. */
  expiresAtMs: number;
}

/** Parses argument `index` as a field's expiry time. */
export function readFieldExpiry(
  c: CommandContext,
  index: number,
  form: TimeForm,
  name: string,
): number {
  const time = c.argInteger(index);
  const fromMs = form.isRelative ? c.nowMs : fromWallMs(0);
  if (time !== time) c.reply.error(NOT_AN_INTEGER);
  else if (time < 0) c.reply.error(NEGATIVE_EXPIRE);
  else {
    const atMs = fromMs + time * (form.isSeconds ? 1000 : 1);
    if (atMs <= FIELD_EXPIRES_AT_MS_MAX) {
      return form.isRelative && time > 0 ? c.jitteredExpiry(atMs) : atMs;
    }
    // Valkey accepts and logs later expiry times, so clamp them when replaying its log.
    if (c.session.replayAtMs) return FIELD_EXPIRES_AT_MS_MAX;
    c.reply.error(invalidExpire(name));
  }
  return NaN;
}

/**
 * Parses a FIELDS block that directly follows the key and ends the command. Returns the argument
 * index of the first field.
 */
export function readFields(c: CommandContext): number {
  const count = argPosition(c, 3);
  if (!c.argIs(2, "FIELDS")) c.reply.error(FIELDS_MISSING);
  else if (!(count >= 1)) c.reply.error(NO_FIELDS);
  else if (count !== c.argCount - 4) c.reply.error(NUMFIELDS_MISMATCH);
  else return 4;
  return 0;
}

/** Reads the block whose keyword is argument `at`. `step` is the number of arguments per field. */
function readBlock(
  c: CommandContext,
  at: number,
  step: number,
  countError: string,
  into: FieldBlock,
): boolean {
  const count = at + 1 < c.argCount ? argPosition(c, at + 1) : NaN;
  if (into.from !== 0) c.reply.error(FIELDS_TWICE);
  else if (!(count >= 1 && count <= COUNT_MAX)) c.reply.error(countError);
  else if (at + 2 + count * step > c.argCount) c.reply.error("ERR wrong number of arguments");
  else {
    into.from = at + 2;
    into.end = into.from + count * step;
    return true;
  }
  return false;
}

/** Parses the arguments that follow the time in HEXPIRE, HPEXPIRE, HEXPIREAT and HPEXPIREAT. */
export function readExpireOptions(c: CommandContext): FieldBlock & { condition: Condition } | null {
  const options = { from: 0, end: 0, condition: ALWAYS };
  for (let i = 3; i < c.argCount; i++) {
    if (c.argIs(i, "FIELDS")) {
      if (options.from === 0 && i + 2 >= c.argCount) {
        return c.fail("ERR FIELDS requires at least numfields and one field argument", null);
      }
      if (!readBlock(c, i, 1, "ERR Parameter `numFields` should be greater than 0", options)) {
        return null;
      }
      i = options.end - 1;
      continue;
    }
    const condition = CONDITIONS.find(([word]) => c.argIs(i, word))?.[1];
    if (condition === undefined) return c.fail(`ERR unknown argument: ${c.argExcerpt(i)}`, null);
    if (options.condition !== ALWAYS && options.condition !== condition) {
      return c.fail("ERR Multiple condition flags specified", null);
    }
    options.condition = condition;
  }
  return options.from === 0 ? c.fail(NO_FIELDS_ARGUMENT, null) : options;
}

/** Parses the arguments that follow the key in HGETEX and HSETEX. */
export function readAccessOptions(
  c: CommandContext,
  name: "hgetex" | "hsetex",
): AccessOptions | null {
  const isSet = name === "hsetex", keepOrPersistWord = isSet ? "KEEPTTL" : "PERSIST";
  const options: AccessOptions = {
    from: 0,
    end: 0,
    needsKey: null,
    needsFields: null,
    hasExpiryOption: false,
    expiresAtMs: 0,
  };
  for (let i = 2; i < c.argCount; i++) {
    const isBlock = c.argIs(i, "FIELDS"), form = isBlock ? null : timeForm(c, i);
    if (isBlock) {
      if (!readBlock(c, i, isSet ? 2 : 1, "ERR invalid number of fields", options)) return null;
      i = options.end - 1;
    } else if (form !== null || c.argIs(i, keepOrPersistWord)) {
      if (options.hasExpiryOption) {
        return c.fail(
          `ERR Only one of EX, PX, EXAT, PXAT or ${keepOrPersistWord} arguments can be specified`,
          null,
        );
      }
      options.hasExpiryOption = true;
      if (form === null) options.expiresAtMs = isSet ? KEEP_EXPIRY : 0;
      else if (++i === c.argCount) return c.fail("ERR missing expire time", null);
      // Use at least 1, because 0 would mean no TTL.
      else options.expiresAtMs = Math.max(1, readFieldExpiry(c, i, form, name));
      if (Number.isNaN(options.expiresAtMs)) return null;
    } else if (isSet && (c.argIs(i, "FXX") || c.argIs(i, "FNX"))) {
      if (options.needsFields !== null) {
        return c.fail("ERR Only one of FXX or FNX arguments can be specified", null);
      }
      options.needsFields = c.argIs(i, "FXX");
    } else if (isSet && options.needsKey === null && (c.argIs(i, "XX") || c.argIs(i, "NX"))) {
      options.needsKey = c.argIs(i, "XX");
    } else return c.fail(`ERR unknown argument: ${c.argExcerpt(i)}`, null);
  }
  return options.from === 0 ? c.fail(NO_FIELDS_ARGUMENT, null) : options;
}
