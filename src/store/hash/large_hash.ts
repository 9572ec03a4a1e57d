// Segment management for large hashes: finding space for a field, splitting and merging.
//
// The caller holds the shard's write lock. The record is either linked or still being built.
import { grown } from "../../bytes/grown_array.ts";
import { storedNameHash } from "../memory/outside_name.ts";
import type { Shard } from "../shard.ts";
import { ChainBuilder } from "./chain_builder.ts";
import { compactSegment } from "./segment_compaction.ts";
import * as D from "./directory.ts";
import { dropSegmentBound, lowerBounds } from "./expiry_tree.ts";
import {
  allocateDataPart,
  nextPart,
  PART_WORDS_MAX,
  partWords,
  payloadBank,
  payloadBase,
  setPartNumber,
} from "../memory/part.ts";
import * as S from "./segment.ts";

/**
 * A hash splits a segment when its segments average more fields or words than these. It merges two
 * when they average less than a third of both.
 */
const FIELDS_PER_SEGMENT = 32;
const WORDS_PER_SEGMENT = 1024;
/** A split that lacks memory is put off until then, because growing segments often free a page. */
export const OVERCROWDED_FACTOR = 2;
const MERGE_DIVISOR = 3;
/**
 * The most segments that one change splits or merges. The largest inline values cause three splits.
 */
export const RESIZE_STEPS_MAX = 4;
/**
 * The most parts in one segment. A segment reaches this only if it cannot be split for lack of
 * memory, and then rejects new fields. Lock-free readers follow twice as many parts.
 */
const CHAIN_PARTS_MAX = 512;

const location = new S.FieldLocation();
const keptChain = new ChainBuilder();
const movedChain = new ChainBuilder();
/** Indexed by a bit of the hash, because a branch on it would be mispredicted half the time. */
const splitChains = [keptChain, movedChain];

/** Returns the initial number of segments for a hash of this size. */
export function segmentsFor(fields: number, words: number): number {
  const segments = Math.max(fields / FIELDS_PER_SEGMENT, words / WORDS_PER_SEGMENT);
  return Math.min(D.SEGMENTS_MAX, Math.max(1, Math.ceil(segments)));
}

/** Whether the segments are on average more than `factor` times as full as they should be. */
export function isCrowded(shard: Shard, header: number, factor: number = 1): boolean {
  const i32 = shard.i32, segments = i32[header + D.SEGMENTS];
  const room = segments * factor;
  return segments < D.SEGMENTS_MAX && (i32[header + D.FIELDS] > room * FIELDS_PER_SEGMENT ||
    i32[header + D.WORDS] >>> 0 > room * WORDS_PER_SEGMENT);
}

function isSparse(shard: Shard, header: number): boolean {
  const i32 = shard.i32, segments = i32[header + D.SEGMENTS] * (1 / MERGE_DIVISOR);
  return i32[header + D.SEGMENTS] > 1 && i32[header + D.FIELDS] < segments * FIELDS_PER_SEGMENT &&
    i32[header + D.WORDS] >>> 0 < segments * WORDS_PER_SEGMENT;
}

/**
 * Returns a part of segment `number` with `words` free for an entry and its slot, and, if
 * `expires`, with header words for its earliest expiry time. Compacts, grows or adds a part if
 * necessary; a segment's first part gets at least `firstWords`. Returns 0 if out of memory.
 */
export function partWithSpace(
  shard: Shard,
  header: number,
  ownerHash: number,
  number: number,
  words: number,
  expires: boolean,
  firstWords = 0,
): number {
  const first = D.firstPart(shard, header, number);
  let parts = 0;
  for (let part = first; part !== 0; part = nextPart(shard, part), parts++) {
    const { i32 } = payloadBank(shard, part);
    const base = payloadBase(shard, part), capacity = partWords(shard, part);
    const need = words + S.extraHeaderWords(i32, base, expires);
    const free = S.freeWords(i32, base, capacity);
    if (free < need) {
      if (free + S.deadWords(i32, base) < need) continue;
      compactSegment(i32, base, capacity, base, capacity, -1);
    }
    if (expires) S.addExpiryWords(i32, base);
    return part;
  }
  if (first !== 0) {
    const larger = growPart(shard, header, ownerHash, number, first, words, -1, expires);
    if (larger !== 0) return larger;
    if (parts >= CHAIN_PARTS_MAX) return 0;
  }
  return prependPart(
    shard,
    header,
    ownerHash,
    number,
    words,
    expires,
    first === 0 ? firstWords : 0,
  );
}

/**
 * Prepends a new part to a segment. The part has space for at least `words` of entries, and is
 * enlarged to a total of `wanted` words if possible. Returns 0 if out of memory.
 */
export function prependPart(
  shard: Shard,
  header: number,
  ownerHash: number,
  number: number,
  words: number,
  expires: boolean,
  wanted = 0,
): number {
  const wordsMin = words + S.HEADER_WORDS + S.EXPIRY_WORDS;
  const wantedWords = Math.min(PART_WORDS_MAX, Math.max(wordsMin, wanted));
  const created = allocateDataPart(shard, ownerHash, number, wantedWords, wordsMin);
  if (created === 0) return 0;
  const { i32 } = payloadBank(shard, created), base = payloadBase(shard, created);
  S.clearSegment(i32, base);
  if (expires) S.addExpiryWords(i32, base);
  D.addPart(shard, header, number, created);
  return created;
}

/**
 * Replaces `part` with a larger one that has `words` free, dropping the entry of slot `omitSlot`
 * (−1 for none). Returns 0 if that would exceed the largest part, or if out of memory.
 */
export function growPart(
  shard: Shard,
  header: number,
  ownerHash: number,
  number: number,
  part: number,
  words: number,
  omitSlot: number,
  expires: boolean,
): number {
  const { i32 } = payloadBank(shard, part);
  const base = payloadBase(shard, part), capacity = partWords(shard, part);
  let droppedWords = 0;
  if (omitSlot >= 0) {
    S.readEntry(i32, base, capacity, omitSlot, location);
    droppedWords = location.entryWords;
  }
  const used = S.usedWords(i32, base);
  const wordsMin = used - droppedWords + words + S.extraHeaderWords(i32, base, expires);
  if (wordsMin > PART_WORDS_MAX) return 0;
  // A quarter is added for later writes, but no more than the other entries need to grow alike.
  const spareWords = Math.min(used >>> 2, (wordsMin - used) * S.countOf(i32, base));
  const wanted = Math.min(PART_WORDS_MAX, Math.max(wordsMin, used + spareWords));
  const created = allocateDataPart(shard, ownerHash, number, wanted, wordsMin);
  if (created === 0) return 0;
  const into = payloadBank(shard, created).i32, to = payloadBase(shard, created);
  compactSegment(i32, base, capacity, to, partWords(shard, created), omitSlot, into);
  if (expires) S.addExpiryWords(into, to);
  D.replacePart(shard, header, number, part, created);
  return created;
}

/**
 * Splits one segment. The directory must have space for another leaf, if one is needed. Returns
 * false and changes nothing if out of memory.
 */
export function split(
  shard: Shard,
  header: number,
  ownerHash: number,
  k0: number,
  k1: number,
): boolean {
  const added = shard.i32[header + D.SEGMENTS];
  const from = added - (1 << (31 - Math.clz32(added)));
  const first = D.firstPart(shard, header, from);
  partitionFields(shard, first, added, k0, k1);
  keptChain.begin(from, keptWords);
  movedChain.begin(added, movedWords);
  let isComplete = true, at = 0;
  for (let part = first; part !== 0 && isComplete; part = nextPart(shard, part)) {
    const bank = payloadBank(shard, part), { i32 } = bank;
    const base = payloadBase(shard, part), capacity = partWords(shard, part);
    const count = S.countOf(i32, base);
    for (let index = 0; index < count && isComplete; index++) {
      S.readEntry(i32, base, capacity, index, location);
      const chain = splitChains[isMoving[at++]];
      isComplete = chain.add(bank, ownerHash, S.slotBits(i32, base, index), location);
    }
  }
  if (isComplete && D.needsLeaf(added)) isComplete = D.addLeaf(shard, header, ownerHash, added);
  if (!isComplete) {
    keptChain.discard(shard);
    movedChain.discard(shard);
    return false;
  }
  D.dropChain(shard, header, from);
  shard.i32[header + D.SEGMENTS] = added + 1;
  D.linkChain(shard, header, from, keptChain.head);
  D.linkChain(shard, header, added, movedChain.head);
  lowerBounds(shard, header, added, movedChain.earliestMs);
  D.advanceVersion(shard, header, from);
  D.advanceVersion(shard, header, added);
  return true;
}

// Which fields a split moves, and the size of each half. They are computed first, so that each half
// can be allocated as one part.
let isMoving = new Uint8Array(256);
let keptWords = 0;
let movedWords = 0;

function partitionFields(shard: Shard, first: number, added: number, k0: number, k1: number): void {
  const level = 31 - Math.clz32(added);
  let at = 0;
  keptWords = movedWords = 0;
  for (let part = first; part !== 0; part = nextPart(shard, part)) {
    const { i32 } = payloadBank(shard, part);
    const base = payloadBase(shard, part), capacity = partWords(shard, part);
    const count = S.countOf(i32, base);
    if (at + count > isMoving.length) isMoving = grown(isMoving, (at + count) * 2);
    for (let index = 0; index < count; index++) {
      S.readEntry(i32, base, capacity, index, location);
      const hash = storedNameHash(i32, location.nameWord, location.nameBytes, k0, k1);
      const bit = isMoving[at++] = hash >>> level & 1;
      movedWords += (location.entryWords + 1) & (0 - bit);
      keptWords += (location.entryWords + 1) & (bit - 1);
    }
  }
}

/** Merges sparse segments, with effort in proportion to the number of fields just `removed`. */
export function mergeWhileSparse(
  shard: Shard,
  header: number,
  ownerHash: number,
  removed: number,
): void {
  for (let left = removed * RESIZE_STEPS_MAX; left > 0 && isSparse(shard, header); left--) {
    merge(shard, header, ownerHash);
  }
}

/** Merges the last segment into the one that it was split from. */
function merge(shard: Shard, header: number, ownerHash: number): void {
  const i32 = shard.i32, removed = i32[header + D.SEGMENTS] - 1;
  const into = removed - (1 << (31 - Math.clz32(removed)));
  let last = 0;
  const head = D.firstPart(shard, header, removed);
  for (let part = head; part !== 0; part = nextPart(shard, part)) {
    setPartNumber(shard, part, into);
    last = part;
    const earliestMs = S.earliestOf(payloadBank(shard, part).i32, payloadBase(shard, part));
    lowerBounds(shard, header, into, earliestMs);
  }
  dropSegmentBound(shard, header, removed);
  D.advanceVersion(shard, header, removed);
  D.advanceVersion(shard, header, into);
  D.moveChain(shard, header, removed, into, last);
  if (D.needsLeaf(removed)) D.dropLeaf(shard, header, removed);
  i32[header + D.SEGMENTS] = removed;
  coalesceParts(shard, header, ownerHash, into);
}

/** Combines a segment's parts into one, if they fit and memory is available. */
function coalesceParts(shard: Shard, header: number, ownerHash: number, number: number): void {
  const first = D.firstPart(shard, header, number);
  if (first === 0 || nextPart(shard, first) === 0) return;
  const words = chainWords(shard, first);
  if (words > PART_WORDS_MAX - S.HEADER_WORDS - 2) return;
  keptChain.begin(number, words);
  for (let part = first; part !== 0; part = nextPart(shard, part)) {
    const bank = payloadBank(shard, part), { i32 } = bank;
    const base = payloadBase(shard, part), capacity = partWords(shard, part);
    const count = S.countOf(i32, base);
    for (let index = 0; index < count; index++) {
      S.readEntry(i32, base, capacity, index, location);
      if (!keptChain.add(bank, ownerHash, S.slotBits(i32, base, index), location)) {
        return keptChain.discard(shard);
      }
    }
  }
  D.dropChain(shard, header, number);
  D.linkChain(shard, header, number, keptChain.head);
}

/** Returns the size of a chain's live entries and slots. */
function chainWords(shard: Shard, first: number): number {
  let words = 0;
  for (let part = first; part !== 0; part = nextPart(shard, part)) {
    const { i32 } = payloadBank(shard, part), base = payloadBase(shard, part);
    words += S.countOf(i32, base) + S.liveWords(i32, base);
  }
  return words;
}
