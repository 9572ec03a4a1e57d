// How long streams take while other clients saturate the proxy with hits.
import { setTimeout as sleep } from "node:timers/promises";
import type { MockModel } from "../../tests/support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  type ProxyClient,
} from "../../tests/support/proxy/proxy_client.ts";
import { median } from "../peers/report/statistics.ts";
import { batchOf, runLoad } from "./load.ts";

const STREAMS = 20, TOKENS = 100, TOKEN_MS = 20, FLOOD_S = 6;
const FLOODS = [
  ["short answers", CHAT, chat("Flood"), 640],
  ["100 embeddings", EMBEDDINGS, batchOf(100), 64],
  ["1,000 embeddings", EMBEDDINGS, batchOf(1000), 16],
] as const;

/** Streams through the proxy and past it at the same time, so that both share the machine's load. */
export async function measureFloods(
  model: MockModel,
  proxy: ProxyClient,
  folder: string,
  rounds: number,
): Promise<void> {
  model.wordCount = TOKENS;
  model.eventMs = TOKEN_MS;
  for (const [name, path, request, clients] of FLOODS) {
    const runs: number[][] = [];
    await runLoad(folder, proxy.url + path, request, 1, 3);
    while (runs.length < rounds) {
      const flood = runLoad(folder, proxy.url + path, request, clients, FLOOD_S).then(({ count }) =>
        count
      );
      await sleep(1000);
      runs.push(await Promise.all([flood, streamsMs(proxy.url), streamsMs(model.url)]));
    }
    const [hits, proxiedMs, directMs] = runs[0].map((_, i) => median(runs.map((run) => run[i])));
    console.log(
      `${STREAMS} streams beside ${clients} clients of ${name}: ${proxiedMs} ms, ` +
        `${directMs} ms directly; ${Math.round(hits / FLOOD_S)} hits/s`,
    );
  }
  model.eventMs = 0;
}

/** Returns the time until the last stream has ended. */
async function streamsMs(url: string): Promise<number> {
  const body = JSON.stringify(chat("Stream", { stream: true, temperature: 1 }));
  const read = async () => await (await fetch(url + CHAT, { method: "POST", body })).text();
  const startedAtMs = performance.now();
  await Promise.all(Array.from({ length: STREAMS }, read));
  return Math.round(performance.now() - startedAtMs);
}
