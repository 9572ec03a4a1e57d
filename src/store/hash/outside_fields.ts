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
import type { Shard, ShardBank } from "../shard.ts";
import * as S from "./segment.ts";

const location = new S.FieldLocation();
const NO_WORDS: readonly number[] = [];

/**
 * Returns the word index of each outside name and value in a segment. That word holds the length,
 * and the next one the reference.
 */
function outsideWords(bank: ShardBank, base: number, capacity: number): readonly number[] {
  const { i32 } = bank;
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
export function fieldUnits(bank: ShardBank, field: S.FieldLocation): number {
  return (isOutsideName(field.nameBytes) ? valueUnits(field.nameBytes) : 0) +
    (field.isOutside ? valueUnits(lengthAt(bank, field.valueWord)) : 0);
}

/**
 * Frees a field's outside name and value, before the field is removed. Returns their size in 8-byte
 * units.
 */
export function dropField(bank: ShardBank, field: S.FieldLocation): number {
  const units = fieldUnits(bank, field);
  if (isOutsideName(field.nameBytes)) dropAt(bank, field.nameWord);
  if (field.isOutside) dropAt(bank, field.valueWord);
  return units;
}

function dropAt(bank: ShardBank, word: number): void {
  freeValue(bank.shard, bank.i32[word], bank.i32[word + 1]);
}

/** Returns the 8-byte units that a segment's fields take outside it. Safe without a lock. */
export function unitsOutside(bank: ShardBank, base: number, capacity: number): number {
  let units = 0;
  for (const word of outsideWords(bank, base, capacity)) {
    units += valueUnits(lengthAt(bank, word));
  }
  return units;
}

/** Frees everything outside a segment that is about to be freed. */
export function dropValues(bank: ShardBank, base: number, capacity: number): void {
  for (const word of outsideWords(bank, base, capacity)) dropAt(bank, word);
}

/** Makes the segment refer to the chain at `to` instead of `part`. Returns false if it did not. */
export function replaceChain(
  bank: ShardBank,
  base: number,
  capacity: number,
  part: number,
  to: number,
): boolean {
  const { i32 } = bank;
  for (const word of outsideWords(bank, base, capacity)) {
    if (i32[word + 1] !== part || isBlockLength(i32[word])) continue;
    i32[word + 1] = to;
    return true;
  }
  return false;
}

/**
 * Copies the outside names and values of the segment at `base`, which is itself a fresh copy of a
 * segment in shard `from`. If memory runs out, it empties the segment and returns false.
 */
export function copyValues(
  from: Shard,
  bank: ShardBank,
  ownerHash: number,
  base: number,
  capacity: number,
): boolean {
  const { i32 } = bank, words = outsideWords(bank, base, capacity);
  for (let i = 0; i < words.length; i++) {
    const word = words[i], lengthBytes = i32[word], old = i32[word + 1];
    const nameHash = isBlockLength(lengthBytes) ? 0 : partNumber(from, old);
    const value = allocateValue(bank.shard, ownerHash, nameHash, lengthBytes);
    if (value === 0) {
      for (const copied of words.slice(0, i)) dropAt(bank, copied);
      S.clearSegment(i32, base);
      return false;
    }
    copyPieces(
      valueOf(from, lengthBytes, old),
      valueOf(bank.shard, lengthBytes, value),
      lengthBytes,
    );
    i32[word + 1] = value;
  }
  return true;
}
