// DELPREFIX, which deletes keys by prefix, such as all results of an outdated model.
import { type Command, defineCommand, keyPrefixes, OWN_SINCE } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { EMPTY_PREFIX, walFailed } from "../../protocol/error_replies.ts";
import { record, type Shard } from "../../store/store.ts";
import { createBulkDelete, writeFailure } from "../context/bulk_deletion.ts";

/** DELPREFIX prefix [prefix ...] */
function delprefix(c: CommandContext): void {
  const prefixes: Uint8Array[] = [];
  for (let i = 1; i < c.argCount; i++) prefixes.push(c.argBytes(i).slice());
  if (prefixes.some(({ length }) => length === 0)) return c.reply.error(EMPTY_PREFIX);
  const { database } = c.session, deletion = createBulkDelete(c);
  // End the leases first. Otherwise a lease holder could store an outdated value behind the scan.
  endLeases(c, prefixes);
  const hasPrefix = (shard: Shard, ref: number) => {
    const start = record.keyStartOf(shard, ref), length = record.keyBytesOf(shard, ref);
    return prefixes.some((prefix) =>
      prefix.length <= length && prefix.every((byte, i) => shard.u8[start + i] === byte)
    );
  };
  c.park(
    deletion.deleteAll(hasPrefix, database).then((isComplete): Finish => {
      const error = isComplete ? null : walFailed(writeFailure(c) ?? "");
      return (reply) => error === null ? reply.integer(deletion.count) : reply.error(error);
    }),
  );
}

function endLeases(
  { store, session, runners }: CommandContext,
  prefixes: readonly Uint8Array[],
): void {
  for (const shard of store.shards) {
    if (store.leases.countIn(shard) === 0) continue;
    store.lockRead(shard);
    for (const prefix of prefixes) store.leases.endPrefix(shard, session.database, prefix);
    store.unlockRead(shard);
  }
  runners.waits.wakeAll();
}

export const PREFIX_COMMANDS: readonly Command[] = [defineCommand({
  name: "delprefix",
  syntax: "prefix...",
  arity: -2,
  keys: [keyPrefixes(1, -1, "RM delete")],
  flags: ["write", "slow", "all_groups"],
  unlistedFlags: ["no_multi"],
  categories: ["keyspace", "dangerous"],
  group: "generic",
  since: OWN_SINCE,
  complexity: "O(N) where N is the number of keys in the database",
  example: "<prefix> <prefix>",
  summary: "Delete all keys with the given prefixes, without blocking other clients",
  run: delprefix,
})];
