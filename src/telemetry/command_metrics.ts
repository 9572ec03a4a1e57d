// Each worker's calls, failures and times by command number, in shared memory.
//
// One cache line of counters per command is followed by one histogram per command. The histograms
// of unused commands never become resident.
import { bucketOf, BUCKETS, Latency } from "./histogram.ts";

/** The most commands that can be counted, including subcommands. */
export const COMMANDS_MAX = 1024;

const CALLS = 0;
const FAILED = 1;
const REJECTED = 2;
const SUM_NS = 3;
const TIMED = 4;
const SCALARS = 8;
const HISTOGRAMS = COMMANDS_MAX * SCALARS;
const CELLS = HISTOGRAMS + COMMANDS_MAX * BUCKETS;

export function createCommandMemory(workerCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(workerCount * CELLS * 8);
}

/** One worker's counters. Command numbers must be below COMMANDS_MAX. */
export class WorkerCommandMetrics {
  readonly #cells: Float64Array;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    this.#cells = new Float64Array(memory, workerIndex * CELLS * 8, CELLS);
  }

  count(command: number, calls: number): void {
    this.#cells[command * SCALARS + CALLS] += calls;
  }

  /** Records `calls` timed calls that took `ns` each. Each of them represents `weight` calls. */
  observe(command: number, ns: number, calls: number, weight: number): void {
    const cells = this.#cells, at = command * SCALARS, weightedCalls = calls * weight;
    cells[at + SUM_NS] += ns * weightedCalls;
    cells[at + TIMED] += weightedCalls;
    cells[HISTOGRAMS + command * BUCKETS + bucketOf(ns)] += weightedCalls;
  }

  /** Marks a counted call as failed. */
  fail(command: number): void {
    this.#cells[command * SCALARS + FAILED]++;
  }

  /** Turns a counted call into a rejected one. */
  reject(command: number): void {
    this.#cells[command * SCALARS + REJECTED]++;
    this.#cells[command * SCALARS + CALLS]--;
  }

  reset(): void {
    const cells = this.#cells;
    for (let command = 0; command < COMMANDS_MAX; command++) {
      const at = command * SCALARS, histogram = HISTOGRAMS + command * BUCKETS;
      // Clear only the commands that were used, so that untouched pages do not become resident.
      if (cells[at + TIMED] > 0) cells.fill(0, histogram, histogram + BUCKETS);
      if (cells[at + CALLS] > 0 || cells[at + REJECTED] > 0) cells.fill(0, at, at + SCALARS);
    }
  }
}

export interface CommandTotals {
  /** Calls that ran, and how many of them ended in an error. */
  readonly calls: number;
  readonly failed: number;
  /** Calls that were not allowed to run. */
  readonly rejected: number;
  /** The mean duration of the calls that were timed. */
  readonly meanNs: number;
}

/** The counters of all workers, summed on each read. */
export class CommandMetrics {
  readonly #cells: Float64Array;

  constructor(memory: SharedArrayBuffer, readonly workerCount: number) {
    this.#cells = new Float64Array(memory);
  }

  /** Returns null for a command that was never called. */
  totals(command: number): CommandTotals | null {
    const at = command * SCALARS;
    const calls = this.#sum(at + CALLS), rejected = this.#sum(at + REJECTED);
    if (calls <= 0 && rejected === 0) return null;
    // Ignore times without calls. They come from calls that were timed and then rejected.
    const timed = calls <= 0 ? 0 : this.#sum(at + TIMED);
    const meanNs = timed === 0 ? 0 : this.#sum(at + SUM_NS) / timed;
    return { calls: Math.max(0, calls), failed: this.#sum(at + FAILED), rejected, meanNs };
  }

  calls(command: number): number {
    return this.#sum(command * SCALARS + CALLS);
  }

  /** Returns a command's histogram, extrapolated from the calls that were timed. */
  latency(command: number): Latency {
    const counts = new Float64Array(BUCKETS), at = HISTOGRAMS + command * BUCKETS;
    const timed = this.#sum(command * SCALARS + TIMED);
    if (timed > 0) {
      for (let bucket = 0; bucket < BUCKETS; bucket++) counts[bucket] = this.#sum(at + bucket);
    }
    return new Latency(counts, this.#sum(command * SCALARS + SUM_NS), timed);
  }

  #sum(cell: number): number {
    let total = 0;
    for (let i = 0; i < this.workerCount; i++) total += this.#cells[i * CELLS + cell];
    return total;
  }
}
