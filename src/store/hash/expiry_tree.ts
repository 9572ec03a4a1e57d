// The expiry tree of a large hash, which finds the segments that may have expired fields.
//
// Each group of 16 segments has a lower bound of its fields' expiry times, or 0 for none. Deleting
// a field or extending its TTL leaves the bound too early, until `field_expiry.ts` corrects it.
//
// The directory's leaves form a binomial tree: clearing the lowest set bit of a leaf's number gives
// its parent. A subtree is thus a range of leaves, and the last leaf has no children. Each leaf has
// five bounds: those of its four groups, and the earliest of all groups in its subtree. The
// directory repeats the root's bound for lock-free readers. Everything here requires the lock.
//
// A bound has 48 bits, stored in the four unused top bits of twelve segment references. The tree
// therefore takes no memory, and updating it cannot fail when memory is full.
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { writeTime } from "./segment.ts";

const GROUP_SHIFT = 4;
export const GROUP_SEGMENTS = 1 << GROUP_SHIFT;
const LEAF_GROUP_SHIFT = D.LEAF_SHIFT - GROUP_SHIFT;
export const LEAF_GROUPS = 1 << LEAF_GROUP_SHIFT;
const DIGIT_BITS = 32 - D.REF_BITS;
/** A bound is handled in two halves, so that each is a small integer. */
const HALF_WORDS = 6;
const HALF_RANGE = 2 ** (HALF_WORDS * DIGIT_BITS);
const BOUND_WORDS = 2 * HALF_WORDS;
const BOUND_MS_MAX = HALF_RANGE * HALF_RANGE - 1;
const SUBTREE_AT = LEAF_GROUPS * BOUND_WORDS;

/** Returns whether a bound or an expiry time, where 0 means none, has passed. */
export function hasPassed(atMs: number, nowMs: number): boolean {
  return atMs !== 0 && atMs <= nowMs;
}

/** Returns the earlier of two bounds, where 0 means none. */
export function earlierBound(aMs: number, bMs: number): number {
  return aMs === 0 || bMs !== 0 && bMs < aMs ? bMs : aMs;
}

/** Lowers the bounds that cover segment `number` to `atMs`. Does nothing if `atMs` is 0. */
export function lowerBounds(shard: Shard, header: number, number: number, atMs: number): void {
  if (atMs === 0) return;
  const { i32 } = shard;
  if (!lowerAt(i32, groupWord(shard, header, number >>> GROUP_SHIFT), atMs)) return;
  let leaf = number >>> D.LEAF_SHIFT;
  while (lowerAt(i32, subtreeWord(shard, header, leaf), atMs)) {
    if (leaf === 0) return publishRoot(shard, header);
    leaf &= leaf - 1;
  }
}

/** Replaces a group's bound, and recomputes the bounds above it. */
export function setGroupBound(shard: Shard, header: number, group: number, atMs: number): void {
  const { i32 } = shard;
  if (!replaceAt(i32, groupWord(shard, header, group), atMs)) return;
  let leaf = group >>> LEAF_GROUP_SHIFT;
  while (replaceAt(i32, subtreeWord(shard, header, leaf), earliestBelow(shard, header, leaf))) {
    if (leaf === 0) return publishRoot(shard, header);
    leaf &= leaf - 1;
  }
}

/** Clears the last group's bound if `number`, which is about to be removed, is its only segment. */
export function dropSegmentBound(shard: Shard, header: number, number: number): void {
  if (number % GROUP_SEGMENTS === 0) setGroupBound(shard, header, number >>> GROUP_SHIFT, 0);
}

/** Returns the last group whose bound has passed, or −1. */
export function lastDueGroup(shard: Shard, header: number, nowMs: number): number {
  return dueGroupBefore(shard, header, D.leafCount(shard, header) * LEAF_GROUPS, nowMs);
}

/** Returns the last group before `end` whose bound has passed, or −1. */
export function dueGroupBefore(shard: Shard, header: number, end: number, nowMs: number): number {
  return searchSubtree(shard, header, 0, end, nowMs);
}

function searchSubtree(
  shard: Shard,
  header: number,
  leaf: number,
  end: number,
  nowMs: number,
): number {
  const { i32 } = shard;
  const first = leaf * LEAF_GROUPS;
  if (first >= end || !hasPassed(readAt(i32, subtreeWord(shard, header, leaf)), nowMs)) return -1;
  for (let step = lastChildStep(shard, header, leaf); step > 0; step >>>= 1) {
    const group = searchSubtree(shard, header, leaf + step, end, nowMs);
    if (group >= 0) return group;
  }
  for (let group = Math.min(end, first + LEAF_GROUPS) - 1; group >= first; group--) {
    if (hasPassed(readAt(i32, groupWord(shard, header, group)), nowMs)) return group;
  }
  return -1;
}

/** Returns the earliest bound of a leaf's groups and children. */
function earliestBelow(shard: Shard, header: number, leaf: number): number {
  const { i32 } = shard;
  const base = D.leafBase(shard, header, leaf);
  let earliestMs = 0;
  for (let word = base; word < base + SUBTREE_AT; word += BOUND_WORDS) {
    earliestMs = earlierBound(earliestMs, readAt(i32, word));
  }
  for (let step = lastChildStep(shard, header, leaf); step > 0; step >>>= 1) {
    earliestMs = earlierBound(earliestMs, readAt(i32, subtreeWord(shard, header, leaf + step)));
  }
  return earliestMs;
}

/** Returns the distance to a leaf's last child, or 0. Each lower power of two leads to another. */
function lastChildStep(shard: Shard, header: number, leaf: number): number {
  const following = D.leafCount(shard, header) - 1 - leaf;
  const descendants = leaf === 0 ? following : Math.min(following, (leaf & -leaf) - 1);
  return descendants === 0 ? 0 : 1 << (31 - Math.clz32(descendants));
}

function publishRoot(shard: Shard, header: number): void {
  writeTime(shard.i32, header + D.EARLIEST, readAt(shard.i32, subtreeWord(shard, header, 0)));
}

function groupWord(shard: Shard, header: number, group: number): number {
  return D.leafBase(shard, header, group >>> LEAF_GROUP_SHIFT) + group % LEAF_GROUPS * BOUND_WORDS;
}

function subtreeWord(shard: Shard, header: number, leaf: number): number {
  return D.leafBase(shard, header, leaf) + SUBTREE_AT;
}

/** Lowers the bound at `word`. Returns false if it was early enough. */
function lowerAt(i32: Int32Array, word: number, atMs: number): boolean {
  if (hasPassed(readAt(i32, word), atMs)) return false;
  writeAt(i32, word, atMs);
  return true;
}

/** Replaces the bound at `word`. Returns false if it already had that value. */
function replaceAt(i32: Int32Array, word: number, atMs: number): boolean {
  if (readAt(i32, word) === atMs) return false;
  writeAt(i32, word, atMs);
  return true;
}

function readAt(i32: Int32Array, word: number): number {
  let low = 0;
  let high = 0;
  for (let at = word + HALF_WORDS - 1; at >= word; at--) {
    low = low << DIGIT_BITS | i32[at] >>> D.REF_BITS;
    high = high << DIGIT_BITS | i32[at + HALF_WORDS] >>> D.REF_BITS;
  }
  return high * HALF_RANGE + low;
}

function writeAt(i32: Int32Array, word: number, atMs: number): void {
  const boundMs = Math.min(atMs, BOUND_MS_MAX);
  let high = Math.floor(boundMs / HALF_RANGE);
  let low = boundMs - high * HALF_RANGE;
  for (let at = word; at < word + HALF_WORDS; at++) {
    i32[at] = i32[at] & D.REF_MASK | low << D.REF_BITS;
    i32[at + HALF_WORDS] = i32[at + HALF_WORDS] & D.REF_MASK | high << D.REF_BITS;
    low >>>= DIGIT_BITS;
    high >>>= DIGIT_BITS;
  }
}
