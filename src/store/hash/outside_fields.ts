// Hash field names and values that are too long for their segment, and are stored outside it. These
// functions measure, free, find and copy them.
//
// Their parts are numbered by the hash of the field's name. The caller holds the write lock unless
// stated otherwise.
import { copyPieces } from "../../bytes/piecewise_bytes.ts";
import { isOutsideName } from "../memory/outside_name.ts";
import {
  allocateValue,
  freeValue,
  isBlockLength,
  lengthAt,
  valueOf,
  valueUnits,
} from "../memory/outside_value.ts";
import { partNumber } from "../memory/part.ts";
import type { Shard } from "../shard.ts";
import * as S from "./segment.ts";

const location = new S.FieldLocation();
const NO_WORDS: readonly number[] = [];

/**
 * Returns the word index of each outside name and value in a segment. That word holds the length,
 * and the next one the reference.
 */
function outsideWords(shard: Shard, base: number, capacity: number): readonly number[] {
  const { i32 } = shard;
  if (!S.hasOutside(i32, base)) return NO_WORDS;
  const words: number[] = [], count = Math.min(S.countOf(i32, base), capacity);
  for (let index = 0; index < count; index++) {
    S.readEntry(i32, base, capacity, index, location);
    if (isOutsideName(location.nameBytes)) words.push(location.nameWord);
    if (location.isOutside) words.push(location.valueWord);
  }
  return words;
}

/** Returns the 8-byte units that a field takes outside its segment. */
export function fieldUnits(shard: Shard, field: S.FieldLocation): number {
  return (isOutsideName(field.nameBytes) ? valueUnits(field.nameBytes) : 0) +
    (field.isOutside ? valueUnits(lengthAt(shard, field.valueWord)) : 0);
}

/**
 * Frees a field's outside name and value, before the field is removed. Returns their size in 8-byte
 * units.
 */
export function dropField(shard: Shard, field: S.FieldLocation): number {
  const units = fieldUnits(shard, field);
  if (isOutsideName(field.nameBytes)) dropAt(shard, field.nameWord);
  if (field.isOutside) dropAt(shard, field.valueWord);
  return units;
}

function dropAt(shard: Shard, word: number): void {
  freeValue(shard, shard.i32[word], shard.i32[word + 1]);
}

/** Returns the 8-byte units that a segment's fields take outside it. Safe without a lock. */
export function unitsOutside(shard: Shard, base: number, capacity: number): number {
  let units = 0;
  for (const word of outsideWords(shard, base, capacity)) {
    units += valueUnits(lengthAt(shard, word));
  }
  return units;
}

/** Frees everything outside a segment that is about to be freed. */
export function dropValues(shard: Shard, base: number, capacity: number): void {
  for (const word of outsideWords(shard, base, capacity)) dropAt(shard, word);
}

/** Returns the segment's word that refers to `part`, the first part of a chain, or 0. */
export function wordOfPart(shard: Shard, base: number, capacity: number, part: number): number {
  for (const word of outsideWords(shard, base, capacity)) {
    if (shard.i32[word + 1] === part && !isBlockLength(shard.i32[word])) return word + 1;
  }
  return 0;
}

/**
 * Copies the outside names and values of the segment at `base`, which is itself a fresh copy of a
 * segment in shard `from`. If memory runs out, it empties the segment and returns false.
 */
export function copyValues(
  from: Shard,
  shard: Shard,
  ownerHash: number,
  base: number,
  capacity: number,
): boolean {
  const { i32 } = shard, words = outsideWords(shard, base, capacity);
  for (let i = 0; i < words.length; i++) {
    const word = words[i], lengthBytes = i32[word], old = i32[word + 1];
    const nameHash = isBlockLength(lengthBytes) ? 0 : partNumber(from, old);
    const value = allocateValue(shard, ownerHash, nameHash, lengthBytes);
    if (value === 0) {
      for (const copied of words.slice(0, i)) dropAt(shard, copied);
      S.clearSegment(i32, base);
      return false;
    }
    copyPieces(valueOf(from, lengthBytes, old), valueOf(shard, lengthBytes, value), lengthBytes);
    i32[word + 1] = value;
  }
  return true;
}
