// Deletion of expired hash fields. The caller holds the shard's write lock, and deletes a hash that
// becomes empty.
import { joinPieces } from "../../bytes/piecewise_bytes.ts";
import { EXPIRED_FIELDS, LISTENERS } from "../layout.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { hasParts, valueBytesOf, valueStartOf } from "../record.ts";
import { reapRow } from "../rows/row_removal.ts";
import { FLAG_TTLS, RowTimes } from "../rows/row_times.ts";
import * as D from "./directory.ts";
import * as tree from "./expiry_tree.ts";
import { mergeWhileSparse } from "./large_hash.ts";
import { isOutsideName, outsideName } from "../memory/outside_name.ts";
import { nextPart, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { dropField } from "./outside_fields.ts";
import * as S from "./segment.ts";

/** Due parts of a large hash per sweep: about 100 µs if all their fields have expired. */
const PARTS_PER_SWEEP = 32;

/** A test of a field's name. For a name outside its segment, only the length is valid. */
export type FieldTest = (view: DataView, start: number, end: number) => boolean;

const location = new S.FieldLocation();
const rowTimes = new RowTimes();
/**
 * The memory that the last `reapSegment()` freed: words of entries and slots, and 8-byte units of
 * outside names and values.
 */
let reapedWords = 0;
let reapedUnits = 0;
/** The number of due parts that `reapChain()` may still read. */
let partsLeft = 0;

/** Deletes the expired fields of a small hash, and returns how many. */
export function reapSmall(shard: Shard, ref: number, nowMs: number, isKept?: FieldTest): number {
  const base = valueStartOf(shard, ref) >>> 2;
  return (shard.i32[base + 1] & S.FLAG_PACKED) === 0
    ? reapSegment(shard.home, base, valueBytesOf(shard, ref) >>> 2, nowMs, isKept)
    : reapRow(shard, ref, base, nowMs, isKept);
}

/** Deletes a segment's expired fields and recomputes its expiry bound. Returns how many. */
function reapSegment(
  bank: ShardBank,
  base: number,
  capacity: number,
  nowMs: number,
  isKept?: FieldTest,
): number {
  const { i32, shard } = bank;
  const reportsNames = shard.words[LISTENERS] !== 0 && shard.listeners.wantsSubkeys();
  let removed = 0, earliestMs = 0;
  reapedWords = reapedUnits = 0;
  for (let index = 0; index < S.countOf(i32, base);) {
    S.readEntry(i32, base, capacity, index, location);
    const { expiresAtMs, nameBytes } = location, start = location.nameWord * 4;
    if (
      expiresAtMs !== 0 && expiresAtMs <= nowMs && !isKept?.(bank.view, start, start + nameBytes)
    ) {
      reapedWords += location.entryWords + 1;
      if (reportsNames) shard.listeners.subkeys.push(copyName(bank));
      reapedUnits += dropField(bank, location);
      S.removeField(i32, base, capacity, index, location);
      removed++;
      continue;
    }
    if (expiresAtMs !== 0 && (earliestMs === 0 || expiresAtMs < earliestMs)) {
      earliestMs = expiresAtMs;
    }
    index++;
  }
  S.setEarliest(i32, base, earliestMs);
  shard.counts[EXPIRED_FIELDS] += removed;
  return removed;
}

function copyName(bank: ShardBank): Uint8Array {
  const { nameWord, nameBytes } = location;
  return isOutsideName(nameBytes)
    ? joinPieces(outsideName(bank, nameWord), 0, nameBytes)
    : bank.u8.slice(nameWord * 4, nameWord * 4 + nameBytes);
}

/**
 * Deletes the expired fields in up to `partsMax` due parts of a large hash, and returns how many.
 * It starts with the last segments, so that they are empty by the time they are merged.
 */
export function reapLarge(
  shard: Shard,
  header: number,
  nowMs: number,
  partsMax: number,
  isKept?: FieldTest,
): number {
  const before = shard.i32[header + D.FIELDS];
  partsLeft = partsMax;
  let group = tree.lastDueGroup(shard, header, nowMs);
  while (group >= 0) {
    const first = group * tree.GROUP_SEGMENTS;
    let earliestMs = 0;
    for (let number = first + tree.GROUP_SEGMENTS - 1; number >= first; number--) {
      earliestMs = tree.earlierBound(earliestMs, reapChain(shard, header, number, nowMs, isKept));
    }
    tree.setGroupBound(shard, header, group, earliestMs);
    // A group counts as a part, because it may have had no due parts.
    partsLeft--;
    group = partsLeft > 0 ? tree.dueGroupBefore(shard, header, group, nowMs) : -1;
  }
  return before - shard.i32[header + D.FIELDS];
}

/** Deletes the expired fields in segment `number` of a large hash, and returns how many. */
export function reapNumbered(shard: Shard, header: number, number: number, nowMs: number): number {
  const before = shard.i32[header + D.FIELDS];
  partsLeft = Infinity;
  reapChain(shard, header, number, nowMs);
  return before - shard.i32[header + D.FIELDS];
}

/** Deletes the expired fields in a segment's parts, within `partsLeft`. Returns its new bound. */
function reapChain(
  shard: Shard,
  header: number,
  number: number,
  nowMs: number,
  isKept?: FieldTest,
): number {
  const { i32 } = shard;
  let earliestMs = 0;
  for (let part = D.firstPart(shard, header, number); part !== 0;) {
    const bank = payloadBank(shard, part);
    const base = payloadBase(shard, part);
    const next = nextPart(shard, part);
    if (partsLeft > 0 && tree.hasPassed(S.earliestOf(bank.i32, base), nowMs)) {
      partsLeft--;
      const count = reapSegment(bank, base, partWords(shard, part), nowMs, isKept);
      i32[header + D.FIELDS] -= count;
      i32[header + D.EXPIRING] -= count;
      i32[header + D.WORDS] -= reapedWords;
      i32[header + D.OUTSIDE] -= reapedUnits;
      D.advanceVersion(shard, header, number);
    }
    earliestMs = tree.earlierBound(earliestMs, S.earliestOf(bank.i32, base));
    if (S.countOf(bank.i32, base) === 0) D.replacePart(shard, header, number, part, 0);
    part = next;
  }
  return earliestMs;
}

/** Returns a lower bound of the fields' expiry times, or 0 for none. Safe without a lock. */
export function earliestFieldMs(shard: Shard, ref: number): number {
  const header = valueStartOf(shard, ref) >>> 2;
  if (hasParts(shard, ref)) return S.readTime(shard.i32, header + D.EARLIEST);
  return (shard.i32[header + 1] & FLAG_TTLS) === 0
    ? S.earliestOf(shard.i32, header)
    : rowTimes.open(shard, ref, header).earliestMs(shard);
}

/**
 * Deletes a bounded number of expired fields for active expiry, and returns how many. If more
 * remain, `earliestFieldMs()` still returns a time in the past. With `isKept`, it examines all
 * expired fields and deletes those that fail the test.
 */
export function sweepFields(
  shard: Shard,
  ref: number,
  ownerHash: number,
  nowMs: number,
  isKept?: FieldTest,
): number {
  if (!hasParts(shard, ref)) return reapSmall(shard, ref, nowMs, isKept);
  const header = valueStartOf(shard, ref) >>> 2;
  const partsMax = isKept === undefined ? PARTS_PER_SWEEP : Infinity;
  const removed = reapLarge(shard, header, nowMs, partsMax, isKept);
  mergeWhileSparse(shard, header, ownerHash, removed);
  return removed;
}

export function isEmpty(shard: Shard, ref: number): boolean {
  const header = valueStartOf(shard, ref) >>> 2, i32 = shard.i32;
  return (hasParts(shard, ref) ? i32[header + D.FIELDS] : S.countOf(i32, header)) === 0;
}
