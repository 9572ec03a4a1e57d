// The keys of the loaded command, which is the one that the context currently describes.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { type ArgumentList, findArguments } from "../protocol/key_spec.ts";

/** Returns the positions of the command's keys, valid until the key finder is called again. */
export function keysOf({ batch, first, argCount }: CommandContext, command: Command): ArgumentList {
  return findArguments(command.keys, batch, first, argCount);
}

/** Hashes the command's keys as keys of `database`, into the batch's `argHash`. */
export function hashKeys(c: CommandContext, command: Command, database: number): void {
  const { store, first, batch: { view, argStart, argEnd, argHash } } = c;
  if (command.lastKey !== 0) {
    const last = first + command.lastKeyIn(c.argCount);
    for (let at = first + command.firstKey; at <= last; at += command.keyStep) {
      argHash[at] = store.hash(view, argStart[at], argEnd[at], database);
    }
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
