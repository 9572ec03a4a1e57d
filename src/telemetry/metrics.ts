// Each worker's counters and latency histogram, in shared memory that any thread may read.
//
// A worker writes only its own cells, with plain stores. A float64 is never torn.
import { DAY_SAMPLES, ERROR_CODE_BYTES_MAX } from "../limits.ts";
import { CommandMetrics, createCommandMemory, WorkerCommandMetrics } from "./command_metrics.ts";
import { createForecastMemory, SharedForecast } from "./expiry_forecast.ts";
import { bucketOf, BUCKETS, Latency } from "./histogram.ts";
import { createHistoryMemory, History } from "./history.ts";
import { createCensusMemory } from "./namespace_census.ts";
import {
  createNamespaceMemory,
  NamespaceMetrics,
  WorkerNamespaceMetrics,
} from "./namespace_metrics.ts";
import { createLabelledMemory, LabelledCounters } from "./labelled_counters.ts";
import { VERSION_TEXT_BYTES } from "../process/shared_versions.ts";
import { createRequestMemory } from "./proxy_requests.ts";
import { createTimesMemory, WorkerTimes } from "./proxy_times.ts";
import { COUNTER_ROWS, LABELLED_ROWS, type LabelledRows } from "./table/counters.ts";
import { createTableFiguresMemory, SharedTableFigures } from "./table_figures.ts";
import { createTtlMemory, TtlCensus } from "./ttl_census.ts";
import { createUpstreamMemory, WorkerUpstreamMetrics } from "./upstream_metrics.ts";
import { RecentCounts } from "./recent_counts.ts";

export type Counter = keyof typeof COUNTER_ROWS;
export const COUNTERS = Object.keys(COUNTER_ROWS) as readonly Counter[];

/** The index of each counter's cell. */
export const COUNTER = Object.fromEntries(COUNTERS.map((name, i) => [name, i])) as Record<
  Counter,
  number
>;

/** Whether the workers' values of a counter combine to their maximum, instead of their sum. */
const IS_MAXIMUM = COUNTERS.map((name) => name.includes("Max"));
const IS_GAUGE = COUNTERS.map((name) => name.endsWith("Now"));

export type Labelled = keyof typeof LABELLED_ROWS;
type LabelledTables = {
  readonly [Name in Labelled]: LabelledCounters<
    keyof typeof LABELLED_ROWS[Name]["counters"] & string
  >;
};

/**
 * The store's counters. They are never cleared, so CONFIG RESETSTAT records their values instead.
 */
const STORE_COUNTERS = [
  "expired",
  "expiredActively",
  "expiredFields",
  "expiredFieldsActively",
  "evicted",
  "rejected",
  "admitted",
  "lazyFreed",
] as const;
type StoreCounters = Record<typeof STORE_COUNTERS[number], number>;

/** The cells for a worker's counters, rounded up to whole cache lines. */
const COUNTER_CELLS = Math.ceil(COUNTERS.length / 8) * 8;
const CELLS_PER_WORKER = COUNTER_CELLS + BUCKETS + 8;
const SUM_NS_AT = COUNTER_CELLS + BUCKETS;
const TIMED_COUNT_AT = SUM_NS_AT + 1;

/** The indexes of the process-wide words. Each worker's number of MONITOR clients follows them. */
const MONITORS = 0;
const SLOW_LOG_NUMBER = 1;
const USED_PEAK_KIB = 2;
const UNEVICTABLE_KIB = 3;
const PROCESS_WORDS = 16;

const CALL_HOMES_BYTES = 65_536;
/** Enough for about 4,000 misses, and for 64 log lines of each of three kinds. */
const PROXY_MISSES_BYTES = 2 * 2 ** 20, PROXY_LOGGED_BYTES = 3 * 64 * 4;
/** A counter for each of 1,024 model servers. Further servers share them. */
const PROXY_AWAITED_BYTES = 1024 * 4;
/** Each of the proxy's sets has far more slots than recent members, so that few are displaced. */
const PROXY_SET_BYTES = 65_536 * 4;
/** The set of stored keys gets a member for each input of a batch. */
const PROXY_STORED_BYTES = 8 * PROXY_SET_BYTES;
/** Enough for about 11,000 pairs of a client and a model that are in use at once. */
const PROXY_GATES_BYTES = 2 * 2 ** 20;
/** Enough for about 1,000 model servers. */
const VERSION_WORDS_BYTES = 3072 * 8;
const VERSION_STATE_BYTES = 16;

/**
 * A placeholder for an error text whose code has already been counted. It cannot be mistaken for an
 * error reply, which never has a line break.
 */
export const COUNTED_ERROR = "\n";

/** The shared memory of the metrics. It can be posted to another thread. */
export interface MetricsMemory {
  readonly counters: SharedArrayBuffer;
  readonly commands: SharedArrayBuffer;
  readonly namespaces: SharedArrayBuffer;
  readonly census: SharedArrayBuffer;
  readonly history: SharedArrayBuffer;
  readonly dayHistory: SharedArrayBuffer;
  readonly forecast: SharedArrayBuffer;
  readonly ttls: SharedArrayBuffer;
  readonly tables: SharedArrayBuffer;
  readonly upstream: SharedArrayBuffer;
  readonly proxyTimes: SharedArrayBuffer;
  /** The tables that the proxy's workers share; see proxy/service_parts.ts. */
  readonly proxy: Readonly<
    Record<
      | "requests"
      | "misses"
      | "logged"
      | "awaited"
      | "stored"
      | "proven"
      | "audits"
      | "refused"
      | "counted"
      | "gates"
      | "widths"
      | "serving",
      SharedArrayBuffer
    >
  >;
  /** What the proxy knows of model versions; see proxy/versions. */
  readonly versions: Readonly<Record<"text" | "words" | "state", SharedArrayBuffer>>;
  /** The workers that run the proxy's calls; see call_homes.ts. */
  readonly callHomes: SharedArrayBuffer;
  /** See runtime/fallbacks.ts. */
  readonly fallbacks: SharedArrayBuffer;
  /** For each label, one counter table per worker. */
  readonly labelled: Readonly<Record<string, readonly SharedArrayBuffer[]>>;
  readonly atReset: SharedArrayBuffer;
  readonly process: SharedArrayBuffer;
}

/** Allocates the memory. Pages become resident when they are first written. */
export function createMetricsMemory(workerCount: number): MetricsMemory {
  return {
    counters: new SharedArrayBuffer(workerCount * CELLS_PER_WORKER * 8),
    commands: createCommandMemory(workerCount),
    namespaces: createNamespaceMemory(workerCount),
    census: createCensusMemory(),
    history: createHistoryMemory(),
    dayHistory: createHistoryMemory(DAY_SAMPLES),
    forecast: createForecastMemory(),
    ttls: createTtlMemory(),
    tables: createTableFiguresMemory(),
    upstream: createUpstreamMemory(workerCount),
    proxyTimes: createTimesMemory(workerCount),
    proxy: {
      requests: createRequestMemory(),
      misses: new SharedArrayBuffer(PROXY_MISSES_BYTES),
      logged: new SharedArrayBuffer(PROXY_LOGGED_BYTES),
      awaited: new SharedArrayBuffer(PROXY_AWAITED_BYTES),
      stored: new SharedArrayBuffer(PROXY_STORED_BYTES),
      proven: new SharedArrayBuffer(PROXY_SET_BYTES),
      audits: new SharedArrayBuffer(PROXY_SET_BYTES),
      refused: new SharedArrayBuffer(PROXY_SET_BYTES),
      counted: new SharedArrayBuffer(PROXY_SET_BYTES),
      gates: new SharedArrayBuffer(PROXY_GATES_BYTES),
      widths: new SharedArrayBuffer(PROXY_SET_BYTES),
      serving: new SharedArrayBuffer(PROXY_SET_BYTES),
    },
    versions: {
      text: new SharedArrayBuffer(VERSION_TEXT_BYTES),
      state: new SharedArrayBuffer(VERSION_STATE_BYTES),
      words: new SharedArrayBuffer(VERSION_WORDS_BYTES),
    },
    callHomes: new SharedArrayBuffer(CALL_HOMES_BYTES),
    fallbacks: new SharedArrayBuffer(4),
    labelled: mapLabelled((rows) =>
      Array.from({ length: workerCount }, () => createLabelledMemory(rows))
    ),
    atReset: new SharedArrayBuffer(STORE_COUNTERS.length * 8),
    process: new SharedArrayBuffer((PROCESS_WORDS + workerCount) * 4),
  };
}

function mapLabelled<Value>(
  of: (rows: LabelledRows, name: string) => Value,
): Record<string, Value> {
  return Object.fromEntries(
    Object.entries(LABELLED_ROWS).map(([name, rows]) => [name, of(rows, name)]),
  );
}

/**
 * Returns the first word of an error, or `ERR` if that word is too long or is the only word, as
 * Redis does.
 */
function errorCode(text: string): string {
  const end = text.indexOf(" ");
  if (end <= 0 || end >= ERROR_CODE_BYTES_MAX) return "ERR";
  // The code becomes the name of an INFO line.
  return text.slice(0, end).replace(/[#:\p{Cc}\p{Zl}\p{Zp}]/gu, "_");
}

/** The metrics that one worker writes. */
export class WorkerMetrics {
  /** Indexed by `COUNTER`. */
  readonly counters: Float64Array;
  readonly commands: WorkerCommandMetrics;
  readonly namespaces: WorkerNamespaceMetrics;
  readonly upstream: WorkerUpstreamMetrics;
  readonly proxyTimes: WorkerTimes;
  readonly labelled: LabelledTables;
  readonly #histogram: Float64Array;
  readonly #process: Int32Array;

  constructor(memory: MetricsMemory, readonly workerIndex: number) {
    const cells = new Float64Array(
      memory.counters,
      workerIndex * CELLS_PER_WORKER * 8,
      CELLS_PER_WORKER,
    );
    this.counters = cells;
    this.#histogram = cells.subarray(COUNTER_CELLS);
    this.commands = new WorkerCommandMetrics(memory.commands, workerIndex);
    this.namespaces = new WorkerNamespaceMetrics(memory.namespaces, workerIndex);
    this.upstream = new WorkerUpstreamMetrics(memory.upstream, workerIndex);
    this.proxyTimes = new WorkerTimes(memory.proxyTimes, workerIndex);
    this.labelled = mapLabelled((rows, name) =>
      new LabelledCounters(memory.labelled[name][workerIndex], rows)
    ) as LabelledTables;
    this.#process = new Int32Array(memory.process);
  }

  /** Counts error replies by their code. */
  countErrors(texts: readonly string[]): void {
    for (const text of texts) {
      if (text === COUNTED_ERROR) continue;
      this.counters[COUNTER.errors]++;
      this.labelled.errors.add(errorCode(text), "count");
    }
  }

  /** Clears everything except gauges. */
  reset(): void {
    for (let i = 0; i < IS_GAUGE.length; i++) if (!IS_GAUGE[i]) this.counters[i] = 0;
    for (const table of Object.values(this.labelled)) table.reset();
    this.#histogram.fill(0);
    this.commands.reset();
    this.namespaces.reset();
    this.upstream.reset();
    this.proxyTimes.reset();
  }

  /**
   * Records `count` timed commands that took `totalNs` together. Each of them represents `weight`
   * commands.
   */
  observe(totalNs: number, count: number, weight: number): void {
    const histogram = this.#histogram;
    histogram[bucketOf(totalNs / count)] += count * weight;
    histogram[SUM_NS_AT - COUNTER_CELLS] += totalNs * weight;
    histogram[TIMED_COUNT_AT - COUNTER_CELLS] += count * weight;
  }

  /**
   * The number of MONITOR clients of all workers. It is a plain load, because each batch reads it.
   */
  get monitors(): number {
    return this.#process[MONITORS];
  }

  addMonitor(change: 1 | -1): void {
    Atomics.add(this.#process, PROCESS_WORDS + this.workerIndex, change);
    Atomics.add(this.#process, MONITORS, change);
  }

  /** Reserves `count` consecutive slow log IDs, and returns the first. */
  takeSlowLogNumbers(count: number): number {
    return Atomics.add(this.#process, SLOW_LOG_NUMBER, count) >>> 0;
  }
}

/** The metrics of all workers, combined on each read. */
export class Metrics {
  readonly commands: CommandMetrics;
  readonly namespaces: NamespaceMetrics;
  readonly history: History;
  readonly forecast: SharedForecast;
  readonly ttls: TtlCensus;
  readonly tables: SharedTableFigures;
  /** The workers' tables for each label, opened on first use. */
  readonly #labelled: Partial<Record<Labelled, readonly LabelledCounters[]>> = {};
  readonly #cells: Float64Array;
  readonly #process: Int32Array;
  readonly #atReset: Float64Array;
  readonly workerCount: number;

  constructor(readonly memory: MetricsMemory) {
    this.#cells = new Float64Array(memory.counters);
    this.history = new History(memory.history);
    this.forecast = new SharedForecast(memory.forecast);
    this.ttls = new TtlCensus(memory.ttls);
    this.tables = new SharedTableFigures(memory.tables);
    this.#atReset = new Float64Array(memory.atReset);
    this.workerCount = this.#cells.length / CELLS_PER_WORKER;
    this.commands = new CommandMetrics(memory.commands, this.workerCount);
    this.namespaces = new NamespaceMetrics(memory.namespaces, this.workerCount);
    this.#process = new Int32Array(memory.process);
  }

  counter(name: Counter): number {
    return this.counterAt(COUNTER[name]);
  }

  /** Like `counter()`, for an index from `COUNTER`. */
  counterAt(cell: number): number {
    if (!IS_MAXIMUM[cell]) return this.#sum(cell);
    let max = -Infinity;
    for (let i = 0; i < this.workerCount; i++) {
      max = Math.max(max, this.#cells[i * CELLS_PER_WORKER + cell]);
    }
    return max;
  }

  counterOf(name: Counter, workerIndex: number): number {
    return this.#cells[workerIndex * CELLS_PER_WORKER + COUNTER[name]];
  }

  /** The number of connections in MONITOR mode. */
  get monitors(): number {
    return Atomics.load(this.#process, MONITORS);
  }
  monitorsOf(workerIndex: number): number {
    return Atomics.load(this.#process, PROCESS_WORDS + workerIndex);
  }

  /** Records the current memory use, and returns the highest that was recorded. */
  peakBytes(usedBytes: number): number {
    const cells = this.#process, usedKib = Math.ceil(usedBytes / 1024);
    for (let peak; (peak = Atomics.load(cells, USED_PEAK_KIB)) < usedKib;) {
      Atomics.compareExchange(cells, USED_PEAK_KIB, peak, usedKib);
    }
    return Atomics.load(cells, USED_PEAK_KIB) * 1024;
  }

  /** The latest estimate of the used memory that eviction cannot free. */
  get unevictableBytes(): number {
    return Atomics.load(this.#process, UNEVICTABLE_KIB) * 1024;
  }

  set unevictableBytes(bytes: number) {
    Atomics.store(this.#process, UNEVICTABLE_KIB, Math.round(bytes / 1024));
  }

  /** The ID of the next slow log entry. */
  get nextSlowLogNumber(): number {
    return Atomics.load(this.#process, SLOW_LOG_NUMBER) >>> 0;
  }

  /** Returns the counters of all workers for each value of the label. */
  labelled(name: Labelled): Map<string, Record<string, number>> {
    const sums = new Map<string, Record<string, number>>(),
      rows: LabelledRows = LABELLED_ROWS[name];
    const tables = this.#labelled[name] ??= this.memory.labelled[name]
      .map((memory) => new LabelledCounters(memory, rows));
    for (const table of tables) table.addTo(sums);
    return sums;
  }

  /** Makes `sinceReset()` count from these values. */
  resetStoreCounters(totals: StoreCounters): void {
    this.#atReset.set(STORE_COUNTERS.map((name) => totals[name]));
  }

  /** Subtracts the values at the last reset from `totals`, and returns it. */
  sinceReset<Totals extends StoreCounters>(totals: Totals): Totals {
    const counters: StoreCounters = totals;
    for (let i = 0; i < STORE_COUNTERS.length; i++) {
      const name = STORE_COUNTERS[i], atReset = this.#atReset[i];
      if (atReset !== 0 || counters[name] < 0) {
        counters[name] = Math.max(0, counters[name] - atReset);
      }
    }
    return totals;
  }

  /** Returns a reader of the growth of the latency histogram. */
  recentLatency(): RecentCounts {
    return new RecentCounts(Array.from({ length: this.workerCount }, (_, i) => {
      const at = i * CELLS_PER_WORKER + COUNTER_CELLS;
      return this.#cells.subarray(at, at + BUCKETS);
    }));
  }

  latency(): Latency {
    const counts = new Float64Array(BUCKETS);
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      counts[bucket] = this.#sum(COUNTER_CELLS + bucket);
    }
    return new Latency(counts, this.#sum(SUM_NS_AT), this.#sum(TIMED_COUNT_AT));
  }

  #sum(cell: number): number {
    let total = 0;
    for (let i = 0; i < this.workerCount; i++) total += this.#cells[i * CELLS_PER_WORKER + cell];
    return total;
  }
}

/** Counts an ACL denial. Failed logins are counted where they are delayed. */
export function countDenial(counters: Float64Array, reason: string): void {
  if (reason === "command") counters[COUNTER.commandsDenied]++;
  else if (reason === "key") counters[COUNTER.keysDenied]++;
  else if (reason === "channel") counters[COUNTER.channelsDenied]++;
}
