// The keys of the loaded command, which is the one that the context currently describes.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { type ArgumentList, findArguments } from "../protocol/key_spec.ts";

/** Returns the positions of the command's keys, valid until the key finder is called again. */
export function keysOf({ batch, first, argCount }: CommandContext, command: Command): ArgumentList {
  return findArguments(command.keys, batch, first, argCount);
}

/** Returns the position of the last key of a READ_EACH or CHANGE_EACH command. */
export function lastKeyOf(c: CommandContext, command: Command): number {
  const { count, positions } = keysOf(c, command);
  return positions[count - 1];
}

/** Hashes the command's keys as keys of `database`, into the batch's `argHash`. */
export function hashKeys(c: CommandContext, command: Command, database: number): void {
  const { store, first, batch: { view, argStart, argEnd, argHash } } = c;
  if (command.hasOneKey && command.firstKey < c.argCount) {
    const at = first + command.firstKey;
    argHash[at] = store.hash(view, argStart[at], argEnd[at], database);
    return;
  }
  const { count, positions } = keysOf(c, command);
  for (let i = 0; i < count; i++) {
    const at = first + positions[i];
    argHash[at] = store.hash(view, argStart[at], argEnd[at], database);
  }
}

/** Returns the hashes that `hashKeys()` has computed. */
export function keyHashesOf(c: CommandContext, command: Command): number[] {
  const { count, positions } = keysOf(c, command), hashes: number[] = [];
  for (let i = 0; i < count; i++) hashes.push(c.batch.argHash[c.first + positions[i]]);
  return hashes;
}
