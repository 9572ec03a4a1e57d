// The size classes of packed rows, and the move of rows out of slots that are too large.
//
// A small shard prefers a slightly larger slot to a new page. So a row that a pass has shortened often
// takes the slot that another has just left, and the pass would free nothing.
import { allocateLike } from "../entries.ts";
import * as L from "../layout.ts";
import {
  addPageFor,
  CLASS_UNITS,
  classOfUnits,
  slotUnits,
  SMALL_SHARD_PAGES,
} from "../memory/arena.ts";
import { copyWords } from "../memory/word_ranges.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { schemaOf } from "./packed_row.ts";
import type { RowScan, Steps } from "./row_scan.ts";

/** A class with this share of a shard's rows has pages anyway, so moving rows to it wastes none. */
const COMMON_SHARE_MIN = 1 / 8;

/** Returns the size class that a record's key needs with a value of `bytes`. */
export function classFor(shard: Shard, ref: number, bytes: number): number {
  return classOfUnits(valueStartOf(shard, ref) - ref * 8 + bytes + 7 >>> 3);
}

/** Moves the rows of a small shard's common size classes into slots of exactly those. */
export function* tightenSlots(scan: RowScan, shard: Shard): Steps {
  const { words } = shard;
  if (words[L.PACKED_ROWS] === 0 || words[L.SLAB_PAGES] >= 2 * SMALL_SHARD_PAGES) return;
  const rowCounts = new Int32Array(CLASS_UNITS.length);
  const isRow = (ref: number): boolean => schemaOf(shard, valueStartOf(shard, ref) >>> 2) !== 0;
  yield* scan.steps(shard, (ref) => {
    if (isRow(ref)) rowCounts[classFor(shard, ref, valueBytesOf(shard, ref))]++;
    return 0;
  });
  yield* scan.steps(shard, (ref) => {
    if (!isRow(ref)) return 0;
    const bytes = valueBytesOf(shard, ref);
    const sizeClass = classFor(shard, ref, bytes);
    const isCommon = rowCounts[sizeClass] >= words[L.PACKED_ROWS] * COMMON_SHARE_MIN &&
      rowCounts[sizeClass] * CLASS_UNITS[sizeClass] >= L.PAGE_UNITS;
    if (!isCommon || slotUnits(shard, ref) === CLASS_UNITS[sizeClass]) return 0;
    if (!addPageFor(shard, sizeClass, !shard.account.isOverdrawn)) return 0;
    const created = allocateLike(shard, ref, 0, bytes, bytes);
    const from = valueStartOf(shard, ref) >>> 2;
    copyWords(shard.home, from, bytes + 3 >>> 2, shard.home, valueStartOf(shard, created) >>> 2);
    return created;
  });
}
