// DELPREFIX, which deletes keys by prefix, such as all results of an outdated model.
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { SLOT_HOLD_MS_MAX } from "../../limits.ts";
import type { SlotRoutes } from "../../process/slot_routes.ts";
import { type Command, defineCommand, keyPrefixes, OWN_SINCE } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { EMPTY_PREFIX, SLOTS_MOVING, walFailed } from "../../protocol/error_replies.ts";
import { record, type Shard, slotOfRecord } from "../../store/store.ts";
import { createBulkDelete, writeFailure } from "../context/bulk_deletion.ts";

/** The most scans of one DELPREFIX. It scans again if hash slots have moved meanwhile. */
const SCANS_MAX = 20;
const MINUS = 45;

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
  const { services: { cluster, shardGroups }, session } = c, routes = cluster?.slots ?? null;
  const args = [c.argBytes(0).slice(), ...prefixes];
  // Skip keys in another shard group's slots. That group deletes them.
  const isSelected = (shard: Shard, ref: number) =>
    hasPrefix(shard, ref) &&
    (routes === null || routes.ownerOf(slotOfRecord(shard, ref)) === routes.ownGroup);
  const run = async (): Promise<Finish> => {
    let version: number | undefined;
    // Scan again if the routes have changed. A scan skips slots that are being handed over, and
    // they stay here if the handover fails.
    for (let scans = 0; scans === 0 || routes?.version !== version; scans++) {
      if (scans === SCANS_MAX || routes !== null && !await endOfHandover(routes)) {
        return (reply) => reply.error(SLOTS_MOVING);
      }
      version = routes?.version;
      if (await deletion.deleteAll(isSelected, database)) continue;
      const error = walFailed(writeFailure(c) ?? "");
      return (reply) => reply.error(error);
    }
    // If another node sent this command, it asks the other shard groups itself. For a client, this
    // node must ask them, because slots may have moved there.
    if (session.isNode === true || routes?.isShared !== true) {
      return (reply) => reply.integer(deletion.count);
    }
    const rest = new ReplyCursor(await shardGroups!.askAll(session, args));
    const isError = rest.type() === MINUS, text = rest.text();
    return (reply) => isError ? reply.error(text) : reply.integer(deletion.count + Number(text));
  };
  c.park(run());
}

/** Resolves to true once no slot is being handed over, or to false on a timeout. */
async function endOfHandover(routes: SlotRoutes): Promise<boolean> {
  for (const endMs = performance.now() + SLOT_HOLD_MS_MAX;;) {
    const { version } = routes, leftMs = endMs - performance.now();
    if (!routes.hasHeldSlots) return true;
    if (leftMs <= 0) return false;
    await routes.changed(version, leftMs);
  }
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
