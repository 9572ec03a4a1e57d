// Counts what the proxy did, by model.
import type { WorkerMetrics } from "../telemetry/metrics.ts";
import type { BypassReason, ModelCounter } from "../telemetry/table/proxy_rows.ts";
import type { Cost } from "./cache_entry.ts";

/** How a cacheable request was answered. */
export type Outcome = "hits" | "collapsed" | "partial" | "misses";

export class ProxyStatistics {
  readonly #models: WorkerMetrics["labelled"]["models"];

  constructor(metrics: WorkerMetrics) {
    this.#models = metrics.labelled.models;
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
}
