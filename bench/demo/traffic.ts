// Clients that send batches to a model, with inputs chosen by Zipf's law.
import { setTimeout as sleep } from "node:timers/promises";
import { createZipf } from "./zipf.ts";
import { BATCH_SIZE, type Workload } from "./workloads.ts";

export interface Traffic {
  readonly seconds: number;
  readonly clients: number;
  readonly prompts: number;
}

export interface Measurement {
  readonly inputs: number;
  readonly computed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The mean pause between two requests of a client. */
const PAUSE_MS = 200;

/** Throws if a request fails, or when `signal` aborts. */
export async function runTraffic(
  baseUrl: string,
  workload: Workload,
  traffic: Traffic,
  signal: AbortSignal,
): Promise<Measurement> {
  const drawInput = createZipf(traffic.prompts), latenciesMs: number[] = [];
  const endsAtMs = performance.now() + traffic.seconds * 1000, before = workload.computedCount;
  await Promise.all(Array.from({ length: traffic.clients }, async () => {
    for (let atMs = performance.now(); atMs < endsAtMs; atMs = performance.now()) {
      signal.throwIfAborted();
      const body = JSON.stringify(workload.request(Array.from({ length: BATCH_SIZE }, drawInput)));
      const response = await fetch(baseUrl + workload.path, { method: "POST", body });
      const text = await response.text();
      if (!response.ok) throw new Error(`The request failed with ${response.status}: ${text}`);
      latenciesMs.push(performance.now() - atMs);
      await sleep(Math.random() * 2 * PAUSE_MS);
    }
  }));
  const sorted = Float64Array.from(latenciesMs).sort();
  const percentile = (share: number) => sorted[Math.floor(sorted.length * share)] ?? NaN;
  return {
    inputs: sorted.length * BATCH_SIZE,
    computed: workload.computedCount - before,
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
  };
}
