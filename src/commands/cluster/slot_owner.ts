// In a cluster of several groups: which slot keys with a common beginning have, and where a client is sent that asks the wrong group.
import { slotOf, tagIn } from "../../bytes/slots.ts";
import { type ClusterBoard, isLeading } from "../../process/cluster_board.ts";
import { HELD, NO_GROUP } from "../../process/slot_board.ts";
import { CROSS_SLOT, SLOT_NOT_SERVED } from "../error_replies.ts";

/** Of keys that have more than one slot. */
export const SEVERAL_SLOTS = -2;

/** The slot of all keys that begin so: only a part in braces gives them the same one. */
export function slotOfPrefix(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return tagIn(bytes, start, end) === 0 ? SEVERAL_SLOTS : slotOf(bytes, start, end);
}

/** The error for a client that asks for a slot of another group. */
export function redirection({ facts }: ClusterBoard, slot: number, owner: number): string {
  const group = facts?.groups.find(({ number }) => number === owner);
  const primary = group?.members.find(isLeading);
  return owner === NO_GROUP || primary === undefined
    ? SLOT_NOT_SERVED
    : `MOVED ${slot} ${primary.address}`;
}

/** The error for a command that reads on, but whose slot has gone to another group since it began; null: it is here. */
export function departure(cluster: ClusterBoard | null, slot: number): string | null {
  if (cluster === null || !cluster.slots.isShared) return null;
  if (slot === SEVERAL_SLOTS) return CROSS_SLOT;
  const owner = cluster.slots.ownerOf(slot);
  // What is on its way is complete here until it has arrived.
  return owner === cluster.slots.ownGroup || owner === HELD
    ? null
    : redirection(cluster, slot, owner);
}
