// Takes a sample for the history every second, and estimates namespace sizes, TTLs and evictable
// memory from a sample of keys. One worker does this for all, in short time slices.
import { toWallMs } from "../clock.ts";
import { AnswerCensus } from "./answer_census.ts";
import { DayHistory } from "./day_history.ts";
import { bucketMiddleNs } from "./histogram.ts";
import {
  FAMILIES,
  HEAT_BUCKETS,
  HEAT_EXPONENT_FIRST,
  type Sample,
  SAMPLE_FIELDS,
} from "./history.ts";
import { DATABASE_COUNT, LIGHT_BATCHES_PER_S_MAX } from "../limits.ts";
import { SYNC_TIME_EXPONENT_MIN } from "../wal/wal_state.ts";
import { InferenceRates } from "./inference_rates.ts";
import { MemoryWarning } from "./memory_warning.ts";
import { MetricSource } from "./metric_source.ts";
import { valuesByName } from "./metric_table.ts";
import { NamespaceEstimate, SharedCensus } from "./namespace_census.ts";
import { namespaceBytes } from "./namespace_metrics.ts";
import {
  EvictableEstimate,
  isInSlots,
  type SlotMask,
  type Store,
  StoreWatch,
} from "../store/store.ts";
import { forecastInSteps } from "./forecast_walk.ts";
import type { ServerFacts } from "./server_facts.ts";
import { runPaced } from "../runtime/pacing.ts";
import { everySecond } from "../runtime/second_timer.ts";
import { CensusSchedule } from "./census_schedule.ts";
import { percentileIndex, type RecentCounts } from "./recent_counts.ts";

/**
 * The time slice for computing the per-second estimates, and the pause between slices. The
 * estimates for 16 shards take about 10 ms in total.
 */
const SAMPLE_TURN_MS = 0.1;
const SAMPLE_REST_MS = 2;
/** The time slice under light load, which saves wake-ups. */
const SAMPLE_QUIET_TURN_MS = 1;
/** The mean number of keys that are visited per second to find the size of each namespace. */
const CENSUS_ENTRIES_PER_SAMPLE = 512;
/** Up to this many keys are all counted, as often as that rate allows. */
const CENSUS_COUNTED_MAX = 10 * CENSUS_ENTRIES_PER_SAMPLE;
/** If the number of keys changes by this fraction, the proportions of earlier samples are outdated. */
const CENSUS_DRIFT_MAX = 0.1;
/** The keys that are sampled per step, so that no shard is locked for more than about 50 µs. */
const CENSUS_ENTRIES_PER_STEP = 32;

const ALL_DATABASES = -1;
const NO_TIMES = new Float64Array(0);
const NO_CALLS = FAMILIES.map(() => 0);
const NO_LATENCIES = { p50Us: 0, p95Us: 0, p99Us: 0, heat: Array<number>(HEAT_BUCKETS).fill(0) };
const decoder = new TextDecoder();

/** Starts sampling, and returns the function that stops it. */
export function startSampling(
  services: ServerFacts,
  store: Store,
  nowMs: () => number,
  warn: (text: string) => void,
): () => void {
  const { history, forecast, ttls } = services.metrics;
  const sampler = new Sampler(services, store);
  const census = new Census(services, store);
  const day = new DayHistory(services.metrics.memory.dayHistory);
  const hasProxy = services.config.proxyPort !== null;
  const schedule = new CensusSchedule();
  const watch = new StoreWatch(store.shards);
  const evictable = new EvictableEstimate(store.shards, services.searches);
  const warning = new MemoryWarning();
  sampler.take(nowMs());
  function* estimateUnevictable(isDue: boolean): Generator<void> {
    const { settings, metrics } = services;
    const bytes = yield* evictable.unevictableBytes(settings.evictionPolicy, isDue, store.totals());
    metrics.unevictableBytes = bytes;
    const text = warning.check(bytes, settings.maxmemoryBytes);
    if (text !== null) warn(text);
  }
  function* estimate(keys: number): Generator<void> {
    const changes = watch.takeChangeCount();
    const isDue = schedule.isDue(keys, changes);
    yield* estimateUnevictable(isDue);
    census.answers.advance(changes);
    const isOwed = census.isPostponed || (hasProxy && census.answers.needsSample);
    if (isDue || isOwed) yield* census.inSteps(nowMs());
    else census.skip(keys);
    forecast.write(yield* forecastInSteps(store, nowMs(), Math.random()));
    if (isDue && schedule.hasChanged) yield* ttls.update(store, nowMs(), Math.random());
  }
  let lastBatches = 0;
  let isEstimating = false, pauseTimer: ReturnType<typeof setTimeout> | undefined;
  // Waiting for a long script's locks would keep this worker from answering SCRIPT KILL.
  const hasLongScript = () => store.longScripts.hasAny(services.config.workerCount);
  const pause = async () => {
    do {
      await new Promise((resolve) => pauseTimer = setTimeout(resolve, SAMPLE_REST_MS));
    } while (hasLongScript());
  };
  const stopSeconds = everySecond(async () => {
    const sample = sampler.take(nowMs());
    if (hasProxy) Object.assign(sample, census.answers.fields(sample.keys));
    history.add(sample);
    day.add(sample);
    const batches = services.metrics.counter("batches");
    const isQuiet = batches - lastBatches <= LIGHT_BATCHES_PER_S_MAX;
    lastBatches = batches;
    // With many shards, an estimate can take longer than the interval. Do not start a second one.
    if (isEstimating) return;
    isEstimating = true;
    if (!isQuiet || hasLongScript()) await pause();
    const sliceMs = isQuiet ? SAMPLE_QUIET_TURN_MS : SAMPLE_TURN_MS;
    await runPaced(estimate(sample.keys), { sliceMs, pause });
    isEstimating = false;
  });
  return () => {
    stopSeconds();
    clearTimeout(pauseTimer);
  };
}

/** Converts totals to rates since the previous sample. */
export class Sampler {
  readonly #previousTotals = new Map<string, number>();
  readonly #inference = new InferenceRates();
  readonly #latencies: RecentCounts;
  readonly #calls: RecentCounts;
  #syncTimes: Float64Array = NO_TIMES;
  #atMs = 0;
  #commands = NaN;

  constructor(readonly services: ServerFacts, readonly store: Store) {
    this.#latencies = services.metrics.recentLatency();
    this.#calls = services.metrics.commands.recentCalls(services.commandFamilies.length);
  }

  /** Returns the figures since the last call, or since the start. */
  take(nowMs: number): Sample {
    const { metrics } = this.services;
    const source = new MetricSource(this.services, this.store, nowMs);
    const seconds = this.#atMs === 0 ? 1 : Math.max(0.001, (nowMs - this.#atMs) / 1000);
    this.#atMs = nowMs;
    metrics.peakBytes(source.totals.usedBytes);
    const rate = (name: string, total: number) => {
      const change = total - (this.#previousTotals.get(name) ?? 0);
      this.#previousTotals.set(name, total);
      // A total falls after CONFIG RESETSTAT.
      return (change < 0 ? total : change) / seconds;
    };
    const values = valuesByName(source, "history") as Record<string, number>;
    const fields = SAMPLE_FIELDS.map((field) => {
      const value = values[field] ?? 0;
      return [field, field.endsWith("PerS") ? rate(field, value) : value];
    });
    // Adding up the calls and latencies is most of an idle server's work.
    const commands = metrics.counter("commands"), isIdle = commands === this.#commands;
    this.#commands = commands;
    const syncs = rate("syncs", source.wal("syncs")),
      syncMs = rate("syncMs", source.wal("syncMsTotal"));
    return {
      ...Object.fromEntries(fields),
      ...this.#inference.take(source, seconds, rate),
      ...isIdle ? NO_LATENCIES : this.#takeLatencies(seconds),
      atMs: toWallMs(nowMs),
      spanS: seconds,
      syncsPerS: syncs,
      syncUsMean: syncs === 0 ? 0 : syncMs / syncs * 1000,
      syncUsMax: this.#takeLongestSyncUs(),
      families: isIdle ? NO_CALLS : this.#takeFamilyRates(seconds),
    };
  }

  #takeFamilyRates(seconds: number): number[] {
    const rates = [...NO_CALLS];
    for (const [command, count] of this.#calls.take()) {
      rates[FAMILIES.indexOf(this.services.commandFamilies[command])] += count / seconds;
    }
    return rates;
  }

  /**
   * Returns the longest fsync since the last call, rounded up to the edge of its histogram bucket.
   * That overestimates it by a factor of at most two.
   */
  #takeLongestSyncUs(): number {
    const before = this.#syncTimes, times = this.services.ring?.syncTimes() ?? NO_TIMES;
    const longest = times.findLastIndex((count, i) => count > (before[i] ?? 0));
    this.#syncTimes = times;
    return longest < 0 ? 0 : 2 ** (SYNC_TIME_EXPONENT_MIN + longest) / 1000;
  }

  /** Percentiles and distribution of the commands since the last call. */
  #takeLatencies(
    seconds: number,
  ): Pick<Sample, "p50Us" | "p95Us" | "p99Us" | "heat"> {
    const recent = this.#latencies.take();
    const heat = [...NO_LATENCIES.heat];
    for (const [bucket, count] of recent) {
      const column = Math.floor(Math.log2(bucketMiddleNs(bucket))) - HEAT_EXPONENT_FIRST + 1;
      heat[Math.max(0, Math.min(HEAT_BUCKETS - 1, column))] += count / seconds;
    }
    const percentileUs = (part: number): number =>
      bucketMiddleNs(percentileIndex(recent, part)) / 1000;
    return { p50Us: percentileUs(0.5), p95Us: percentileUs(0.95), p99Us: percentileUs(0.99), heat };
  }
}

/**
 * The estimator of namespace sizes. It scans a few hundred keys per second, which are a random
 * sample because the hash decides their order. The sizes are exact if there are few keys.
 */
export class Census {
  /** Whether the last call has put off its count, to keep to the rate. */
  isPostponed = false;
  readonly answers = new AnswerCensus();
  readonly #estimate = new NamespaceEstimate();
  readonly #sharedCensus: SharedCensus;
  #cursor = 0;
  /** The number of keys that may be visited now. */
  #credit = CENSUS_COUNTED_MAX;
  /** The number of keys at the estimate's first sample. */
  #firstKeys = 0;
  #hasCountedAll = false;
  #publishedKeys = 0;

  constructor(readonly services: ServerFacts, readonly store: Store) {
    this.#sharedCensus = new SharedCensus(services.metrics.memory.census);
  }

  /** Takes one sample and publishes the estimate. Yields every few tens of microseconds. */
  *inSteps(nowMs: number): Generator<void> {
    const store = this.store, slots = this.services.cluster?.slots.listedSlots ?? null;
    const keys = keyCount(store, slots), stored = keyCount(store, null);
    const isWhole = stored <= CENSUS_COUNTED_MAX;
    const count = Math.max(CENSUS_ENTRIES_PER_SAMPLE, isWhole ? stored : 0);
    this.#earnCredit();
    this.isPostponed = count > this.#credit;
    if (this.isPostponed) return this.#publish(keys);
    this.#credit -= count;
    const discards = isWhole || Math.abs(keys - this.#firstKeys) > keys * CENSUS_DRIFT_MAX;
    if (discards) this.#firstKeys = keys;
    if (isWhole) this.#cursor = 0;
    this.#estimate.begin(discards);
    const visit = (key: Uint8Array<ArrayBuffer>, bytes: number) => {
      const namespace = decoder.decode(key.subarray(0, namespaceBytes(key, 0, key.length)));
      this.#estimate.add(namespace, bytes);
      this.answers.add(namespace, key, bytes);
    };
    const stepsMax = count / CENSUS_ENTRIES_PER_STEP * (isWhole ? 2 : 1);
    for (let steps = 0; keys > 0 && steps < stepsMax; steps++) {
      this.#cursor = store.scan(
        this.#cursor,
        CENSUS_ENTRIES_PER_STEP,
        ALL_DATABASES,
        nowMs,
        (key, shard, ref) => isInSlots(shard, ref, slots) && visit(key, store.bytesOf(shard, ref)),
      );
      if (this.#cursor === 0) break;
      yield;
    }
    this.#hasCountedAll = isWhole && this.#cursor === 0;
    this.answers.finish(discards, this.#hasCountedAll);
    this.#publish(keys);
  }

  /** Lets a second pass without a sample. The estimate still follows the number of keys. */
  skip(keys: number): void {
    this.#earnCredit();
    if (keys !== this.#publishedKeys) this.#publish(keys);
  }

  #earnCredit(): void {
    this.#credit = Math.min(CENSUS_COUNTED_MAX, this.#credit + CENSUS_ENTRIES_PER_SAMPLE);
  }

  #publish(keys: number): void {
    this.#publishedKeys = keys;
    const sizes = this.#hasCountedAll ? this.#estimate.top() : this.#estimate.top(keys);
    const isExact = this.#hasCountedAll && keys === this.#firstKeys;
    this.#sharedCensus.write(sizes.map((size) => ({ ...size, isExact })));
  }
}

function keyCount(store: Store, slots: SlotMask): number {
  let keys = 0;
  for (let database = 0; database < DATABASE_COUNT; database++) {
    keys += store.entryCounts(database, slots).entries;
  }
  return keys;
}
