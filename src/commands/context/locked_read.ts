// For write commands that only read unless they have a STORE option, such as SORT and GEORADIUS.
import type { CommandContext } from "./context.ts";

/**
 * Runs `read` from `prepare()` with the shard of argument 1 locked for reading, then any
 * `afterUnlock` work.
 */
export function runReading<T>(c: CommandContext, read: () => T): T {
  const shard = c.lockRead(1);
  const result = read();
  c.unlockRead(shard);
  const rest = c.afterUnlock;
  c.afterUnlock = null;
  rest?.();
  return result;
}
