// The CPU time of a hit on an upload, and how long a large upload delays another client.
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { connect } from "../../tests/support/clients/resp_client.ts";
import { form, type Message } from "../../tests/support/proxy/content_requests.ts";
import { ProxyClient, proxyFlags } from "../../tests/support/proxy/proxy_client.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import { median } from "../peers/report/statistics.ts";
import { runChild } from "../peers/servers/children.ts";
import { settledCpuUs } from "../peers/servers/process_cpu.ts";

const PATH = "/predict";
const HITS_PER_RUN = 50;
const RAW = { "content-type": "application/octet-stream" };

export async function measureUploads(folder: string, rounds: number): Promise<void> {
  // A model that gathered the uploads would delay this thread, which also measures.
  await using model = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async ({ body }) => {
      await body?.pipeTo(new WritableStream());
      return Response.json({ label: "a" });
    },
  );
  // With one worker, all clients share a thread.
  await using server = await startServer({
    workers: 1,
    flags: [...proxyFlags(`http://127.0.0.1:${model.addr.port}`), "--proxy-cache-path", PATH],
  });
  const proxy = await ProxyClient.of(server);
  await measureHits(proxy, rounds);
  await measureDelays(proxy, `${folder}/upload`, rounds);
}

async function measureHits(proxy: ProxyClient, rounds: number): Promise<void> {
  const file = Buffer.from(randomBytes(1_000_000));
  const makers = [() => form([["file", file]], crypto.randomUUID()), (): Message => [file, RAW]];
  const costsUs = makers.map((): number[] => []);
  for (let round = -1; round < rounds; round++) {
    for (const [side, make] of makers.entries()) {
      const beforeUs = await settledCpuUs(proxy.server.pid);
      for (let i = 0; i < HITS_PER_RUN; i++) {
        const { cache } = await proxy.post(PATH, ...make());
        if (round >= 0 && cache !== "hit") throw new Error(`An upload got ${cache}`);
      }
      const cpuUs = await settledCpuUs(proxy.server.pid) - beforeUs;
      if (round >= 0) costsUs[side].push(cpuUs / HITS_PER_RUN);
    }
  }
  const [formUs, rawUs] = costsUs.map((all) => Math.round(median(all)));
  const ratio = median(costsUs[0].map((us, round) => us / costsUs[1][round]));
  console.log(
    `CPU for a hit of 1 MB: ${formUs} µs as a form, ${rawUs} µs byte for byte; ratio ${
      ratio.toFixed(2)
    }`,
  );
}

async function measureDelays(proxy: ProxyClient, file: string, rounds: number): Promise<void> {
  const delaysMs: Record<string, number[]> = { miss: [], hit: [] };
  const args = ["-sSi", "--noproxy", "*", "-F", `file=@${file}`, proxy.url + PATH];
  for (let round = 0; round < rounds; round++) {
    await Deno.writeFile(file, randomBytes(25_000_000));
    for (const [outcome, all] of Object.entries(delaysMs)) {
      const upload = runChild("curl", args, 60);
      all.push(await slowestPingMs(proxy, upload));
      if (!(await upload).includes(`${outcome};`)) throw new Error(`An upload was no ${outcome}`);
    }
  }
  for (const [outcome, all] of Object.entries(delaysMs)) {
    const figures = `${median(all).toFixed(1)} ms, at worst ${Math.max(...all).toFixed(1)} ms`;
    console.log(`slowest PING during a ${outcome} on an upload of 25 MB: ${figures}`);
  }
}

async function slowestPingMs(proxy: ProxyClient, during: Promise<unknown>): Promise<number> {
  let isOver = false;
  let slowestMs = 0;
  void Promise.allSettled([during]).then(() => {
    isOver = true;
  });
  using client = await connect(proxy.server.port);
  while (!isOver) {
    const startedAtMs = performance.now();
    await client.command("PING");
    slowestMs = Math.max(slowestMs, performance.now() - startedAtMs);
  }
  return slowestMs;
}
