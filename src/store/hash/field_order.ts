// The insertion order of a large hash that Redis would still keep in a listpack.
//
// Such a hash has one leaf. After the leaf's reference, the directory has a list with the hash of
// each name that was added. Lookups never read it, and deletions leave it unchanged: a field's
// position in the order is the last occurrence of its name's hash in the list. Stale positions are
// dropped when the list is full.
import { storedNameHash } from "../memory/outside_name.ts";
import { nextPart, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import * as S from "./segment.ts";

/**
 * The limits for keeping the order. They match Redis's defaults for a listpack: 512 fields, with
 * names and values of up to 64 bytes. The fields may have TTLs.
 */
export const ORDERED_FIELDS_MAX = 512;
const ORDERED_WORDS_MAX = ORDERED_FIELDS_MAX * (S.entryWordsFor(64, 64, true) + 1);
const ORDER_LIST_AT = D.directoryBytes(1) >>> 2;
/** The maximum length of the order list. Any further space in a larger record stays unused. */
const POSITIONS_MAX = 768;
const TABLE_MASK = 2047;
/** The numbers that `listFields()` writes for each field: its part, slot index and name's hash. */
export const FIELD_NUMBERS = 3;

const location = new S.FieldLocation();
/** An open-addressing table from a name's hash to its last position, plus one. */
const table = new Int32Array(TABLE_MASK + 1);
/** Fields in insertion order. Those whose name hashes collide are appended at the end. */
const orderedFields = new Int32Array((POSITIONS_MAX + ORDERED_FIELDS_MAX) * FIELD_NUMBERS);

/** Returns whether a hash of this size keeps its order. */
export function fitsOrder(fields: number, words: number): boolean {
  return fields <= ORDERED_FIELDS_MAX && words <= ORDERED_WORDS_MAX;
}

/** Returns the size of a directory with space for the order of `fields` fields, and some more. */
export function orderedDirectoryBytes(fields: number): number {
  return (ORDER_LIST_AT + fields + (fields >>> 2) + 2) * 4;
}

export function hasOrder(shard: Shard, header: number): boolean {
  return shard.i32[header + D.ORDER_END] !== 0;
}

/** Starts an empty order list, which marks the hash as ordered. */
export function beginOrder(shard: Shard, header: number): void {
  shard.i32[header + D.ORDER_END] = ORDER_LIST_AT;
}

/** Returns whether the list is full, in a directory of `directoryBytes`. */
export function isOrderFull(shard: Shard, header: number, directoryBytes: number): boolean {
  return shard.i32[header + D.ORDER_END] >=
    Math.min(directoryBytes >>> 2, ORDER_LIST_AT + POSITIONS_MAX);
}

export function appendToOrder(shard: Shard, header: number, nameHash: number): void {
  const { i32 } = shard;
  i32[header + i32[header + D.ORDER_END]++] = nameHash;
}

/** Copies the list into a directory that has space for it. */
export function copyOrder(shard: Shard, from: number, target: Shard, to: number): void {
  const end = target.i32[to + D.ORDER_END] = shard.i32[from + D.ORDER_END];
  target.i32.set(shard.i32.subarray(from + ORDER_LIST_AT, from + end), to + ORDER_LIST_AT);
}

/** Drops the positions of deleted fields. */
export function compactOrder(shard: Shard, header: number, k0: number, k1: number): void {
  if (shard.i32[header + D.ORDER_END] - ORDER_LIST_AT < shard.i32[header + D.FIELDS]) return;
  const count = listFields(shard, header, k0, k1, orderedFields);
  beginOrder(shard, header);
  for (let i = 0; i < count; i++) {
    appendToOrder(shard, header, orderedFields[i * FIELD_NUMBERS + 2]);
  }
}

/**
 * Lists the fields in insertion order in `into`, with FIELD_NUMBERS numbers each, and returns the
 * number of fields. Expired fields are included. Requires the lock.
 */
export function listFields(
  shard: Shard,
  header: number,
  k0: number,
  k1: number,
  into: Int32Array,
): number {
  const { i32 } = shard,
    list = header + ORDER_LIST_AT,
    positions = i32[header + D.ORDER_END] - ORDER_LIST_AT;
  table.fill(0);
  for (let at = 0; at < positions; at++) table[tableSlotOf(i32, list, i32[list + at])] = at + 1;
  orderedFields.fill(0, 0, positions * FIELD_NUMBERS);
  let end = positions * FIELD_NUMBERS;
  for (let number = 0; number < i32[header + D.SEGMENTS]; number++) {
    for (let part = D.firstPart(shard, header, number); part !== 0; part = nextPart(shard, part)) {
      const fields = payloadBank(shard, part).i32;
      const base = payloadBase(shard, part), capacity = partWords(shard, part);
      for (let index = 0, count = S.countOf(fields, base); index < count; index++) {
        S.readEntry(fields, base, capacity, index, location);
        const hash = storedNameHash(fields, location.nameWord, location.nameBytes, k0, k1) | 0;
        let at = (table[tableSlotOf(i32, list, hash)] - 1) * FIELD_NUMBERS;
        if (at < 0 || orderedFields[at] !== 0) at = (end += FIELD_NUMBERS) - FIELD_NUMBERS;
        orderedFields[at] = part;
        orderedFields[at + 1] = index;
        orderedFields[at + 2] = hash;
      }
    }
  }
  let written = 0;
  for (let at = 0; at < end; at += FIELD_NUMBERS) {
    if (orderedFields[at] === 0) continue;
    for (let i = 0; i < FIELD_NUMBERS; i++) into[written++] = orderedFields[at + i];
  }
  return written / FIELD_NUMBERS;
}

/** Returns the table's cell that has this hash, or the free one where it belongs. */
function tableSlotOf(i32: Int32Array, list: number, hash: number): number {
  let tableSlot = hash >>> 8 & TABLE_MASK;
  while (table[tableSlot] !== 0 && i32[list + table[tableSlot] - 1] !== hash) {
    tableSlot = tableSlot + 1 & TABLE_MASK;
  }
  return tableSlot;
}
