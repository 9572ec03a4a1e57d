// DELPREFIX, which deletes keys by prefix, such as all results of an outdated model.
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { slotCount, SLOTS } from "../../bytes/slots.ts";
import { deleteInServedSlots, groupReply } from "../cluster/slot_deletion.ts";
import { defineCommands, keyPrefixes, OWN_SINCE } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { EMPTY_PREFIX } from "../../protocol/error_replies.ts";
import { record, type Shard } from "../../store/store.ts";
import { createBulkDelete } from "../context/bulk_deletion.ts";
import { withModelPrefixes } from "./model_prefixes.ts";

const MINUS = 45;

/** DELPREFIX prefix [prefix ...] */
function delprefix(c: CommandContext): void {
  const given: Uint8Array[] = [];
  for (let i = 1; i < c.argCount; i++) given.push(c.argBytes(i).slice());
  const prefixes = withModelPrefixes(c, given);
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
  const { services: { shardGroups }, session } = c, args = [c.argBytes(0).slice(), ...prefixes];
  const run = async (): Promise<Finish> => {
    const slots = await deleteInServedSlots(
      c,
      (isServed) =>
        deletion.deleteAll((shard, ref) => hasPrefix(shard, ref) && isServed(shard, ref), database),
    );
    if (typeof slots === "string") return (reply) => reply.error(slots);
    // If another node sent this command, it asks the other shard groups itself. For a client, this
    // node must ask them if slots have moved there.
    if (session.isNode === true) return groupReply(deletion.count, slots);
    if (slotCount(slots) === SLOTS) return (reply) => reply.integer(deletion.count);
    const rest = new ReplyCursor(await shardGroups!.askAll(session, args));
    const isError = rest.type() === MINUS, text = rest.text();
    return (reply) => isError ? reply.error(text) : reply.integer(deletion.count + Number(text));
  };
  c.park(run());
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

export const PREFIX_COMMANDS = defineCommands("generic", [{
  name: "delprefix",
  syntax: "prefix...",
  keys: [keyPrefixes(1, -1, "RM delete")],
  flags: ["write", "slow", "all_groups"],
  unlistedFlags: ["no_multi"],
  categories: ["keyspace", "dangerous"],
  since: OWN_SINCE,
  complexity: "O(N) where N is the number of keys in the database",
  summary: "Delete all keys with the given prefixes, without blocking other clients",
  run: delprefix,
}]);
