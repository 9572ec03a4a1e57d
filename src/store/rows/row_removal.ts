// Deletion and expiry of a packed row's fields. A row only becomes shorter by them, so they cannot
// fail. The caller holds the write lock.
import { countOf } from "../hash/segment.ts";
import { EXPIRED_FIELDS, LISTENERS } from "../layout.ts";
import type { Shard } from "../shard.ts";
import * as R from "./packed_row.ts";
import { FLAG_TTLS } from "./row_times.ts";
import { nameBytesOf, nameWordOf } from "./schema.ts";
import { cutTimes, TimeDraft } from "./time_draft.ts";

const times = new TimeDraft();

/** Deletes the field at position `index`. */
export function removeField(shard: Shard, ref: number, base: number, index: number): void {
  if ((shard.i32[base + 1] & FLAG_TTLS) === 0) return removeValue(shard, ref, base, index);
  cutTrailer(shard, ref, base);
  removeValue(shard, ref, base, index);
  times.set(index, 0);
  appendTrailer(shard, ref, base);
}

/** Deletes the expired fields, except those whose names pass `isKept`. Returns how many. */
export function reapRow(
  shard: Shard,
  ref: number,
  base: number,
  nowMs: number,
  isKept?: (view: DataView, start: number, end: number) => boolean,
): number {
  const { i32, u8, view } = shard.schemas;
  const schema = R.schemaOf(shard, base);
  const width = R.widthOf(shard.i32, base);
  const reportsNames = shard.words[LISTENERS] !== 0 && shard.listeners.wantsSubkeys();
  let removed = 0;
  cutTrailer(shard, ref, base);
  for (let index = 0; index < width; index++) {
    const expiresAtMs = times.at(index);
    if (expiresAtMs === 0 || expiresAtMs > nowMs) continue;
    const start = nameWordOf(i32, schema, index) * 4;
    const end = start + nameBytesOf(i32, schema, index);
    if (isKept?.(view, start, end)) continue;
    if (reportsNames) shard.listeners.subkeys.push(u8.slice(start, end));
    removeValue(shard, ref, base, index);
    times.set(index, 0);
    removed++;
  }
  appendTrailer(shard, ref, base);
  shard.counts[EXPIRED_FIELDS] += removed;
  return removed;
}

function cutTrailer(shard: Shard, ref: number, base: number): void {
  times.load(shard, ref, base);
  cutTimes(shard, ref, base);
}

function appendTrailer(shard: Shard, ref: number, base: number): void {
  times.plan();
  times.append(shard, ref, base);
  R.assertWithinSlot(shard, ref, base);
}

function removeValue(shard: Shard, ref: number, base: number, index: number): void {
  const { i32, u8 } = shard;
  const lengths = base * 4 + R.HEADER_BYTES;
  const bytes = R.lengthAt(u8, base, index);
  if (bytes === R.ABSENT) {
    throw new Error(`Cannot delete field ${index} of row ${ref}: it is absent`);
  }
  R.shiftRow(shard, ref, base, R.valueStartAt(i32, base, index) + bytes, -bytes);
  u8[lengths + index] = R.ABSENT;
  const oldWidth = R.widthOf(i32, base);
  let width = oldWidth;
  while (width > 0 && R.lengthAt(u8, base, width - 1) === R.ABSENT) width--;
  R.shiftRow(shard, ref, base, lengths + oldWidth, width - oldWidth);
  R.rewriteHeader(shard, ref, R.schemaOf(shard, base), countOf(i32, base) - 1, width);
}
