// Shared parts of blocking commands: parsing the timeout, and blocking on keys.
import { BLOCKED_KEY_BYTES } from "../../limits.ts";
import { formatLongDouble, parseLongDoubleBytes } from "../../bytes/long_double.ts";
import {
  TIMEOUT_NEGATIVE,
  TIMEOUT_NO_NUMBER,
  TIMEOUT_OUT_OF_RANGE,
} from "../../protocol/error_replies.ts";
import type { CommandContext, WaitedKey, WaitRequest } from "./context.ts";

const MINUS = 45;
const TIMEOUT_MS_MAX = 2 ** 63;

/**
 * Blocks a client whose command found nothing. In a transaction or script it calls `replyNothing`
 * instead. Once a key is ready, `request.command` runs for that key alone, without blocking.
 */
export function waitForKeys(
  c: CommandContext,
  request: Omit<WaitRequest, "onTimeout">,
  replyNothing: () => void = () => c.reply.nilArray(),
): void {
  if (c.isInTransaction) return replyNothing();
  c.runners.waits.begin(c, { ...request, onTimeout: (reply) => reply.nilArray() });
}

/**
 * The timeout argument `0`, for the command that is run for a blocked client once its key is ready.
 */
export const NO_TIMEOUT: Uint8Array = new TextEncoder().encode("0");

const ONE: Uint8Array = new TextEncoder().encode("1");

/**
 * Returns how many of `count` keys to put into a wait request. If the keys would exceed the
 * worker's memory limit for clients, returns just enough to exceed it, so that the request is
 * rejected without building the whole list.
 */
export function waitKeyCount({ services }: CommandContext, count: number): number {
  const bytesMax = services.settings.clientStateBytesMax(services.config.workerCount);
  return Math.min(count, Math.floor(bytesMax / BLOCKED_KEY_BYTES) + 1);
}

/**
 * Returns the keys at arguments `[from, end)` for a wait request. The command that runs when a key
 * is ready has the arguments `before`, the key, and `after`.
 */
function waitedKeys(
  c: CommandContext,
  from: number,
  end: number,
  before: readonly Uint8Array[],
  after: readonly Uint8Array[],
): WaitedKey[] {
  return Array.from({ length: waitKeyCount(c, end - from) }, (_, i) => ({
    index: from + i,
    args: [...before, c.argBytes(from + i).slice(), ...after],
    keyArgument: before.length + 1,
  }));
}

/** Returns the keys of commands like `BLPOP key [key ...] timeout`. */
export function keysBeforeTimeout(c: CommandContext): WaitedKey[] {
  return waitedKeys(c, 1, c.argCount - 1, [], [NO_TIMEOUT]);
}

/**
 * Returns the keys of commands like `BLMPOP timeout numkeys key [key ...] ...`, whose options start
 * at argument `end`.
 */
export function keysAfterCount(c: CommandContext, end: number): WaitedKey[] {
  const after: Uint8Array[] = [];
  for (let i = end; i < c.argCount; i++) after.push(c.argBytes(i).slice());
  return waitedKeys(c, 3, end, [NO_TIMEOUT, ONE], after);
}

/**
 * Parses a timeout in fractional seconds. Returns milliseconds, rounded up, where 0 means no
 * timeout. Returns -1 after replying with an error.
 */
export function readTimeout(c: CommandContext, index: number): number {
  const wholeSeconds = c.argSafeInteger(index);
  if (wholeSeconds >= 0 && wholeSeconds < 2 ** 31) return wholeSeconds * 1_000;
  const seconds = parseLongDoubleBytes(c.argBytes(index));
  if (seconds === null) return c.fail(TIMEOUT_NO_NUMBER, -1);
  if (typeof seconds !== "object") {
    return c.fail(c.argBytes(index)[0] === MINUS ? TIMEOUT_NEGATIVE : TIMEOUT_OUT_OF_RANGE, -1);
  }
  const timeoutMs = Math.ceil(Number(formatLongDouble(seconds)) * 1_000);
  if (timeoutMs + c.nowMs >= TIMEOUT_MS_MAX) return c.fail(TIMEOUT_OUT_OF_RANGE, -1);
  return timeoutMs < 0 ? c.fail(TIMEOUT_NEGATIVE, -1) : timeoutMs;
}
