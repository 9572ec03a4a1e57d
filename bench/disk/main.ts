// `deno task bench:disk`: the disk cache against memcached with extstore, Kvrocks, Redis and fio.
//
//   deno task bench:disk [--only PARTS] [--seconds 5] [--dir DIR] [--trace FILE]
//
// Programs that are not installed are left out. It needs Linux.
import { gunzipSync } from "node:zlib";
import { Command } from "commander";
import { integerParser } from "../../src/cli/client/client_options.ts";
import { connect } from "../../tests/support/clients/resp_client.ts";
import { readInfo } from "../../tests/support/servers/server_numbers.ts";
import { describeMachine } from "../peers/report/machine.ts";
import { median } from "../peers/report/statistics.ts";
import { killChildren, runChild } from "../peers/servers/children.ts";
import { versionOf } from "../peers/servers/peers.ts";
import { type ReadLoad, readRandomly, type ReadResult } from "./random_reads.ts";
import {
  CACHE_MIB,
  type Contender,
  DISK_MIB,
  KVROCKS,
  mayfly,
  MEMCACHED,
  MIB,
  REDIS,
  type Server,
  start,
} from "./servers.ts";
import { ValueClient } from "./value_client.ts";
import { compareHitRatios } from "./hit_ratios.ts";

const IS_TOY = Deno.env.get("MAYFLY_BENCH_TOY") === "1";
const DATA_BYTES = (IS_TOY ? 1 : 10) * CACHE_MIB * MIB;
const BLOCK_BYTES = 32_768;
/** memcached drops values that arrive faster than it writes them, so all are loaded at this rate. */
const LOAD_BYTES_PER_S = 100 * MIB;

const options = new Command("deno task bench:disk")
  .option(
    "--only <parts>",
    "hits, small, large, restart or trace, separated by commas",
    "hits,small,large,restart,trace",
  )
  .option("--seconds <count>", "length of each measurement", integerParser(1, 600), 5)
  .option("--dir <path>", "a directory on the drive to measure")
  .option("--trace <file>", "Mooncake's conversation_trace.jsonl, plain or gzipped")
  .option(
    "--trace-seconds <count>",
    "length of the replay; Redis's LRU clock needs 600",
    integerParser(1, 3600),
    600,
  )
  .parse(Deno.args, { from: "user" }).opts();

const scratch = Deno.makeTempDirSync({ prefix: "mayfly-bench-", dir: options.dir });
const newDirectory = () => Deno.makeTempDirSync({ dir: scratch });
const ms = (value: number) => `${value.toFixed(2)} ms`;
const loadAverage = () => `load ${Deno.loadavg()[0].toFixed(1)}`;
const sleep = (delayMs: number) =>
  delayMs > 1 ? new Promise((resolve) => setTimeout(resolve, delayMs)) : null;

async function installed(...contenders: Contender[]): Promise<Contender[]> {
  const found = [];
  for (const each of contenders) {
    const version = await versionOf(each.program);
    if (version === null) console.log(`${each.name} is not installed`);
    else found.push({ ...each, name: `${each.name} ${version}` });
  }
  return found;
}

async function fill(
  server: Server,
  prefix: string,
  keys: number,
  valueBytes: number,
): Promise<void> {
  const startMs = performance.now();
  let next = 0;
  await Promise.all(Array.from({ length: valueBytes > MIB ? 1 : 8 }, async () => {
    using client = await ValueClient.open(server, valueBytes);
    while (next < keys) {
      await client.set(`${prefix}${next++};`);
      await sleep(startMs + next * valueBytes * 1000 / LOAD_BYTES_PER_S - performance.now());
    }
  }));
}

function report(
  name: string,
  { perS, p50Ms, p99Ms, missPart }: ReadResult,
  valueBytes: number,
): void {
  const rate = `${perS.toFixed(0)}/s, ${(perS * valueBytes / 1e6).toFixed(0)} MB/s`;
  console.log(
    `  ${name}: ${rate}, p50 ${ms(p50Ms)}, p99 ${ms(p99Ms)}, ${
      (missPart * 100).toFixed(1)
    } % misses, ${loadAverage()}`,
  );
}

async function runFio(valueBytes: number, jobs: number): Promise<void> {
  if (await versionOf("fio") === null) return console.log("  fio is not installed");
  const args =
    `--name=read --rw=randread --direct=1 --size=${DATA_BYTES} --bs=${valueBytes} --numjobs=${jobs} ` +
    `--runtime=${options.seconds} --time_based --group_reporting --output-format=json`;
  const { read } =
    JSON.parse(await runChild("fio", [...args.split(" "), `--filename=${scratch}/fio`], 900))
      .jobs[0];
  const [p50Ms, p99Ms] = ["50.000000", "99.000000"].map((name) =>
    read.clat_ns.percentile[name] / 1e6
  );
  report(`fio, ${jobs} at once`, { perS: read.iops, p50Ms, p99Ms, missPart: 0 }, valueBytes);
}

/** Runs the read load in a separate process, so that the other load's client does not delay it. */
async function readInProcess(load: ReadLoad): Promise<ReadResult> {
  const program = import.meta.dirname + "/random_reads.ts";
  return JSON.parse(
    await runChild(
      Deno.execPath(),
      ["run", "-A", "--no-config", program, JSON.stringify(load)],
      900,
    ),
  );
}

async function compareReads(valueBytes: number, clients: number): Promise<void> {
  console.log(`random GETs of ${valueBytes} bytes from ${DATA_BYTES / MIB} MiB`);
  const { seconds } = options, keys = DATA_BYTES / valueBytes, isSmall = valueBytes < MIB;
  for (const jobs of isSmall ? [clients, 1] : [clients]) await runFio(valueBytes, jobs);
  for (const contender of [mayfly(), ...await installed(MEMCACHED, KVROCKS)]) {
    const directory = newDirectory(), { name } = contender;
    try {
      await using server = await start(contender, directory);
      const { port, protocol } = server,
        load = { port, protocol, prefix: "key", keys, valueBytes, clients, seconds };
      await fill(server, "key", keys, valueBytes);
      await runChild("sync", ["--file-system", directory], 600);
      await readRandomly({ ...load, seconds: 2 });
      report(`${name}, ${clients} clients`, await readRandomly(load), valueBytes);
      if (isSmall) {
        report(`${name}, 1 client`, await readRandomly({ ...load, clients: 1 }), valueBytes);
      }
      if (name === "mayfly") await measureMayfly(server, load);
      const peak = /VmHWM:\s*(\d+)/.exec(Deno.readTextFileSync(`/proc/${server.pid}/status`))![1];
      console.log(`  ${name}, peak RSS: ${Math.round(+peak / 1024)} MiB`);
    } catch (error) {
      console.log(`  ${name} failed: ${(error as Error).message}`);
    }
    Deno.removeSync(directory, { recursive: true });
  }
}

async function measureMayfly(server: Server, load: ReadLoad): Promise<void> {
  const hot = { ...load, prefix: "hot", keys: 1000, valueBytes: 100, clients: 1, pauseMs: 1 };
  await fill(server, hot.prefix, hot.keys, hot.valueBytes);
  const alone = await readInProcess(hot),
    [beside] = await Promise.all([readInProcess(hot), readRandomly(load)]);
  console.log(
    `  mayfly, p99 of GETs from memory: ${ms(alone.p99Ms)} alone, ${
      ms(beside.p99Ms)
    } beside that load`,
  );
  using client = await connect(server.port);
  const info = await readInfo(client);
  const ratio = info.number("disk_cache_written_bytes") / info.number("disk_cache_stored_bytes");

  console.log(
    `  mayfly wrote ${ratio.toFixed(3)} bytes per byte stored`,
  );
}

/**
 * Compares restart times with the same keys: once with large values, most of which are in the disk
 * cache, and once with small values in memory.
 */
async function compareRestarts(): Promise<void> {
  const keys = IS_TOY ? 10_000 : 200_000,
    contender = mayfly(`--disk-cache ${DISK_MIB}mb --maxmemory 32mb`);
  console.log(`restart with ${keys} keys, median of 5`);
  for (const valueBytes of [4096, 24]) {
    const directory = newDirectory(), timesMs = [], keyCounts = [];
    {
      await using server = await start(contender, directory);
      await fill(server, "key", keys, valueBytes);
      using client = await connect(server.port, { timeoutMs: 60_000 });
      while (String(await client.command("SAVE")).includes("in progress")) await sleep(100);
    }
    while (timesMs.length < 5) {
      const startMs = performance.now();
      await using server = await start(contender, directory);
      timesMs.push(performance.now() - startMs);
      using client = await connect(server.port);
      keyCounts.push(Number(await client.command("DBSIZE")));
    }
    console.log(
      `  values of ${valueBytes} bytes: ${ms(median(timesMs))}, ${
        median(keyCounts)
      } keys, ${loadAverage()}`,
    );
    Deno.removeSync(directory, { recursive: true });
  }
}

/**
 * Replays a trace of prompts, which consist of cached blocks. A block is a hit only if all earlier
 * blocks of its prompt are. Like LMCache, the client asks with EXISTS first.
 */
async function replayTrace(): Promise<void> {
  if (options.trace === undefined) return console.log("the trace is left out without --trace");
  const file = Deno.readFileSync(options.trace);
  const requests: { timestamp: number; hash_ids: number[] }[] = new TextDecoder()
    .decode(options.trace.endsWith(".gz") ? gunzipSync(file) : file).trim().split("\n").map((
      line,
    ) => JSON.parse(line));
  const msPerUnit = options.traceSeconds * 1000 / requests.at(-1)!.timestamp;
  console.log(`prefix hits on the trace, with blocks of ${BLOCK_BYTES} bytes`);
  const inMemory = { ...mayfly("--persistence off"), name: "mayfly without the disk cache" };
  await Promise.all([mayfly(), inMemory, ...await installed(REDIS)].map(async (contender) => {
    await using server = await start(contender, newDirectory());
    using client = await ValueClient.open(server, BLOCK_BYTES);
    const startMs = performance.now();
    let hits = 0, blocks = 0, broken = 0;
    for (const { timestamp, hash_ids } of requests) {
      await sleep(startMs + timestamp * msPerUnit - performance.now());
      const keys = hash_ids.map((id) => `model@1@0@${id.toString(16)}@bfloat16`);
      let found = 0;
      while (found < keys.length && await client.exists(keys[found])) found++;
      for (const key of keys.slice(0, found)) await client.get(key) ? hits++ : broken++;
      for (const key of keys.slice(found)) await client.set(key);
      blocks += keys.length;
    }
    console.log(
      `  ${contender.name}: ${(100 * hits / blocks).toFixed(1)} %, ${broken} misses after EXISTS`,
    );
  }));
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  hits: () => compareHitRatios(newDirectory, IS_TOY ? 0.1 : 12),
  small: () => compareReads(8192, 50),
  large: () => compareReads(4 * MIB, 8),
  restart: compareRestarts,
  trace: replayTrace,
};

Deno.addSignalListener("SIGINT", () => {
  killChildren();
  Deno.removeSync(scratch, { recursive: true });
  Deno.exit(130);
});
try {
  const { cpu, cores } = describeMachine();

  console.log(`${cpu}, ${cores} cores; each server has a cache of ${CACHE_MIB} MiB`);
  for (const name of options.only.split(",")) {
    if (!Object.hasOwn(PARTS, name)) throw new Error(`--only has no part ${name}`);
    await PARTS[name]();
  }
} finally {
  killChildren();
  Deno.removeSync(scratch, { recursive: true });
}
