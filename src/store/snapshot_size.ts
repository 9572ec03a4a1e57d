// Upper bounds on the size of a snapshot, from the shards' totals.
import * as L from "./layout.ts";
import type { Shard } from "./shard.ts";

/** A member of 4 or 8 bytes becomes up to 11 or 20 characters, and their length. */
const INTEGER_GROWTH_BYTES = 14;
/** A member and its score take at least 8 bytes in memory, and at most 7 more in a file. */
const SCORE_GROWTH_BYTES = 7;
/** A field takes at least 8 bytes in memory, and at most 1 more in a file. */
const ELEMENT_BYTES_MIN = 8;

/** Returns the keys' memory without compression and shared names, plus what files spell out. */
export function snapshotBytesOf(shards: readonly Shard[]): number {
  let bytes = 0;
  for (const { words, counts } of shards) {
    const units = words[L.PAGES_USED] * L.PAGE_UNITS - words[L.FREE_SLOT_UNITS] +
      words[L.COMPRESSED_UNITS];
    bytes += units * 8 + counts[L.SHARED_NAME_BYTES] +
      counts[L.INTEGER_MEMBERS] * INTEGER_GROWTH_BYTES;
  }
  return bytes;
}

/** Like `snapshotBytesOf()`, if all of the memory had the elements that grow most in a file. */
export function snapshotBytesMaxOf(shards: readonly Shard[]): number {
  const bytes = snapshotBytesOf(shards);
  const elementsMax = Math.ceil(bytes / ELEMENT_BYTES_MIN);
  const scoreCount = Math.min(elementsMax, sum(shards, L.SCORED_MEMBERS));
  return bytes + scoreCount * SCORE_GROWTH_BYTES + elementsMax - scoreCount;
}

/**
 * Returns the most that the rows' names and cells add to a snapshot, beyond the last one and the log.
 * A block repeats few of them, unless the rows of many tables alternate.
 */
export function unloggedNameBytesOf(shards: readonly Shard[]): number {
  return sum(shards, L.SHARED_NAME_BYTES);
}

function sum(shards: readonly Shard[], count: number): number {
  return shards.reduce((total, { counts }) => total + counts[count], 0);
}
