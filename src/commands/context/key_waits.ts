// What commands that wait for keys have in common: their timeout, and that they do not wait where nobody could serve them.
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
 * Nothing was found for a command: its client waits; but within a transaction or a script, where `replyNothing` is all. A client
 * that waits is served by a command again, for the one key that has got something, and without waiting.
 */
export function waitForKeys(
  c: CommandContext,
  request: Omit<WaitRequest, "onTimeout">,
  replyNothing: () => void = () => c.reply.nilArray(),
): void {
  if (c.isInTransaction) return replyNothing();
  c.runners.waits.begin(c, { ...request, onTimeout: (reply) => reply.nilArray() });
}

/** What that command gets in the place of a timeout. */
export const NO_TIMEOUT: Uint8Array = new TextEncoder().encode("0");

const ONE: Uint8Array = new TextEncoder().encode("1");

/**
 * Returns how many of `count` keys to list in a request. A list that is cut short exceeds the worker's limit as the whole
 * one would, so the request is refused either way.
 */
export function keysToList({ services }: CommandContext, count: number): number {
  const bytesMax = services.settings.clientStateBytesMax(services.config.workerCount);
  return Math.min(count, Math.floor(bytesMax / BLOCKED_KEY_BYTES) + 1);
}

/** The keys from argument `from` up to `end`, each to be served alone, between these arguments. */
function servedAlone(
  c: CommandContext,
  from: number,
  end: number,
  before: readonly Uint8Array[],
  behind: readonly Uint8Array[],
): WaitedKey[] {
  return Array.from({ length: keysToList(c, end - from) }, (_, i) => ({
    index: from + i,
    args: [...before, c.argBytes(from + i).slice(), ...behind],
    keyArgument: before.length + 1,
  }));
}

/** The keys of `BLPOP key [key ...] timeout` and its like. */
export function keysBeforeTimeout(c: CommandContext): WaitedKey[] {
  return servedAlone(c, 1, c.argCount - 1, [], [NO_TIMEOUT]);
}

/** The keys of `BLMPOP timeout numkeys key [key ...] ...` and its like; from argument `end` on it says what to pop. */
export function keysAfterCount(c: CommandContext, end: number): WaitedKey[] {
  const behind: Uint8Array[] = [];
  for (let i = end; i < c.argCount; i++) behind.push(c.argBytes(i).slice());
  return servedAlone(c, 3, end, [NO_TIMEOUT, ONE], behind);
}

/** A timeout in seconds, with a fraction if need be: in ms, rounded up; 0: for as long as it takes; −1: the error is the reply. */
export function readTimeout(c: CommandContext, index: number): number {
  const seconds = parseLongDoubleBytes(c.argBytes(index));
  let error = "", timeoutMs = 0;
  if (seconds === null) error = TIMEOUT_NO_NUMBER;
  else if (typeof seconds !== "object") {
    error = c.argBytes(index)[0] === MINUS ? TIMEOUT_NEGATIVE : TIMEOUT_OUT_OF_RANGE;
  } else {
    timeoutMs = Math.ceil(Number(formatLongDouble(seconds)) * 1_000);
    if (timeoutMs + c.nowMs >= TIMEOUT_MS_MAX) error = TIMEOUT_OUT_OF_RANGE;
    else if (timeoutMs < 0) error = TIMEOUT_NEGATIVE;
  }
  if (error === "") return timeoutMs;
  c.reply.error(error);
  return -1;
}
