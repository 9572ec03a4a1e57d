// Raises `keymiss` events. While anyone subscribes to them, commands run one at a time.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { keysOf } from "./command_keys.ts";

/**
 * Call after the loaded command has counted a miss. Its keys are looked up again to find the
 * missing ones, so a key that another client has stored meanwhile raises no event.
 */
export function notifyMisses(c: CommandContext, command: Command): void {
  const { batch, first, session, store, services: { messages: { keyEvents } } } = c;
  if (!keyEvents.wantsMisses || command.needsLua || session.proxyVerb === "read") return;
  if (!command.has("readonly") && !command.has("reports_misses")) return;
  const { count, positions } = keysOf(c, command);
  for (const index of positions.slice(0, count)) {
    const shard = store.lockKeyRead(batch.argHash[first + index]);
    const ref = c.peek(index);
    store.unlockRead(shard);
    if (ref === 0) keyEvents.missed(session.database, c.argBytes(index));
  }
}
