// Ends the lease of a key that is deleted though it holds nothing; what changes a key ends it by itself.
import type { CommandContext } from "../context/context.ts";

/** The key at argument `index` holds nothing, and what a client computes for it now is not to be stored. */
export function endLease(c: CommandContext, index: number): void {
  const { hash, database } = c.key(index), { leases } = c.store, shard = c.store.shardOf(hash);
  if (!leases.mayWant(shard.number, hash)) return;
  leases.end(shard, { hash, database, bytes: c.argBytes(index) });
  c.runners.waits.note(c, index);
}
