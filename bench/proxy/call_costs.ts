// The proxy's effect on the number of model calls, on their latency, and on the latency of other
// clients.
import { setTimeout as sleep } from "node:timers/promises";
import { EVENT_HEADERS, type MockModel } from "../../tests/support/proxy/mock_model.ts";
import { answerEvents } from "../../tests/support/proxy/model_answers.ts";
import { CHAT, chat, type ProxyClient } from "../../tests/support/proxy/proxy_client.ts";
import { median } from "../peers/report/statistics.ts";
import { runChild } from "../peers/servers/children.ts";

const CLIENTS = 200, DISTINCT = 10, MISSES = 1000, TOKENS = 300;
/** The time between two tokens of a fast model. */
const TOKEN_MS = 20;
const [TOKEN] = answerEvents("chat/completions", "id", ["word"]);
let lastPrompt = 0;

const times = <Item>(count: number, item: (index: number) => Item) =>
  Array.from({ length: count }, (_, index) => item(index));
const post = (baseUrl: string, request: object) =>
  fetch(baseUrl + CHAT, { method: "POST", body: JSON.stringify(request) });

export async function countCalls(model: MockModel, proxy: ProxyClient): Promise<void> {
  for (const delayMs of [50, 10_000]) {
    model.delayMs = delayMs;
    for (const stream of [false, true]) {
      const before = model.callCount, first = lastPrompt += DISTINCT;
      await Promise.all(
        times(CLIENTS, (i) => proxy.post(CHAT, chat(`${first - i % DISTINCT}`, { stream }))),
      );
      const perRequest = ((model.callCount - before) / DISTINCT).toFixed(2);
      console.log(
        `calls per distinct request, ${delayMs} ms, ${
          stream ? "streamed" : "whole"
        }: ${perRequest}`,
      );
    }
  }
  model.delayMs = 0;
}

/** Alternates between the model and the proxy, and reports the difference of the medians. */
export async function measureDelays(model: MockModel, proxy: ProxyClient): Promise<void> {
  const urls = [model.url, proxy.url], missesMs = urls.map((): number[] => []);
  for (let i = -MISSES; i < MISSES; i++) {
    for (const [side, url] of urls.entries()) {
      const startedAtMs = performance.now();
      await (await post(url, chat(`${++lastPrompt}`))).text();
      if (i >= 0) missesMs[side].push(performance.now() - startedAtMs);
    }
  }
  console.log(
    `delay added to a miss: ${(median(missesMs[1]) - median(missesMs[0])).toFixed(2)} ms`,
  );
  const [directMs] = await tokenDelaysMs(model, model.url, 1);
  const added = (await tokenDelaysMs(model, proxy.url, 4)).map((ms) => (ms - directMs).toFixed(2));
  console.log(`delay added to a token, first client and 3 followers: ${added.join(", ")} ms`);
}

/**
 * Returns, for each client, the median delay between the model writing a token and the client
 * reading it.
 */
async function tokenDelaysMs(model: MockModel, url: string, clients: number): Promise<number[]> {
  const request = chat(`${++lastPrompt}`, { stream: true }), readers = [];
  model.calls = [];
  model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write(TOKEN);
  while (readers.length < clients) {
    const reader = (await post(url, request)).body!.getReader();
    await reader.read();
    readers.push({ reader, delaysMs: [] as number[] });
  }
  const { response } = model.calls[0];
  for (let i = 0; i < TOKENS; i++) {
    await sleep(TOKEN_MS);
    const writtenAtMs = performance.now();
    response.write(TOKEN);
    await Promise.all(readers.map(async ({ reader, delaysMs }) => {
      await reader.read();
      delaysMs.push(performance.now() - writtenAtMs);
    }));
  }
  response.end();
  model.reset();
  return readers.map(({ delaysMs }) => median(delaysMs));
}

/**
 * Measures GET latency while answers stream through the proxy. In the baseline the same streams
 * bypass the proxy, so that the machine is equally busy.
 */
export async function measureGets(
  model: MockModel,
  proxy: ProxyClient,
  rounds: number,
): Promise<void> {
  const urls = [model.url, proxy.url], p99sMs = urls.map((): number[] => []);
  model.behave = async ({ response }) => {
    response.writeHead(200, EVENT_HEADERS);
    for (await sleep(Math.random() * TOKEN_MS); !response.writableEnded; await sleep(TOKEN_MS)) {
      response.write(TOKEN);
    }
  };
  for (let round = 0; round < rounds; round++) {
    for (const [side, url] of urls.entries()) {
      model.calls = [];
      const streams = await Promise.all(
        times(CLIENTS, () => post(url, chat(`${++lastPrompt}`, { stream: true }))),
      );
      const reading = Promise.all(streams.map((stream) => stream.text()));
      const address = ["-h", "127.0.0.1", "-p", `${proxy.server.port}`];
      const csv = await runChild("redis-benchmark", [
        ...address,
        ..."-t get -c 10 -n 10000 --csv".split(" "),
      ], 120);
      p99sMs[side].push(Number(JSON.parse(`[${csv.trim().split("\n").at(-1)}]`)[6]));
      for (const { response } of model.calls) response.end();
      await reading;
    }
  }
  model.reset();
  const [without, beside] = p99sMs.map(median);
  console.log(
    `p99 of GET: ${without} ms, and ${beside} ms beside ${CLIENTS} streams through the proxy`,
  );
}
