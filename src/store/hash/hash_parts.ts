// What the store asks of a hash's memory outside its record: segments and leaves of a large one, and values of any.
//
// Unless said otherwise, the caller holds the shard's lock for changes.
import { freeSlot } from "../memory/arena.ts";
import { isOfValue } from "../memory/long_value.ts";
import { nextPart, partBase, partNumber, partWords } from "../memory/part.ts";
import { hasParts, valueBytesOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { dropValues, unitsOutside, wordOfPart } from "./outside_fields.ts";

/** Larger hashes are freed in slices: about 50 µs for segments, and for 1 MiB of values outside them. */
const AT_ONCE_SEGMENTS_MAX = 256;
const AT_ONCE_OUTSIDE_UNITS_MAX = 131_072;
/** Units of the parts that a value outside is in. */
const UNITS_PER_PART_SHIFT = 10;

/** Frees all that the hash has outside its record, which is freed next, or leaves it to be freed later. */
export function dropParts(shard: Shard, ref: number): void {
  const top = D.topOf(shard, ref);
  if (!hasParts(shard, ref)) return dropValues(shard, top, valueBytesOf(shard, ref) >>> 2);
  const isSmall = shard.i32[top + D.SEGMENTS] <= AT_ONCE_SEGMENTS_MAX &&
    shard.i32[top + D.OUTSIDE] <= AT_ONCE_OUTSIDE_UNITS_MAX;
  if (!isSmall) return D.leaveLeaves(shard, ref);
  if (shard.i32[top + D.OUTSIDE] !== 0) {
    const segments = shard.i32[top + D.SEGMENTS];
    for (let number = 0; number < segments; number++) {
      for (let part = D.firstPart(shard, top, number); part !== 0; part = nextPart(shard, part)) {
        dropValues(shard, partBase(shard, part), partWords(shard, part));
      }
    }
  }
  D.dropSegments(shard, ref);
}

/** Frees segments below a leaf that was left; gives about how many parts these and their values had. */
export function dropBelow(shard: Shard, leaf: number, partsMax: number): number {
  let freed = 0;
  D.takeChains(shard, leaf, (part) => {
    const base = partBase(shard, part), words = partWords(shard, part);
    freed += 1 + (unitsOutside(shard, base, words) >>> UNITS_PER_PART_SHIFT);
    dropValues(shard, base, words);
    freeSlot(shard, part);
    return freed < partsMax;
  });
  return freed;
}

/** Bytes that it takes there; without lock too. */
export function partBytes(shard: Shard, ref: number): number {
  const top = D.topOf(shard, ref);
  return hasParts(shard, ref)
    ? D.segmentBytes(shard, ref) + shard.i32[top + D.OUTSIDE] * 8
    : unitsOutside(shard, top, valueBytesOf(shard, ref) >>> 2) * 8;
}

/** Whether the hash refers to a part. The part's words are read at `at`, where it may have been moved to. */
export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  if (isOfValue(shard, at)) return valueWord(shard, ref, part, at) !== 0;
  return hasParts(shard, ref) && D.ownsPart(shard, ref, part, at);
}

/** A part of the hash has moved: makes what refers to `from` refer to `to`. */
export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  if (isOfValue(shard, to)) shard.i32[valueWord(shard, ref, from, to)] = to;
  else D.relinkPart(shard, ref, from, to);
}

/** The word of a field that refers to the first part of its value; 0: it is none of this hash's. */
function valueWord(shard: Shard, ref: number, part: number, at: number): number {
  const top = D.topOf(shard, ref);
  if (!hasParts(shard, ref)) return wordOfPart(shard, top, valueBytesOf(shard, ref) >>> 2, part);
  const number = D.segmentNumber(partNumber(shard, at), shard.i32[top + D.SEGMENTS]);
  for (let each = D.firstPart(shard, top, number); each !== 0; each = nextPart(shard, each)) {
    const word = wordOfPart(shard, partBase(shard, each), partWords(shard, each), part);
    if (word !== 0) return word;
  }
  return 0;
}
