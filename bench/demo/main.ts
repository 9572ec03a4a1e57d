// Runs the same LLM cache traffic without and with a cache rule, and prints model calls and
// latency.
import { Command, InvalidArgumentError } from "commander";
import { connect, plain } from "../../tests/support/clients/resp_client.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import { startRetrieval } from "./retrieval.ts";
import { type Measurement, runTraffic, type Traffic } from "./traffic.ts";

/** The fraction of the TTL after which the rule triggers a refresh. */
const SOFT_TTL_SHARE = 0.8;
/** How long a read may wait for another client's value, in multiples of the model's latency. */
const COALESCE_CALLS = 10;

function upTo(max: number): (text: string) => number {
  return (text) => {
    if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`);
  };
}

const traffic = new Command("deno task demo")
  .option("--seconds <n>", "measured time of each of the two runs", upTo(3600), 20)
  .option("--clients <n>", "connections", upTo(1000), 100)
  .option("--prompts <n>", "distinct prompts, chosen by Zipf's law", upTo(1_000_000), 50)
  .option("--model-ms <n>", "mean duration of a model call", upTo(5000), 300)
  .option("--ttl-ms <n>", "TTL of an answer, and the warm-up time", upTo(600_000), 5000)
  .parse(Deno.args, { from: "user" })
  .opts<Traffic>();
const { seconds, clients, prompts, modelMs, ttlMs } = traffic;
const rule = `llm:* coalesce=${modelMs * COALESCE_CALLS}ms ` +
  `soft-ttl=${Math.ceil(ttlMs * SOFT_TTL_SHARE)}ms`;

await using server = await startServer({ workers: 2, flags: ["--maxmemory", "256mb"] });
using admin = await connect(server.port);
console.log(`Dashboard: http://127.0.0.1:${server.httpPort}/#/inference

${clients} clients request ${prompts} prompts with GET. After a miss they call a simulated model
(${modelMs} ms on average) and SET the answer with a TTL of ${ttlMs} ms. Each run is measured for
${seconds} s, after a warm-up of one TTL.
`);
await using _retrieval = await startRetrieval(server.port);

console.log("Running without a rule...");
const without = await runTraffic(server.port, traffic);

console.log(`Running with --cache-rule '${rule}'...`);
// The second run starts cold too, and the dashboard counts only its hits as savings.
const replies = await admin.pipeline([
  ["CONFIG", "SET", "cache-rule", rule],
  ...Array.from({ length: prompts }, (_, i) => ["DEL", `llm:${i}`]),
  ["CONFIG", "RESETSTAT"],
]);
if (plain(replies[0]) !== "+OK") throw new Error(`Cannot set the rule: ${plain(replies[0])}`);
const withRule = await runTraffic(server.port, traffic);

console.log();
printRow("", "requests", "model calls", "p50, ms", "p99, ms");
printMeasurement("without a rule", without);
printMeasurement("with the rule", withRule);

function printMeasurement(name: string, { requests, modelCalls, p50Ms, p99Ms }: Measurement): void {
  printRow(name, `${requests}`, `${modelCalls}`, p50Ms.toFixed(1), p99Ms.toFixed(1));
}

function printRow(name: string, ...cells: string[]): void {
  console.log(name.padEnd(14) + cells.map((cell) => cell.padStart(13)).join(""));
}
