// Per-command tables for statistics, indexed by command number.
import type { Command } from "../commands/command.ts";
import { READ_EACH } from "../commands/command_definition.ts";
import { COMMANDS } from "../commands/table.ts";
import type { Family } from "../telemetry/history.ts";

/** Any command with at least this many arguments is timed individually. */
const ARGUMENTS_TIMED_ALONE = 65;
/**
 * A command whose cost depends only on its number of keys, such as MGET, is timed individually if
 * it has at least this many arguments.
 */
const KEYS_TIMED_ALONE = 9;

/** The placeholder command number of a request that MULTI has queued. EXEC counts it later. */
export const QUEUED = -2;

export const COMMAND_NAMES: readonly string[] = COMMANDS.all.map(({ name }) => name);

/** For each command, the least argument count at which it is timed alone instead of in a group. */
export const ALONE_FROM: Int32Array = Int32Array.from(COMMANDS.all, (command) => {
  if (command.has("slow_with_count")) return 1 - command.arity;
  if (!command.isSlow) return ARGUMENTS_TIMED_ALONE;
  const { kind, deletesKeys, valueArgument } = command;
  const growsWithKeys = kind === READ_EACH || deletesKeys || valueArgument < 0;
  return growsWithKeys ? KEYS_TIMED_ALONE : 0;
});

export const FAMILY_OF: readonly Family[] = COMMANDS.all.map(familyOf);

function familyOf({ definition: { family, group }, isWrite }: Command): Family {
  if (family !== undefined) return family;
  if (group === "connection") return "connection";
  if (group === "server" || group === "cluster") return "server";
  if (group === "generic") return "keys";
  return isWrite ? "write" : "read";
}
