// The expiry index, which finds the buckets with expired keys without scanning the others.
//
// It is a tree of lower bounds. A bucket's leaf is no later than the earliest expiry time in its
// chain, and each inner node is no later than its 64 children. 0 means that nothing expires. A
// search descends into the nodes whose bound has passed.
//
// A timing wheel or a list ordered by time would hold a reference per key, which must be updated
// when the key is overwritten, moved or deleted. That costs two more cache misses per write with a
// TTL and at least 8 bytes per key, or else an unlimited number of stale references. A bound, in
// contrast, may be too early. A later expiry time, PERSIST, a deletion or a moved record leaves the
// bound unchanged, and checking that costs one load. An earlier time lowers the bound, and rarely
// its ancestors.
//
// The sweep raises a bound that is too early, and visits a bucket at most once for each time its
// bound was lowered. It deletes all of the bucket's expired keys in that visit. The index takes 8
// bytes per bucket, or 1.8 per key, and nothing in a shard that has never had a TTL.
//
// The caller holds the shard's write lock unless stated otherwise.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

const FAN_OUT_BITS = L.BOUND_FAN_OUT_BITS;
const FAN_OUT = L.BOUND_FAN_OUT;
const BUCKETS_PER_TOP_NODE = FAN_OUT ** 3;

/** Lowers a bucket's bound to `expiresAtMs` (Unix ms, not 0), unless it is already that early. */
export function lowerBound(shard: Shard, bucket: number, expiresAtMs: number): void {
  const bounds = shard.bounds, words = shard.words;
  if (!lowerNode(bounds, bucket, expiresAtMs)) return;
  if (bucket >= words[L.BOUNDS_USED]) words[L.BOUNDS_USED] = bucket + 1;
  if (!lowerNode(bounds, shard.boundsFirst + (bucket >>> FAN_OUT_BITS), expiresAtMs)) return;
  if (!lowerNode(bounds, shard.boundsSecond + (bucket >>> (2 * FAN_OUT_BITS)), expiresAtMs)) return;
  lowerNode(bounds, shard.boundsThird + (bucket >>> (3 * FAN_OUT_BITS)), expiresAtMs);
}

function lowerNode(bounds: Float64Array, node: number, expiresAtMs: number): boolean {
  const bound = bounds[node];
  if (bound !== 0 && bound <= expiresAtMs) return false;
  bounds[node] = expiresAtMs;
  return true;
}

/**
 * Returns the next bucket whose bound has passed, or −1, and clears that bound. Before it unlocks,
 * the caller must pass the expiry times of all keys that remain in the bucket to `lowerBound()`.
 */
export function takeDueBucket(shard: Shard, nowMs: number): number {
  const bounds = shard.bounds, { boundsFirst, boundsSecond, boundsThird } = shard;
  const topCount = topLevelNodes(shard);
  // Each unsuccessful iteration raises a bound that was too early, so the loop terminates.
  for (;;) {
    const third = firstDue(bounds, boundsThird, topCount, nowMs);
    if (third < 0) return -1;
    const second = findDueChild(bounds, boundsThird + third, boundsSecond, third, nowMs);
    if (second < 0) continue;
    const first = findDueChild(bounds, boundsSecond + second, boundsFirst, second, nowMs);
    if (first < 0) continue;
    const bucket = findDueChild(bounds, boundsFirst + first, 0, first, nowMs);
    if (bucket < 0) continue;
    bounds[bucket] = 0;
    return bucket;
  }
}

/**
 * Returns the index within its level of a child whose bound has passed. If there is none, raises
 * the parent's bound and returns −1.
 */
function findDueChild(
  bounds: Float64Array,
  node: number,
  levelBelow: number,
  number: number,
  nowMs: number,
): number {
  const from = levelBelow + number * FAN_OUT;
  const found = firstDue(bounds, from, FAN_OUT, nowMs);
  if (found >= 0) return number * FAN_OUT + found;
  bounds[node] = earliestBound(bounds, from, FAN_OUT);
  return -1;
}

function firstDue(bounds: Float64Array, from: number, count: number, nowMs: number): number {
  for (let i = 0; i < count; i++) {
    const bound = bounds[from + i];
    if (bound <= nowMs && bound !== 0) return i;
  }
  return -1;
}

function earliestBound(bounds: Float64Array, from: number, count: number): number {
  let least = 0;
  for (let i = 0; i < count; i++) {
    const bound = bounds[from + i];
    if (bound !== 0 && (least === 0 || bound < least)) least = bound;
  }
  return least;
}

/** Returns a lower bound of the shard's expiry times in Unix ms, or 0 for none. Needs no lock. */
export function earliestExpiryMs(shard: Shard): number {
  return earliestBound(shard.bounds, shard.boundsThird, topLevelNodes(shard));
}

/** Returns whether the shard may have expired keys or fields. If it returns false, there are none. */
export function isDue(shard: Shard, nowMs: number): boolean {
  const earliestMs = earliestExpiryMs(shard);
  return earliestMs !== 0 && earliestMs <= nowMs;
}

/**
 * Returns the first bucket in `[from, end)` that may have a key expiring by `untilMs`, or `end`.
 * The read lock is sufficient.
 */
export function nextBucketUntil(
  shard: Shard,
  from: number,
  end: number,
  untilMs: number,
): number {
  const { bounds, boundsFirst } = shard;
  const used = Math.min(shard.words[L.BOUNDS_USED], shard.words[L.BUCKETS], end);
  for (let bucket = from; bucket < used;) {
    const parentBound = bounds[boundsFirst + (bucket >>> FAN_OUT_BITS)];
    if (parentBound === 0 || parentBound > untilMs) {
      bucket = (bucket | (FAN_OUT - 1)) + 1;
      continue;
    }
    if (bounds[bucket] !== 0 && bounds[bucket] <= untilMs) return bucket;
    bucket++;
  }
  return end;
}

/**
 * Estimates the fraction of buckets that may hold an expired key, by sampling about 64 runs of 64
 * buckets. Needs no lock.
 */
export function dueFraction(shard: Shard, nowMs: number): number {
  const { bounds, boundsFirst } = shard, groups = nodesAbove(shard.words[L.BOUNDS_USED], 1);
  if (groups === 0) return 0;
  const step = Math.max(1, Math.floor(groups / FAN_OUT));
  let due = 0, seen = 0;
  for (let group = 0; group < groups; group += step) {
    seen += FAN_OUT;
    const bound = bounds[boundsFirst + group];
    if (bound === 0 || bound > nowMs) continue;
    for (let i = group * FAN_OUT; i < (group + 1) * FAN_OUT; i++) {
      if (bounds[i] !== 0 && bounds[i] <= nowMs) due++;
    }
  }
  return due / Math.max(1, Math.min(seen, shard.words[L.BUCKETS]));
}

/** Copies a bound after a split, since keys of bucket `from` may now be in `added`. */
export function splitBound(shard: Shard, from: number, added: number): void {
  if (from >= shard.words[L.BOUNDS_USED]) return;
  const bound = shard.bounds[from];
  if (bound !== 0) lowerBound(shard, added, bound);
}

/** Moves a bound after a merge, since the keys of bucket `removed` are now in `into`. */
export function mergeBound(shard: Shard, removed: number, into: number): void {
  if (removed >= shard.words[L.BOUNDS_USED]) return;
  const bound = shard.bounds[removed];
  if (bound === 0) return;
  shard.bounds[removed] = 0;
  lowerBound(shard, into, bound);
}

/** Clears the expiry index of an emptied shard. */
export function clearBounds(shard: Shard): void {
  const { bounds, boundsFirst, boundsSecond, boundsThird } = shard;
  const used = shard.words[L.BOUNDS_USED];
  if (used === 0) return;
  bounds.fill(0, 0, used);
  bounds.fill(0, boundsFirst, boundsFirst + nodesAbove(used, 1));
  bounds.fill(0, boundsSecond, boundsSecond + nodesAbove(used, 2));
  bounds.fill(0, boundsThird, boundsThird + nodesAbove(used, 3));
  shard.words[L.BOUNDS_USED] = 0;
}

function nodesAbove(nodes: number, levels: number): number {
  return Math.ceil(nodes / FAN_OUT ** levels);
}

/** Returns the number of nodes in the top level, at most 32. */
function topLevelNodes(shard: Shard): number {
  return (shard.words[L.BOUNDS_USED] + BUCKETS_PER_TOP_NODE - 1) >>> (3 * FAN_OUT_BITS);
}
