// Which hashes are packed, and when a list of names gets a schema.
import { PLAIN_ROW, ROW_VALUE_BYTES_MAX, TEXT_BYTES_MAX } from "../../bytes/row_cells.ts";
import { EXPIRY_WORDS, SMALL_WORDS_MAX } from "../hash/segment.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import type { NameList } from "./name_list.ts";
import type { SchemaTable } from "./schema_table.ts";
import { SIGHTINGS_MAX } from "./sightings.ts";

/** With fewer fields, a write saves too little by packing a hash. */
export const PACKED_FIELDS_MIN = 4;
/**
 * A write creates a schema once the rows so far would have saved this many times its size. Those rows
 * stay as they are, so a list that is never seen again costs a fraction more.
 */
const PAYBACK_FACTOR = 3;

/** The size of all names of a row, unless blocks are allowed. */
const NARROW_NAME_WORDS_MAX = 2048;

/** Returns the length of the longest text that a row may get. */
export function textBytesMax({ allowsBlocks }: SchemaTable): number {
  return allowsBlocks ? TEXT_BYTES_MAX : PLAIN_ROW - 1;
}

/**
 * Returns whether a row is within the limits. Unless blocks are allowed, it must fit in a small hash,
 * with its slots, headers and padding, because replicas of the previous release pack no others.
 */
export function fitsRow(
  schemas: SchemaTable,
  width: number,
  nameWords: number,
  valueBytes: number,
  ttlCount: number,
): boolean {
  if (schemas.allowsBlocks) return valueBytes <= ROW_VALUE_BYTES_MAX;
  const longHeaders = Math.min(width, (nameWords >> 3) + (valueBytes >> 7) + ttlCount);
  const timeWords = ttlCount === 0 ? 0 : (ttlCount + 1) * EXPIRY_WORDS;
  const words = width + nameWords + longHeaders + timeWords + (valueBytes + 3 * width >> 2);
  return words <= SMALL_WORDS_MAX && nameWords <= NARROW_NAME_WORDS_MAX;
}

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
