// Parsing of SET's options, which may come in any order.
import { fromWallMs } from "../../clock.ts";
import {
  invalidExpire,
  LEASE_TOKEN,
  NOT_AN_INTEGER,
  SOFT_TTL_TOO_LONG,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import type { CommandContext } from "../context/context.ts";
import { EX, EXAT, OUT_OF_RANGE, PX, PXAT, readExpiryTime, type TimeForm } from "../moments.ts";
import { type ValueCondition, valueCondition } from "./conditions.ts";

/** Filled by `readSetOptions()`. Each worker reuses one, so that SET allocates nothing. */
export interface SetOptions {
  onlyAbsent: boolean;
  onlyPresent: boolean;
  keepsExpiry: boolean;
  repliesOld: boolean;
  /** IFEQ, IFNE, IFDEQ or IFDNE. `operandIndex` is the argument index of its operand. */
  condition: ValueCondition | null;
  operandIndex: number;
  /** The expiry time, which may be in the past, or 0 for none. */
  expiresAtMs: number;
  /** The time at which the value becomes stale, or 0 for no soft TTL. */
  softEndsAtMs: number;
  /** The argument index of the LEASE token, or 0. */
  leaseIndex: number;
}

/** Parses the options from argument `from` on. Returns false after replying with an error. */
export function readSetOptions(c: CommandContext, from: number, options: SetOptions): boolean {
  options.onlyAbsent =
    options.onlyPresent =
    options.keepsExpiry =
    options.repliesOld =
      false;
  options.expiresAtMs = 0;
  options.condition = null;
  options.operandIndex = options.softEndsAtMs = options.leaseIndex = 0;
  let form: TimeForm | null = null, timeIndex = 0, softForm: TimeForm | null = null, softIndex = 0;
  for (let i = from; i < c.argCount; i++) {
    const optionForm = timeForm(c, i);
    if (optionForm !== null) {
      // An expiry option may be repeated, and the last one wins. Different ones conflict.
      if (options.keepsExpiry || (form !== null && form !== optionForm) || i + 1 === c.argCount) {
        return c.fail(SYNTAX, false);
      }
      form = optionForm;
      timeIndex = ++i;
    } else if (c.argIs(i, "NX") && !options.onlyPresent && options.condition === null) {
      options.onlyAbsent = true;
    } else if (c.argIs(i, "XX") && !options.onlyAbsent && options.condition === null) {
      options.onlyPresent = true;
    } else if (c.argIs(i, "GET")) options.repliesOld = true;
    else if (c.argIs(i, "KEEPTTL") && form === null) options.keepsExpiry = true;
    else if (i + 1 === c.argCount) return c.fail(SYNTAX, false);
    else if (c.argIs(i, "LEASE") && options.leaseIndex === 0) options.leaseIndex = ++i;
    else if (readCondition(c, i, options)) options.operandIndex = ++i;
    else {
      const soft = c.argIs(i, "SOFTEX") ? EX : c.argIs(i, "SOFTPX") ? PX : null;
      if (soft === null || softForm !== null) return c.fail(SYNTAX, false);
      softForm = soft;
      softIndex = ++i;
    }
  }
  if (options.leaseIndex !== 0 && !(c.argSafeInteger(options.leaseIndex) > 0)) {
    return c.fail(LEASE_TOKEN, false);
  }
  if (softForm !== null) {
    return readSoftAndHardExpiry(c, timeIndex, form, softIndex, softForm, options);
  }
  if (form === null) return true;
  options.expiresAtMs = readExpiry(c, timeIndex, form, "set");
  return options.expiresAtMs !== 0;
}

/**
 * Parses the expiry time and the soft TTL, which must end earlier. TTL jitter shortens both by the
 * same fraction. Returns false after replying with an error.
 */
function readSoftAndHardExpiry(
  c: CommandContext,
  timeIndex: number,
  form: TimeForm | null,
  softIndex: number,
  softForm: TimeForm,
  options: SetOptions,
): boolean {
  const softMs = readExactExpiry(c, softIndex, softForm, "set");
  if (softMs === 0) return false;
  if (form === null) {
    options.softEndsAtMs = c.jitteredExpiry(softMs);
    return true;
  }
  const hardMs = readExactExpiry(c, timeIndex, form, "set");
  if (hardMs === 0) return false;
  if (softMs >= hardMs) return c.fail(SOFT_TTL_TOO_LONG, false);
  options.expiresAtMs = form.isRelative ? c.jitteredExpiry(hardMs) : hardMs;
  const fraction = (options.expiresAtMs - c.nowMs) / (hardMs - c.nowMs);
  options.softEndsAtMs = c.nowMs + Math.max(1, Math.floor((softMs - c.nowMs) * fraction));
  return true;
}

/**
 * Stores the condition (such as IFEQ) at argument `index` in `options`. Returns false if the
 * argument is not a condition, or conflicts with an earlier option.
 */
function readCondition(c: CommandContext, index: number, options: SetOptions): boolean {
  const condition = valueCondition(c, index);
  if (condition === null || options.onlyAbsent || options.onlyPresent) return false;
  return (options.condition ??= condition) === condition;
}

/**
 * Parses argument `index` as an expiry time, and applies TTL jitter if it is relative. Unlike in
 * EXPIRE, the argument must be positive. Returns 0 after replying with an error.
 */
export function readExpiry(
  c: CommandContext,
  index: number,
  form: TimeForm,
  name: string,
): number {
  const atMs = readExactExpiry(c, index, form, name);
  return form.isRelative && atMs !== 0 ? c.jitteredExpiry(atMs) : atMs;
}

/** Like `readExpiry()` without `--ttl-jitter`, for callers that apply the jitter themselves. */
export function readExactExpiry(
  c: CommandContext,
  index: number,
  form: TimeForm,
  name: string,
): number {
  const atMs = readExpiryTime(c, index, form);
  const argumentMs = atMs - (form.isRelative ? c.nowMs : fromWallMs(0));
  if (atMs > 0 && argumentMs > 0 && atMs !== OUT_OF_RANGE) return atMs;
  return c.fail(atMs !== atMs ? NOT_AN_INTEGER : invalidExpire(name), 0);
}

/** Returns the time form if argument `index` is EX, PX, EXAT or PXAT, otherwise null. */
export function timeForm(c: CommandContext, index: number): TimeForm | null {
  const bytes = c.argEnd(index) - c.argStart(index);
  if (bytes === 2) return c.argIs(index, "EX") ? EX : c.argIs(index, "PX") ? PX : null;
  if (bytes === 4) return c.argIs(index, "EXAT") ? EXAT : c.argIs(index, "PXAT") ? PXAT : null;
  return null;
}
