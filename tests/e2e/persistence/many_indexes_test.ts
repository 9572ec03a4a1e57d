// suite: long
// A thousand small vector indexes, as Open WebUI creates one for each file, across restarts.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { bytesOf, seededRandom } from "../../support/data/synthetic_vectors.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

type Command = (string | Uint8Array)[];

const FILE_COUNT = 1000;
const CHUNK_COUNT = 4;
const DIMENSIONS = 384;
const SCHEMA = `vector VECTOR HNSW 6 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE TYPE FLOAT32 ` +
  "text TEXT id TAG metadata_json TEXT hash TAG file_id TAG source TAG knowledge_base_id TAG";

function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

function vectorOf(file: number, chunk: number): Uint8Array {
  const random = seededRandom(1 + file * CHUNK_COUNT + chunk);
  return bytesOf(Float32Array.from({ length: DIMENSIONS }, () => random() - 0.5));
}

function createIndex(file: number): Command {
  return `FT.CREATE idx:${file} ON HASH PREFIX 1 file:${file}: SCHEMA ${SCHEMA}`.split(" ");
}

/** Chunks and words of several lengths, so that an index has objects of many sizes. */
function addChunks(file: number): Command[] {
  return numbers(CHUNK_COUNT).map((chunk) => {
    const text = numbers(20 + chunk * 15).map((i) => `w${"o".repeat(i % 20)}rd${i % 30}`).join(" ");
    const fields = ["id", `${chunk}`, "file_id", `f${file}`, "text", text];
    return ["HSET", `file:${file}:${chunk}`, ...fields, "vector", vectorOf(file, chunk)];
  });
}

async function run(client: RespClient, commands: readonly Command[]): Promise<string[]> {
  const replies = (await client.pipeline(commands)).map((reply) => String(plain(reply)));
  assert.deepEqual(replies.filter((reply) => reply.startsWith("-")), []);
  return replies;
}

function open({ port }: RunningServer): Promise<RespClient> {
  return connect(port, { timeoutMs: 120_000 });
}

/** Checks that each of these files' indexes finds its own nearest chunk. */
async function assertSearchable(client: RespClient, files: readonly number[]): Promise<void> {
  const queries = files.map((file) => {
    const options = ["NOCONTENT", "PARAMS", "2", "v", vectorOf(file, file % CHUNK_COUNT)];
    return ["FT.SEARCH", `idx:${file}`, "(wrd0)=>[KNN 1 @vector $v]", ...options];
  });
  const expected = files.map((file) => `1,file:${file}:${file % CHUNK_COUNT}`);
  assert.deepEqual(await run(client, queries), expected);
}

async function indexBytes(client: RespClient): Promise<number> {
  const [info] = await run(client, [["INFO", "search"]]);
  return Number(/search_used_memory_indexes:(\d+)/.exec(info)![1]);
}

Deno.test("1,000 indexes fit in 64 MB, and survive a restart, kill -9, and being created again", async () => {
  using directory = new DataDirectory();
  const options = { flags: [...directory.flags("always"), "--maxmemory", "64mb"], workers: 2 };
  const files = numbers(FILE_COUNT);
  for (const step of ["create", "create again", "drop"]) {
    await using server = await startServer(options);
    using client = await open(server);
    if (step === "create") {
      await run(client, files.flatMap((file) => [createIndex(file), ...addChunks(file)]));
      await run(client, [["SAVE"]]);
    }
    await assertSearchable(client, files);
    assert.ok(await indexBytes(client) < FILE_COUNT * 24_000, `${await indexBytes(client)} bytes`);
    if (step === "create") continue;
    await run(client, files.map((file) => ["FT.DROPINDEX", `idx:${file}`]));
    assert.equal(await indexBytes(client), 0);
    if (step === "drop") continue;
    await run(client, files.map(createIndex));
    await assertSearchable(client, files);
    await server.kill();
  }
});
