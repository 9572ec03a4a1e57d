// Counting and finding the unexpired fields of a large hash that still holds expired ones. Requires
// the lock.
import { nextPart, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { expiredInLeaf } from "./expired_counts.ts";
import { dueGroupBefore, hasPassed, lastDueGroup, LEAF_GROUPS } from "./expiry_tree.ts";
import * as S from "./segment.ts";

/**
 * The segments in which this thread last found an unexpired field, by the address of the hash. They
 * spare each command a search through the same expired fields. The length is a prime.
 */
const liveSegmentHints = new Int32Array(251);

/** Returns the number of unexpired fields. Reads only the leaves that are due. */
export function countLive(shard: Shard, header: number, nowMs: number): number {
  if (haveAllTtlsPassed(shard, header, nowMs)) return persistentCount(shard, header);
  let live = shard.i32[header + D.FIELDS];
  let group = lastDueGroup(shard, header, nowMs);
  while (group >= 0) {
    const leaf = Math.floor(group / LEAF_GROUPS);
    live -= expiredInLeaf(shard, header, leaf, nowMs);
    group = dueGroupBefore(shard, header, leaf * LEAF_GROUPS, nowMs);
  }
  return live;
}

export function hasLive(shard: Shard, header: number, nowMs: number): boolean {
  return persistentCount(shard, header) > 0 || liveSegment(shard, header, nowMs) >= 0;
}

/** Returns the number of a segment with an unexpired field, or −1 if there is none. */
export function liveSegment(shard: Shard, header: number, nowMs: number): number {
  if (persistentCount(shard, header) === 0 && haveAllTtlsPassed(shard, header, nowMs)) return -1;
  const segments = shard.i32[header + D.SEGMENTS];
  const hint = header % liveSegmentHints.length;
  // If the hinted segment has been merged, this is the segment that received its fields.
  const start = D.segmentNumber(liveSegmentHints[hint], segments);
  for (let seen = 0; seen < segments; seen++) {
    const number = (start + seen) % segments;
    for (let part = D.firstPart(shard, header, number); part !== 0; part = nextPart(shard, part)) {
      if (!isPartLive(shard, part, nowMs)) continue;
      liveSegmentHints[hint] = number;
      return number;
    }
  }
  return -1;
}

function persistentCount({ i32 }: Shard, header: number): number {
  return i32[header + D.FIELDS] - i32[header + D.EXPIRING];
}

function haveAllTtlsPassed({ i32 }: Shard, header: number, nowMs: number): boolean {
  return S.readTime(i32, header + D.LATEST) <= nowMs;
}

function isPartLive(shard: Shard, part: number, nowMs: number): boolean {
  const { i32 } = payloadBank(shard, part);
  const base = payloadBase(shard, part);
  const end = base + partWords(shard, part);
  const slots = S.slotsAt(i32, base);
  for (let at = slots + S.countOf(i32, base) - 1; at >= slots; at--) {
    if (!hasPassed(S.expiryOfSlot(i32, end, i32[at]), nowMs)) return true;
  }
  return false;
}
