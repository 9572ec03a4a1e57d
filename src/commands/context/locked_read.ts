// A locked read for write commands that only read unless they have a STORE option, such as SORT and
// GEORADIUS.
import type { CommandContext } from "./context.ts";

/**
 * Runs `read` under the read lock of the key at argument 1, and then any `afterUnlock` callback.
 * Call this from `prepare()`.
 */
export function withReadLock<T>(c: CommandContext, read: () => T): T {
  const shard = c.lockRead(1);
  const result = read();
  c.unlockRead(shard);
  const afterUnlock = c.afterUnlock;
  c.afterUnlock = null;
  afterUnlock?.();
  return result;
}
