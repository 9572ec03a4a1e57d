// Requests embeddings and predictions from a simulated model, first directly and then through the
// proxy, and prints the computed inputs and the latency. On a terminal it continues until Ctrl-C.
import { Command } from "commander";
import { startProxy } from "../../tests/support/proxy/proxy_client.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { upTo } from "./integer_option.ts";
import { startRetrieval } from "./retrieval.ts";
import { type Measurement, runTraffic, type Traffic } from "./traffic.ts";
import { answerBatch, BATCH_SIZE, ROW_RULE, WORKLOADS } from "./workloads.ts";

/** The direct run is short, because the dashboard has nothing to show meanwhile. */
const DIRECT_SECONDS_MAX = 3;

type Setup = Awaited<ReturnType<typeof startProxy>>;

const traffic = new Command("deno task demo")
  .option("--seconds <n>", "duration of the measured run through the proxy", upTo(3600), 50)
  .option("--clients <n>", "concurrent clients of each model", upTo(1000), 20)
  .option("--prompts <n>", "distinct inputs, chosen by Zipf's law", upTo(1_000_000), 2000)
  .option("--model-ms <n>", "duration of a model call for a full batch", upTo(5000), 500)
  .option("--ttl-ms <n>", "TTL of an answer", upTo(600_000), 120_000)
  .parse(Deno.args, { from: "user" })
  .opts<Traffic & { modelMs: number; ttlMs: number }>();
const { seconds, clients, prompts, modelMs, ttlMs } = traffic;

const stop = new AbortController();
// Without a listener, a signal would leave the WAL's folder behind. The server ignores SIGHUP, so
// it would also outlive a terminal that is closed.
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  Deno.addSignalListener(name, () => stop.abort());
}

try {
  await run();
} catch (error) {
  // Ctrl-C also reaches the server, so its start or running requests may fail.
  if (!stop.signal.aborted) throw error;
  // After a failed start, the model is still listening.
  Deno.exit(0);
}

async function run(): Promise<void> {
  using directory = new DataDirectory();
  const proxyFlags = ["--proxy-ttl", `${ttlMs}ms`, "--proxy-cache-rows", ROW_RULE];
  await using setup = await startProxy({
    flags: ["--maxmemory", "256mb", ...directory.flags("interval"), ...proxyFlags],
  });
  setup.model.recordsCalls = false;
  setup.model.behave = (call) => answerBatch(call, modelMs);
  try {
    await sendTraffic(setup, directory.path);
  } finally {
    // The server's data is disposable, and a second signal would make it report a failure.
    if (stop.signal.aborted) await setup.server.kill();
  }
}

async function sendTraffic(setup: Setup, walPath: string): Promise<void> {
  const { proxy, server } = setup;
  // The PINGs that waited for the server's start were counted as errors.
  await proxy.command("CONFIG", "RESETSTAT");
  await using _retrieval = await startRetrieval(server.port, stop.signal);
  await compare(setup, walPath);
  if (Deno.stdout.isTerminal()) {
    console.log("\nThe traffic and the dashboard keep running. Press Ctrl-C to stop.");
    while (!stop.signal.aborted) await measure(proxy.url, seconds);
  }
}

async function compare({ model, proxy, server }: Setup, walPath: string): Promise<void> {
  console.log(
    `Two simulated models embed texts and score rows, in ${modelMs} ms per batch of ${BATCH_SIZE}.
Each has ${clients} clients, which choose among ${prompts} distinct inputs.
The WAL is in ${walPath}, which is removed at the end.

Running directly, at ${model.url} ...`,
  );
  const direct = await measure(model.url, Math.min(seconds, DIRECT_SECONDS_MAX));
  console.log(`Running through the proxy for ${seconds} s, at ${proxy.url} ...

Dashboard: http://127.0.0.1:${server.httpPort}/#/inference
`);
  const proxied = await measure(proxy.url, seconds);
  printRow("", ["inputs", "computed", "saved", "p50, ms", "p99, ms"]);
  WORKLOADS.forEach(({ name }, i) => {
    printRow(`${name}, direct`, cellsOf(direct[i]));
    printRow(`${name}, proxied`, cellsOf(proxied[i]));
  });
}

function measure(baseUrl: string, seconds: number): Promise<Measurement[]> {
  return Promise.all(
    WORKLOADS.map((each) => runTraffic(baseUrl, each, { ...traffic, seconds }, stop.signal)),
  );
}

function cellsOf({ inputs, computed, p50Ms, p99Ms }: Measurement): string[] {
  const saved = `${Math.round(100 * (1 - computed / inputs))} %`;
  return [`${inputs}`, `${computed}`, saved, p50Ms.toFixed(1), p99Ms.toFixed(1)];
}

function printRow(name: string, cells: readonly string[]): void {
  console.log(name.padEnd(21) + cells.map((cell) => cell.padStart(11)).join(""));
}
