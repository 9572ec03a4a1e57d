// Each worker's calls, failures and times by command number, in shared memory.
//
// One cache line of counters per command is followed by one histogram per command. The histograms
// of unused commands never become resident.
import { bucketOf, BUCKETS, Latency } from "./histogram.ts";
import { RecentCounts } from "./recent_counts.ts";

/** The most commands that can be counted, including subcommands. */
export const COMMANDS_MAX = 1024;

const CALLS = 0;
const FAILED = 1;
const REJECTED = 2;
const SUM_NS = 3;
const TIMED_CALLS = 4;
const CELLS_PER_COMMAND = 8;
const HISTOGRAMS_AT = COMMANDS_MAX * CELLS_PER_COMMAND;
const CELLS_PER_WORKER = HISTOGRAMS_AT + COMMANDS_MAX * BUCKETS;

export function createCommandMemory(workerCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(workerCount * CELLS_PER_WORKER * 8);
}

/** One worker's counters. Command numbers must be below COMMANDS_MAX. */
export class WorkerCommandMetrics {
  readonly #cells: Float64Array;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    this.#cells = new Float64Array(memory, workerIndex * CELLS_PER_WORKER * 8, CELLS_PER_WORKER);
  }

  count(command: number, calls: number): void {
    this.#cells[command * CELLS_PER_COMMAND + CALLS] += calls;
  }

  /** Records `calls` timed calls that took `ns` each. Each of them represents `weight` calls. */
  observe(command: number, ns: number, calls: number, weight: number): void {
    const cells = this.#cells, at = command * CELLS_PER_COMMAND, weightedCalls = calls * weight;
    cells[at + SUM_NS] += ns * weightedCalls;
    cells[at + TIMED_CALLS] += weightedCalls;
    cells[HISTOGRAMS_AT + command * BUCKETS + bucketOf(ns)] += weightedCalls;
  }

  /** Marks a counted call as failed. */
  fail(command: number): void {
    this.#cells[command * CELLS_PER_COMMAND + FAILED]++;
  }

  /** Turns a counted call into a rejected one. */
  reject(command: number): void {
    this.#cells[command * CELLS_PER_COMMAND + REJECTED]++;
    this.#cells[command * CELLS_PER_COMMAND + CALLS]--;
  }

  reset(): void {
    const cells = this.#cells;
    for (let command = 0; command < COMMANDS_MAX; command++) {
      const at = command * CELLS_PER_COMMAND, histogram = HISTOGRAMS_AT + command * BUCKETS;
      // Clear only the commands that were used, so that untouched pages do not become resident.
      if (cells[at + TIMED_CALLS] > 0) cells.fill(0, histogram, histogram + BUCKETS);
      if (cells[at + CALLS] > 0 || cells[at + REJECTED] > 0) {
        cells.fill(0, at, at + CELLS_PER_COMMAND);
      }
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
    const at = command * CELLS_PER_COMMAND;
    const calls = this.#sum(at + CALLS), rejected = this.#sum(at + REJECTED);
    if (calls <= 0 && rejected === 0) return null;
    // Ignore times without calls. They come from calls that were timed and then rejected.
    const timed = calls <= 0 ? 0 : this.#sum(at + TIMED_CALLS);
    const meanNs = timed === 0 ? 0 : this.#sum(at + SUM_NS) / timed;
    return { calls: Math.max(0, calls), failed: this.#sum(at + FAILED), rejected, meanNs };
  }

  /** Returns a reader of the new calls of the first `commandCount` commands. */
  recentCalls(commandCount: number): RecentCounts {
    const tables = Array.from({ length: this.workerCount }, (_, i) => {
      const at = i * CELLS_PER_WORKER + CALLS;
      return this.#cells.subarray(at, at + commandCount * CELLS_PER_COMMAND);
    });
    return new RecentCounts(tables, CELLS_PER_COMMAND);
  }

  /** Returns a command's histogram, extrapolated from the calls that were timed. */
  latency(command: number): Latency {
    const counts = new Float64Array(BUCKETS), at = HISTOGRAMS_AT + command * BUCKETS;
    const timed = this.#sum(command * CELLS_PER_COMMAND + TIMED_CALLS);
    if (timed > 0) {
      for (let bucket = 0; bucket < BUCKETS; bucket++) counts[bucket] = this.#sum(at + bucket);
    }
    return new Latency(counts, this.#sum(command * CELLS_PER_COMMAND + SUM_NS), timed);
  }

  #sum(cell: number): number {
    let total = 0;
    for (let i = 0; i < this.workerCount; i++) total += this.#cells[i * CELLS_PER_WORKER + cell];
    return total;
  }
}
