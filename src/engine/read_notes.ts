// Client-side caching: records the keys that a tracking client reads, before the command reads
// them.
import type { Command } from "../commands/command.ts";
import { READ } from "../commands/command_definition.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { keysOf } from "./command_keys.ts";

/**
 * Records the keys that the loaded command is about to read. A script's keys are recorded by the
 * commands that it calls.
 */
export function noteReads(c: CommandContext, command: Command): void {
  const { session, services: { messages: { tracking } }, batch, first } = c;
  if (!session.tracking!.notesReads || command.needsLua) return;
  if (command.kind !== READ && !command.has("readonly")) return;
  const { count, positions } = keysOf(c, command);
  for (let i = 0; i < count; i++) {
    const at = first + positions[i];
    tracking.noteRead(session, batch.view, batch.argStart[at], batch.argEnd[at]);
  }
}

/**
 * Ends the effect of CLIENT CACHING. Call it after each command. The effect lasts for one command
 * or transaction, not counting CLIENT commands.
 */
export function endCaching({ session }: CommandContext, command: Command | null): void {
  const { tracking, transaction } = session;
  if (tracking === null || transaction?.isOpen === true) return;
  if (command?.name.startsWith("client|") !== true) tracking.isCaching = false;
}
