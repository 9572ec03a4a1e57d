// Clients that cache a simulated model's answers with plain GET and SET.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../tests/support/clients/resp_client.ts";
import { createZipf } from "../leases/zipf.ts";

export interface Traffic {
  readonly seconds: number;
  readonly clients: number;
  readonly prompts: number;
  readonly modelMs: number;
  readonly ttlMs: number;
}

/** Covers the requests that started after the warm-up. Latency includes the model call. */
export interface Measurement {
  readonly requests: number;
  readonly modelCalls: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The mean pause between two requests of a client. */
const PAUSE_MS = 30;
const TIMEOUT_MS = 120_000;

export async function runTraffic(port: number, traffic: Traffic): Promise<Measurement> {
  const { seconds, clients, prompts, modelMs, ttlMs } = traffic;
  const drawPrompt = createZipf(prompts), latenciesMs: number[] = [];
  const startsAtMs = performance.now() + ttlMs, endsAtMs = startsAtMs + seconds * 1000;
  let modelCalls = 0;
  await Promise.all(Array.from({ length: clients }, async () => {
    using client = await connect(port, { timeoutMs: TIMEOUT_MS });
    for (let atMs = performance.now(); atMs < endsAtMs; atMs = performance.now()) {
      const prompt = drawPrompt(), key = `llm:${prompt}`, isMeasured = atMs >= startsAtMs;
      if (await client.command("GET", key) === null) {
        if (isMeasured) modelCalls++;
        await sleep(modelMs * (0.5 + Math.random()));
        const answer = { model: "simulated", prompt, content: `The answer to prompt ${prompt}.` };
        await client.command("SET", key, JSON.stringify(answer), "PX", `${ttlMs}`);
      }
      if (isMeasured) latenciesMs.push(performance.now() - atMs);
      await sleep(Math.random() * 2 * PAUSE_MS);
    }
  }));
  const sorted = Float64Array.from(latenciesMs).sort();
  const percentile = (share: number) => sorted[Math.floor(sorted.length * share)] ?? NaN;
  return { requests: sorted.length, modelCalls, p50Ms: percentile(0.5), p99Ms: percentile(0.99) };
}
