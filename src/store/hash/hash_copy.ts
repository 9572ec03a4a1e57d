// Copying a hash or set to another key, possibly in another shard. Requires both write locks.
import { freeSlot } from "../memory/arena.ts";
import { type KeyRange, prepareRecord } from "../entries.ts";
import * as L from "../layout.ts";
import { hasParts, typeOf, valueBytesOf, valueStartOf } from "../record.ts";
import { schemaOf } from "../rows/packed_row.ts";
import { copyRow } from "../rows/row_forms.ts";
import { countIntegerSet } from "../set/integer_set.ts";
import type { Shard, ShardBank } from "../shard.ts";
import * as D from "./directory.ts";
import { lowerBounds } from "./expiry_tree.ts";
import {
  allocateDataPart,
  nextPart,
  PART_WORDS_MAX,
  partWords,
  payloadBank,
  payloadBase,
  setNextPart,
} from "../memory/part.ts";
import { copyWords } from "../memory/word_ranges.ts";
import { copyOrder } from "./field_order.ts";
import { dropParts } from "./hash_parts.ts";
import { copyValues } from "./outside_fields.ts";
import * as S from "./segment.ts";

/** Creates an unlinked copy. Returns its record, or 0 if out of memory. */
export function prepareCopy(
  shard: Shard,
  ref: number,
  target: Shard,
  key: KeyRange,
  expiresAtMs: number,
): number {
  return hasParts(shard, ref)
    ? copyLarge(shard, ref, target, key, expiresAtMs)
    : copySmall(shard, ref, target, key, expiresAtMs);
}

function copySmall(
  shard: Shard,
  ref: number,
  target: Shard,
  key: KeyRange,
  expiresAtMs: number,
): number {
  const base = valueStartOf(shard, ref) >>> 2, capacity = valueBytesOf(shard, ref) >>> 2;
  if (schemaOf(shard, base) !== 0) return copyRow(shard, ref, target, key, expiresAtMs);
  const bytes = usedWords(shard.i32, base) * 4;
  const created = prepareRecord(target, key, typeOf(shard, ref), bytes, expiresAtMs);
  if (created === 0) return 0;
  const to = valueStartOf(target, created) >>> 2;
  const toCapacity = valueBytesOf(target, created) >>> 2;
  copySegment(shard.home, base, capacity, target.home, to, toCapacity);
  countIntegerSet(target, to, 1);
  if (copyValues(shard, target.home, key.hash, to, toCapacity)) return created;
  freeSlot(target, created);
  return 0;
}

function copyLarge(
  shard: Shard,
  ref: number,
  target: Shard,
  key: KeyRange,
  expiresAtMs: number,
): number {
  const from = D.headerOf(shard, ref), segments = shard.i32[from + D.SEGMENTS];
  const kind = typeOf(shard, ref) | L.FLAG_PARTS;
  const bytes = Math.max(D.directoryBytes(segments), shard.i32[from + D.ORDER_END] * 4);
  const created = prepareRecord(target, key, kind, bytes, expiresAtMs);
  if (created === 0) return 0;
  const header = D.headerOf(target, created);
  let isComplete = D.initDirectory(target, created, key.hash, segments);
  target.i32[header + D.OUTSIDE] = shard.i32[from + D.OUTSIDE];
  for (let number = 0; number < segments && isComplete; number++) {
    isComplete = copyChain(shard, from, target, header, key.hash, number);
  }
  if (!isComplete) {
    dropParts(target, created);
    freeSlot(target, created);
    return 0;
  }
  copyOrder(shard, from, target, header);
  target.i32[header + D.FIELDS] = shard.i32[from + D.FIELDS];
  target.i32[header + D.WORDS] = shard.i32[from + D.WORDS];
  target.i32[header + D.EXPIRING] = shard.i32[from + D.EXPIRING];
  S.writeTime(target.i32, header + D.LATEST, S.readTime(shard.i32, from + D.LATEST));
  return created;
}

function copyChain(
  shard: Shard,
  from: number,
  target: Shard,
  header: number,
  ownerHash: number,
  number: number,
): boolean {
  let head = 0;
  for (let part = D.firstPart(shard, from, number); part !== 0; part = nextPart(shard, part)) {
    const bank = payloadBank(shard, part);
    const base = payloadBase(shard, part), words = usedWords(bank.i32, base);
    // Leave space for a few more fields.
    const wanted = Math.min(PART_WORDS_MAX, words + (words >>> 3));
    const created = allocateDataPart(target, ownerHash, number, wanted, words);
    if (created === 0) {
      D.linkChain(target, header, number, head);
      return false;
    }
    const toBank = payloadBank(target, created);
    const to = payloadBase(target, created), toCapacity = partWords(target, created);
    copySegment(bank, base, partWords(shard, part), toBank, to, toCapacity);
    lowerBounds(target, header, number, S.earliestOf(bank.i32, base));
    setNextPart(target, created, head);
    head = created;
    if (!copyValues(shard, toBank, ownerHash, to, toCapacity)) {
      D.linkChain(target, header, number, head);
      return false;
    }
  }
  D.linkChain(target, header, number, head);
  return true;
}

/** Returns the size of a segment's header, slots and heap. */
function usedWords(i32: Int32Array, base: number): number {
  return S.slotsAt(i32, base) - base + S.countOf(i32, base) + S.heapWords(i32, base);
}

/**
 * Copies the slots to the start of the target and the heap to its end. Entry offsets count from the
 * end, so they stay valid.
 */
function copySegment(
  bank: ShardBank,
  base: number,
  capacity: number,
  to: ShardBank,
  toBase: number,
  toCapacity: number,
): void {
  const { i32 } = bank;
  const front = S.slotsAt(i32, base) - base + S.countOf(i32, base), heap = S.heapWords(i32, base);
  copyWords(bank, base, front, to, toBase);
  copyWords(bank, base + capacity - heap, heap, to, toBase + toCapacity - heap);
}
