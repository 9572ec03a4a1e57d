// `deno task bench:leases`: counts model calls per needed value, for each strategy by which clients
// avoid duplicate work. The server and sockets are real, and the model is simulated by a timer.
import { Command } from "commander";
import { connect, type RespClient } from "../../tests/support/clients/resp_client.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import {
  type Fetcher,
  fetchPlainly,
  fetchPolling,
  fetchWithLease,
  fetchWithSoftTtl,
} from "./fetchers.ts";
import { cpuUsFromStat } from "../peers/servers/process_cpu.ts";
import { ModelLedger } from "./model_ledger.ts";
import { createZipf } from "./zipf.ts";

const isToy = Deno.env.get("MAYFLY_BENCH_TOY") !== undefined;
const options = new Command("deno task bench:leases")
  .option("--clients <n>", "connections", Number, isToy ? 20 : 200)
  .option("--keys <n>", "keys, asked for by Zipf's law", Number, 100)
  .option("--ttl <ms>", "for how long a value is fresh", Number, 1000)
  .option("--model <ms>", "how long a model call takes", Number, 50)
  .option("--pause <ms>", "between two requests of a client", Number, 10)
  .option("--seconds <n>", "for each way to ask", Number, isToy ? 1 : 6)
  .parse(Deno.args, { from: "user" })
  .opts<Record<"clients" | "keys" | "ttl" | "model" | "pause" | "seconds", number>>();
const {
  clients: clientCount,
  keys: keyCount,
  ttl: ttlMs,
  model: modelMs,
  pause: pauseMs,
  seconds,
} = options;

async function measure(name: string, ask: Fetcher, flags: readonly string[] = []): Promise<void> {
  await using server = await startServer({ workers: 2, flags });
  const clients: RespClient[] = [];
  for (let i = 0; i < clientCount; i++) {
    clients.push(await connect(server.port, { timeoutMs: 60_000 }));
  }
  const ledger = new ModelLedger(modelMs), drawKey = createZipf(keyCount), times: number[] = [];
  const cpuUs = () => cpuUsFromStat(Deno.readTextFileSync(`/proc/${server.pid}/stat`));
  const cpuBeforeUs = cpuUs(), endsAtMs = performance.now() + seconds * 1000;
  await Promise.all(clients.map(async (client) => {
    await new Promise((resolve) => setTimeout(resolve, Math.random() * pauseMs));
    while (performance.now() < endsAtMs) {
      const beganMs = performance.now();
      await ask(client, `answer:${drawKey()}`, ttlMs, ledger);
      times.push(performance.now() - beganMs);
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }));
  const cpuPerRequest = (cpuUs() - cpuBeforeUs) / times.length;
  for (const client of clients) client.close();
  times.sort((a, b) => a - b);
  const p99 = times[Math.floor(times.length * 0.99)], { calls, wasted } = ledger;
  const perValue = (calls / (calls - wasted)).toFixed(3);
  console.log(
    `| ${name} | ${times.length} | ${calls} | ${perValue} | ${p99.toFixed(1)} | ${
      cpuPerRequest.toFixed(0)
    } |`,
  );
}

console.log(
  `${clientCount} clients, ${keyCount} keys, ${ttlMs} ms to live, a model of ${modelMs} ms, ${pauseMs} ms between requests\n`,
);
console.log(
  "| | requests | model calls | calls for each value that was needed | p99, ms | server's CPU, µs a request |",
);
console.log("|---|---|---|---|---|---|");
await measure("GET and SET", fetchPlainly);
await measure("GET and SET with a rule", fetchPlainly, ["--cache-rule", "answer:* coalesce=10s"]);
await measure("lock and polling", fetchPolling);
await measure("GETLEASE", fetchWithLease);
await measure("GETLEASE and a soft TTL", fetchWithSoftTtl);
