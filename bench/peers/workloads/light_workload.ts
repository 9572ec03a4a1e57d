// CPU and wake-ups at a model's pace: ten requests a second on one connection, to a server that has
// just started. Every row includes the server's idle work.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../tests/support/clients/resp_client.ts";
import { startNginx } from "../../proxy/cpu_costs.ts";
import { freePort, type Peer } from "../servers/peers.ts";
import { settledCpuUs, wakeUpCount } from "../servers/process_cpu.ts";
import { type Bench, withServer, type WorkloadGroup } from "./workload.ts";

const GROUP = "light";
const REQUEST_GAP_MS = 100;
const MODEL_MS = 50;
const DIMENSIONS = 384;
const BATCH_INPUTS = 50;
/** The wait after a start and the length of a row, in multiples of `Sizes.settleMs`. */
const START_FACTOR = 15;
const ROW_FACTOR = 10;

/** Measures a row, in which `request` is called with 0, 1, 2 and so on. */
type Row = (workload: string, request: (index: number) => unknown) => Promise<void>;

function rowsOf(bench: Bench, run: number, server: string, pid: number): Row {
  return async (workload, request) => {
    const cpuUs = await settledCpuUs(pid);
    const wakeUps = wakeUpCount(pid);
    const startedAtMs = performance.now();
    for (let i = 0; i < bench.sizes.settleMs * ROW_FACTOR / REQUEST_GAP_MS; i++) {
      await request(i);
      await sleep(Math.max(0, startedAtMs + (i + 1) * REQUEST_GAP_MS - performance.now()));
    }
    const seconds = (performance.now() - startedAtMs) / 1000;
    const figures = {
      cpuPercent: (await settledCpuUs(pid) - cpuUs) / seconds / 1e4,
      wakeUpsPerS: (wakeUpCount(pid) - wakeUps) / seconds,
    };
    bench.record({ run, group: GROUP, workload, server, driver: "generator", figures });
  };
}

/** An embedding server that counts its inputs. Each input starts with a number. */
class Model implements AsyncDisposable {
  inputCount = 0;
  readonly #server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      if (request.method !== "POST") return new Response("ready");
      const { input }: { input: string[] } = await request.json();
      this.inputCount += input.length;
      await sleep(MODEL_MS);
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

async function embed(url: string, input: string[]): Promise<void> {
  const response = await fetch(`${url}/v1/embeddings`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ model: "m", input }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`Cannot embed: received ${response.status} ${text}`);
}

async function measureProxy(row: Row, url: string, model: Model): Promise<void> {
  await row("proxied miss", (index) => embed(url, [`${index}`]));
  const { inputCount } = model;
  await row("proxied hit", (index) => embed(url, [`${index}`]));
  if (model.inputCount > inputCount) throw new Error("a repeated request has reached the model");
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
    const url = `http://127.0.0.1:${proxy.port}`;
    await measureProxy(row, url, model);
    // Each batch has one new input, so nginx could cache none.
    const batchAt = (first: number): string[] =>
      Array.from({ length: BATCH_INPUTS }, (_, i) => `${first + i} ${"word ".repeat(60)}`);
    await row("proxied batch", (index) => embed(url, batchAt(index)));
  });
}

async function measureNginx(bench: Bench, run: number): Promise<void> {
  await using model = new Model();
  await using nginx = await startNginx(Deno.makeTempDirSync({ dir: bench.scratchDir }), model.url);
  if (nginx === null) return bench.say("nginx is not installed, and is left out");
  await measureProxy(rowsOf(bench, run, nginx.name, nginx.pid), `${nginx.url}/hit`, model);
}

export const LIGHT_GROUP: WorkloadGroup = {
  name: GROUP,
  summary: "CPU and wake-ups at ten requests a second, also through the proxy and nginx",
  run: async (bench) => {
    for (let run = 1; run <= bench.sizes.runs; run++) {
      for (const peer of bench.peers) {
        if (peer.protocol === "resp") await measurePeer(bench, run, peer);
      }
      await measureNginx(bench, run).catch((error) => bench.fail("nginx", GROUP, error));
    }
  },
};
