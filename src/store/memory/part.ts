// Parts: arena slots that hold pieces of a value too large for one record. The index does not refer
// to them, so each has a header that leads back to its owner:
//
//   word 0   hash of the owner's key at the time of allocation, for `part_owner.ts`
//   word 1   the part's number within the value; its meaning depends on the type
//   word 2   the next part, or 0
//   payload
//
// A data part holds elements or bytes, and its payload may be in another bank (`remote_slot.ts`).
// The other parts, tree nodes and directory leaves, are always in the home bank.
//
// The caller holds the shard's write lock unless stated otherwise.
import { isAnchor, remoteBankOf, remoteSlotOf } from "./remote_slot.ts";
import {
  allocateRemoteSlot,
  allocateSlot,
  countFreeSlots,
  freeSlot,
  freeSlotIn,
  reuseSlot,
  slotUnitsIn,
} from "./arena.ts";
import * as L from "../layout.ts";
import { recordUnits, valueBytesOf } from "../record.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { copyWords } from "./word_ranges.ts";

const OWNER_HASH_AT = 0;
const NUMBER_AT = 1;
const NEXT_AT = 2;
const PART_HEADER_WORDS = 3;
/** Bytes of a slot before the part's payload. */
export const PART_HEADER_BYTES = L.RECORD_HEADER_BYTES + PART_HEADER_WORDS * 4;
/** The largest payload of a part. */
export const PART_WORDS_MAX = L.INLINE_VALUE_BYTES_MAX / 4 - PART_HEADER_WORDS;

/** The largest slot of a part. */
const PART_UNITS_MAX = (L.RECORD_HEADER_BYTES + L.INLINE_VALUE_BYTES_MAX) >>> 3;

/**
 * Allocates a part with a payload of about `words`, for the caller to fill. If no page is
 * available, it reuses any free slot of at least `leastWords`. Any extra space is left for later
 * elements. Returns 0 if out of memory.
 */
export function allocatePart(
  shard: Shard,
  ownerHash: number,
  number: number,
  words: number,
  leastWords: number,
): number {
  const units = unitsFor(words);
  let ref = allocateSlot(shard, units);
  if (ref === 0) ref = reuseSlot(shard, units, unitsFor(leastWords), PART_UNITS_MAX);
  if (ref === 0) return 0;
  shard.i32[ref * 2] = L.TYPE_PART;
  return writeHeader(shard, ref, ownerHash, number);
}

/** Like `allocatePart()`, for a data part. `payloadBank()` and `payloadBase()` find its payload. */
export function allocateDataPart(
  shard: Shard,
  ownerHash: number,
  number: number,
  words: number,
  leastWords: number,
): number {
  const anchor = allocateRemoteSlot(shard, unitsFor(words));
  return anchor === 0
    ? allocatePart(shard, ownerHash, number, words, leastWords)
    : writeHeader(shard, anchor, ownerHash, number);
}

function writeHeader(shard: Shard, ref: number, ownerHash: number, number: number): number {
  const { i32 } = shard, at = headerOf(ref);
  i32[ref * 2 + 1] = Math.min(partUnits(shard, ref), PART_UNITS_MAX) * 8 - L.RECORD_HEADER_BYTES;
  i32[at + OWNER_HASH_AT] = ownerHash;
  i32[at + NUMBER_AT] = number;
  i32[at + NEXT_AT] = 0;
  return ref;
}

export function freePart(shard: Shard, ref: number): void {
  if (isAnchor(shard, ref)) freeSlotIn(remoteBankOf(shard, ref), remoteSlotOf(shard, ref));
  freeSlot(shard, ref);
}

/** Returns the size of the slot that holds a part's payload. */
export function partUnits(shard: Shard, ref: number): number {
  return slotUnitsIn(payloadBank(shard, ref), payloadSlot(shard, ref));
}

function unitsFor(words: number): number {
  return recordUnits(0, (PART_HEADER_WORDS + words) * 4, false);
}

/** Returns whether `count` parts of at least `words` fit in slots that are already free. */
export function hasFreeParts(shard: Shard, words: number, count: number): boolean {
  return countFreeSlots(shard, unitsFor(words), PART_UNITS_MAX, count) >= count;
}

/** Returns the bank of a data part's payload. Safe without a lock. */
export function payloadBank(shard: Shard, ref: number): ShardBank {
  return isAnchor(shard, ref) ? remoteBankOf(shard, ref) : shard.home;
}

/** Returns the word index of a data part's payload in its bank. Safe without a lock. */
export function payloadBase(shard: Shard, ref: number): number {
  return partBase(shard, payloadSlot(shard, ref));
}

function payloadSlot(shard: Shard, ref: number): number {
  return isAnchor(shard, ref) ? remoteSlotOf(shard, ref) : ref;
}

/** Returns the word index of the payload of a part that is not a data part. Safe without a lock. */
export function partBase(_shard: Shard, ref: number): number {
  return headerOf(ref) + PART_HEADER_WORDS;
}

/** Returns the word index of a part's header. A part has no key or expiry time. */
function headerOf(ref: number): number {
  return ref * 2 + L.RECORD_HEADER_WORDS;
}

/** Returns the size of a part's payload. Safe without a lock: a torn size is clamped. */
export function partWords(shard: Shard, ref: number): number {
  const words = (valueBytesOf(shard, ref) >>> 2) - PART_HEADER_WORDS;
  return words > PART_WORDS_MAX || words < 0 ? PART_WORDS_MAX : words;
}

/** Copies a part's payload to the part `created`. Returns false instead if their sizes differ. */
export function copyPayload(shard: Shard, part: number, target: Shard, created: number): boolean {
  const words = partWords(shard, part);
  if (words !== partWords(target, created)) return false;
  const from = payloadBank(shard, part), to = payloadBank(target, created);
  copyWords(from, payloadBase(shard, part), words, to, payloadBase(target, created));
  return true;
}

/** Returns the next part, or 0. Safe without a lock. */
export function nextPart(shard: Shard, ref: number): number {
  return shard.i32[headerOf(ref) + NEXT_AT] & shard.unitMask;
}

export function setNextPart(shard: Shard, ref: number, next: number): void {
  shard.i32[headerOf(ref) + NEXT_AT] = next;
}

export function ownerHashOf(shard: Shard, ref: number): number {
  return shard.i32[headerOf(ref) + OWNER_HASH_AT];
}

export function partNumber(shard: Shard, ref: number): number {
  return shard.i32[headerOf(ref) + NUMBER_AT];
}

export function setPartNumber(shard: Shard, ref: number, number: number): void {
  shard.i32[headerOf(ref) + NUMBER_AT] = number;
}
