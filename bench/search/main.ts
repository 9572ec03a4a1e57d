// `deno task bench:search`: a semantic cache of made-up vectors, searched by one client while another reads keys.
//
//   deno task bench:search [--rows 10000] [--dimensions 768] [--queries 300]
//
// Times are CPU of the server, so that what else the machine does counts little. Five vectors at a time are wordings of one
// question, near each other; a hit is right if a plain scan of float32 finds the same.
import { Command } from "commander";
import { wholeNumber } from "../../src/cli/client/client_options.ts";
import { connect, plain, type RespClient } from "../../tests/support/resp_client.ts";
import { startServer } from "../../tests/support/server.ts";
import { describeMachine } from "../peers/machine.ts";
import { processCpuUs } from "../peers/process_cpu.ts";

const WORDINGS = 5;
const WORDING_NOISE = 0.15;
const QUERY_NOISE = 0.3;
const ROWS_PER_PIPELINE = 100;
/** The runtime takes about so many until it has compiled all for good. */
const WARM_QUERIES = 2000;
/** Multiplications that the plain scan may take. */
const COMPARED_MAX = 4e9;

const { rows, dimensions, queries } = new Command("bench:search")
  .option("--rows <count>", "hashes", wholeNumber(10, 2_000_000), 10_000)
  .option("--dimensions <count>", "numbers of a vector", wholeNumber(1, 32_768), 768)
  .option("--queries <count>", "searches", wholeNumber(10, 100_000), 300)
  .parse(["", "", ...Deno.args])
  .opts<{ rows: number; dimensions: number; queries: number }>();

let seed = 1;
const random =
  () => (seed = Math.imul(seed, 1_664_525) + 1_013_904_223 | 0, (seed >>> 0) / 2 ** 32);
/** About a normal distribution. */
const noise = () => (random() + random() + random() + random() - 2) * Math.sqrt(3);

const vectors = new Float32Array(rows * dimensions);
for (let i = 0; i < vectors.length; i++) {
  const row = Math.floor(i / dimensions), question = row - row % WORDINGS;
  vectors[i] = row === question
    ? noise()
    : vectors[i - (row - question) * dimensions] + WORDING_NOISE * noise();
}
const rowOf = (row: number) => vectors.subarray(row * dimensions, (row + 1) * dimensions);
const bytesOf = (vector: Float32Array) =>
  new Uint8Array(vector.buffer, vector.byteOffset, vector.byteLength);

function nearest(query: Float32Array): number {
  let best = -1, highest = -Infinity;
  for (let row = 0; row < rows; row++) {
    const vector = rowOf(row);
    let dot = 0, squares = 0;
    for (let i = 0; i < dimensions; i++) {
      dot += query[i] * vector[i], squares += vector[i] * vector[i];
    }
    if (dot / Math.sqrt(squares) > highest) highest = dot / Math.sqrt(squares), best = row;
  }
  return best;
}

await using server = await startServer({ workers: 1, flags: ["--maxmemory", "8gb"] });
using client = await connect(server.port, { timeoutMs: 120_000 });
using reader = await connect(server.port, { timeoutMs: 120_000 });
const cpuUs = () => processCpuUs(server.pid);

/** CPU of an HSET, in µs. */
async function store(prefix: string, count: number): Promise<number> {
  const beganUs = cpuUs();
  for (let from = 0; from < count; from += ROWS_PER_PIPELINE) {
    const rowCount = Math.min(ROWS_PER_PIPELINE, count - from);
    await client.pipeline(Array.from({ length: rowCount }, (_, i) => {
      return ["HSET", `${prefix}${from + i}`, "answer", "yes", "v", bytesOf(rowOf(from + i))];
    }));
  }
  return (cpuUs() - beganUs) / count;
}

/** The 99th percentile of a GET in ms, one at a time, while `during` runs. */
async function readWhile(during: () => Promise<unknown>): Promise<number> {
  const tookMs: number[] = [];
  let isOver = false;
  const done = during().then(() => isOver = true);
  while (!isOver) {
    const beganMs = performance.now();
    await reader.command("GET", "key");
    tookMs.push(performance.now() - beganMs);
  }
  await done;
  return tookMs.sort((a, b) => a - b)[Math.floor(tookMs.length * 0.99)];
}

async function search(by: RespClient, query: Float32Array): Promise<number> {
  const text = "*=>[KNN 1 @v $v AS d]", options = ["NOCONTENT", "PARAMS", "2", "v"];
  const found = plain(await by.command("FT.SEARCH", "bench", text, ...options, bytesOf(query)));
  return Number(String((found as unknown[])[1]).slice("row:".length));
}

console.log(describeMachine());
await reader.command("SET", "key", "value");
const plainUs = await store("plain:", Math.min(rows, 10_000));
const vector = [
  "VECTOR",
  "FLAT",
  "6",
  "TYPE",
  "FLOAT32",
  "DIM",
  String(dimensions),
  "DISTANCE_METRIC",
  "COSINE",
];
await client.command("FT.CREATE", "bench", "PREFIX", "1", "row:", "SCHEMA", "v", ...vector);
const indexedUs = await store("row:", rows);
const asked = Array.from({ length: queries }, () => {
  const near = rowOf(Math.floor(random() * rows));
  return near.map((value) => value + QUERY_NOISE * noise());
});
for (let i = 0; i < WARM_QUERIES; i++) await search(client, asked[i % queries]);
const found: number[] = [], beganUs = cpuUs();
for (const query of asked) found.push(await search(client, query));
const searchUs = (cpuUs() - beganUs) / queries;
const comparedCount = Math.min(queries, Math.ceil(COMPARED_MAX / vectors.length));
const right = found.slice(0, comparedCount).filter((row, i) => row === nearest(asked[i])).length;
const idleMs = await readWhile(() => new Promise((resolve) => setTimeout(resolve, 1000)));
const busyMs = await readWhile(async () => {
  for (const query of asked) await search(client, query);
});
console.log(`${rows} hashes with vectors of ${dimensions} dimensions`);
console.log(
  `HSET        ${plainUs.toFixed(1)} µs of CPU without an index, ${indexedUs.toFixed(1)} with one`,
);
console.log(`FT.SEARCH   ${searchUs.toFixed(0)} µs of CPU; right: ${right} of ${comparedCount}`);
console.log(`GET, p99    ${idleMs.toFixed(2)} ms alone, ${busyMs.toFixed(2)} beside searches`);
