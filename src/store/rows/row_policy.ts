// Which hashes are packed, and when a list of names gets a schema.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import type { NameList } from "./name_list.ts";
import { SIGHTINGS_MAX } from "./sightings.ts";

/** With fewer fields, a write saves too little by packing a hash. */
export const PACKED_FIELDS_MIN = 4;
/**
 * A write creates a schema once the rows so far would have saved this many times its size. Those rows
 * stay as they are, so a list that is never seen again costs a fraction more.
 */
const PAYBACK_FACTOR = 3;

/** Returns about the memory that one row saves by sharing these names. */
export function savingOf(names: NameList): number {
  return (names.count + names.wordCount) * 4;
}

/** Returns whether a write creates a schema for rows that would each have saved `saving` bytes. */
export function isWorthSharing(rowCount: number, saving: number, schemaBytes: number): boolean {
  return rowCount * saving >= PAYBACK_FACTOR * schemaBytes;
}

/**
 * Returns whether rows that each waste some bytes on another list's schema get their own. The most
 * frequent lists always do, because their rows are then faster to write and to read.
 */
export function isWorthOwnSchema(
  rowCount: number,
  wastedBytes: number,
  schemaBytes: number,
): boolean {
  return rowCount * wastedBytes >= schemaBytes || rowCount === SIGHTINGS_MAX;
}

/** Counts a hash that keeps its names, or spends memory on a host, for `row_packer.ts`. */
export function noteUnpacked(shard: Shard, bytes: number): void {
  shard.counts[L.UNPACKED_BYTES] += bytes;
}
