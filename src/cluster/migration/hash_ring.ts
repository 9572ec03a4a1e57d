// Consistent hashing: which group each slot belongs to, by the groups alone. A new group takes slots from all others, and
// none moves between those.
import { SLOTS } from "../../bytes/slots.ts";

/**
 * Virtual nodes of each group. With 12 groups the fullest has 10 % more than the mean; more points would make the list of
 * ranges longer, which every client of Redis Cluster reads.
 */
const POINTS_PER_GROUP = 128;

/** The group of each slot; `groups` are their numbers, at least one. */
export function ringOwners(groups: readonly number[]): Uint16Array {
  const points = groups.flatMap((group) =>
    Array.from({ length: POINTS_PER_GROUP }, (_, i) => ({ at: pointAt(group, i), group }))
  ).sort((a, b) => a.at - b.at || a.group - b.group);
  let next = 0;
  // Slots lie on the ring in their order: neighbours mostly belong together.
  return Uint16Array.from({ length: SLOTS }, (_, slot) => {
    while (next < points.length && points[next]!.at < slot) next++;
    return points[next % points.length]!.group;
  });
}

/** One point in each part of the ring, anywhere there: shares are more even than if all were drawn. */
function pointAt(group: number, i: number): number {
  return (i + hash(group, i) / 2 ** 32) * SLOTS / POINTS_PER_GROUP;
}

/** 32 bits of two numbers, mixed as MurmurHash3 ends. */
function hash(a: number, b: number): number {
  let bits = Math.imul(a + 1, 0x9e3779b1) ^ Math.imul(b + 1, 0x85ebca77);
  bits = Math.imul(bits ^ bits >>> 16, 0x85ebca6b);
  bits = Math.imul(bits ^ bits >>> 13, 0xc2b2ae35);
  return (bits ^ bits >>> 16) >>> 0;
}
