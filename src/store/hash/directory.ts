// The directory of a large hash, which maps the hash of a field name to a segment.
//
// It uses linear hashing (Litwin, 1980), like the shard's index: one segment is split or merged at
// a time, and HSCAN cursors stay valid. A segment is a chain of parts, usually just one. The
// directory is the value of the key's record, and `header` is the index of its first word:
//
//   word 0      number of fields
//   word 1      number of segments
//   word 2      size of all parts, in 8-byte units
//   word 3      size of all entries and their slots, in words (unsigned)
//   words 4, 5  lower bound of the fields' expiry times, or 0
//   word 6      number of fields with a TTL
//   words 7, 8  upper bound of their expiry times
//   word 9      size of the names and values stored outside the segments, in 8-byte units
//   word 10     the word after the list of `field_order.ts`, or 0 if the fields have no order
//   word 11...  references to the leaves
//
// A leaf is a part with references to 64 segments, which are 0 for empty ones. A segment's parts
// carry its number, and leaf n has the number −1 − n. Each leaf links to the previous leaf, so that
// all of them can be queued for lazy freeing in constant time. The top bits of a leaf's words
// belong to `expiry_tree.ts`, so a reference is always masked. A version follows the references.
import { TYPE_HASH } from "../layout.ts";
import { valueStartOf } from "../record.ts";
import { freeChainLazily } from "../memory/lazy_free.ts";
import type { Shard } from "../shard.ts";
import {
  allocatePart,
  freePart,
  nextPart,
  partBase,
  partNumber,
  partUnits,
  setNextPart,
} from "../memory/part.ts";
import { readTime, writeTime } from "./segment.ts";

export const FIELDS = 0;
export const SEGMENTS = 1;
const UNITS = 2;
export const WORDS = 3;
export const EARLIEST = 4;
export const EXPIRING = 6;
export const LATEST = 7;
/**
 * The size of the names and values that are stored outside the segments. See `outside_fields.ts`.
 */
export const OUTSIDE = 9;
export const ORDER_END = 10;
const LEAVES_AT = 11;
/** A reference counts 8-byte units in a bank, whose byte offsets are below 2³¹. */
export const REF_BITS = 28;
export const REF_MASK = (1 << REF_BITS) - 1;
export const LEAF_SHIFT = 6;
const LEAF_REFS = 1 << LEAF_SHIFT;
/** The leaf's word that changes with the expiry times below it. The size class has it to spare. */
export const LEAF_VERSION = LEAF_REFS;
const LEAF_WORDS = LEAF_VERSION + 1;
/**
 * The most leaves that fit in a record: 8 million fields at 32 per segment. Beyond that, segments
 * grow instead of splitting.
 */
const LEAVES_MAX = 4000;
export const SEGMENTS_MAX = LEAVES_MAX * LEAF_REFS;
/** A lock-free reader gives up after this many parts, because a torn chain may be a cycle. */
const CHAIN_READ_MAX = 1024;

/** Returns the word index of a record's directory. */
export function headerOf(shard: Shard, ref: number): number {
  return valueStartOf(shard, ref) >>> 2;
}

/** Returns the size of a directory with this many segments. */
export function directoryBytes(segments: number): number {
  return (LEAVES_AT + Math.ceil(segments / LEAF_REFS)) * 4;
}

/** Initializes a record's directory with empty segments. Returns false if out of memory. */
export function initDirectory(
  shard: Shard,
  ref: number,
  ownerHash: number,
  segments: number,
): boolean {
  const header = headerOf(shard, ref), i32 = shard.i32;
  i32.fill(0, header, header + (directoryBytes(segments) >>> 2));
  for (let number = 0; number < segments; number += LEAF_REFS) {
    if (!addLeaf(shard, header, ownerHash, number)) return false;
    i32[header + SEGMENTS] = Math.min(segments, number + LEAF_REFS);
  }
  return true;
}

/** Returns the number of the segment for a name with this hash. */
export function segmentNumber(hash: number, segments: number): number {
  const high = (2 << (31 - Math.clz32(segments))) - 1, number = hash & high;
  // Drop the top bit if that segment does not exist yet. A branch would often be mispredicted.
  return number & (high >>> ((segments - 1 - number) >>> 31));
}

/** Returns the part of `words` that falls to a segment. A split segment gets half as much. */
export function segmentShare(words: number, number: number, segments: number): number {
  return words >>> segmentBits(number, segments);
}

/** Returns how many low bits of their hashes the names in a segment have in common. */
export function segmentBits(number: number, segments: number): number {
  const level = 31 - Math.clz32(segments), low = 1 << level;
  const isSplit = number >= low || number < segments - low;
  return isSplit ? level + 1 : level;
}

/**
 * Returns the index of the word that refers to a segment's first part. In a torn read it may be any
 * word of the arena.
 */
function segmentWord(shard: Shard, header: number, number: number): number {
  const leaf = shard.i32[header + LEAVES_AT + ((number >>> LEAF_SHIFT) & 4095)] & shard.unitMask;
  return partBase(shard, leaf) + (number & (LEAF_REFS - 1));
}

/** Returns the index of a leaf's first word. Requires the lock. */
export function leafBase(shard: Shard, header: number, leaf: number): number {
  return partBase(shard, shard.i32[header + LEAVES_AT + leaf]);
}

export function leafCount(shard: Shard, header: number): number {
  return (shard.i32[header + SEGMENTS] + LEAF_REFS - 1) >>> LEAF_SHIFT;
}

function referenceAt({ i32 }: Shard, word: number): number {
  return i32[word] & REF_MASK;
}

function setReference({ i32 }: Shard, word: number, ref: number): void {
  i32[word] = i32[word] & ~REF_MASK | ref;
}

/** Returns a segment's first part, or 0 if it is empty. Safe without a lock. */
export function firstPart(shard: Shard, header: number, number: number): number {
  return shard.i32[segmentWord(shard, header, number)] & shard.unitMask;
}

/** Returns whether a lock-free reader should keep following a chain after this many parts. */
export function isWithinChainLimit(parts: number): boolean {
  return parts < CHAIN_READ_MAX;
}

/**
 * Allocates the leaf that starts with segment `number`. The directory must have space for its
 * reference. Returns false if out of memory.
 */
export function addLeaf(shard: Shard, header: number, ownerHash: number, number: number): boolean {
  const leaf = number >>> LEAF_SHIFT,
    ref = allocatePart(shard, ownerHash, -1 - leaf, LEAF_WORDS, LEAF_WORDS);
  if (ref === 0) return false;
  const base = partBase(shard, ref);
  shard.i32.fill(0, base, base + LEAF_REFS);
  // A random start distinguishes the leaf from earlier ones at this address.
  shard.i32[base + LEAF_VERSION] = Math.random() * 2 ** 32;
  if (leaf > 0) setNextPart(shard, ref, shard.i32[header + LEAVES_AT + leaf - 1]);
  shard.i32[header + LEAVES_AT + leaf] = ref;
  shard.i32[header + UNITS] += partUnits(shard, ref);
  return true;
}

/** Returns whether segment `number` is the first of its leaf. */
export function needsLeaf(number: number): boolean {
  return (number & (LEAF_REFS - 1)) === 0;
}

/** Frees the leaf that started with segment `number`, after that segment was removed. */
export function dropLeaf(shard: Shard, header: number, number: number): void {
  const word = header + LEAVES_AT + (number >>> LEAF_SHIFT), ref = shard.i32[word];
  shard.i32[header + UNITS] -= partUnits(shard, ref);
  shard.i32[word] = 0;
  freePart(shard, ref);
}

/** Prepends a part to a segment's chain. */
export function addPart(shard: Shard, header: number, number: number, ref: number): void {
  const word = segmentWord(shard, header, number);
  setNextPart(shard, ref, referenceAt(shard, word));
  setReference(shard, word, ref);
  shard.i32[header + UNITS] += partUnits(shard, ref);
}

/**
 * Replaces the part `old` of segment `number` with `created`, or with nothing if 0, and frees it.
 */
export function replacePart(
  shard: Shard,
  header: number,
  number: number,
  old: number,
  created: number,
): void {
  const next = nextPart(shard, old);
  if (created !== 0) {
    setNextPart(shard, created, next);
    shard.i32[header + UNITS] += partUnits(shard, created);
  }
  replaceReference(shard, header, number, old, created !== 0 ? created : next);
  shard.i32[header + UNITS] -= partUnits(shard, old);
  freePart(shard, old);
}

/** Frees all parts of a segment, leaving it empty. */
export function dropChain(shard: Shard, header: number, number: number): void {
  const word = segmentWord(shard, header, number);
  let ref = referenceAt(shard, word);
  setReference(shard, word, 0);
  while (ref !== 0) {
    const next = nextPart(shard, ref);
    shard.i32[header + UNITS] -= partUnits(shard, ref);
    freePart(shard, ref);
    ref = next;
  }
}

/** Makes the chain at `head` the contents of an empty segment. */
export function linkChain(shard: Shard, header: number, number: number, head: number): void {
  setReference(shard, segmentWord(shard, header, number), head);
  for (let part = head; part !== 0; part = nextPart(shard, part)) {
    shard.i32[header + UNITS] += partUnits(shard, part);
  }
}

/** Prepends the chain of segment `from`, which ends with `last`, to that of segment `into`. */
export function moveChain(
  shard: Shard,
  header: number,
  from: number,
  into: number,
  last: number,
): void {
  const fromWord = segmentWord(shard, header, from), intoWord = segmentWord(shard, header, into);
  if (last !== 0) {
    setNextPart(shard, last, referenceAt(shard, intoWord));
    setReference(shard, intoWord, referenceAt(shard, fromWord));
  }
  setReference(shard, fromWord, 0);
}

/** Frees all segments and leaves, but not outside names and values. The record is freed next. */
export function dropSegments(shard: Shard, ref: number): void {
  const header = headerOf(shard, ref), segments = shard.i32[header + SEGMENTS];
  for (let number = 0; number < segments; number++) dropChain(shard, header, number);
  for (let number = 0; number < segments; number += LEAF_REFS) dropLeaf(shard, header, number);
}

/** Queues all leaves and their segments for lazy freeing. The record is freed next. */
export function freeLeavesLazily(shard: Shard, ref: number): void {
  const first = headerOf(shard, ref) + LEAVES_AT, last = lastLeaf(shard, ref);
  // A set's parts have the same format as a hash's.
  freeChainLazily(shard, TYPE_HASH, shard.i32[first + last], shard.i32[first]);
}

function lastLeaf(shard: Shard, ref: number): number {
  return leafCount(shard, headerOf(shard, ref)) - 1;
}

/** Unlinks the parts below a queued leaf and passes each to `free()`, until that returns false. */
export function drainLeaf(shard: Shard, leaf: number, free: (part: number) => boolean): void {
  const base = partBase(shard, leaf);
  for (let word = base; word < base + LEAF_REFS; word++) {
    while (referenceAt(shard, word) !== 0) {
      const part = referenceAt(shard, word);
      setReference(shard, word, nextPart(shard, part));
      if (!free(part)) return;
    }
  }
}

/** Returns the size of all segments and leaves. Safe without a lock. */
export function segmentBytes(shard: Shard, ref: number): number {
  return shard.i32[headerOf(shard, ref) + UNITS] * 8;
}

/** Invalidates the counts of `expired_counts.ts` after segment `number` gained or lost a TTL. */
export function advanceVersion(shard: Shard, header: number, number: number): void {
  shard.i32[leafBase(shard, header, number >>> LEAF_SHIFT) + LEAF_VERSION]++;
}

/** Updates the totals for a field whose expiry time changes. 0 stands for no TTL, or no field. */
export function countExpiry({ i32 }: Shard, header: number, oldMs: number, newMs: number): void {
  if (oldMs !== 0) i32[header + EXPIRING]--;
  if (newMs === 0) return;
  if (i32[header + EXPIRING] === 0 || newMs > readTime(i32, header + LATEST)) {
    writeTime(i32, header + LATEST, newMs);
  }
  i32[header + EXPIRING]++;
}

/**
 * Returns whether the directory refers to `part`. `at` is the part's current location, which
 * differs from `part` while it is being moved.
 */
export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  const header = headerOf(shard, ref), number = partNumber(shard, at);
  const segments = shard.i32[header + SEGMENTS];
  if (number < 0) {
    return (-1 - number) * LEAF_REFS < segments &&
      shard.i32[header + LEAVES_AT - 1 - number] === part;
  }
  if (number >= segments) return false;
  for (let each = firstPart(shard, header, number); each !== 0; each = nextPart(shard, each)) {
    if (each === part) return true;
  }
  return false;
}

/** Updates the reference to a part that has moved from `from` to `to`. */
export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  const header = headerOf(shard, ref), number = partNumber(shard, to);
  if (number >= 0) return replaceReference(shard, header, number, from, to);
  const leaf = -1 - number;
  shard.i32[header + LEAVES_AT + leaf] = to;
  if (leaf < lastLeaf(shard, ref)) setNextPart(shard, shard.i32[header + LEAVES_AT + leaf + 1], to);
}

/** Replaces the reference to `old` in a segment's chain with `created`. */
function replaceReference(
  shard: Shard,
  header: number,
  number: number,
  old: number,
  created: number,
): void {
  const word = segmentWord(shard, header, number);
  if (referenceAt(shard, word) === old) {
    setReference(shard, word, created);
    return;
  }
  let part = referenceAt(shard, word);
  while (nextPart(shard, part) !== old) part = nextPart(shard, part);
  setNextPart(shard, part, created);
}
