// Clients that ask a chat model for streamed answers, with prompts chosen by Zipf's law.
import { setTimeout as sleep } from "node:timers/promises";
import { CHAT, chat } from "../../tests/support/proxy/proxy_client.ts";
import { createZipf } from "../leases/zipf.ts";

export interface Traffic {
  readonly seconds: number;
  readonly clients: number;
  readonly prompts: number;
}

/** The result of a run. Latency is measured until the end of the streamed answer. */
export interface Measurement {
  readonly requests: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The mean pause between two requests of a client. */
const PAUSE_MS = 200;

export async function runTraffic(baseUrl: string, traffic: Traffic): Promise<Measurement> {
  const drawPrompt = createZipf(traffic.prompts), latenciesMs: number[] = [];
  const endsAtMs = performance.now() + traffic.seconds * 1000;
  await Promise.all(Array.from({ length: traffic.clients }, async () => {
    for (let atMs = performance.now(); atMs < endsAtMs; atMs = performance.now()) {
      const prompt = drawPrompt(), model = prompt % 3 === 2 ? "simulated-large" : "simulated-small";
      const body = JSON.stringify(chat(`Question ${prompt}`, { model, stream: true }));
      const response = await fetch(baseUrl + CHAT, { method: "POST", body });
      const text = await response.text();
      if (!response.ok) throw new Error(`The request failed with ${response.status}: ${text}`);
      latenciesMs.push(performance.now() - atMs);
      await sleep(Math.random() * 2 * PAUSE_MS);
    }
  }));
  const sorted = Float64Array.from(latenciesMs).sort();
  const percentile = (share: number) => sorted[Math.floor(sorted.length * share)] ?? NaN;
  return { requests: sorted.length, p50Ms: percentile(0.5), p99Ms: percentile(0.99) };
}
