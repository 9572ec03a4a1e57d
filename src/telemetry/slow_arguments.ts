// A command's arguments as the slow log shows them.
import { SLOW_LOG_ARGUMENT_BYTES_MAX, SLOW_LOG_ARGUMENTS_MAX } from "../limits.ts";
import type { Invocation } from "../protocol/key_spec.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";

const encoder = new TextEncoder();

/** The part of a batch that holds arguments. */
export type KeptArguments = Pick<
  RequestBatch,
  "bytes" | "argStart" | "argEnd" | "commandArg" | "stagedArg" | "stagedValue"
>;

/** Returns the positions of a command's secret arguments; undefined if it has none. */
export type Secrets = ((invocation: Invocation) => readonly number[]) | undefined;

/** Redacts passwords and truncates long commands, with Redis's wording. */
export function slowArguments(
  batch: KeptArguments,
  command: number,
  secrets: Secrets,
): Uint8Array[] {
  const first = batch.commandArg[command], count = batch.commandArg[command + 1] - first;
  const hidden = new Set(secrets?.({ batch, first, argCount: count }));
  const shown = count > SLOW_LOG_ARGUMENTS_MAX ? SLOW_LOG_ARGUMENTS_MAX - 1 : count;
  const args: Uint8Array[] = [];
  for (let i = 0; i < shown; i++) {
    const at = first + i;
    if (hidden.has(i)) args.push(encoder.encode("(redacted)"));
    else if (batch.stagedArg === at) {
      args.push(encoder.encode(`... (${batch.stagedValue!.lengthBytes} more bytes)`));
    } else args.push(cut(batch.bytes.subarray(batch.argStart[at], batch.argEnd[at])));
  }
  if (shown < count) args.push(encoder.encode(`... (${count - shown} more arguments)`));
  return args;
}

/** Returns a copy, truncated if it is long. */
function cut(bytes: Uint8Array): Uint8Array {
  const more = bytes.length - SLOW_LOG_ARGUMENT_BYTES_MAX;
  if (more <= 0) return bytes.slice();
  const tail = encoder.encode(`... (${more} more bytes)`);
  const joined = new Uint8Array(SLOW_LOG_ARGUMENT_BYTES_MAX + tail.length);
  joined.set(bytes.subarray(0, SLOW_LOG_ARGUMENT_BYTES_MAX));
  joined.set(tail, SLOW_LOG_ARGUMENT_BYTES_MAX);
  return joined;
}
