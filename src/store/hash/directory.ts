// The directory of a large hash, which maps the hash of a field name to a segment.
//
// It uses linear hashing (Litwin, 1980), like the shard's index: one segment is split or merged at
// a time, and HSCAN cursors stay valid. A segment is a chain of parts, usually just one. The
// directory is the value of the key's record, and `top` is the index of its first word:
//
//   word 0      number of fields
//   word 1      number of segments
//   word 2      size of all parts, in 8-byte units
//   word 3      size of all entries and their slots, in words
//   words 4, 5  lower bound of the fields' expiry times, or 0
//   word 6      the segment at which the current expiry pass resumes
//   words 7, 8  the earliest expiry time that this pass has seen
//   word 9      size of the names and values stored outside the segments, in 8-byte units
//   word 10...  references to the leaves
//
// A leaf is a part with references to 64 segments, which are 0 for empty ones. A segment's parts
// carry its number, and leaf n has the number −1 − n. Each leaf links to the previous leaf, so that
// all of them can be queued for lazy freeing in constant time.
import { freeSlot, slotUnits } from "../memory/arena.ts";
import { TYPE_HASH } from "../layout.ts";
import { valueStartOf } from "../record.ts";
import { leaveChain } from "../memory/remnants.ts";
import type { Shard } from "../shard.ts";
import { makePart, nextPart, partBase, partNumber, setNextPart } from "../memory/part.ts";
import { momentAt, setMoment } from "./segment.ts";

export const FIELDS = 0;
export const SEGMENTS = 1;
const UNITS = 2;
export const WORDS = 3;
export const EARLIEST = 4;
export const REAP_AT = 6;
export const REAP_EARLIEST = 7;
/** See `outside_fields.ts`. */
export const OUTSIDE = 9;
const LEAVES = 10;
const LEAF_SHIFT = 6;
const LEAF_REFS = 1 << LEAF_SHIFT;
/** As many leaves as fit in a record: 8 million fields at 32 per segment. Then segments grow. */
const LEAVES_MAX = 4000;
export const SEGMENTS_MAX = LEAVES_MAX * LEAF_REFS;
/** A lock-free reader gives up after this many parts, because a torn chain may be a cycle. */
const CHAIN_READ_MAX = 1024;

/** Returns the word index of a record's directory. */
export function topOf(shard: Shard, ref: number): number {
  return valueStartOf(shard, ref) >>> 2;
}

/** Returns the size of a directory with this many segments. */
export function topBytes(segments: number): number {
  return (LEAVES + Math.ceil(segments / LEAF_REFS)) * 4;
}

/** Initializes a record's directory with empty segments. Returns false if out of memory. */
export function beginTop(shard: Shard, ref: number, ownerHash: number, segments: number): boolean {
  const top = topOf(shard, ref), i32 = shard.i32;
  i32.fill(0, top, top + (topBytes(segments) >>> 2));
  for (let number = 0; number < segments; number += LEAF_REFS) {
    if (!addLeaf(shard, top, ownerHash, number)) return false;
    i32[top + SEGMENTS] = Math.min(segments, number + LEAF_REFS);
  }
  return true;
}

/** Returns the number of the segment for a name with this hash. */
export function segmentNumber(hash: number, segments: number): number {
  const high = (2 << (31 - Math.clz32(segments))) - 1, number = hash & high;
  return number < segments ? number : number & (high >>> 1);
}

/**
 * Returns the index of the word that refers to a segment's first part. In a torn read it may be any
 * word of the arena.
 */
function segmentWord(shard: Shard, top: number, number: number): number {
  const leaf = shard.i32[top + LEAVES + ((number >>> LEAF_SHIFT) & 4095)] & shard.unitMask;
  return partBase(shard, leaf) + (number & (LEAF_REFS - 1));
}

/** Returns a segment's first part, or 0 if it is empty. Safe without a lock. */
export function firstPart(shard: Shard, top: number, number: number): number {
  return shard.i32[segmentWord(shard, top, number)] & shard.unitMask;
}

/** Returns whether a lock-free reader should keep following a chain after this many parts. */
export function mayGoOn(parts: number): boolean {
  return parts < CHAIN_READ_MAX;
}

/**
 * Allocates the leaf that starts with segment `number`. The directory must have space for its
 * reference. Returns false if out of memory.
 */
export function addLeaf(shard: Shard, top: number, ownerHash: number, number: number): boolean {
  const leaf = number >>> LEAF_SHIFT,
    ref = makePart(shard, ownerHash, -1 - leaf, LEAF_REFS, LEAF_REFS);
  if (ref === 0) return false;
  const base = partBase(shard, ref);
  shard.i32.fill(0, base, base + LEAF_REFS);
  if (leaf > 0) setNextPart(shard, ref, shard.i32[top + LEAVES + leaf - 1]);
  shard.i32[top + LEAVES + leaf] = ref;
  shard.i32[top + UNITS] += slotUnits(shard, ref);
  return true;
}

/** Returns whether segment `number` is the first of its leaf. */
export function needsLeaf(number: number): boolean {
  return (number & (LEAF_REFS - 1)) === 0;
}

/** Frees the leaf that started with segment `number`, after that segment was removed. */
export function dropLeaf(shard: Shard, top: number, number: number): void {
  const word = top + LEAVES + (number >>> LEAF_SHIFT), ref = shard.i32[word];
  shard.i32[top + UNITS] -= slotUnits(shard, ref);
  shard.i32[word] = 0;
  freeSlot(shard, ref);
}

/** Prepends a part to a segment's chain. */
export function addPart(shard: Shard, top: number, number: number, ref: number): void {
  const word = segmentWord(shard, top, number);
  setNextPart(shard, ref, shard.i32[word]);
  shard.i32[word] = ref;
  shard.i32[top + UNITS] += slotUnits(shard, ref);
}

/** Replaces the part `old` of segment `number` with `made`, or with nothing if 0, and frees it. */
export function replacePart(
  shard: Shard,
  top: number,
  number: number,
  old: number,
  made: number,
): void {
  const next = nextPart(shard, old);
  if (made !== 0) {
    setNextPart(shard, made, next);
    shard.i32[top + UNITS] += slotUnits(shard, made);
  }
  referFrom(shard, top, number, old, made !== 0 ? made : next);
  shard.i32[top + UNITS] -= slotUnits(shard, old);
  freeSlot(shard, old);
}

/** Frees all parts of a segment, leaving it empty. */
export function dropChain(shard: Shard, top: number, number: number): void {
  const word = segmentWord(shard, top, number);
  let ref = shard.i32[word];
  shard.i32[word] = 0;
  while (ref !== 0) {
    const next = nextPart(shard, ref);
    shard.i32[top + UNITS] -= slotUnits(shard, ref);
    freeSlot(shard, ref);
    ref = next;
  }
}

/** Makes the chain at `head` the contents of an empty segment. */
export function linkChain(shard: Shard, top: number, number: number, head: number): void {
  shard.i32[segmentWord(shard, top, number)] = head;
  for (let part = head; part !== 0; part = nextPart(shard, part)) {
    shard.i32[top + UNITS] += slotUnits(shard, part);
  }
}

/** Prepends the chain of segment `from`, which ends with `last`, to that of segment `into`. */
export function moveChain(
  shard: Shard,
  top: number,
  from: number,
  into: number,
  last: number,
): void {
  const fromWord = segmentWord(shard, top, from), intoWord = segmentWord(shard, top, into);
  if (last !== 0) {
    setNextPart(shard, last, shard.i32[intoWord]);
    shard.i32[intoWord] = shard.i32[fromWord];
  }
  shard.i32[fromWord] = 0;
}

/** Frees all segments and leaves, but not outside names and values. The record is freed next. */
export function dropSegments(shard: Shard, ref: number): void {
  const top = topOf(shard, ref), segments = shard.i32[top + SEGMENTS];
  for (let number = 0; number < segments; number++) dropChain(shard, top, number);
  for (let number = 0; number < segments; number += LEAF_REFS) dropLeaf(shard, top, number);
}

/** Queues all leaves and their segments for lazy freeing. The record is freed next. */
export function leaveLeaves(shard: Shard, ref: number): void {
  const first = topOf(shard, ref) + LEAVES, last = lastLeaf(shard, ref);
  // A set's parts have the same format as a hash's.
  leaveChain(shard, TYPE_HASH, shard.i32[first + last], shard.i32[first]);
}

function lastLeaf(shard: Shard, ref: number): number {
  return ((shard.i32[topOf(shard, ref) + SEGMENTS] + LEAF_REFS - 1) >>> LEAF_SHIFT) - 1;
}

/** Unlinks the parts below a queued leaf and passes each to `free()`, until that returns false. */
export function takeChains(shard: Shard, leaf: number, free: (part: number) => boolean): void {
  const { i32 } = shard, base = partBase(shard, leaf);
  for (let word = base; word < base + LEAF_REFS; word++) {
    while (i32[word] !== 0) {
      const part = i32[word];
      i32[word] = nextPart(shard, part);
      if (!free(part)) return;
    }
  }
}

/** Returns the size of all segments and leaves. Safe without a lock. */
export function segmentBytes(shard: Shard, ref: number): number {
  return shard.i32[topOf(shard, ref) + UNITS] * 8;
}

/** Lowers the hash's expiry bound, and that of the current expiry pass, to `expiresAtMs`. */
export function lowerTop(shard: Shard, top: number, expiresAtMs: number): void {
  lower(shard, top + EARLIEST, expiresAtMs);
  lower(shard, top + REAP_EARLIEST, expiresAtMs);
}

/** Notes the expiry time of a field in a segment that the current expiry pass has visited. */
export function lowerReaped(shard: Shard, top: number, expiresAtMs: number): void {
  lower(shard, top + REAP_EARLIEST, expiresAtMs);
}

function lower(shard: Shard, word: number, expiresAtMs: number): void {
  const earliestMs = momentAt(shard.i32, word);
  if (earliestMs === 0 || earliestMs > expiresAtMs) setMoment(shard.i32, word, expiresAtMs);
}

/** Returns whether the directory refers to `part`. It is read at `at`, in case it has moved. */
export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  const top = topOf(shard, ref), number = partNumber(shard, at);
  const segments = shard.i32[top + SEGMENTS];
  if (number < 0) {
    return (-1 - number) * LEAF_REFS < segments && shard.i32[top + LEAVES - 1 - number] === part;
  }
  if (number >= segments) return false;
  for (let each = firstPart(shard, top, number); each !== 0; each = nextPart(shard, each)) {
    if (each === part) return true;
  }
  return false;
}

/** Updates the reference to a part that has moved from `from` to `to`. */
export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  const top = topOf(shard, ref), number = partNumber(shard, to);
  if (number >= 0) return referFrom(shard, top, number, from, to);
  const leaf = -1 - number;
  shard.i32[top + LEAVES + leaf] = to;
  if (leaf < lastLeaf(shard, ref)) setNextPart(shard, shard.i32[top + LEAVES + leaf + 1], to);
}

/** Replaces the reference to `old` in a segment's chain with `made`. */
function referFrom(shard: Shard, top: number, number: number, old: number, made: number): void {
  const word = segmentWord(shard, top, number);
  if (shard.i32[word] === old) {
    shard.i32[word] = made;
    return;
  }
  let part = shard.i32[word];
  while (nextPart(shard, part) !== old) part = nextPart(shard, part);
  setNextPart(shard, part, made);
}
