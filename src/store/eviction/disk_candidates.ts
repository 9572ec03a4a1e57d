// Which strings may move to the disk cache (the candidates), the order in which they do, and which
// keys the evictor takes while the disk cache is on.
//
// A cursor, the hand, cycles through the indexes of all shards. Keys are in hash order, so each
// stretch of buckets is a random sample. The stalest quarter of its candidates is moved. If all
// keys are candidates, sampling thus reads four record headers per key that moves, and
// proportionally more otherwise. In return, writes do not have to maintain a list of candidates.

import { bucketNumber, clockOf, slotOfHash } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import { type KeyVisitor, visitKeys } from "../buckets/key_visits.ts";
import { isBacked, isOnDisk, typeOf, valueBytesOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { lockRead, unlockRead } from "../shard_lock.ts";
import { stringLength } from "../string/string_copy.ts";
import {
  type DiskEvictionCause,
  type DiskState,
  NO_CANDIDATES,
  ONLY_CANDIDATES,
} from "../shared_state/disk_state.ts";
import { staleness } from "./access.ts";
import { type ExemptionTest, isProtected } from "./evictable_keys.ts";
import { moveToDisk } from "../entries.ts";
import { positionOf, referenceOf } from "../string/disk_reference.ts";
import { lockKeyRead } from "../placed_keys.ts";

/**
 * A sample ends at SAMPLE_CANDIDATES_MAX candidates, or at SAMPLE_CANDIDATES_MIN once SAMPLE_KEYS
 * keys have been examined.
 */
const SAMPLE_CANDIDATES_MAX = 2048, SAMPLE_CANDIDATES_MIN = 64, SAMPLE_KEYS = 65_536;
const OTHERS_SAMPLED_MAX = 256;
const DUE_FRACTION = 1 / 4;
/** Buckets sampled per lock acquisition: about 300 keys, or 20 µs. */
const CHAINS_PER_LOCK = 64;
/**
 * While candidates and free memory make up at least this fraction of `maxmemory`, only candidates
 * are evicted.
 */
const CANDIDATES_FRACTION_MIN = 1 / 4;

/**
 * Keys on disk are not evicted for other keys while they take less than this fraction of memory,
 * because each frees little and loses much. The smaller one applies if the other keys are in demand.
 */
const DISK_KEYS_FRACTION = 1 / 8, DISK_KEYS_FRACTION_MIN = 1 / 32;
/** Evicted keys are in demand if this fraction of a sample has been stored again. */
const RETURNED_FRACTION_MIN = 1 / 8;

export interface DiskCandidate {
  readonly shard: Shard;
  readonly hash: number;
  /** The key's access clock when it was sampled. */
  readonly clock: number;
  /** The uncompressed length of the value when it was sampled. */
  readonly lengthBytes: number;
  readonly staleness: number;
}

export interface CandidateSample {
  /** The candidates that should move to disk, the stalest last. */
  readonly due: DiskCandidate[];
  /**
   * Whether keys that cannot move to disk take most of the memory. A candidate is then due only if
   * it is at least as stale as the median of those keys.
   */
  readonly isCrowded: boolean;
}

/** Whether the record is a string in memory of a size that the disk cache takes. */
export function isCandidate(disk: DiskState, shard: Shard, ref: number): boolean {
  return !isOnDisk(shard, ref) && obstacleOf(disk, shard, ref) === null;
}

/** Returns why the disk cache does not take a value, or null if it does. */
function obstacleOf(disk: DiskState, shard: Shard, ref: number): DiskEvictionCause | null {
  if (typeOf(shard, ref) !== L.TYPE_STRING) return "not_string";
  const bytes = stringLength(shard, ref);
  return bytes < disk.valueBytesMin ? "too_small" : bytes > disk.valueBytesMax ? "too_large" : null;
}

/** Returns a record with this hash that passes `test`, or 0. Sets `shard.slot`. Requires the lock. */
export function findByHash(
  shard: Shard,
  hash: number,
  test: (ref: number, slot: number) => boolean,
): number {
  let found = 0;
  visitKeys(shard, bucketNumber(shard, hash >>> shard.addressShift), (ref, each, slot) => {
    if (found !== 0 || each !== hash || !test(ref, slot)) return;
    found = ref;
    shard.slot = slot;
  });
  return found;
}

/**
 * Frees the memory of the value at `slot` if it is backed by a copy that will last. Returns whether
 * it did. Nothing needs to be written or logged. Requires the write lock.
 */
export function releaseBacked(disk: DiskState, shard: Shard, slot: number): boolean {
  const ref = shard.buckets[slot + L.BUCKET_REFS];
  if (!isBacked(shard, ref) || positionOf(shard, ref) < disk.planned) return false;
  shard.slot = slot;
  if (moveToDisk(shard, ref, referenceOf(shard, ref)) === 0) return false;
  disk.count("demotions");
  return true;
}

/**
 * Returns the candidate's record, and sets `shard.slot`. Returns 0 if the key was accessed or
 * changed since it was sampled. Requires the lock.
 */
export function findCandidate(disk: DiskState, candidate: DiskCandidate): number {
  const { shard, hash, clock, lengthBytes } = candidate;
  return findByHash(
    shard,
    hash,
    (ref, slot) =>
      shard.clocks[clockOf(slot)] === clock && isCandidate(disk, shard, ref) &&
      stringLength(shard, ref) === lengthBytes,
  );
}

/**
 * Returns a test for the keys that the evictor should skip: those that `covers` exempts, and those
 * that `disk.victims` currently excludes. Keys on disk compete with other keys that cannot move.
 */
export function exemptionWithDisk(disk: DiskState, covers: ExemptionTest): ExemptionTest {
  return (shard, ref) => {
    const { victims } = disk;
    const isPassed = isCandidate(disk, shard, ref)
      ? victims === NO_CANDIDATES
      : victims === ONLY_CANDIDATES || isOnDisk(shard, ref) && !hasManyKeysOnDisk(disk, shard);
    return isPassed || covers(shard, ref);
  };
}

function hasManyKeysOnDisk(disk: DiskState, { words }: Shard): boolean {
  const fraction = disk.doVictimsReturn ? DISK_KEYS_FRACTION_MIN : DISK_KEYS_FRACTION;
  return words[L.DISK_KEY_UNITS] > words[L.PAGES_USED] * L.PAGE_UNITS * fraction;
}

/** Returns the cause under which the disk cache counts this key's eviction. */
export function evictionCause(disk: DiskState, shard: Shard, ref: number): DiskEvictionCause {
  if (isOnDisk(shard, ref)) return "memory_full";
  const obstacle = obstacleOf(disk, shard, ref);
  if (obstacle !== null) return obstacle;
  const { status } = disk;
  if (status === "full") return "disk_full";
  return status === "ok" ? "disk_behind" : status === "failed" ? "disk_failed" : "write_limit";
}

export class CandidateSampler {
  #shardNumber = 0;
  #bucket = 0;
  /** The number of evictions when `disk.victimSample` was last emptied. */
  #evictedAtReset = 0;
  /** The index entries that the current sample has passed. */
  #seenCount = 0;

  constructor(readonly shards: readonly Shard[], readonly disk: DiskState) {}

  /**
   * Samples the next stretch of buckets, visiting none twice. Staleness is measured against
   * `stamp`, which must be later than any access.
   */
  sample(stamp: number): CandidateSample {
    const { shards, disk } = this, candidates: DiskCandidate[] = [], others: number[] = [];
    const sum = (word: number) => shards.reduce((total, { words }) => total + words[word], 0);
    let candidateBytes = 0, shard = shards[0];
    this.#seenCount = 0;
    const visit: KeyVisitor = (ref, hash, slot) => {
      const clock = shard.clocks[clockOf(slot)];
      const isOther = !isCandidate(disk, shard, ref);
      if (isOther && (others.length === OTHERS_SAMPLED_MAX || isOnDisk(shard, ref))) return;
      if (isProtected(shard, ref)) return;
      if (isOther) return void others.push(staleness(clock, stamp));
      const lengthBytes = stringLength(shard, ref);
      candidates.push({ shard, hash, clock, lengthBytes, staleness: staleness(clock, stamp) });
      candidateBytes += valueBytesOf(shard, ref);
    };
    for (let left = sum(L.BUCKETS); left > 0;) {
      const wanted = this.#seenCount < SAMPLE_KEYS ? SAMPLE_CANDIDATES_MAX : SAMPLE_CANDIDATES_MIN;
      if (candidates.length >= wanted) break;
      shard = shards[this.#shardNumber];
      left -= this.#visitChains(shard, Math.min(left, CHAINS_PER_LOCK), visit);
    }

    const { limitBytes, usedBytes } = shards[0].account;
    const estimatedBytes = candidateBytes * sum(L.ENTRIES) / Math.max(1, this.#seenCount);
    const isCrowded = others.length > 0 &&
      estimatedBytes + Math.max(0, limitBytes - usedBytes) < limitBytes * CANDIDATES_FRACTION_MIN;
    const stalenessMin = isCrowded ? others.sort((a, b) => a - b)[others.length >>> 1] : 0;
    const due = candidates.sort((a, b) => a.staleness - b.staleness)
      .slice(-Math.ceil(candidates.length * DUE_FRACTION))
      .filter((each) => each.staleness >= stalenessMin);
    if (isCrowded) this.#checkVictims(sum(L.ENTRIES) - sum(L.DISK_VALUES));
    return { due, isCrowded };
  }

  /** Looks up the sampled victims. A sample lasts until half of the keys in memory are evicted. */
  #checkVictims(keysInMemory: number): void {
    const { shards, disk } = this, victims = disk.victimSample.filter((hash) => hash !== 0);
    const returned = victims.filter((hash) => {
      const shard = lockKeyRead(shards, hash);
      const slot = slotOfHash(shard, hash);
      unlockRead(shard.words);
      return slot !== 0;
    });
    const doReturn = returned.length > victims.length * RETURNED_FRACTION_MIN;
    const evicted = disk.counter("too_small") + disk.counter("not_string");
    // CONFIG RESETSTAT lowers the count.
    const isOver = Math.abs(evicted - this.#evictedAtReset) > keysInMemory / 2;
    if (doReturn || isOver) disk.doVictimsReturn = doReturn;
    if (!isOver) return;
    this.#evictedAtReset = evicted;
    disk.victimSample.fill(0);
  }

  /** Advances the hand by up to `count` buckets under one lock. Returns how many, at least 1. */
  #visitChains(shard: Shard, count: number, visit: KeyVisitor): number {
    lockRead(shard.words);
    const from = this.#bucket, buckets = shard.words[L.BUCKETS];
    const end = Math.min(buckets, from + count);
    for (let bucket = from; bucket < end; bucket++) {
      this.#seenCount += visitKeys(shard, bucket, visit);
    }
    unlockRead(shard.words);
    this.#bucket = end < buckets ? end : 0;
    if (end === buckets) this.#shardNumber = (this.#shardNumber + 1) % this.shards.length;
    return Math.max(1, end - from);
  }
}
