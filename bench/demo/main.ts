// Sends the same chat traffic to a simulated model, first directly and then through the proxy, and
// prints model calls and latency.
import { Command } from "commander";
import { startProxy } from "../../tests/support/proxy/proxy_client.ts";
import { upTo } from "./integer_option.ts";
import { startRetrieval } from "./retrieval.ts";
import { runTraffic, type Traffic } from "./traffic.ts";

/** The direct run is short, because the dashboard has nothing to show meanwhile. */
const DIRECT_SECONDS_MAX = 3;
const WORDS = 20;

const traffic = new Command("deno task demo")
  .option("--seconds <n>", "duration of the run through the proxy", upTo(3600), 50)
  .option("--clients <n>", "concurrent clients", upTo(1000), 100)
  .option("--prompts <n>", "distinct prompts, chosen by Zipf's law", upTo(1_000_000), 2000)
  .option("--model-ms <n>", "duration of a model call", upTo(5000), 500)
  .option("--ttl-ms <n>", "TTL of an answer", upTo(600_000), 120_000)
  .parse(Deno.args, { from: "user" })
  .opts<Traffic & { modelMs: number; ttlMs: number }>();
const { seconds, clients, prompts, modelMs, ttlMs } = traffic;

await using setup = await startProxy({
  flags: ["--maxmemory", "256mb", "--proxy-ttl", `${ttlMs}ms`],
});
const { model, proxy, server } = setup;
Object.assign(model, { delayMs: modelMs, wordCount: WORDS, recordsCalls: false });
await using _retrieval = await startRetrieval(server.port);

console.log(
  `${clients} clients send ${prompts} distinct prompts to a simulated model that takes ${modelMs} ms.

Running directly, with base_url ${model.url}/v1 ...`,
);
const direct = await measure(model.url, Math.min(seconds, DIRECT_SECONDS_MAX));

console.log(`Running through the proxy for ${seconds} s, with base_url ${proxy.url}/v1 ...

Dashboard: http://127.0.0.1:${server.httpPort}/#/inference
`);
const proxied = await measure(proxy.url, seconds);

printRow("", "requests", "model calls", "per request", "p50, ms", "p99, ms");
printRow("direct", ...direct);
printRow("through the proxy", ...proxied);

async function measure(baseUrl: string, seconds: number): Promise<string[]> {
  const before = model.callCount;
  const { requests, p50Ms, p99Ms } = await runTraffic(baseUrl, { ...traffic, seconds });
  const calls = model.callCount - before;
  return [
    `${requests}`,
    `${calls}`,
    (calls / requests).toFixed(2),
    p50Ms.toFixed(1),
    p99Ms.toFixed(1),
  ];
}

function printRow(name: string, ...cells: string[]): void {
  console.log(name.padEnd(18) + cells.map((cell) => cell.padStart(13)).join(""));
}
