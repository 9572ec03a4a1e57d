// A latency histogram with log-linear buckets, after HdrHistogram (Tene).
//
// There are 32 buckets per power of two, so a bucket's middle is within 1/64 of its values. Values
// are nanoseconds, and the last bucket holds everything from 68 s up.
const BUCKETS_PER_DOUBLING = 32;
const STEP_BITS = 5;
const EXPONENT_MAX = 36;
export const BUCKETS = (EXPONENT_MAX - STEP_BITS + 1) * BUCKETS_PER_DOUBLING;
/** Edges in ms of the histogram that STATS shows: below 1, 5, 10, 50, 100, and the rest. */
export const STATS_EDGES_MS = [1, 5, 10, 50, 100] as const;

/** The edges that Prometheus gets: powers of two in ns, at which buckets end. */
const EDGE_EXPONENTS: readonly number[] = Array.from({ length: 22 }, (_, i) => 10 + i);
export const DURATION_EDGES_S: readonly number[] = EDGE_EXPONENTS.map((power) => 2 ** power / 1e9);

/** Returns the bucket of a time. Below 32 ns, each value has its own bucket. */
export function bucketOf(ns: number): number {
  if (ns < BUCKETS_PER_DOUBLING) return ns < 0 ? 0 : ns | 0;
  // Times from 2^31 ns on are handled in units of 32 ns, so that the arithmetic stays in 31-bit
  // integers.
  const isLong = ns >= 2 ** 31;
  const value = isLong ? Math.min(ns / BUCKETS_PER_DOUBLING, 2 ** 31 - 1) | 0 : ns | 0;
  const shift = 31 - Math.clz32(value) - STEP_BITS;
  const bucket = shift * BUCKETS_PER_DOUBLING + (value >>> shift) +
    (isLong ? STEP_BITS * BUCKETS_PER_DOUBLING : 0);
  return Math.min(bucket, BUCKETS - 1);
}

/** The middle of a bucket, in ns. */
export function bucketMiddleNs(bucket: number): number {
  if (bucket < BUCKETS_PER_DOUBLING) return bucket;
  const shift = Math.floor(bucket / BUCKETS_PER_DOUBLING) - 1;
  return (BUCKETS_PER_DOUBLING + (bucket % BUCKETS_PER_DOUBLING) + 0.5) * 2 ** shift;
}

/** A copy of a latency histogram, from which percentiles are computed. */
export class Latency {
  constructor(readonly counts: Float64Array, readonly sumNs: number, readonly timed: number) {}

  get averageUs(): number {
    return this.timed === 0 ? 0 : this.sumNs / this.timed / 1000;
  }

  get count(): number {
    return this.counts.reduce((sum, count) => sum + count, 0);
  }

  /** Returns the number of commands below each of DURATION_EDGES_S. */
  cumulativeCounts(): number[] {
    let count = 0, bucket = 0;
    return EDGE_EXPONENTS.map((exponent) => {
      for (const end = firstBucketFromPowerOfTwo(exponent); bucket < end; bucket++) {
        count += this.counts[bucket];
      }
      return count;
    });
  }

  /** Returns the time that this fraction of the commands did not exceed, within 2 %. */
  percentileUs(part: number): number {
    let left = this.timed * part;
    if (this.timed === 0) return 0;
    for (let bucket = 0; bucket < this.counts.length; bucket++) {
      left -= this.counts[bucket];
      if (left <= 0 && this.counts[bucket] > 0) return bucketMiddleNs(bucket) / 1000;
    }
    return bucketMiddleNs(this.counts.length - 1) / 1000;
  }

  /** Commands that took at least `fromMs` and less than `belowMs`. */
  countBetween(fromMs: number, belowMs: number): number {
    let total = 0;
    for (let bucket = 0; bucket < this.counts.length; bucket++) {
      const ms = bucketMiddleNs(bucket) / 1e6;
      if (ms >= fromMs && ms < belowMs) total += this.counts[bucket];
    }
    return total;
  }
}

/**
 * Returns the first bucket at or above 2 to the power of `exponent` ns. The exponent is at least 5.
 */
export function firstBucketFromPowerOfTwo(exponent: number): number {
  return Math.min(BUCKETS, (exponent - STEP_BITS + 1) * BUCKETS_PER_DOUBLING);
}
