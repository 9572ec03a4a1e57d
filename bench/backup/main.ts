// `deno task bench:backup`: how long `redis-cli --rdb` takes, and how it delays writers.
//
// It needs redis-cli and redis-benchmark, and Linux for the memory.
import { Command } from "commander";
import { connect, type RespClient } from "../../tests/support/clients/resp_client.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { resetPeak, statusMib } from "../../tests/support/servers/process_memory.ts";
import { type RunningServer, startServer } from "../../tests/support/servers/server.ts";

const KEY_COUNT = Deno.env.get("MAYFLY_BENCH_TOY") === "1" ? 10_000 : 1_000_000;
const VALUE = "x".repeat(200);
const BATCH_SIZE = 10_000;
const KEY = "key:__rand_int__";

interface Workload {
  readonly name: string;
  /** The arguments of redis-benchmark. */
  readonly load: readonly string[];
  /** Adds an element of the large collection. */
  readonly add?: (element: string) => string[];
}

const WORKLOADS: readonly Workload[] = [
  { name: "one client writes random keys", load: ["-c", "1", "SET", KEY, VALUE] },
  { name: "pipelines write all keys", load: ["-c", "8", "-P", "64", "SET", KEY, VALUE] },
  {
    name: "a large list changes",
    load: ["-c", "1", "LMOVE", "jobs", "jobs", "LEFT", "RIGHT"],
    add: (element) => ["RPUSH", "jobs", element],
  },
  {
    name: "a large stream changes",
    load: ["-c", "1", "XADD", "jobs", "MAXLEN", `${KEY_COUNT}`, "*", "job", KEY],
    add: (element) => ["XADD", "jobs", "*", "job", element],
  },
];

async function store(client: RespClient, command: (key: string) => string[]): Promise<void> {
  for (let first = 0; first < KEY_COUNT; first += BATCH_SIZE) {
    const keyOf = (i: number) => `key:${String(first + i).padStart(12, "0")}`;
    await client.pipeline(Array.from({ length: BATCH_SIZE }, (_, i) => command(keyOf(i))));
  }
}

/** Returns the seconds that a backup takes, its longest pause in ms, and its added memory in MiB. */
async function measure(server: RunningServer, file: string): Promise<number[]> {
  const logStart = server.output().stderr.length;
  resetPeak(server);
  const beforeMib = statusMib(server, "VmHWM");
  const startedAtMs = performance.now();
  const args = ["-p", `${server.port}`, "--rdb", file];
  const { success, stderr } = await new Deno.Command("redis-cli", { args }).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
  const pause = /pause of writes: ([\d.]+) ms/.exec(server.output().stderr.slice(logStart))!;
  const addedMib = statusMib(server, "VmHWM") - beforeMib;
  return [(performance.now() - startedAtMs) / 1000, Number(pause[1]), addedMib];
}

const options = new Command("deno task bench:backup")
  .option("--runs <count>", "backups for each workload", Number, 3)
  .option("--workers <count>", "the server's workers", Number, 1)
  .parse().opts<{ runs: number; workers: number }>();

console.log("| workload | duration in s | longest pause in ms | added memory in MiB |");
for (const { name, load, add } of WORKLOADS) {
  using folder = new DataDirectory();
  const flags = ["--maxmemory", "1gb", "--data-dir", folder.path];
  await using server = await startServer({ workers: options.workers, flags });
  using client = await connect(server.port);
  await store(client, (key) => ["SET", key, VALUE]);
  if (add !== undefined) await store(client, add);
  const args = ["-p", `${server.port}`, "-n", "200000000", "-r", `${KEY_COUNT}`, ...load];
  await using _ = new Deno.Command("redis-benchmark", { args, stdout: "null" }).spawn();
  const runs: number[][] = [];
  while (runs.length < options.runs) runs.push(await measure(server, `${folder.path}/backup`));
  const medians = runs[0].map((_, column) =>
    runs.map((run) => run[column]).sort((a, b) => a - b)[runs.length >> 1].toFixed(1)
  );
  console.log(`| ${name} | ${medians.join(" | ")} |`);
}
