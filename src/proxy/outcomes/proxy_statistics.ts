// Counts what the proxy did, and warns when its upstreams fail.
import { monotonicMs } from "../../clock.ts";
import type { FailureWarning } from "../../telemetry/failure_warning.ts";
import { COUNTER, type WorkerMetrics } from "../../telemetry/metrics.ts";
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import type { ProxyRequest } from "../../telemetry/proxy_requests.ts";
import type { ModelCounter } from "../../telemetry/table/proxy_rows.ts";
import { STATUS_FIELDS } from "../../telemetry/upstream_metrics.ts";
import type { Cost } from "../store/cache_entry.ts";
import type { Outcome } from "./outcome.ts";
import type { ProxyLog } from "./proxy_log.ts";
import type { Purpose } from "./request_purpose.ts";

type Log = Pick<ProxyLog, "warn" | "explainOnce">;

/** No connection, a connection that broke, or too long a silence. */
export type UpstreamFailure = "connect" | "cut" | "timeout";
type FailureKind = UpstreamFailure | "5xx" | "429";

interface UpstreamCall {
  readonly routeIndex: number;
  readonly purpose: Purpose;
}

/** The shortest time between two warnings about one upstream. */
const WARNING_INTERVAL_MS = 60_000;

const FAILURE_CELLS: Readonly<Record<FailureKind, number>> = {
  connect: COUNTER.upstreamConnect,
  cut: COUNTER.upstreamCut,
  timeout: COUNTER.upstreamTimeout,
  "5xx": COUNTER.upstream5xx,
  "429": COUNTER.upstream429,
};
const STATUS_CELLS = [COUNTER.proxy2xx, COUNTER.proxy3xx, COUNTER.proxy4xx, COUNTER.proxy5xx];

export class ProxyStatistics {
  readonly #labelled: WorkerMetrics["labelled"];
  readonly #counters: Float64Array;
  readonly #upstream: WorkerMetrics["upstream"];
  readonly #times: WorkerMetrics["proxyTimes"];
  readonly #log: Log;
  readonly #warningIntervalMs: number;
  readonly #warnings = new Map<number, FailureWarning>();

  constructor(
    metrics: WorkerMetrics,
    log: Log,
    warningIntervalMs: number = WARNING_INTERVAL_MS,
  ) {
    this.#labelled = metrics.labelled;
    this.#counters = metrics.counters;
    this.#upstream = metrics.upstream;
    this.#times = metrics.proxyTimes;
    this.#log = log;
    this.#warningIntervalMs = warningIntervalMs;
  }

  /** Counts a response of the proxy, whoever made it. */
  responded(status: number, isInference: boolean): void {
    this.#counters[STATUS_CELLS[Math.floor(status / 100) - 2]]++;
    if (isInference) this.#counters[status < 500 ? COUNTER.inferenceOther : COUNTER.inference5xx]++;
  }

  /** Counts a request that has ended. `routeIndex` is −1 if it had no route. */
  ended(
    { outcome, durationMs, ending }: ProxyRequest,
    sentStatus: number | null,
    routeIndex: number,
    isInference: boolean,
  ): void {
    this.#times.observe(sentStatus === null ? "abandoned" : outcome, durationMs);
    this.#counters[COUNTER.proxyEnded]++;
    if (ending === "broken") this.#counters[COUNTER.proxyBroken]++;
    if (ending === "abandoned") this.#counters[COUNTER.proxyAbandoned]++;
    if (routeIndex < 0) return;
    if (ending === "broken") this.#upstream.countFailure(routeIndex, ending);
    if (ending === "abandoned") this.#upstream.count(routeIndex, ending);
    if (ending !== "whole" && isInference) this.#upstream.countInference(routeIndex, ending);
    if (sentStatus !== null) {
      this.#upstream.count(routeIndex, STATUS_FIELDS[Math.floor(sentStatus / 100) - 2]);
    }
  }

  /** Records the time from sending a request to the upstream's response headers. */
  upstreamAnswered(status: number, firstByteMs: number, origin: string, call: UpstreamCall): void {
    const { routeIndex, purpose } = call;
    this.#counters[COUNTER.upstreamResponses]++;
    this.#upstream.count(routeIndex, "answers");
    this.#times.observe("firstByte", firstByteMs);
    const hasFailed = status >= 500 || status === 429;
    if (purpose === "inference") {
      this.#upstream.countInference(routeIndex, "answered");
      if (status >= 400 && !hasFailed) this.#upstream.countInference(routeIndex, "refused");
    }
    if (!hasFailed) return;
    const kind = status === 429 ? "429" : "5xx";
    this.upstreamFailed(kind, `the upstream ${origin} answered with status ${status}`, call);
  }

  /** Counts a request that the upstream did not answer in full. `text` names it and the cause. */
  upstreamFailed(kind: FailureKind, text: string, { routeIndex, purpose }: UpstreamCall): void {
    this.#counters[FAILURE_CELLS[kind]]++;
    this.#upstream.countFailure(routeIndex, kind);
    // A connection fails before the server sees the request, so a health check proves as much.
    if (purpose === "inference" || purpose === "other" && kind === "connect") {
      this.#upstream.countInference(routeIndex, kind);
    }
    const warning = this.#warnings.getOrInsertComputed(
      routeIndex,
      () => this.#upstream.warningOf(routeIndex),
    );
    warning.addUnreportedFailure();
    warning.text = text;
    if (!warning.isScheduled) this.#warnWhenDue(warning);
  }

  add(model: string, counter: ModelCounter, amount = 1): void {
    this.#labelled.models.add(model, counter, amount);
  }

  count(model: string, outcome: Outcome): void {
    if (outcome.kind === "preflight") return;
    if (outcome.kind === "hit") {
      const { inputCount, savedCount = inputCount } = outcome;
      if (outcome.isStale) this.add(model, "staleHits");
      return this.#countInputs(model, "hits", inputCount, savedCount);
    }
    if (outcome.kind === "bypass") this.add(model, `bypassed_${outcome.cause}`);
    else if (outcome.kind === "forwarded") {
      const { cause, isCollapsed, inputCount, savedCount = 0 } = outcome;
      if (isCollapsed) this.#countInputs(model, "collapsed", inputCount, savedCount);
      else this.#countInputs(model, cause === "partial" ? cause : "misses", inputCount, savedCount);
    }
    if (outcome.reason !== undefined) this.#countReason(outcome.reason);
  }

  /** Counts a call whose answer was not stored. */
  notStored(model: string, reason: UnstoredReason): void {
    this.add(model, "notStored");
    this.#countReason(`unstored-${reason}`);
  }

  saved(model: string, { tokens, outputTokens = 0, modelMs }: Cost, times = 1): void {
    this.add(model, "savedTokens", tokens * times);
    this.add(model, "savedInputTokens", (tokens - outputTokens) * times);
    this.add(model, "savedOutputTokens", outputTokens * times);
    this.add(model, "savedMs", modelMs * times);
  }

  #countInputs(model: string, result: ModelCounter, inputCount: number, savedCount: number): void {
    this.add(model, "inputs", inputCount);
    this.add(model, "savedInputs", savedCount);
    this.add(model, result);
  }

  #countReason(reason: string): void {
    this.#labelled.reasons.add(reason, "count");
    this.#log.explainOnce(reason);
  }

  /** Warns now, or when the interval has passed, so that the end of an outage is reported too. */
  #warnWhenDue(warning: FailureWarning): void {
    const claim = warning.claimWarning(monotonicMs(), this.#warningIntervalMs);
    warning.isScheduled = "waitMs" in claim;
    if ("waitMs" in claim) {
      Deno.unrefTimer(setTimeout(() => this.#warnWhenDue(warning), claim.waitMs));
    } else if (claim.count > 0) {
      this.#log.warn(
        `${warning.text}; upstream failures since the last warning: ${claim.count}`,
      );
    }
  }
}
