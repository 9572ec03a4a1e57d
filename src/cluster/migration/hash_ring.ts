// Assigns slots to shard groups by consistent hashing. A new group takes slots from all others, and
// no slots move between the existing groups.
import { SLOTS } from "../../bytes/slots.ts";

/**
 * Virtual nodes per group. With 12 groups the largest share is 10 % above the mean. More would
 * lengthen the list of ranges that every cluster client reads.
 */
const POINTS_PER_GROUP = 128;

/** Returns each slot's group. `groups` must not be empty. */
export function ringOwners(groups: readonly number[]): Uint16Array {
  const points = groups.flatMap((group) =>
    Array.from({ length: POINTS_PER_GROUP }, (_, i) => ({ at: pointAt(group, i), group }))
  ).sort((a, b) => a.at - b.at || a.group - b.group);
  let next = 0;
  // Slots are placed on the ring in order, so that they form long ranges.
  return Uint16Array.from({ length: SLOTS }, (_, slot) => {
    while (next < points.length && points[next]!.at < slot) next++;
    return points[next % points.length]!.group;
  });
}

/**
 * Returns the position of a group's `i`th point, which is pseudo-random within the `i`th sector of
 * the ring. That balances better than fully random points.
 */
function pointAt(group: number, i: number): number {
  return (i + hash(group, i) / 2 ** 32) * SLOTS / POINTS_PER_GROUP;
}

/** Hashes two numbers with MurmurHash3's finalizer. */
function hash(a: number, b: number): number {
  let bits = Math.imul(a + 1, 0x9e3779b1) ^ Math.imul(b + 1, 0x85ebca77);
  bits = Math.imul(bits ^ bits >>> 16, 0x85ebca6b);
  bits = Math.imul(bits ^ bits >>> 13, 0xc2b2ae35);
  return (bits ^ bits >>> 16) >>> 0;
}
