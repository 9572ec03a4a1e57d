// The slot of a key prefix, and the redirections for slots of other shard groups.
import { hashTagStart, slotOf } from "../../bytes/slots.ts";
import { type GroupFacts, isLeading } from "../../process/shared_cluster_state.ts";
import { HELD, NO_GROUP } from "../../process/slot_routes.ts";
import { CROSS_SLOT, SLOT_NOT_SERVED } from "../../protocol/error_replies.ts";
import { type Client, clientView } from "./client_view.ts";

/** The keys are in more than one slot. */
export const SEVERAL_SLOTS = -2;

/** Returns the slot of all keys with this prefix, or SEVERAL_SLOTS if it has no hash tag. */
export function slotOfPrefix(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return hashTagStart(bytes, start, end) === 0 ? SEVERAL_SLOTS : slotOf(bytes, start, end);
}

/** Returns the error for a slot of the group `owner`. `facts` must be the client's view. */
export function redirection(facts: GroupFacts | null, slot: number, owner: number): string {
  const group = facts?.groups.find(({ number }) => number === owner);
  const primary = group?.members.find(isLeading);
  return owner === NO_GROUP || primary === undefined
    ? SLOT_NOT_SERVED
    : `MOVED ${slot} ${primary.address}`;
}

/** For a command that yields: returns an error if its slot has since moved away, or else null. */
export function movedAwayError(client: Client, slot: number): string | null {
  const { cluster } = client.services;
  if (cluster === null || !cluster.slots.isShared) return null;
  if (slot === SEVERAL_SLOTS) return CROSS_SLOT;
  const owner = cluster.slots.ownerOf(slot);
  // A migrating slot is complete here until the handover.
  return owner === cluster.slots.ownGroup || owner === HELD
    ? null
    : redirection(clientView(client), slot, owner);
}
