// The arguments of a batch's commands, kept for the slow log. They are copied in one piece and cut
// apart on request, because a copy per argument takes eight times as long as a pipelined command.
import { joinLengthPrefixed, splitLengthPrefixed } from "../bytes/length_prefixed.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { type Secrets, slowArguments } from "./slow_arguments.ts";

/**
 * If the commands' mean length exceeds this, their arguments are truncated immediately instead of
 * being copied whole.
 */
const MEAN_COMMAND_BYTES_MAX = 1024;

/**
 * Copies the commands whose ascending batch indexes are in `commands`. Returns a function that
 * takes a position in `commands` and returns that command's arguments.
 */
export function keepCommands(
  batch: RequestBatch,
  commands: Int32Array,
  secretsOf: (index: number) => Secrets,
): (index: number) => Uint8Array[] {
  const { argStart, argEnd, commandArg } = batch;
  const first = commands[0], last = commands[commands.length - 1];
  const argFrom = commandArg[first], argTo = commandArg[last + 1];
  const start = argStart[argFrom], end = argEnd[argTo - 1];
  const isStaged = batch.stagedArg >= argFrom && batch.stagedArg < argTo;
  // Copy the arguments one by one unless they form one short range. Those of a script's call, for
  // example, are scattered in the interpreter's memory.
  if (commands.length === 1 || isStaged || end - start > MEAN_COMMAND_BYTES_MAX * commands.length) {
    return keepTruncated(Array.from(commands, (at, i) => slowArguments(batch, at, secretsOf(i))));
  }
  const bytes = batch.bytes.slice(start, end);
  const starts = argStart.slice(argFrom, argTo), ends = argEnd.slice(argFrom, argTo);
  const commandArgs = commandArg.slice(first, last + 2);
  return (index) => {
    const command = commands[index] - first;
    const from = commandArgs[command] - argFrom, to = commandArgs[command + 1] - argFrom;
    const alone = {
      bytes,
      argStart: starts.subarray(from, to).map((at) => at - start),
      argEnd: ends.subarray(from, to).map((at) => at - start),
      commandArg: Int32Array.of(0, to - from),
      stagedArg: -1,
      stagedValue: null,
    };
    return slowArguments(alone, 0, secretsOf(index));
  };
}

/** Joins each command's arguments, because an array takes some hundred bytes however short it is. */
function keepTruncated(commands: Uint8Array[][]): (index: number) => Uint8Array[] {
  const lists = commands.map(joinLengthPrefixed);
  return (index) => splitLengthPrefixed(lists[index], 0, lists[index].length);
}
