// Background eviction, in time slices between a worker's commands. Each shard belongs to one
// worker.
import { EVICTION_POLL_MS, TICK_MS } from "../limits.ts";
import type { Task } from "../process/ticker.ts";
import type { Shard } from "../store/store.ts";

/** The interval between checks for eviction while no command runs and memory use is constant. */
export const EVICTION_QUIET_MS = 1000;
const EVICTION_TURN_MS = 2;
/** The time slice of background eviction while there is more to evict, or no command runs. */
const EVICTION_TURN_BUSY_MS = 1;
/** The time slice of background compaction while memory is not short. */
const EVICTION_TURN_SPARE_MS = 0.1;

export interface EvictionParts {
  readonly shards: readonly Shard[];
  readonly workerIndex: number;
  readonly workerCount: number;
  /** Evicts a few keys from the shard if memory is short. Returns whether there is more to do. */
  readonly evict: (shard: Shard) => boolean;
  /** A number that changes whenever any worker runs a command or memory use changes. */
  readonly activity: () => number;
  /** Whether the ticker sleeps, and so calls the task only once a second. */
  readonly isAsleep: () => boolean;
  /** Receives the duration of each slice. */
  readonly onTurn: (tookMs: number) => void;
}

/** Returns the periodic task that runs the slices. */
export function evictionTask(parts: EvictionParts): Task {
  const { shards, workerIndex, workerCount } = parts, count = shards.length;
  // The shard at which the next slice starts, and the number of shards left in this pass.
  let shardNumber = workerIndex, left = 0;
  let activity = NaN, skippedMs = 0;
  return () => {
    if (parts.isAsleep()) skippedMs = EVICTION_QUIET_MS;
    else if (left === 0) {
      const before = activity;
      activity = parts.activity();
      if (activity === before && (skippedMs += TICK_MS) < EVICTION_QUIET_MS) return TICK_MS;
      if (activity !== before) skippedMs = 0;
    }
    const beganMs = performance.now();
    let isMore = false, tookMs = 0;
    if (left === 0) left = Math.ceil((count - workerIndex) / workerCount);
    // Short slices keep clients from waiting. On a quiet server they would only add wake-ups.
    const isQuiet = skippedMs > 0;
    const spareMs = isQuiet ? EVICTION_TURN_BUSY_MS : EVICTION_TURN_SPARE_MS;
    for (; left > 0 && tookMs < (isMore ? EVICTION_TURN_BUSY_MS : spareMs); left--) {
      if (shardNumber >= count) shardNumber = workerIndex;
      if (parts.evict(shards[shardNumber]!)) isMore = true;
      else shardNumber += workerCount;
      tookMs = performance.now() - beganMs;
    }
    parts.onTurn(tookMs);
    if (isMore) activity = NaN;
    if (isMore || left > 0) return EVICTION_TURN_MS;
    skippedMs = 0;
    return isQuiet ? TICK_MS : EVICTION_POLL_MS;
  };
}
