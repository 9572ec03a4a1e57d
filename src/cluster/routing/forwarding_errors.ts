// The errors of forwarded commands, and what they tell about whether a command has run.
import { SLOT_NOT_SERVED } from "../../protocol/error_replies.ts";

/** Errors that occur while a slot or primary changes. */
const RETRYABLE_ERROR = /^-(?:MOVED|CLUSTERDOWN|TRYAGAIN|READONLY|LOADING) /;
/**
 * Such errors from a script that has run, and may have written: those that name the script, and
 * TRYAGAIN, with which no script is rejected.
 */
const SCRIPT_ERROR = /^-TRYAGAIN | script: /;
const INTERRUPTED_ERROR = /^-ERR the replication log failed /;
const MINUS = 45;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export const NOT_SERVED = errorReply(SLOT_NOT_SERVED);
export const NO_ANSWER = errorReply("ERR the proxied command timed out, so its outcome is unknown");
/** The reply to a command that the other node has cancelled, also for taking too long. */
export const INTERRUPTED = errorReply(
  "ERR the replication log failed during the command, so its outcome is unknown",
);

export function errorReply(text: string): Uint8Array {
  return encoder.encode(`-${text}\r\n`);
}

export function isError(reply: Uint8Array): boolean {
  return reply[0] === MINUS;
}

/** Whether the reply means that the command has not run, and may be sent again. */
export function isRefusal(reply: Uint8Array, isScript: boolean): boolean {
  if (!isError(reply)) return false;
  const error = decoder.decode(reply);
  return RETRYABLE_ERROR.test(error) && !(isScript && SCRIPT_ERROR.test(error));
}

export function isInterrupted(reply: Uint8Array): boolean {
  return isError(reply) && INTERRUPTED_ERROR.test(decoder.decode(reply));
}
