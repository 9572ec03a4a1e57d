// Chooses the values in the oldest region of the disk cache's ring that are carried forward.
//
// While the file has room, all live values are. Otherwise the most often read ones are, within a
// budget that bounds the drive's wear. CacheLib calls this reinsertion. Values that a rule protects
// from eviction are always carried.

import {
  type DiskReference,
  diskReferences,
  findByHash,
  isProtected,
  record,
  type Shard,
  type Store,
} from "../store/store.ts";
import { CHAINS_PER_LOCK } from "./reference_eviction.ts";
import { itemBytes } from "./ring_file.ts";

/** The file has room while live values take at most this fraction of it. */
const LIVE_FRACTION_MAX = 0.75;
/** The same bound, including free space to write one large value and to carry another. */
const NEEDED_FRACTION_MAX = 0.85;
/** The fraction of a full file that is carried forward in the long run. */
const CARRIED_FRACTION = 0.3;
/** The most budget that is saved, and the most that is borrowed, as a fraction of the values. */
const BUDGET_FRACTION_MAX = 1 / 4;
/** A plan holds one value per this much of `maxmemory`, and so takes about 2 % of that. */
const MEMORY_BYTES_PER_VALUE = 8192, VALUES_MIN = 16_384;

/**
 * Live space is measured at this many evenly spaced points, so that a value counts once however many
 * keys share it. A prime keeps the points out of step with the values.
 */
const POINT_COUNT = 65_521;

export interface PlannedValue {
  readonly shard: Shard;
  readonly hash: number;
  readonly keyBytes: number;
  readonly reads: number;
  readonly isProtected: boolean;
  readonly reference: DiskReference;
}

/** Returns the value's record, or 0 if its key has changed. Sets `shard.slot`. Requires the lock. */
export function findPlanned({ shard, hash, keyBytes, reference }: PlannedValue): number {
  return findByHash(
    shard,
    hash,
    (ref) =>
      record.isOnDisk(shard, ref) && record.keyBytesOf(shard, ref) === keyBytes &&
      diskReferences.isSameReference(diskReferences.referenceOf(shard, ref), reference),
  );
}

export interface CarryPlan {
  /** The values to carry, the oldest last. */
  readonly values: PlannedValue[];
  /** The position up to which all other values are left behind. */
  readonly end: number;
}

export class CarryPlanner {
  /** The size of the largest value on disk. */
  largestBytes = 0;
  /** The end of the last plan that found the file full. */
  fullUntil = 0;
  /** The keys whose values the last plan found protected, and the space of those values. */
  protectedCount = 0;
  protectedBytes = 0;
  #budgetBytes = Infinity;

  constructor(readonly store: Store, readonly nowMs: () => number) {}

  /**
   * Scans all keys for the values from `disk.carried` up to at most `end`, and yields between locks.
   * With `mustEvict`, the file counts as full.
   */
  *plan(end: number, mustEvict: boolean): Generator<void, CarryPlan> {
    const { store } = this, { disk } = store, start = disk.carried, nowMs = this.nowMs();
    const countMax = Math.max(VALUES_MIN, store.account.limitBytes / MEMORY_BYTES_PER_VALUE);
    const points = new Uint8Array(POINT_COUNT), pointBytes = disk.capacityBytes / POINT_COUNT;
    const pointAt = (position: number): number => Math.ceil((position - start) / pointBytes);
    const protectedPoints = new Uint8Array(POINT_COUNT);
    let protectedCount = 0;
    let values: PlannedValue[] = [], largestBytes = 0;
    const visit = (shard: Shard, ref: number): void => {
      if (!record.hasDiskReference(shard, ref) || record.isExpired(shard, ref, nowMs)) return;
      const reference = diskReferences.referenceOf(shard, ref),
        bytes = itemBytes(reference.lengthBytes);
      if (reference.position < start) return;
      largestBytes = Math.max(largestBytes, bytes);
      if (record.isBacked(shard, ref)) return;
      const [from, to] = [pointAt(reference.position), pointAt(reference.position + bytes)];
      const isKept = isProtected(shard, ref);
      points.fill(1, from, to);
      if (isKept) {
        protectedCount++;
        protectedPoints.fill(1, from, to);
      }
      if (reference.position >= end) return;
      const hash = store.hashOfRecord(shard, ref), keyBytes = record.keyBytesOf(shard, ref);
      const reads = diskReferences.readsOf(shard, ref);
      values.push({ shard, hash, keyBytes, reads, isProtected: isKept, reference });
    };
    disk.planned = end;
    for (const shard of store.shards) {
      let cursor = 0;
      do {
        cursor = store.scanShard(shard, cursor, CHAINS_PER_LOCK, visit);
        if (values.length > countMax && end > start + 1) {
          end = Math.ceil((start + end) / 2);
          values = values.filter(({ reference }) => reference.position < end);
        }
        yield;
      } while (cursor !== 0);
    }
    this.largestBytes = largestBytes;
    const bytesOf = (marks: Uint8Array): number => marks.reduce((a, b) => a + b, 0) * pointBytes;
    const liveBytes = bytesOf(points);
    this.protectedCount = protectedCount;
    this.protectedBytes = bytesOf(protectedPoints);
    const hasRoom = this.hasRoom(liveBytes);
    if (!hasRoom) this.fullUntil = end;
    if (mustEvict || !hasRoom) {
      values = this.#mostRead(values, end - start, liveBytes * BUDGET_FRACTION_MAX);
    }
    return { values: values.sort((a, b) => b.reference.position - a.reference.position), end };
  }

  hasRoom(liveBytes: number): boolean {
    const { capacityBytes } = this.store.disk;
    return liveBytes <= capacityBytes * LIVE_FRACTION_MAX &&
      liveBytes + 2 * this.largestBytes <= capacityBytes * NEEDED_FRACTION_MAX;
  }

  /** Returns the values that the budget allows. Those that were read repeatedly may borrow. */
  #mostRead(values: PlannedValue[], regionBytes: number, budgetBytesMax: number): PlannedValue[] {
    const otherBytes = values.filter(({ isProtected }) => isProtected)
      .reduce((bytes, { reference }) => bytes - itemBytes(reference.lengthBytes), regionBytes);
    this.#budgetBytes = Math.min(
      budgetBytesMax,
      this.#budgetBytes + Math.max(0, otherBytes) * CARRIED_FRACTION,
    );
    return values.sort((a, b) => b.reads - a.reads).filter(({ reads, isProtected, reference }) => {
      if (isProtected) return true;
      if (reads === 0 || this.#budgetBytes <= (reads > 1 ? -budgetBytesMax : 0)) return false;
      this.#budgetBytes -= itemBytes(reference.lengthBytes);
      return true;
    });
  }
}
