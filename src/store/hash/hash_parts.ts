// The `ValueType` functions for a hash's memory outside its record: the segments and leaves of a
// large hash, outside names and values, and the schema of a packed row.
//
// The caller holds the shard's write lock unless stated otherwise.
import { isValuePart } from "../memory/long_value.ts";
import {
  freePart,
  nextPart,
  partNumber,
  partWords,
  payloadBank,
  payloadBase,
} from "../memory/part.ts";
import { hasParts, valueBytesOf } from "../record.ts";
import { dropRow } from "../rows/packed_row.ts";
import { countIntegerSet } from "../set/integer_set.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { dropValues, replaceChain, unitsOutside } from "./outside_fields.ts";

/**
 * The limits for freeing a hash immediately instead of lazily. Freeing this many segments, or 1 MiB
 * of values outside them, takes about 50 µs.
 */
const SYNC_FREE_SEGMENTS_MAX = 256;
const SYNC_FREE_OUTSIDE_UNITS_MAX = 131_072;
/** Shifting a size in 8-byte units right by this gives the number of 8 KiB parts that it fills. */
const UNITS_PER_PART_SHIFT = 10;

/** Frees everything outside the record, or queues it for lazy freeing. The record is freed next. */
export function dropParts(shard: Shard, ref: number): void {
  const header = D.headerOf(shard, ref);
  if (!hasParts(shard, ref)) {
    dropRow(shard, ref, header);
    countIntegerSet(shard, header, -1);
    return dropValues(shard.home, header, valueBytesOf(shard, ref) >>> 2);
  }
  const isSmall = shard.i32[header + D.SEGMENTS] <= SYNC_FREE_SEGMENTS_MAX &&
    shard.i32[header + D.OUTSIDE] <= SYNC_FREE_OUTSIDE_UNITS_MAX;
  if (!isSmall) return D.freeLeavesLazily(shard, ref);
  if (shard.i32[header + D.OUTSIDE] !== 0) {
    const segments = shard.i32[header + D.SEGMENTS];
    for (let number = 0; number < segments; number++) {
      for (
        let part = D.firstPart(shard, header, number);
        part !== 0;
        part = nextPart(shard, part)
      ) {
        dropValues(payloadBank(shard, part), payloadBase(shard, part), partWords(shard, part));
      }
    }
  }
  D.dropSegments(shard, ref);
}

/**
 * Frees the segments of a directory leaf that is queued for lazy freeing, up to about `partsMax`
 * parts. Returns an estimate of the parts freed, including those of long values.
 */
export function freeDescendants(shard: Shard, leaf: number, partsMax: number): number {
  let freed = 0;
  D.drainLeaf(shard, leaf, (part) => {
    const bank = payloadBank(shard, part);
    const base = payloadBase(shard, part), words = partWords(shard, part);
    freed += 1 + (unitsOutside(bank, base, words) >>> UNITS_PER_PART_SHIFT);
    dropValues(bank, base, words);
    freePart(shard, part);
    return freed < partsMax;
  });
  return freed;
}

/** Returns the hash's memory outside its record. Safe without a lock. */
export function partBytes(shard: Shard, ref: number): number {
  const header = D.headerOf(shard, ref);
  return hasParts(shard, ref)
    ? D.segmentBytes(shard, ref) + shard.i32[header + D.OUTSIDE] * 8
    : unitsOutside(shard.home, header, valueBytesOf(shard, ref) >>> 2) * 8;
}

/**
 * Returns whether the hash refers to `part`. `at` is the part's current location, which differs
 * from `part` while it is being moved.
 */
export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  if (isValuePart(shard, at)) return replaceValuePart(shard, ref, part, at, part);
  return hasParts(shard, ref) && D.ownsPart(shard, ref, part, at);
}

/** Updates the reference to a part that has moved from `from` to `to`. */
export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  if (isValuePart(shard, to)) replaceValuePart(shard, ref, from, to, to);
  else D.relinkPart(shard, ref, from, to);
}

/**
 * Replaces the reference to `part`, the first part of an outside value, with `to`. Returns false if
 * the hash has no such reference.
 */
function replaceValuePart(
  shard: Shard,
  ref: number,
  part: number,
  at: number,
  to: number,
): boolean {
  const header = D.headerOf(shard, ref);
  if (!hasParts(shard, ref)) {
    return replaceChain(shard.home, header, valueBytesOf(shard, ref) >>> 2, part, to);
  }
  const number = D.segmentNumber(partNumber(shard, at), shard.i32[header + D.SEGMENTS]);
  for (let each = D.firstPart(shard, header, number); each !== 0; each = nextPart(shard, each)) {
    const bank = payloadBank(shard, each), base = payloadBase(shard, each);
    if (replaceChain(bank, base, partWords(shard, each), part, to)) return true;
  }
  return false;
}
