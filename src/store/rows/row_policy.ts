// Which hashes are packed, and when a list of names gets a schema.
import { EXPIRY_WORDS, SMALL_WORDS_MAX } from "../hash/segment.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import type { NameList } from "./name_list.ts";
import { countSighting } from "./sightings.ts";

/** With fewer fields, a write saves too little by packing a hash. */
export const PACKED_FIELDS_MIN = 4;
/**
 * A write creates a schema once the rows so far would have saved this many times its size. Those rows
 * stay as they are, so a list that is never seen again costs a fraction more.
 */
const PAYBACK_FACTOR = 3;

/** Returns whether a row would certainly fit in a small hash, with its slots, headers and padding. */
export function fitsRow(
  width: number,
  nameWords: number,
  valueBytes: number,
  ttlCount: number,
): boolean {
  const longHeaders = Math.min(width, (nameWords >> 3) + (valueBytes >> 7) + ttlCount);
  const timeWords = ttlCount === 0 ? 0 : (ttlCount + 1) * EXPIRY_WORDS;
  const words = width + nameWords + longHeaders + timeWords + (valueBytes + 3 * width >> 2);
  return words <= SMALL_WORDS_MAX;
}

/** Returns about the memory that one row saves by sharing these names. */
export function savingOf(names: NameList): number {
  return (names.count + names.wordCount) * 4;
}

/** Returns the schema for a row that is being written, or 0 if the row must keep its names. */
export function acquireSchema(shard: Shard, names: NameList, keyHash: number): number {
  const { schemas, number } = shard;
  const known = schemas.acquire(number, names, false);
  if (known !== 0) return known;
  const savedBytes = countSighting(schemas.sightings, names.hash, keyHash) * savingOf(names);
  const isDue = savedBytes >= PAYBACK_FACTOR * schemas.bytesFor(names);
  return isDue ? schemas.acquire(number, names, true) : 0;
}

/** Counts a hash that keeps its names, for `row_packer.ts`. */
export function noteUnpacked(shard: Shard, bytes: number): void {
  shard.counts[L.UNPACKED_BYTES] += bytes;
}
