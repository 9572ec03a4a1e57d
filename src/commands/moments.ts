// Parsing of time arguments (EX, PX, EXAT, PXAT) into expiry times in ms.
import { fromWallMs } from "../clock.ts";
import { INT64_MAX, INT64_MIN, parseBigInteger } from "../bytes/number_format.ts";
import type { CommandContext } from "./context/context.ts";

const SECONDS_MAX = INT64_MAX / 1000n;
const SECONDS_MIN = INT64_MIN / 1000n;
/**
 * Time arguments below this limit give a result under 2^53, which a number holds exactly. Larger
 * ones are parsed as BigInt.
 */
const EXACT_ARGUMENT_LIMIT = 2 ** 42;

/** The unit and the origin of a time argument. */
export interface TimeForm {
  readonly isSeconds: boolean;
  /** True for a TTL, and false for a Unix time. */
  readonly isRelative: boolean;
}

export const EX: TimeForm = { isSeconds: true, isRelative: true };
export const PX: TimeForm = { isSeconds: false, isRelative: true };
export const EXAT: TimeForm = { isSeconds: true, isRelative: false };
export const PXAT: TimeForm = { isSeconds: false, isRelative: false };

/** The results of `readExpiryTime()` for an argument that is not an integer, or is out of range. */
export const NO_INTEGER = NaN;
export const OUT_OF_RANGE = Infinity;

/**
 * Parses argument `index` into a time in ms since 1970. Returns NO_INTEGER, or OUT_OF_RANGE if the
 * result does not fit a signed 64-bit integer, as in Redis. Times after the year 287396 are
 * accurate to about 1 s.
 */
export function readExpiryTime(c: CommandContext, index: number, form: TimeForm): number {
  const small = c.argSafeInteger(index), fromMs = form.isRelative ? c.nowMs : fromWallMs(0);
  if (small < EXACT_ARGUMENT_LIMIT && small > -EXACT_ARGUMENT_LIMIT) {
    return fromMs + (form.isSeconds ? small * 1000 : small);
  }
  const time = parseBigInteger(c.bytes, c.argStart(index), c.argEnd(index));
  if (time === null) return NO_INTEGER;
  if (form.isSeconds && (time > SECONDS_MAX || time < SECONDS_MIN)) return OUT_OF_RANGE;
  const ms = form.isSeconds ? time * 1000n : time;
  const atMs = ms + BigInt(Math.floor(fromMs));
  return atMs > INT64_MAX ? OUT_OF_RANGE : Number(atMs);
}
