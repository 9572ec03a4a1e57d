// `deno task bench:large`: gigabytes of data through a snapshot, kill -9 and an export, beside Redis.
//
// It needs Linux, 16 GB of memory and 30 GB of disk. Redis 8.8 is left out if it is not installed.
import { Command } from "commander";
import {
  connect,
  ErrorReply,
  plain,
  type RespClient,
} from "../../tests/support/clients/resp_client.ts";
import { until } from "../../tests/support/polling.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { freePort } from "../../tests/support/servers/free_port.ts";
import { statusMib } from "../../tests/support/servers/process_memory.ts";
import { locate } from "../../tests/support/servers/redis_server.ts";
import { mayflyArguments, ROOT } from "../../tests/support/servers/serve_task.ts";
import { readInfo } from "../../tests/support/servers/server_numbers.ts";
import { serverEntry } from "../../tools/build/server_entry.ts";
import { BATCH_SIZE, DATA_SETS, type DataSet, idOf, store } from "./data_sets.ts";

const SCALE = Deno.env.get("MAYFLY_BENCH_TOY") === "1" ? 1 / 250 : 1;
const TIMEOUT_MS = 1_800_000;
/** Keys in another database, which the large data must not displace. */
const OTHER_KEYS = 20_000;
const PROBES = 500;
/** The batches that are written after the snapshot, and so come from the log. */
const LATE_BATCHES = 5;

interface Contender {
  readonly name: string;
  serve(directory: string): string[];
  export(port: string, file: string): string[];
}

const options = new Command("deno task bench:large")
  .option("--only <sets>", "separated by commas", DATA_SETS.map(({ name }) => name).join())
  .option("--servers <names>", "separated by commas", "mayfly,redis")
  .parse().opts<{ only: string; servers: string }>();

const MAYFLY = [Deno.execPath(), ...mayflyArguments(ROOT + await serverEntry(ROOT, console.error))];
const CONTENDERS: Contender[] = [{
  name: "mayfly",
  serve: (directory) => [
    ...[...MAYFLY, "serve", "--data-dir", directory],
    ...["--http-port", `${freePort()}`, "--log-level", "warning"],
  ],
  export: (port, file) => [...MAYFLY, "export", file, "--port", port],
}];
const REDIS = locate("redis");
if (REDIS !== null) {
  CONTENDERS.push({
    name: "redis",
    serve: (directory) => [
      ...[REDIS, "--dir", directory, "--bind", "127.0.0.1"],
      ...["--appendonly", "yes", "--save", "", "--loglevel", "warning"],
    ],
    export: (port) => ["redis-cli", "-p", port, "SAVE"],
  });
}

function spawn([program, ...args]: readonly string[]): Deno.ChildProcess {
  return new Deno.Command(program, { args, stdout: "null" }).spawn();
}

/** Starts a server. Disposing of it is a kill -9. */
function start(
  contender: Contender,
  directory: string,
  port: number,
): { pid: number } & AsyncDisposable {
  const flags = ["--port", String(port), "--maxmemory", "8gb", "--maxmemory-policy", "allkeys-lru"];
  const child = spawn([...contender.serve(directory), ...flags]);
  return {
    pid: child.pid,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.status;
    },
  };
}

async function connectWhenLoaded(port: number): Promise<RespClient> {
  const client = await until(
    "the server listens",
    () => connect(port, { timeoutMs: TIMEOUT_MS }).catch(() => null),
  );
  await untilInfoIsZero(client, "loading");
  // The one snapshot is timed by itself.
  await client.command("CONFIG", "SET", "auto-aof-rewrite-percentage", "0");
  return client;
}

async function untilInfoIsZero(client: RespClient, name: string): Promise<void> {
  await until(name, () => readInfo(client), (info) => info.number(name) === 0, TIMEOUT_MS);
}

/** Returns the strings and numbers of a reply, in order. */
async function ask(client: RespClient, command: readonly string[]): Promise<string[]> {
  return [plain(await client.command(...command)) as unknown].flat(4).map(String);
}

/** Returns the number of missing elements and other keys, plus that of wrong answers. */
async function countLosses(client: RespClient, set: DataSet, count: number): Promise<number> {
  let losses = Math.abs(count - Number((await ask(client, set.size))[0]));
  for (let i = 0; i <= PROBES; i++) {
    const [command, expected] = set.probe(idOf(Math.floor((count - 1) * i / PROBES)));
    if ((await ask(client, command)).at(-1) !== expected) losses++;
  }
  await client.command("SELECT", "1");
  return losses + OTHER_KEYS - Number(await client.command("DBSIZE"));
}

/** Returns the cells of a row, or null if the server lacks a feature. */
async function measure(contender: Contender, set: DataSet): Promise<string[] | null> {
  using directory = new DataDirectory();
  const port = freePort(), count = set.count * SCALE, early = count - LATE_BATCHES * BATCH_SIZE;
  const cells: string[] = [];
  const addGib = (bytes: number) => cells.push(`${(bytes / 2 ** 30).toFixed(1)} GiB`);
  const timed = async <T>(work: () => Promise<T>): Promise<T> => {
    const startMs = performance.now(), result = await work();
    cells.push(`${((performance.now() - startMs) / 1000).toFixed(0)} s`);
    return result;
  };
  {
    await using server = start(contender, directory.path, port);
    using client = await connectWhenLoaded(port);
    if (set.setUp && await client.command(...set.setUp) instanceof ErrorReply) return null;
    await client.command("SELECT", "1");
    await store(client, DATA_SETS[0], 0, OTHER_KEYS);
    await client.command("SELECT", "0");
    await timed(() => store(client, set, 0, early));
    await timed(async () => {
      await client.command("BGREWRITEAOF");
      await untilInfoIsZero(client, "aof_rewrite_in_progress");
    });
    await store(client, set, early, count);
    addGib(statusMib(server, "VmHWM") * 2 ** 20);
  }
  await using server = start(contender, directory.path, port);
  using client = await timed(async () => {
    const client = await connectWhenLoaded(port);
    const isIndexed = (info: string[]) =>
      info[info.findIndex((name) => /^\+?indexing$/.test(name)) + 1] === "0";
    if (set.setUp) {
      await until(
        "indexing ends",
        () => ask(client, ["FT.INFO", "all"]),
        isIndexed,
        TIMEOUT_MS,
      );
    }
    return client;
  });
  cells.push(String(await countLosses(client, set, count)));
  const { code } = await timed(() =>
    spawn(contender.export(String(port), `${directory.path}/dump.rdb`)).status
  );
  if (code !== 0) cells[cells.length - 1] = `exit code ${code}`;
  addGib(statusMib(server, "VmHWM") * 2 ** 20);
  return cells;
}

console.log("| data | server | write | snapshot | peak RSS | restart | lost | export | peak RSS |");
console.log("|---".repeat(9) + "|");
for (const set of DATA_SETS.filter(({ name }) => options.only.split(",").includes(name))) {
  for (const contender of CONTENDERS.filter(({ name }) => options.servers.includes(name))) {
    const cells = await measure(contender, set).catch((error) => {
      Deno.exitCode = 1;
      return [`failed: ${error.message}`];
    });
    if (cells !== null) console.log(`| ${[set.name, contender.name, ...cells].join(" | ")} |`);
  }
}
