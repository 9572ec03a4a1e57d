// The times to first byte of the model proxy's upstreams, and the state of its failure warning.
//
// The memory holds the warning's two words, followed by one histogram per worker. The histograms
// count in µs instead of ns, which extends their range from 68 s to hours.
import { bucketOf, BUCKETS, DURATION_EDGES_S, Latency } from "./histogram.ts";
import { RecentCounts } from "./recent_counts.ts";

const WARNED_AT_MS = 0;
const UNREPORTED = 1;
/** A whole cache line, so that the words share none with a histogram. */
const HEADER_BYTES = 64;

/** The edges that Prometheus gets, from 1 ms to 36 minutes. */
export const FIRST_BYTE_EDGES_S: readonly number[] = DURATION_EDGES_S
  .map((edge) => Math.round(edge * 1e9) / 1e6);

export function createUpstreamMemory(workerCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_BYTES + workerCount * BUCKETS * 8);
}

/** A copy of a histogram of times to first byte. */
export class FirstByteTimes {
  readonly #latency: Latency;

  constructor(counts: Float64Array) {
    this.#latency = new Latency(counts, 0, counts.reduce((sum, count) => sum + count, 0));
  }

  static ofAllWorkers(memory: SharedArrayBuffer): FirstByteTimes {
    const cells = new Float64Array(memory, HEADER_BYTES), counts = new Float64Array(BUCKETS);
    for (let i = 0; i < cells.length; i++) counts[i % BUCKETS] += cells[i];
    return new FirstByteTimes(counts);
  }

  get count(): number {
    return this.#latency.timed;
  }

  /** Returns the number of times below each of FIRST_BYTE_EDGES_S. */
  cumulativeCounts(): number[] {
    return this.#latency.cumulativeCounts();
  }

  percentileMs(part: number): number {
    // `Latency` takes the values for ns, so its µs are ms here.
    return this.#latency.percentileUs(part);
  }
}

/** Returns a reader of the growth of that histogram, whose buckets are in µs. */
export function recentFirstByteTimes(memory: SharedArrayBuffer): RecentCounts {
  const cells = new Float64Array(memory, HEADER_BYTES);
  const ofWorker = (_: unknown, i: number): Float64Array =>
    cells.subarray(i * BUCKETS, (i + 1) * BUCKETS);
  return new RecentCounts(Array.from({ length: cells.length / BUCKETS }, ofWorker));
}

/** The part that one worker writes. */
export class WorkerUpstreamMetrics {
  readonly #words: BigInt64Array;
  readonly #histogram: Float64Array;
  /** The time of the last warning before this worker's latest failure. */
  #priorWarningAtMs = 0n;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    this.#words = new BigInt64Array(memory, 0, 2);
    this.#histogram = new Float64Array(memory, HEADER_BYTES + workerIndex * BUCKETS * 8, BUCKETS);
  }

  observe(firstByteMs: number): void {
    this.#histogram[bucketOf(firstByteMs * 1000)]++;
  }

  reset(): void {
    this.#histogram.fill(0);
  }

  addUnreportedFailure(): void {
    Atomics.add(this.#words, UNREPORTED, 1n);
    this.#priorWarningAtMs = Atomics.load(this.#words, WARNED_AT_MS);
  }

  /**
   * Claims the next warning for this worker. Returns the failures of all workers since the last
   * one, or the time left if that was less than `intervalMs` ago.
   */
  claimWarning(nowMs: number, intervalMs: number): { count: number } | { waitMs: number } {
    const words = this.#words, lastMs = Atomics.load(words, WARNED_AT_MS);
    if (Atomics.load(words, UNREPORTED) === 0n) return { count: 0 };
    // A later warning has covered this worker's failures, so it would name an outdated cause.
    if (lastMs !== this.#priorWarningAtMs) return { count: 0 };
    const waitMs = Number(lastMs) + intervalMs - nowMs;
    if (waitMs > 0) return { waitMs };
    const seenMs = Atomics.compareExchange(words, WARNED_AT_MS, lastMs, BigInt(Math.floor(nowMs)));
    if (seenMs !== lastMs) return { waitMs: intervalMs };
    return { count: Number(Atomics.exchange(words, UNREPORTED, 0n)) };
  }
}
