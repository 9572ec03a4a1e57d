// Deletion of expired hash fields. The caller holds the shard's write lock, and deletes a hash that
// becomes empty.
import { joinPieces } from "../../bytes/piecewise_bytes.ts";
import { EXPIRED_FIELDS, LISTENERS } from "../layout.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { hasParts, valueBytesOf, valueStartOf } from "../record.ts";
import * as D from "./directory.ts";
import { isSparse, merge } from "./large_hash.ts";
import { isOutsideName, outsideName } from "../memory/outside_name.ts";
import { nextPart, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { dropField } from "./outside_fields.ts";
import * as S from "./segment.ts";

/** Segments of a large hash per sweep: about 100 µs if all their fields have expired. */
const SEGMENTS_PER_SWEEP = 64;

/** A test of a field's name. For a name outside its segment, only the length is valid. */
export type FieldTest = (view: DataView, start: number, end: number) => boolean;

const location = new S.FieldLocation();
/**
 * The memory that the last `reapSegment()` freed: words of entries and slots, and 8-byte units of
 * outside names and values.
 */
let reapedWords = 0;
let reapedUnits = 0;

/** Deletes a segment's expired fields and recomputes its expiry bound. Returns how many. */
export function reapSegment(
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
 * Deletes the expired fields of up to `segmentsMax` segments of a large hash, resuming where the
 * last call ended, and returns how many. The hash's expiry bound is updated only when a pass over
 * all segments is complete.
 */
export function reapLarge(
  shard: Shard,
  header: number,
  nowMs: number,
  segmentsMax: number,
  isKept?: FieldTest,
): number {
  const i32 = shard.i32, segments = i32[header + D.SEGMENTS];
  // A call that covers all segments starts a new pass.
  let number = segmentsMax >= segments ? 0 : i32[header + D.REAP_AT], removed = 0;
  if (number === 0) S.writeTime(i32, header + D.REAP_EARLIEST, 0);
  for (let seen = 0; seen < segmentsMax && number < segments; seen++, number++) {
    for (let part = D.firstPart(shard, header, number); part !== 0;) {
      const bank = payloadBank(shard, part), base = payloadBase(shard, part);
      const next = nextPart(shard, part);
      let earliestMs = S.earliestOf(bank.i32, base);
      if (earliestMs !== 0 && earliestMs <= nowMs) {
        const count = reapSegment(bank, base, partWords(shard, part), nowMs, isKept);
        i32[header + D.FIELDS] -= count;
        i32[header + D.WORDS] -= reapedWords;
        i32[header + D.OUTSIDE] -= reapedUnits;
        removed += count;
        earliestMs = S.earliestOf(bank.i32, base);
        if (S.countOf(bank.i32, base) === 0) D.replacePart(shard, header, number, part, 0);
      }
      if (earliestMs !== 0) D.lowerPassBound(shard, header, earliestMs);
      part = next;
    }
  }
  if (number >= segments) {
    S.writeTime(i32, header + D.EARLIEST, S.readTime(i32, header + D.REAP_EARLIEST));
    number = 0;
  }
  i32[header + D.REAP_AT] = number;
  return removed;
}

/** Returns a lower bound of the fields' expiry times, or 0 for none. Safe without a lock. */
export function earliestFieldMs(shard: Shard, ref: number): number {
  const header = valueStartOf(shard, ref) >>> 2;
  return hasParts(shard, ref)
    ? S.readTime(shard.i32, header + D.EARLIEST)
    : S.earliestOf(shard.i32, header);
}

/**
 * Deletes a bounded number of expired fields for active expiry, and returns how many. If more
 * remain, `earliestFieldMs()` still returns a time in the past. With `isKept`, it examines all
 * fields and deletes those that fail the test.
 */
export function sweepFields(
  shard: Shard,
  ref: number,
  ownerHash: number,
  nowMs: number,
  isKept?: FieldTest,
): number {
  const header = valueStartOf(shard, ref) >>> 2;
  if (!hasParts(shard, ref)) {
    return reapSegment(shard.home, header, valueBytesOf(shard, ref) >>> 2, nowMs, isKept);
  }
  const segmentsMax = isKept === undefined ? SEGMENTS_PER_SWEEP : Infinity;
  const removed = reapLarge(shard, header, nowMs, segmentsMax, isKept);
  for (let steps = 0; steps < segmentsMax && isSparse(shard, header); steps++) {
    merge(shard, header, ownerHash);
  }
  return removed;
}

export function isEmpty(shard: Shard, ref: number): boolean {
  const header = valueStartOf(shard, ref) >>> 2, i32 = shard.i32;
  return (hasParts(shard, ref) ? i32[header + D.FIELDS] : S.countOf(i32, header)) === 0;
}
