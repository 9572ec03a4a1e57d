// Predicts, before a command's handler runs, which of its keys may need their value from disk.

import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { keysOf } from "../command_keys.ts";

const STRING_GROUPS = ["string", "bitmap", "hyperloglog"];
const WITHOUT_VALUE = ["strlen", "setnx", "msetnx", "lease"];
const SET_OPTIONS = ["GET", "IFEQ", "IFNE", "IFDEQ", "IFDNE"];

/** Returns the argument indexes of the loaded command's keys whose values it may need. */
export function keysNeedingValues(c: CommandContext, command: Command): number[] {
  if (!readsStrings(c, command)) return [];
  const { count, positions, specs } = keysOf(c, command), indexes: number[] = [];
  for (let i = 0; i < count; i++) {
    if (!command.keys[specs[i]].flags.startsWith("OW")) indexes.push(positions[i]);
  }
  return indexes;
}

function readsStrings(c: CommandContext, command: Command): boolean {
  const { name, needsLua, copiesValue, definition } = command;
  if (name === "set") {
    for (let i = 3; i < c.argCount; i++) {
      if (SET_OPTIONS.some((option) => c.argIs(i, option))) return true;
    }
    return false;
  }
  if (name === "delex") return c.argCount > 2;
  // RENAME and COPY rarely need the value, but a later command may read it under its new name.
  return needsLua || copiesValue || name === "dump" ||
    STRING_GROUPS.includes(definition.group) && !WITHOUT_VALUE.includes(name);
}
