// Ends the lease of a missing key that a client deletes. Changes of existing keys end their leases
// automatically.
import type { CommandContext } from "../context/context.ts";

/**
 * Ends the lease of the missing key at argument `index`, so that its holder cannot store a value.
 */
export function endLease(c: CommandContext, index: number): void {
  const { hash, database } = c.key(index), { leases } = c.store, shard = c.store.shardOf(hash);
  if (!leases.mayWant(shard.number, hash)) return;
  leases.end(shard, { hash, database, bytes: c.argBytes(index) });
  c.runners.waits.note(c, index);
}
