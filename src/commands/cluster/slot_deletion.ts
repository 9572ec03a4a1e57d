// One shard group's part of a deletion that covers the whole cluster while slots may migrate.
//
// A deletion reaches a migration's destination only until the handover starts. A group therefore
// reports the slots that it served during a whole scan, and `ShardGroups.askAll()` repeats the
// command until every slot has been reported.
import { rangesOf, rangesText, type SlotRange, SLOTS } from "../../bytes/slots.ts";
import type { RecordFilter } from "../../keyspace/bulk_delete.ts";
import { SLOT_HOLD_MS_MAX } from "../../limits.ts";
import type { SlotRoutes } from "../../process/slot_routes.ts";
import { SLOTS_MOVING, walFailed } from "../../protocol/error_replies.ts";
import { slotOfRecord } from "../../store/store.ts";
import { writeFailure } from "../context/bulk_deletion.ts";
import type { CommandContext, Finish } from "../context/context.ts";

/** The most scans of one deletion. It scans again if slots have moved meanwhile. */
const SCANS_MAX = 20;

/**
 * Runs `scan`, which must delete only the keys that `isServed` accepts, and resolve to false if it
 * stops early. Resolves to the slots in which it has missed no key, or to an error message.
 */
export async function deleteInServedSlots(
  c: CommandContext,
  scan: (isServed: RecordFilter) => Promise<boolean>,
): Promise<SlotRange[] | string> {
  const routes = c.services.cluster?.slots, failure = () => walFailed(writeFailure(c) ?? "");
  if (routes === undefined) return await scan(() => true) ? [[0, SLOTS - 1]] : failure();
  const serves = (slot: number) => routes.ownerOf(slot) === routes.ownGroup;
  for (let scans = 0; scans < SCANS_MAX && await endOfHandover(routes); scans++) {
    const { version } = routes;
    const wasServed = Array.from({ length: SLOTS }, (_, slot) => serves(slot));
    if (!await scan((shard, ref) => serves(slotOfRecord(shard, ref)))) return failure();
    // Compare the owners too, because the version changes only after them.
    const slots = rangesOf((slot) => wasServed[slot] && serves(slot));
    if (routes.version === version) return slots;
  }
  return SLOTS_MOVING;
}

/** Returns a group's reply to `ShardGroups.askAll()`: the count, and the slots as a second value. */
export function groupReply(count: number, slots: readonly SlotRange[]): Finish {
  return (reply) => {
    reply.integer(count);
    reply.bulkText(rangesText(slots));
  };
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
