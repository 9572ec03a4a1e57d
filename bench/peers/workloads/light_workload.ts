// CPU and wake-ups at a model's pace: ten requests a second on one connection, to a server that has
// just started, and to mayfly's proxy also once it is warm. Every row includes the server's idle work.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../tests/support/clients/resp_client.ts";
import { wholeAnswer } from "../../../tests/support/proxy/model_answers.ts";
import { CHAT, chat, EMBEDDINGS } from "../../../tests/support/proxy/proxy_client.ts";
import { WORDS } from "../../proxy/cpu_costs.ts";
import { HEADERS } from "../../proxy/load.ts";
import { mayflyTarget, startNginx, startRelay, type Target } from "../../proxy/peer_proxies.ts";
import { freePort, type Peer } from "../servers/peers.ts";
import { processRssBytes, settledCpuUs, wakeUpCounter } from "../servers/process_cpu.ts";
import { type Bench, withServer, type WorkloadGroup } from "./workload.ts";

const GROUP = "light";
const REQUEST_GAP_MS = 100;
const MODEL_MS = 50;
const DIMENSIONS = 384;
const BATCH_INPUTS = 50;
/** The wait after a start and the length of a row, in multiples of `Sizes.settleMs`. */
const START_FACTOR = 15;
const ROW_FACTOR = 10;
/** The requests that warm up a proxy, per ms of `Sizes.settleMs`: an hour's worth at this pace. */
const WARM_UP_FACTOR = 36;
const WARM_UP_CLIENTS = 8;
const ANSWER_WORDS = Array.from({ length: WORDS }, (_, i) => `word-number${i} `);

/** Measures a row, in which `request` is called with 0, 1, 2 and so on. */
type Row = (workload: string, request: (index: number) => unknown) => Promise<void>;

function rowsOf(bench: Bench, run: number, server: string, pid: number): Row {
  return async (workload, request) => {
    const cpuUs = await settledCpuUs(pid);
    const countWakeUps = wakeUpCounter(pid);
    const startedAtMs = performance.now();
    for (let i = 0; i < bench.sizes.settleMs * ROW_FACTOR / REQUEST_GAP_MS; i++) {
      await request(i);
      await sleep(Math.max(0, startedAtMs + (i + 1) * REQUEST_GAP_MS - performance.now()));
    }
    const seconds = (performance.now() - startedAtMs) / 1000;
    const figures = {
      cpuPercent: (await settledCpuUs(pid) - cpuUs) / seconds / 1e4,
      wakeUpsPerS: countWakeUps() / seconds,
      rssBytes: processRssBytes(pid),
    };
    bench.record({ run, group: GROUP, workload, server, driver: "generator", figures });
  };
}

/** A server for chat and embeddings that counts its calls. Each input starts with a number. */
class Model implements AsyncDisposable {
  callCount = 0;
  delayMs = MODEL_MS;
  readonly #server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      if (request.method !== "POST") return new Response("ready");
      const { input }: { input?: string[] } = await request.json();
      this.callCount++;
      if (this.delayMs > 0) await sleep(this.delayMs);
      if (!input) return Response.json(wholeAnswer("chat/completions", "id", ANSWER_WORDS));
      const data = input.map((text, index) => ({ index, embedding: vectorOf(parseInt(text)) }));
      return Response.json({ model: "m", data });
    },
  );
  readonly url = `http://127.0.0.1:${this.#server.addr.port}`;

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}

function vectorOf(seed: number): number[] {
  return Array.from({ length: DIMENSIONS }, (_, i) => +Math.sin((seed + 1) * (i + 1)).toFixed(8));
}

async function post(url: string, request: object): Promise<void> {
  const body = JSON.stringify(request);
  const response = await fetch(url, { method: "POST", headers: HEADERS, body });
  const text = await response.text();
  if (!response.ok) throw new Error(`Cannot call ${url}: received ${response.status} ${text}`);
}

/** Returns the kinds of request that a proxy caches. Equal numbers give equal requests. */
function requestsOf(
  { cachingUrl, cachesEmbeddings }: Target,
): [kind: string, send: (number: number) => Promise<void>][] {
  const ask = (number: number) => post(cachingUrl + CHAT, chat(`${number}`));
  const embed = (number: number) =>
    post(cachingUrl + EMBEDDINGS, { model: "m", input: [`${number}`] });
  return cachesEmbeddings ? [["chat", ask], ["embedding", embed]] : [["chat", ask]];
}

/** `first` is the number of the first request that the proxy has not seen. */
async function measureProxy(row: Row, target: Target, model: Model, first = 0): Promise<void> {
  const state = first === 0 ? "new" : "warm";
  for (const [kind, send] of requestsOf(target)) {
    await row(`${kind} miss, ${state}`, (index) => send(first + index));
    const { callCount } = model;
    await row(`${kind} hit, ${state}`, (index) => send(first + index));
    if (model.callCount > callCount) throw new Error("a repeated request has reached the model");
  }
}

/** Sends `count` requests, half of which repeat. Their numbers are below `count`. */
async function warmUp(target: Target, model: Model, count: number): Promise<void> {
  const requests = requestsOf(target);
  const numbers = Array.from({ length: count / requests.length / 2 }, (_, i) => i).values();
  model.delayMs = 0;
  await Promise.all(Array.from({ length: WARM_UP_CLIENTS }, async () => {
    for (const number of numbers) {
      for (const [, send] of [...requests, ...requests]) await send(number);
    }
  }));
  model.delayMs = MODEL_MS;
}

async function measurePeer(bench: Bench, run: number, peer: Peer): Promise<void> {
  await using model = new Model();
  const isProxy = peer.name.startsWith("mayfly");
  const proxy = { upstream: model.url, port: freePort() };
  const options = { workers: isProxy ? 2 : "default", fsync: "everysec", proxy } as const;
  await withServer(bench, peer, GROUP, options, async ({ pid, port }) => {
    const row = rowsOf(bench, run, peer.name, pid);
    await sleep(bench.sizes.settleMs * (isProxy ? START_FACTOR : 1));
    using client = await connect(port);
    await row("idle server", () => {});
    await row("GET", (index) => client.command("GET", `${index}`));
    if (!isProxy) return;
    const target = mayflyTarget(`http://127.0.0.1:${proxy.port}`, pid);
    await measureProxy(row, target, model);
    // Each batch has one new input, so nginx could cache none.
    const batchAt = (first: number): object => ({
      model: "m",
      input: Array.from({ length: BATCH_INPUTS }, (_, i) => `${first + i} ${"word ".repeat(60)}`),
    });
    await row("embedding batch, new", (index) => post(target.url + EMBEDDINGS, batchAt(index)));
    const warmUpCount = bench.sizes.settleMs * WARM_UP_FACTOR;
    await warmUp(target, model, warmUpCount);
    await sleep(bench.sizes.settleMs * START_FACTOR);
    await measureProxy(row, target, model, warmUpCount);
  });
}

async function measurePeerProxy(
  bench: Bench,
  run: number,
  name: string,
  start: typeof startNginx,
): Promise<void> {
  try {
    await using model = new Model();
    await using peer = await start(Deno.makeTempDirSync({ dir: bench.scratchDir }), model.url);
    if (peer === null) return bench.say(`${name} is not installed, and is left out`);
    await measureProxy(rowsOf(bench, run, peer.name, peer.pid), peer, model);
  } catch (error) {
    bench.fail(name, GROUP, error);
  }
}

export const LIGHT_GROUP: WorkloadGroup = {
  name: GROUP,
  summary:
    "CPU and wake-ups at ten requests a second, also through the proxy, nginx and NeMo Relay",
  run: async (bench) => {
    for (let run = 1; run <= bench.sizes.runs; run++) {
      for (const peer of bench.peers) {
        if (peer.protocol === "resp") await measurePeer(bench, run, peer);
      }
      await measurePeerProxy(bench, run, "nginx", startNginx);
      await measurePeerProxy(bench, run, "nemo-relay", startRelay);
    }
  },
};
