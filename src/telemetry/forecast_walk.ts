// Counts the keys that expire soon, by a full scan or from a sample.
import { FORECAST_ENTRIES_PER_PART, FORECAST_PARTS } from "../limits.ts";
import type { Shard, Store } from "../store/store.ts";
import { ForecastCounts, HORIZONS_S } from "./expiry_forecast.ts";
import { runPaced, type Work } from "../runtime/pacing.ts";
import { sleep } from "../runtime/sleep.ts";

/** The expiry forecast's keys per lock acquisition (about 30 µs), and its time slice. */
const FORECAST_ENTRIES_PER_HOLD = 128;
const FORECAST_TURN_MS = 1;

/**
 * The number of short horizons. They are sampled separately, because they have so few keys that all
 * can be found.
 */
const NEAR_HORIZON_COUNT = 2;

/** Counts all keys that expire within the last horizon, in time slices. */
export async function countForecast(store: Store, nowMs: number): Promise<ForecastCounts> {
  const pause = () => sleep(0);
  return (await runPaced(countAll(store, nowMs), { sliceMs: FORECAST_TURN_MS, pause }))!;
}

function* countAll(store: Store, nowMs: number): Work<ForecastCounts> {
  const counts = new ForecastCounts(), untilMs = nowMs + HORIZONS_S.at(-1)! * 1000;
  for (const shard of store.shards) {
    // Read the bucket count again after each step, because the shard may have grown.
    for (let bucket = 0, end = 1; bucket < end; end = store.bucketCount(shard)) {
      bucket = store.scanExpiring(
        shard,
        bucket,
        store.bucketCount(shard),
        untilMs,
        FORECAST_ENTRIES_PER_HOLD,
        (of, ref, expiresAtMs) => counts.add(expiresAtMs - nowMs, store.bytesOf(of, ref)),
      );
      yield null;
    }
  }
  return counts;
}

/**
 * Estimates how many keys and bytes expire within each horizon. The result is exact if there are
 * few keys. Yields every few tens of microseconds.
 *
 * Buckets that linear hashing has split hold half as many keys as the others. Each shard's buckets
 * are therefore divided into parts, and each part is sampled from the relative position `startPart`
 * (0 to 1) on.
 */
export function* forecastInSteps(
  store: Store,
  nowMs: number,
  startPart: number,
): Generator<void, ForecastCounts> {
  const counts = new ForecastCounts();
  const kinds = [[0, NEAR_HORIZON_COUNT], [NEAR_HORIZON_COUNT, HORIZONS_S.length]] as const;
  for (const shard of store.shards) {
    if (!store.isDue(shard, nowMs + HORIZONS_S.at(-1)! * 1000)) continue;
    const buckets = store.bucketCount(shard);
    for (let part = 0; part < FORECAST_PARTS; part++) {
      const from = Math.floor(buckets * part / FORECAST_PARTS);
      const end = Math.floor(buckets * (part + 1) / FORECAST_PARTS);
      for (const [first, last] of kinds) {
        if (!store.isDue(shard, nowMs + HORIZONS_S[last - 1] * 1000)) continue;
        samplePart(store, shard, from, end, nowMs, startPart, first, last, counts);
        yield;
      }
    }
  }
  return counts;
}

/** Adds the estimate for the buckets `[from, end)` and the horizons `[first, last)`. */
function samplePart(
  store: Store,
  shard: Shard,
  from: number,
  end: number,
  nowMs: number,
  startPart: number,
  first: number,
  last: number,
  counts: ForecastCounts,
): void {
  const seen = new ForecastCounts(), untilMs = nowMs + HORIZONS_S[last - 1] * 1000;
  const start = from + Math.floor((end - from) * startPart);
  const visit = (of: Shard, ref: number, expiresAtMs: number) =>
    seen.add(expiresAtMs - nowMs, store.bytesOf(of, ref), first, last);
  const most = FORECAST_ENTRIES_PER_PART;
  // Wrap around to the part's start if the rest of the part has too few keys.
  let at = store.scanExpiring(shard, start, end, untilMs, most, visit), covered = at - start;
  if (at === end && start > from) {
    at = store.scanExpiring(shard, from, start, untilMs, most, visit);
    covered += at - from;
  }
  for (let i = first; i < last; i++) {
    counts.keys[i] += seen.keys[i] * (end - from) / covered;
    counts.bytes[i] += seen.bytes[i] * (end - from) / covered;
  }
}
