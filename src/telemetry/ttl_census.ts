// The mean expiry time and the number of hashes with field TTLs of each database, estimated from a
// sample.
import { DATABASE_COUNT, FORECAST_ENTRIES_PER_PART, FORECAST_PARTS } from "../limits.ts";
import type { Store } from "../store/store.ts";

const SMALL_SHARD_BUCKETS = 16;

export function createTtlMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * DATABASE_COUNT * 8);
}

/**
 * The estimates, by the store's database numbers. One thread writes them, and any thread reads
 * them.
 */
export class TtlCensus {
  readonly #meanExpiryMs: Float64Array;
  readonly #hashes: Float64Array;

  constructor(memory: SharedArrayBuffer) {
    this.#meanExpiryMs = new Float64Array(memory, 0, DATABASE_COUNT);
    this.#hashes = new Float64Array(memory, DATABASE_COUNT * 8);
  }

  meanTtlMs(database: number, nowMs: number): number {
    return Math.max(0, Math.round(this.#meanExpiryMs[database] - nowMs));
  }

  hashesWithFieldTtls(database: number): number {
    return Math.round(this.#hashes[database]);
  }

  /**
   * Updates the estimates from a sample. Each shard's buckets are divided into equal ranges, and
   * each range is sampled from the relative position `start` (0 to 1) on. The result is exact if
   * few keys have TTLs.
   */
  *update(store: Store, nowMs: number, start: number): Generator<void> {
    const [keys, sumMs, hashes] = [0, 1, 2].map(() => new Float64Array(DATABASE_COUNT));
    for (const shard of store.shards) {
      if (store.earliestExpiryMs(shard) === 0) continue;
      // A small shard is read in one step.
      const parts = store.bucketCount(shard) <= SMALL_SHARD_BUCKETS ? 1 : FORECAST_PARTS;
      const entriesMax = FORECAST_ENTRIES_PER_PART * FORECAST_PARTS / parts;
      for (let part = 0; part < parts; part++) {
        const buckets = store.bucketCount(shard) / parts;
        const from = Math.floor(buckets * part), end = Math.floor(buckets * (part + 1));
        const seen: [database: number, expiresAtMs: number, hasFieldTtls: boolean][] = [];
        const scan = (first: number, last: number) =>
          store.scanTtls(shard, first, last, entriesMax, (...key) => {
            seen.push(key);
          }) - first;
        const middle = from + Math.floor((end - from) * start);
        let covered = scan(middle, end);
        if (middle + covered === end) covered += scan(from, middle);
        const weight = (end - from) / covered;
        for (const [database, expiresAtMs, hasFieldTtls] of seen) {
          if (hasFieldTtls) hashes[database] += weight;
          if (expiresAtMs <= nowMs) continue;
          keys[database] += weight;
          sumMs[database] += weight * expiresAtMs;
        }
        yield;
      }
    }
    this.#hashes.set(hashes);
    keys.forEach((count, database) => {
      if (count > 0) this.#meanExpiryMs[database] = sumMs[database] / count;
      // Keep the old mean while the database has keys with TTLs, because a database with few of
      // them may be missing from one sample.
      else if (store.entryCounts(database).expiring === 0) this.#meanExpiryMs[database] = 0;
    });
  }
}
