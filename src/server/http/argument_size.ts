// Applies `--max-value-bytes` to arguments that arrive as JSON, as the RESP parser does to bulk
// strings.
import type { Argument, Command } from "../command_runner.ts";
import { problem } from "./problem.ts";
import type { RequestContext } from "./request_context.ts";

const encoder = new TextEncoder();

/** Whether a string, as UTF-8, or an array has more than `bytesMax` bytes. */
export function exceedsBytes(argument: Argument, bytesMax: number): boolean {
  if (typeof argument !== "string") {
    return (argument instanceof Uint8Array ? argument.length : argument.lengthBytes) > bytesMax;
  }
  if (argument.length > bytesMax) return true;
  // UTF-8 takes at most three bytes for each UTF-16 unit.
  return argument.length * 3 > bytesMax && encoder.encode(argument).length > bytesMax;
}

/** Returns the error message if an argument of any command is too long, or null. */
export function sizeError(commands: readonly Command[], bytesMax: number): string | null {
  return commands.some((command) => command.some((argument) => exceedsBytes(argument, bytesMax)))
    ? `an argument is too long: at most ${bytesMax} bytes (--max-value-bytes, proto-max-bulk-len)`
    : null;
}

/** Like `sizeError()`, as the response to a request. */
export function sizeRefusal(c: RequestContext, commands: readonly Command[]): Response | null {
  const error = sizeError(commands, c.tools.services.settings.valueBytesMax);
  return error === null ? null : problem("body-too-large", error);
}
