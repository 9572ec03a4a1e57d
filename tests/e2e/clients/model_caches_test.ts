// The wire traffic of model server caches: Triton, RedisVL's embeddings, and LMCache.
import assert from "node:assert/strict";
import { type Argument, connect, plain, type Reply } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

/** Bytes of every kind, as weights and activations are. */
function tensor(length: number, seed: number): Uint8Array {
  const words = new Uint32Array(Math.ceil(length / 4));
  for (let i = 0, state = seed; i < words.length; i++) {
    words[i] = state = Math.imul(state, 1_664_525) + 1_013_904_223 | 0;
  }
  return new Uint8Array(words.buffer, 0, length);
}

function asMap(reply: Reply): Map<string, Uint8Array> {
  const all = reply as Uint8Array[], decoder = new TextDecoder();
  return new Map(all.flatMap((name, i) => i % 2 === 0 ? [[decoder.decode(name), all[i + 1]]] : []));
}

function isSame(a: Uint8Array | undefined, b: Uint8Array): boolean {
  return a?.length === b.length && a.every((byte, i) => byte === b[i]);
}

Deno.test("Triton's cache, RedisVL's embeddings and LMCache's blocks are returned unchanged", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port, { timeoutMs: 30_000 });

  // Triton: a response has a few buffers, with four fields for each.
  const greeting = "Triton RedisCache client connected";
  assert.equal(plain(await client.command("PING", greeting)), greeting);
  const outputs = new Map<string, Uint8Array>();
  [600_000, 40, 15_361].forEach((length, i) => {
    outputs.set(`${i}_buffer`, tensor(length, i + 1));
    for (const name of ["size", "type", "id"]) outputs.set(`${i}_${name}`, tensor(8, length));
  });
  assert.deepEqual(asMap(await client.command("HGETALL", "18446744073709551615")), new Map());
  const stored: Argument[] = [...outputs].flat();
  assert.equal(plain(await client.command("HMSET", "18446744073709551615", ...stored)), "+OK");
  const found = asMap(await client.command("HGETALL", "18446744073709551615"));
  assert.equal(found.size, outputs.size);
  for (const [name, bytes] of outputs) assert.ok(isSame(found.get(name), bytes), name);

  // RedisVL's EmbeddingsCache: the vector as JSON, many at once.
  const keys = Array.from({ length: 20 }, (_, i) => `embedcache:${i}`);
  const vector = (i: number) =>
    JSON.stringify(Array.from({ length: 3072 }, (_, at) => Math.sin(i * 3072 + at)));
  const fields = (i: number) => ["text", `text ${i}`, "model_name", "m", "embedding", vector(i)];
  const added = await client.pipeline(keys.map((key, i) => ["HSET", key, ...fields(i)]));
  assert.deepEqual(added, keys.map(() => 3));
  for (const key of keys) assert.equal(await client.command("EXPIRE", key, "3600"), 1);
  const hashes = await client.pipeline([...keys, "embedcache:none"].map((key) => ["HGETALL", key]));
  const pairs = (all: readonly string[]) =>
    new Map(all.flatMap((name, i) => i % 2 === 0 ? [[name, all[i + 1]]] : []));
  const wanted = [...keys.map((_, i) => pairs(fields(i))), new Map()];
  assert.deepEqual((plain(hashes) as string[][]).map(pairs), wanted);

  // LMCache: the keys and values of 256 tokens in one piece.
  const block = tensor(32 * 2 ** 20, 7), key = "model@1@0@9e107d9d372bb6826bd81d3542a419d6";
  assert.equal(await client.command("EXISTS", key), 0);
  assert.equal(plain(await client.command("SET", key, block)), "+OK");
  assert.equal(await client.command("EXISTS", key), 1);
  assert.ok(isSame(await client.command("GET", key) as Uint8Array, block));
});
