// Measures the CPU time and recall of queries for the 10 nearest neighbours on an HNSW field. The
// true neighbours come from the server's exact scan.
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { startRedis } from "../../tests/support/servers/redis_server.ts";
import type { Argument } from "../../tests/support/clients/resp_client.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import {
  bytesOf,
  syntheticVectors,
  type VectorShape,
} from "../../tests/support/data/synthetic_vectors.ts";
import { MeasuredServer, report } from "./measured_server.ts";

export interface VectorOptions {
  readonly rows: number;
  readonly dimensions: number;
  readonly queries: number;
  readonly shape: VectorShape;
  readonly filters?: boolean;
  readonly churn?: boolean;
  readonly restart?: boolean;
  readonly peer?: boolean;
}

const K = 10;
const FIRST_QUERIES = 300;
const WIDTHS = [10, 25, 50, 100, 200, 400, 800];
const EXACT = "HYBRID_POLICY ADHOC_BF";
/**
 * Query filters, named by the share of documents that pass. The fields `n` and `t` are uniformly
 * distributed from 0 to 999.
 */
const FILTERS = { "0.1 %": "@t:{0}", "1 %": "@n:[0 9]", "10 %": "@n:[0 99]", "50 %": "@n:[0 499]" };

export async function measureVectors(options: VectorOptions): Promise<void> {
  const { rows, dimensions, shape } = options, vectorOf = syntheticVectors(shape, dimensions);
  const queries = Array.from({ length: options.queries }, (_, i) => bytesOf(vectorOf(-1 - i)));
  const searches = (attributes = "", filter = "*") =>
    queries.map((
      query,
    ) => [
      "FT.SEARCH",
      "i",
      `${filter}=>[KNN ${K} @v $v ${attributes}]`,
      "NOCONTENT",
      "PARAMS",
      "2",
      "v",
      query,
    ]);
  const insert = (row: number) => {
    const n = String(row * 7 % 1000);
    return [
      "HSET",
      `k${row}`,
      "v",
      bytesOf(vectorOf(row)),
      ...options.filters ? ["n", n, "t", n] : [],
    ];
  };
  using directory = new DataDirectory();
  const flags = [
    ...options.restart ? directory.flags("never") : [],
    ...["--maxmemory", "12gb", "--search-graph-min-vectors", String(Math.min(rows, 10_000))],
  ];
  console.log(`${rows} ${shape} vectors of ${dimensions} dimensions, KNN ${K}`);
  {
    await using process = await startServer({ workers: 1, flags });
    using server = await MeasuredServer.connect(process.port);
    await server.ask(
      ...`FT.CREATE i SCHEMA n NUMERIC t TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC COSINE`
        .split(" "),
    );
    const startUs = server.cpuUs;
    await server.load(0, rows, (row) => [insert(row)]);
    await waitUntilLinked(server);
    report(
      "HSET, with linking",
      `${((await server.compactedCpuUs() - startUs) / rows / 1000).toFixed(3)} ms of CPU`,
    );
    report(
      "index memory",
      `${
        (await server.info("i", "total_index_memory_sz_mb") * 2 ** 20 / rows).toFixed(0)
      } bytes a vector`,
    );
    await using redis = options.peer ? await startRedis() : null;
    using peer = redis === null ? null : await MeasuredServer.connect(redis.port);
    const similars = (...effort: string[]) =>
      queries.map((query) => ["VSIM", "set", "FP32", query, "COUNT", String(K), ...effort]);
    if (peer !== null) {
      const startUs = peer.cpuUs;
      await peer.load(
        0,
        rows,
        (row) => [["VADD", "set", "FP32", bytesOf(vectorOf(row)), `k${row}`]],
      );
      report("Redis VADD", `${((peer.cpuUs - startUs) / rows / 1000).toFixed(3)} ms of CPU`);
    }
    report(`FT.SEARCH, the first ${FIRST_QUERIES}`, await firstCost(server, searches()));
    if (peer !== null) {
      report(`Redis VSIM, the first ${FIRST_QUERIES}`, await firstCost(peer, similars()));
    }
    const truth = await keysOf(server, searches(EXACT));
    await measure(server, "FT.SEARCH, exact", searches(EXACT).slice(0, 10), truth);
    await server.warmUp([...searches(), ...searches("EF_RUNTIME 10")]);
    // The two servers take turns, so that both see the same load on the machine.
    for (const width of [null, ...WIDTHS]) {
      const attribute = width === null ? "" : `EF_RUNTIME ${width}`;
      await measure(server, `FT.SEARCH ${attribute}`, searches(attribute), truth);
      const effort = width === null ? [] : ["EF", String(width)];
      if (peer !== null) {
        await measure(peer, `Redis VSIM ${effort.join(" ")}`, similars(...effort), truth);
      }
    }
    await measure(server, "FT.SEARCH, range to the 10th", await rangesOf(server, queries), truth);
    for (const [share, filter] of options.filters ? Object.entries(FILTERS) : []) {
      await measure(
        server,
        `FT.SEARCH, filter passes ${share}`,
        searches("", filter),
        await keysOf(server, searches(EXACT, filter)),
      );
    }
    if (options.filters) {
      const tag = FILTERS["0.1 %"];
      await measure(
        server,
        "FT.SEARCH, range to the 10th, filter passes 0.1 %",
        await rangesOf(server, queries, tag),
        await keysOf(server, searches(EXACT, tag)),
      );
    }
    const idleMs = await getLatencyMs(
      process.port,
      new Promise((resolve) => setTimeout(resolve, 1000)),
    );
    const busyMs = await getLatencyMs(process.port, server.costMs(searches()));
    report("GET, p99", `${idleMs.toFixed(2)} ms alone, ${busyMs.toFixed(2)} ms during searches`);
    if (options.churn) {
      for (let from = 0, step = Math.ceil(rows / 20); from < rows * 3; from += step) {
        await server.load(
          from,
          from + step,
          (row) => [["PEXPIRE", `k${row}`, "1"], insert(row + rows)],
        );
        await waitUntilLinked(server);
      }
      await measure(
        server,
        "FT.SEARCH, all replaced three times",
        searches(),
        await keysOf(server, searches(EXACT)),
      );
    }
    await process.stop();
  }
  if (options.restart) await measureRestart(flags, searches()[0]);
}

/** Returns the CPU time per query of the first queries, which includes compiling their code. */
async function firstCost(server: MeasuredServer, commands: readonly Argument[][]): Promise<string> {
  const startUs = server.cpuUs;
  for (let i = 0; i < FIRST_QUERIES; i++) await server.ask(...commands[i % commands.length]);
  return `${((server.cpuUs - startUs) / FIRST_QUERIES / 1000).toFixed(3)} ms of CPU`;
}

/** Returns a range query for each vector, with a radius that just includes its K nearest. */
async function rangesOf(
  server: MeasuredServer,
  queries: Uint8Array[],
  filter = "",
): Promise<Argument[][]> {
  const commands = [];
  for (const query of queries) {
    const search = (
      text: string,
      ...options: string[]
    ) => ["FT.SEARCH", "i", text, ...options, "PARAMS", "2", "v", query];
    const nearest = search(`${filter || "*"}=>[KNN ${K} @v $v ${EXACT} AS d]`, "RETURN", "1", "d");
    const [, distance] = (await server.ask<string[][]>(...nearest)).at(-1)!;
    commands.push(search(`${filter} @v:[VECTOR_RANGE ${distance} $v]`, "NOCONTENT"));
  }
  return commands;
}

async function measureRestart(flags: readonly string[], search: Argument[]): Promise<void> {
  const startMs = performance.now(),
    seconds = () => ((performance.now() - startMs) / 1000).toFixed(1);
  await using process = await startServer({ workers: 1, flags });
  using server = await MeasuredServer.connect(process.port);
  const state = () => `${seconds()} s (${(server.cpuUs / 1e6).toFixed(1)} s of CPU)`;
  report("restart, until ready", state());
  await server.ask(...search);
  report("restart, until searchable", state());
  await waitUntilLinked(server);
  report("restart, until all vectors are linked", state());
}

async function waitUntilLinked(server: MeasuredServer): Promise<void> {
  while (await server.info("i", "unlinked_vectors") > 0) {
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

async function keysOf(
  server: MeasuredServer,
  commands: readonly Argument[][],
): Promise<string[][]> {
  const found = [];
  for (const command of commands) {
    found.push(
      (await server.ask<unknown[]>(...command)).filter((each) => typeof each === "string"),
    );
  }
  return found;
}

async function measure(
  server: MeasuredServer,
  label: string,
  commands: readonly Argument[][],
  truth: readonly string[][],
): Promise<void> {
  const found = await keysOf(server, commands), wanted = truth.slice(0, found.length).flat().length;
  const right = found.flatMap((keys, i) => keys.filter((key) => truth[i].includes(key))).length;
  report(
    label,
    `${(await server.costMs(commands)).toFixed(3)} ms of CPU, recall ${
      (right / wanted).toFixed(3)
    }`,
  );
}

/** Sends GETs one at a time until `work` is done, and returns their p99 latency. */
async function getLatencyMs(port: number, work: Promise<unknown>): Promise<number> {
  using reader = await MeasuredServer.connect(port);
  const timesMs: number[] = [];
  let isDone = false;
  for (void work.finally(() => isDone = true); !isDone;) {
    const startMs = performance.now();
    await reader.ask("GET", "key");
    timesMs.push(performance.now() - startMs);
  }
  return timesMs.sort((a, b) => a - b)[Math.floor(timesMs.length * 0.99)];
}
