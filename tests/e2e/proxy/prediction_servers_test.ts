// suite: long
// The model proxy in front of real servers with trained models, with their makers' clients and the
// flags in the guide's table. Each test prints the CPU time of a direct run and of a cached one.
import assert from "node:assert/strict";
import { processCpuUs } from "../../../bench/peers/servers/process_cpu.ts";
import { ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import {
  needsServers,
  processTree,
  TrainedServer,
} from "../../support/proxy/trained/trained_server.ts";
import { startServer } from "../../support/servers/server.ts";

const SENTIMENTS = /^[^N]*POSITIVE.*NEGATIVE/;
const READY = "/v2/models/sst2/ready";
const SERVERS: readonly [name: string, healthPath: string, expected: RegExp][] = [
  ["piper", "/voices", /RIFF/],
  ["triton", READY, SENTIMENTS],
  ["kserve", READY, SENTIMENTS],
  ["mlserver", READY, SENTIMENTS],
  ["bentoml", "/readyz", SENTIMENTS],
  ["litserve", "/health", /"class":\d+/],
  ["infinity", "/health", SENTIMENTS],
  ["transformers", "/health", /^\["[^"]*film was wonderful/i],
];

function flagsOf(name: string): string[] {
  const guide = Deno.readTextFileSync(new URL("../../../docs/proxy.md", import.meta.url));
  const table = guide.slice(guide.indexOf("| server | flags |"));
  const [, cell] = new RegExp(`^\\|[^|]*${name}[^|]*\\|([^|]*)`, "im").exec(table)!;
  return [...cell.matchAll(/(--\S+) (?:'(.*?)'|([^\s`]+))/g)].flatMap((
    [, flag, quoted, plain],
  ) => [flag, quoted ?? plain]);
}

function treeCpuMs(root: number): number {
  return processTree(root).reduce((sum, pid) => sum + processCpuUs(pid) / 1000, 0);
}

for (const [name, healthPath, expected] of SERVERS) {
  const transcribes = name === "transformers";
  const need = transcribes ? needsServers(name, "piper") : needsServers(name);
  Deno.test(`a second run against ${name} hits, with the direct answers`, need, async () => {
    await using model = new TrainedServer();
    if (transcribes) {
      await model.start("piper", "/voices");
      await model.ask();
    }
    await model.start(name, healthPath);
    await using server = await startServer({
      workers: 2,
      flags: [...proxyFlags(model.url), "--proxy-other-paths", "no", ...flagsOf(name)],
    });
    const proxy = await ProxyClient.of(server);
    const hitCount = () => proxy.metric("mayfly_proxy_requests_total", 'result="hit"');
    const first = await model.ask(proxy.url);
    assert.match(JSON.stringify(first), expected);
    const measure = async (url: string): Promise<number[]> => {
      const pids = [model.pid, server.pid];
      const beforeMs = pids.map(treeCpuMs);
      assert.deepEqual(await model.ask(url), first);
      return pids.map((pid, i) => treeCpuMs(pid) - beforeMs[i]);
    };
    const [directMs] = await measure(model.url);
    await proxy.command("CONFIG", "RESETSTAT");
    const [idleMs, proxyMs] = await measure(proxy.url);
    assert.equal(await hitCount(), first.length);
    console.log(
      `${name}: ${first.length} hits; CPU ${directMs} ms directly, and ${idleMs} ms plus the proxy's ${proxyMs} ms`,
    );
  });
}
