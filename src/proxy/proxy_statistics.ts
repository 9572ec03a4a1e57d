// Counts what the proxy did, and warns when its upstreams fail.
import { monotonicMs } from "../clock.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { BypassReason, ModelCounter } from "../telemetry/table/proxy_rows.ts";
import type { Cost } from "./cache_entry.ts";

/** No connection, a connection that broke, or too long a silence. */
export type UpstreamFailure = "connect" | "cut" | "timeout";

/** The shortest time between two warnings of the whole process. */
const WARNING_INTERVAL_MS = 60_000;

const FAILURE_CELLS: Readonly<Record<UpstreamFailure, number>> = {
  connect: COUNTER.upstreamConnect,
  cut: COUNTER.upstreamCut,
  timeout: COUNTER.upstreamTimeout,
};
const STATUS_CELLS = [COUNTER.proxy2xx, COUNTER.proxy3xx, COUNTER.proxy4xx, COUNTER.proxy5xx];

export class ProxyStatistics {
  readonly #models: WorkerMetrics["labelled"]["models"];
  readonly #counters: Float64Array;
  readonly #upstream: WorkerMetrics["upstream"];
  readonly #warn: (text: string) => void;
  readonly #warningIntervalMs: number;
  #lastFailure = "";
  #isWarningScheduled = false;

  constructor(
    metrics: WorkerMetrics,
    warn: (text: string) => void,
    warningIntervalMs: number = WARNING_INTERVAL_MS,
  ) {
    this.#models = metrics.labelled.models;
    this.#counters = metrics.counters;
    this.#upstream = metrics.upstream;
    this.#warn = warn;
    this.#warningIntervalMs = warningIntervalMs;
  }

  /** Counts a response of the proxy, whoever made it. */
  responded(status: number): void {
    this.#counters[STATUS_CELLS[Math.floor(status / 100) - 2]]++;
  }

  /** Records the time from sending a request to the upstream's response headers. */
  upstreamAnswered(status: number, firstByteMs: number, origin: string): void {
    this.#counters[COUNTER.upstreamResponses]++;
    this.#counters[COUNTER.upstreamFirstByteMs] += firstByteMs;
    this.#upstream.observe(firstByteMs);
    if (status < 500 && status !== 429) return;
    const cell = status === 429 ? COUNTER.upstream429 : COUNTER.upstream5xx;
    this.#countFailure(cell, `the upstream ${origin} answered with status ${status}`);
  }

  /** Counts a request that the upstream did not answer in full. `text` names it and the cause. */
  upstreamFailed(failure: UpstreamFailure, text: string): void {
    this.#countFailure(FAILURE_CELLS[failure], text);
  }

  add(model: string, counter: ModelCounter, amount = 1): void {
    this.#models.add(model, counter, amount);
  }

  bypassed(model: string, reason: BypassReason): void {
    this.add(model, `bypassed_${reason}`);
  }

  saved(model: string, { tokens, modelMs }: Cost, times = 1): void {
    this.add(model, "savedTokens", tokens * times);
    this.add(model, "savedMs", modelMs * times);
  }

  #countFailure(cell: number, text: string): void {
    this.#counters[cell]++;
    this.#upstream.addUnreportedFailure();
    this.#lastFailure = text;
    if (!this.#isWarningScheduled) this.#warnWhenDue();
  }

  /** Warns now, or when the interval has passed, so that the end of an outage is reported too. */
  #warnWhenDue(): void {
    const claim = this.#upstream.claimWarning(monotonicMs(), this.#warningIntervalMs);
    this.#isWarningScheduled = "waitMs" in claim;
    if ("waitMs" in claim) Deno.unrefTimer(setTimeout(() => this.#warnWhenDue(), claim.waitMs));
    else if (claim.count > 0) {
      this.#warn(`${this.#lastFailure}; upstream failures since the last warning: ${claim.count}`);
    }
  }
}
