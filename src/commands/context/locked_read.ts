// The locks of commands that take their own, such as KEYS, and SORT and GEORADIUS without STORE.
import type { CommandContext } from "./context.ts";

/**
 * Runs `read` under the read lock of the key at argument 1, and then any `afterUnlock` callback.
 * No lock may be held, except those of a transaction.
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

/**
 * Runs `read` while no other thread can write, so that it sees each transaction entirely or not at
 * all. Lock-free readers continue. `read` may call methods that take a read lock. This thread must
 * have locked either all shards or none.
 */
export function withAllShards<T>({ store }: CommandContext, read: () => T): T {
  const unheld = store.shards.filter((shard) => !store.isHeld(shard));
  const unlocked = unheld.filter((shard) => !shard.isWriteLocked);
  for (const shard of unlocked) store.lockRead(shard);
  for (const shard of unheld) store.beginReentrant(shard);
  try {
    return read();
  } finally {
    for (const shard of unheld.reverse()) store.endReentrant(shard);
    for (const shard of unlocked.reverse()) store.unlockRead(shard);
  }
}
