// Conversion between the two forms of a hash: small (one segment in the record) and large (a
// directory of segments). The caller holds the write lock.
//
// The new form is complete before it is linked, so running out of memory changes nothing. Values
// that are stored outside the segments are not copied, so both forms briefly refer to them.
import { freeSlot } from "../memory/arena.ts";
import { reallocateRecord } from "../entries.ts";
import { storedNameHash } from "../memory/outside_name.ts";
import * as L from "../layout.ts";
import { typeOf, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { lowerBounds } from "./expiry_tree.ts";
import * as O from "./field_order.ts";
import { partWithSpace, segmentsFor } from "./large_hash.ts";
import { nextPart, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { fieldUnits } from "./outside_fields.ts";
import * as S from "./segment.ts";

const location = new S.FieldLocation();

/**
 * Creates a large hash with the fields of a small one. Returns its record, or 0 if out of memory.
 */
export function convertToLarge(
  shard: Shard,
  ref: number,
  ownerHash: number,
  k0: number,
  k1: number,
): number {
  const i32 = shard.i32, base = valueStartOf(shard, ref) >>> 2;
  const capacity = valueBytesOf(shard, ref) >>> 2, count = S.countOf(i32, base);
  const words = S.liveWords(i32, base) + count, segments = segmentsFor(count, words);
  const isOrdered = typeOf(shard, ref) === L.TYPE_HASH;
  const bytes = isOrdered ? O.orderedDirectoryBytes(count) : D.directoryBytes(segments);
  const created = reallocateRecord(shard, ref, L.FLAG_PARTS, bytes);
  if (created === 0) return 0;
  const header = D.headerOf(shard, created);
  let isComplete = D.initDirectory(shard, created, ownerHash, segments), units = 0;
  if (isOrdered) O.beginOrder(shard, header);
  for (let index = 0; index < count && isComplete; index++) {
    S.readEntry(i32, base, capacity, index, location);
    const hash = storedNameHash(i32, location.nameWord, location.nameBytes, k0, k1);
    const number = D.segmentNumber(hash, segments), needed = location.entryWords + 1;
    const part = partWithSpace(shard, header, ownerHash, number, needed, location.hasExpiry);
    isComplete = part !== 0;
    if (isComplete) {
      const bits = S.slotBits(i32, base, index);
      addCopy(
        i32,
        payloadBank(shard, part).i32,
        payloadBase(shard, part),
        partWords(shard, part),
        bits,
      );
      D.countExpiry(shard, header, 0, location.expiresAtMs);
      lowerBounds(shard, header, number, location.expiresAtMs);
      units += fieldUnits(shard.home, location);
      if (isOrdered) O.appendToOrder(shard, header, hash);
    }
  }
  if (!isComplete) {
    D.dropSegments(shard, created);
    freeSlot(shard, created);
    return 0;
  }
  i32[header + D.FIELDS] = count;
  i32[header + D.WORDS] = words;
  i32[header + D.OUTSIDE] = units;
  return created;
}

/** Creates a small hash with the few fields of a large one. Returns 0 if out of memory. */
export function convertToSmall(shard: Shard, ref: number, k0: number, k1: number): number {
  const i32 = shard.i32, header = D.headerOf(shard, ref), segments = i32[header + D.SEGMENTS];
  const wanted = i32[header + D.WORDS] + S.HEADER_WORDS + S.EXPIRY_WORDS;
  const created = reallocateRecord(shard, ref, 0, wanted * 4);
  if (created === 0) return 0;
  const to = valueStartOf(shard, created) >>> 2, toCapacity = valueBytesOf(shard, created) >>> 2;
  S.clearSegment(i32, to);
  const copy = (part: number, index: number) => {
    const from = payloadBank(shard, part).i32, base = payloadBase(shard, part);
    S.readEntry(from, base, partWords(shard, part), index, location);
    addCopy(from, i32, to, toCapacity, S.slotBits(from, base, index));
  };
  if (O.hasOrder(shard, header)) {
    const fields = new Int32Array(i32[header + D.FIELDS] * O.FIELD_NUMBERS);
    O.listFields(shard, header, k0, k1, fields);
    for (let at = 0; at < fields.length; at += O.FIELD_NUMBERS) copy(fields[at], fields[at + 1]);
    return created;
  }
  for (let number = 0; number < segments; number++) {
    for (let part = D.firstPart(shard, header, number); part !== 0; part = nextPart(shard, part)) {
      const count = S.countOf(payloadBank(shard, part).i32, payloadBase(shard, part));
      for (let index = 0; index < count; index++) copy(part, index);
    }
  }
  return created;
}

/** Copies the entry at `location` of `from` into a segment that has space for it. */
function addCopy(
  from: Int32Array,
  i32: Int32Array,
  to: number,
  capacity: number,
  bits: number,
): void {
  if (location.hasExpiry) S.addExpiryWords(i32, to);
  if (location.expiresAtMs !== 0) S.lowerEarliest(i32, to, location.expiresAtMs);
  S.addCopy(i32, to, capacity, bits, from, location.entryWord, location.entryWords);
}
