// Prepares the disk cache's ring for a smaller file: evicts the values that do not fit, and carries
// the oldest ones forward until all are within one lap of the smaller ring.
//
// Both are logged as usual, so a crash leaves a valid ring of the old size.

import { diskReferences, isProtected, record, type Shard, type Store } from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import type { BatchWriter } from "./batch_writer.ts";
import { type CarryPlan, CarryPlanner } from "./carry_plan.ts";
import { DISK_VALUE_FRACTION_MAX } from "../limits.ts";
import { CHAINS_PER_LOCK, isBelow, type RecordTest } from "./reference_eviction.ts";
import { itemBytes } from "./ring_file.ts";
import { ValueCarrier } from "./value_carrier.ts";

/** The part of the smaller ring that stays free, so that values can be carried forward later. */
const FREE_FRACTION = 1 / 32;
/** Live space is measured at evenly spaced points, as in `carry_plan.ts`. */
const POINT_COUNT = 4_194_301;
/** Above every count of reads. */
const PROTECTED_RANK = 16;

export interface CompactionParts {
  /** A view of the store whose `disk` describes the old ring. */
  readonly store: Store;
  readonly writer: BatchWriter;
  readonly effects: EffectLog;
  /** Evicts the keys on disk that pass the test. */
  evict(isDue: RecordTest): void;
  nowMs(): number;
}

/** Carries every value below `limit`, however full the ring is. */
class KeepingPlanner extends CarryPlanner {
  readonly limit: number = this.store.disk.head;

  override plan(end: number): Generator<void, CarryPlan> {
    return super.plan(Math.min(end, this.limit), false);
  }

  override hasRoom(): boolean {
    return true;
  }
}

/**
 * Leaves all values within `capacityBytes` of the ring's head. Throws on a disk error, and
 * before any change if the protected values do not fit.
 */
export function compactRing(
  { store, writer, effects, evict, nowMs }: CompactionParts,
  capacityBytes: number,
): void {
  const { disk } = store, freeBytes = capacityBytes * FREE_FRACTION;
  const valueBytesMax = capacityBytes * DISK_VALUE_FRACTION_MAX;
  assertProtectedFit(store, capacityBytes - freeBytes, valueBytesMax);
  evict((shard, ref) => diskReferences.referenceOf(shard, ref).lengthBytes > valueBytesMax);
  const { keptBytes, isDropped } = chooseValues(store, capacityBytes - freeBytes);
  evict(isDropped);

  disk.carried = oldestPosition(store);
  const planner = new KeepingPlanner(store, nowMs);
  const carrier = new ValueCarrier(store, writer, effects, nowMs, planner);
  const spanBytesMax = (): number =>
    Math.max(keptBytes + freeBytes / 2, capacityBytes - freeBytes - planner.largestBytes);
  while (disk.carried < planner.limit && disk.head - disk.carried > spanBytesMax()) {
    disk.swept.fill(disk.carried);
    if (!carrier.step()) throw new Error("a value under evict=no needs a higher --maxmemory");
  }
  evict(isBelow(Math.max(disk.carried, disk.head - capacityBytes)));
}

function assertProtectedFit(store: Store, bytesMax: number, valueBytesMax: number): void {
  let bytes = 0;
  let largestBytes = 0;
  visitValues(store, (shard, ref) => {
    if (!isProtected(shard, ref)) return;
    const { lengthBytes } = diskReferences.referenceOf(shard, ref);
    bytes += itemBytes(lengthBytes);
    largestBytes = Math.max(largestBytes, lengthBytes);
  });
  // Sectors and the points of `chooseValues()` need some space too.
  if (bytes <= bytesMax * (1 - FREE_FRACTION) && largestBytes <= valueBytesMax) return;
  throw new Error("the values under evict=no need the former --disk-cache");
}

/** Returns the position of the oldest value that the ring has not overwritten, or its head. */
export function oldestPosition(store: Store): number {
  const { head, capacityBytes } = store.disk;
  let oldest = head;
  visitValues(store, (shard, ref) => {
    oldest = Math.min(oldest, diskReferences.positionOf(shard, ref));
  });
  return Math.max(oldest, head - capacityBytes);
}

/** Chooses about `bytesMax` of values: the protected ones, the most often read, the newest. */
function chooseValues(
  store: Store,
  bytesMax: number,
): { keptBytes: number; isDropped: RecordTest } {
  const start = oldestPosition(store), pointBytes = (store.disk.head - start) / POINT_COUNT;
  const pointAt = (position: number): number => Math.ceil((position - start) / pointBytes);
  const rankOf = (shard: Shard, ref: number): number =>
    isProtected(shard, ref) ? PROTECTED_RANK : diskReferences.readsOf(shard, ref) + 1;
  const ranks = new Uint8Array(POINT_COUNT);
  let topRank = 0, keptBytes = 0;
  visitValues(store, (shard, ref) => {
    const { position, lengthBytes } = diskReferences.referenceOf(shard, ref),
      rank = rankOf(shard, ref);
    if (position < start || ranks[pointAt(position)] > rank) return;
    ranks.fill(rank, pointAt(position), pointAt(position + itemBytes(lengthBytes)));
    topRank = Math.max(topRank, rank);
  });
  for (let rank = topRank; rank > 0; rank--) {
    for (let point = POINT_COUNT - 1; point >= 0; point--) {
      if (ranks[point] !== rank || (keptBytes += pointBytes) <= bytesMax) continue;
      const isOlder = isBelow(start + (point + 1) * pointBytes);
      const isDropped: RecordTest = (shard, ref) =>
        rankOf(shard, ref) < rank || rankOf(shard, ref) === rank && isOlder(shard, ref);
      return { keptBytes: bytesMax, isDropped };
    }
  }
  return { keptBytes, isDropped: () => false };
}

function visitValues(store: Store, visit: (shard: Shard, ref: number) => void): void {
  const steps = store.scanInSteps(CHAINS_PER_LOCK, (shard, ref) => {
    if (record.hasDiskReference(shard, ref)) visit(shard, ref);
  });
  while (!steps.next().done);
}
