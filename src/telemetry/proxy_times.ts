// The model proxy's histograms: of its upstreams' times to first byte, and of its requests by outcome.
//
// Each worker has one of each, followed by its sum in ms. They count in µs instead of ns, which
// extends their range from 68 s to hours.
import { bucketOf, BUCKETS, DURATION_EDGES_S, Latency } from "./histogram.ts";
import { OUTCOMES } from "./proxy_requests.ts";
import { RecentCounts } from "./recent_counts.ts";

/** A request whose client has left before the headers has no other outcome. */
export const TIMED_OUTCOMES = [...OUTCOMES, "abandoned"] as const;
const KINDS = [...TIMED_OUTCOMES, "firstByte"] as const;
export type TimeKind = typeof KINDS[number];
const CELLS = BUCKETS + 1;
const WORKER_CELLS = KINDS.length * CELLS;

/** The edges that Prometheus gets, from 1 ms to 36 minutes. */
const EDGES_S: readonly number[] = DURATION_EDGES_S.map((edge) => Math.round(edge * 1e9) / 1e6);

export function createTimesMemory(workerCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(workerCount * WORKER_CELLS * 8);
}

/** The histograms that one worker writes. */
export class WorkerTimes {
  readonly #cells: Float64Array;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    this.#cells = new Float64Array(memory, workerIndex * WORKER_CELLS * 8, WORKER_CELLS);
  }

  observe(kind: TimeKind, durationMs: number): void {
    const at = KINDS.indexOf(kind) * CELLS;
    this.#cells[at + bucketOf(durationMs * 1000)]++;
    this.#cells[at + BUCKETS] += durationMs;
  }

  reset(): void {
    this.#cells.fill(0);
  }
}

/** The sum of all workers' histograms of one kind, as a `Distribution`. */
export class ProxyTimes {
  readonly edgesS: readonly number[] = EDGES_S;
  readonly count: number;
  readonly sumS: number;
  readonly #latency: Latency;

  constructor(memory: SharedArrayBuffer, kind: TimeKind) {
    const sums = new Float64Array(CELLS);
    for (const cells of tablesOf(memory, kind, CELLS)) {
      for (let i = 0; i < CELLS; i++) sums[i] += cells[i];
    }
    const counts = sums.subarray(0, BUCKETS);
    this.count = counts.reduce((sum, count) => sum + count, 0);
    this.sumS = sums[BUCKETS] / 1000;
    this.#latency = new Latency(counts, 0, this.count);
  }

  get counts(): number[] {
    return this.#latency.cumulativeCounts();
  }

  percentileMs(part: number): number {
    // `Latency` takes the values for ns, so its µs are ms here.
    return this.#latency.percentileUs(part);
  }
}

/** The times of the last few seconds. */
export class RecentTimes {
  readonly #growth: RecentCounts;
  readonly #seconds: ReturnType<RecentCounts["take"]>[] = [];
  readonly #counts = new Float64Array(BUCKETS);
  #count = 0;

  constructor(memory: SharedArrayBuffer, kinds: readonly TimeKind[], readonly windowS: number) {
    this.#growth = new RecentCounts(kinds.flatMap((kind) => tablesOf(memory, kind, BUCKETS)));
  }

  /** Moves on by a second. Returns the median and the 99th percentile in ms, or zeros. */
  advance(isIdle: boolean): number[] {
    const added = isIdle ? [] : this.#growth.take();
    this.#seconds.push(added);
    const removed = this.#seconds.length > this.windowS ? this.#seconds.shift()! : [];
    for (const [bucket, count] of added) this.#add(bucket, count);
    for (const [bucket, count] of removed) this.#add(bucket, -count);
    const latency = new Latency(this.#counts, 0, this.#count);
    return [latency.percentileUs(0.5), latency.percentileUs(0.99)];
  }

  #add(bucket: number, count: number): void {
    this.#counts[bucket] += count;
    this.#count += count;
  }
}

function tablesOf(memory: SharedArrayBuffer, kind: TimeKind, length: number): Float64Array[] {
  return Array.from(
    { length: memory.byteLength / 8 / WORKER_CELLS },
    (_, i) =>
      new Float64Array(memory, (i * WORKER_CELLS + KINDS.indexOf(kind) * CELLS) * 8, length),
  );
}
