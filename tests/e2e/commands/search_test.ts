// Search indexes on a real server: client libraries, restarts, and concurrent writes from other
// workers.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { RedisVectorStore } from "@langchain/redis";
import { createClient, SCHEMA_FIELD_TYPE } from "redis";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

function bytes(...numbers: number[]): Uint8Array {
  return new Uint8Array(new Float32Array(numbers).buffer);
}

/** As RedisVL's SemanticCache makes it. */
const CREATE = [
  ..."FT.CREATE llmcache ON HASH PREFIX 1 llmcache SCORE 1.0 SCHEMA prompt TEXT WEIGHT 1 response TEXT WEIGHT 1"
    .split(" "),
  ..."inserted_at NUMERIC updated_at NUMERIC tenant TAG SEPARATOR ,".split(" "),
  ..."prompt_vector VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE".split(" "),
];
const RETURN = ["RETURN", "3", "prompt", "response", "vector_distance"];

function nearest(filter: string, vector: Uint8Array): (string | Uint8Array)[] {
  const query = `${filter}=>[KNN 1 @prompt_vector $vector AS vector_distance]`;
  const order = ["SORTBY", "vector_distance", "ASC", "DIALECT", "2", "LIMIT", "0", "1"];
  return ["FT.SEARCH", "llmcache", query, ...RETURN, ...order, "params", "2", "vector", vector];
}

async function ask(client: RespClient, ...command: (string | Uint8Array)[]): Promise<unknown> {
  return plain(await client.command(...command));
}

Deno.test("a semantic cache finds its answers, before and after a restart", async () => {
  using directory = new DataDirectory();
  const flags = directory.flags("always");
  const near = ["vector_distance", "0.051316678524", "prompt", "hi", "response", "there"];
  const hit = [1, "llmcache:1", near];
  {
    await using server = await startServer({ workers: 2, flags });
    using client = await connect(server.port);
    assert.match(String(await ask(client, "FT.INFO", "llmcache")), /no such index/);
    // Older versions make no index without it.
    const module = ["search", "ReJSON"].map((
      name,
    ) => ["name", name, "ver", 80400, "path", "", "args", []]);
    assert.deepEqual(await ask(client, "MODULE", "LIST"), module);
    assert.equal(await ask(client, ...CREATE), "+OK");
    assert.equal(await ask(client, ...CREATE), "-Index already exists");
    assert.deepEqual(await ask(client, "FT._LIST"), ["llmcache"]);
    const fields = ["prompt", "hi", "response", "there", "tenant", "a,b", "prompt_vector"];
    await ask(client, "HSET", "llmcache:1", ...fields, bytes(1, 0, 0));
    await ask(
      client,
      "HSET",
      "llmcache:2",
      "tenant",
      "c",
      "inserted_at",
      "5",
      "prompt_vector",
      bytes(0, 1, 0),
    );
    await ask(client, "HSET", "other:3", "prompt_vector", bytes(3, 1, 0));
    assert.deepEqual(await ask(client, ...nearest("*", bytes(3, 1, 0))), hit);
    assert.deepEqual(await ask(client, ...nearest("(@tenant:{b})", bytes(0, 1, 0.1))), [
      1,
      "llmcache:1",
      ["vector_distance", "1", "prompt", "hi", "response", "there"],
    ]);
    const range =
      "@prompt_vector:[VECTOR_RANGE $radius $vector]=>{$yield_distance_as: vector_distance}";
    const inRange = ["FT.SEARCH", "llmcache", range, ...RETURN, "SORTBY", "vector_distance"];
    const parameters = ["PARAMS", "4", "radius", "0.2", "vector", bytes(3, 1, 0)];
    assert.deepEqual(await ask(client, ...inRange, ...parameters), hit);
    // A vector that is written over is found by the new one, also where MULTI or a script does it.
    const set = ["HSET", "llmcache:3", "prompt_vector"];
    await ask(client, ...set, bytes(0, 0, 1));
    await ask(client, ...set, bytes(0, -1, 0));
    const opposite = async () =>
      (await ask(client, ...nearest("*", bytes(0, 0, 1))) as string[])[1];
    assert.notEqual(await opposite(), "llmcache:3");
    await ask(client, "MULTI");
    await ask(client, ...set, bytes(0, 0, 1));
    await ask(client, ...nearest("*", bytes(0, 0, 1)));
    assert.equal((await ask(client, "EXEC") as string[][])[1][1], "llmcache:3");
    await ask(
      client,
      "EVAL",
      "redis.call('HSET', KEYS[1], 'prompt_vector', ARGV[1])",
      "1",
      "llmcache:3",
      bytes(-1, 0, 0),
    );
    assert.notEqual(await opposite(), "llmcache:3");
    await ask(client, "RENAME", "llmcache:3", "other:4");
    assert.deepEqual(await ask(client, "FT.SEARCH", "llmcache", "*", "LIMIT", "0", "0"), [2]);
    await ask(client, "DEL", "other:4");
    // Filters alone, as Bifrost has them.
    const alone = [
      "FT.SEARCH",
      "llmcache",
      "@inserted_at:[(4 +inf] @tenant:{c | d}",
      "RETURN",
      "1",
      "tenant",
    ];
    assert.deepEqual(await ask(client, ...alone), [1, "llmcache:2", ["tenant", "c"]]);
    assert.deepEqual(await ask(client, "FT.SEARCH", "llmcache", "*", "LIMIT", "0", "0"), [2]);
  }
  await using server = await startServer({ workers: 2, flags });
  using client = await connect(server.port);
  assert.deepEqual(await ask(client, ...nearest("*", bytes(3, 1, 0))), hit);
  assert.equal(await ask(client, "FT.DROPINDEX", "llmcache", "DD"), "+OK");
  assert.deepEqual(await ask(client, "KEYS", "*"), ["other:3"]);
  assert.deepEqual(await ask(client, "FT._LIST"), []);
});

Deno.test("node-redis creates, queries and drops an index in RESP2 and RESP3, and LangChain's store runs", async () => {
  await using server = await sharedServer({ workers: 2 });
  for (const RESP of [2, 3] as const) {
    const client = createClient({ RESP, socket: { port: server.port } });
    await client.connect();
    await client.ft.create(
      "idx",
      {
        tag: { type: SCHEMA_FIELD_TYPE.TAG, SORTABLE: true },
        v: {
          type: SCHEMA_FIELD_TYPE.VECTOR,
          ALGORITHM: "HNSW",
          TYPE: "FLOAT32",
          DIM: 2,
          DISTANCE_METRIC: "L2",
        },
      },
      { ON: "HASH", PREFIX: "doc:" },
    );
    await client.hSet("doc:1", { tag: "a", v: Buffer.from(bytes(1, 1)) });
    await client.hSet("doc:2", { tag: "b", v: Buffer.from(bytes(2, 2)) });
    const found = await client.ft.search("idx", "*=>[KNN 2 @v $v AS d]", {
      PARAMS: { v: Buffer.from(bytes(1, 2.5)) },
      RETURN: ["tag", "d"],
      SORTBY: "d",
      DIALECT: 2,
    });
    assert.equal(found.total, 2);
    assert.deepEqual(found.documents.map(({ id, value }) => ({ id, ...value })), [
      { id: "doc:2", d: "1.25", tag: "b" },
      { id: "doc:1", d: "2.25", tag: "a" },
    ]);
    assert.deepEqual(await client.ft._list(), ["idx"]);
    assert.equal(Number((await client.ft.info("idx")).num_docs), 2);
    assert.equal(await client.ft.dropIndex("idx"), "OK");
    await client.flushDb();
    client.destroy();
  }
  const redis = createClient({ socket: { port: server.port } });
  await redis.connect();
  // It has a client of an older version, of which it uses the same calls.
  const embed = (text: string) => Promise.resolve([text.length, text.includes("cat") ? 9 : 0, 1]);
  const embeddings = {
    embedQuery: embed,
    embedDocuments: (all: string[]) => Promise.all(all.map(embed)),
  };
  const store = new RedisVectorStore(embeddings as never, {
    redisClient: redis as never,
    indexName: "docs",
  });
  const documents = ["a cat", "a much longer text"].map((pageContent, n) => ({
    pageContent,
    metadata: { n },
  }));
  await store.addDocuments(documents as never);
  const [best] = await store.similaritySearchWithScore("the cat", 1);
  assert.deepEqual([best[0].pageContent, best[0].metadata], ["a cat", { n: 0 }]);
  assert.equal(await store.checkIndexExists(), true);
  const schema = { kind: { type: "TAG" }, year: { type: "NUMERIC" } };
  const filtered = new RedisVectorStore(
    embeddings as never,
    { redisClient: redis as never, indexName: "kinds", customSchema: schema } as never,
  );
  const kinds = [["a-1", 2001], ["b 2", 2002], ["a-1", 2003]] as const;
  await filtered.addDocuments(
    kinds.map(([kind, year]) => ({ pageContent: "a cat", metadata: { kind, year } })) as never,
  );
  const years = async (filter: Record<string, unknown>) => {
    const found = await filtered.similaritySearchVectorWithScoreAndMetadata([5, 9, 1], 5, filter);
    return found.map(([{ metadata }]) => metadata.year).sort();
  };
  assert.deepEqual(await years({ kind: "a-1" }), ["2001", "2003"]);
  assert.deepEqual(await years({ kind: ["b 2"], year: { min: 2002 } }), ["2002"]);
  await filtered.delete({ deleteAll: true });
  await store.delete({ deleteAll: true });
  assert.deepEqual([await redis.dbSize(), await store.checkIndexExists()], [0, false]);
  redis.destroy();
});

/** The keys of the nearest by COSINE, by a plain scan. */
function scanned(vectors: ReadonlyMap<string, Float32Array>, query: Float32Array): string[] {
  const dot = (a: Float32Array, b: Float32Array) => a.reduce((sum, x, i) => sum + x * b[i], 0);
  const nearness = (v: Float32Array) => dot(v, query) / Math.sqrt(dot(v, v));
  return [...vectors].sort(([, a], [, b]) => nearness(b) - nearness(a)).map(([key]) => key);
}

Deno.test("searches match a plain scan and return no deleted key, while other workers change hashes", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ clock, workers: 2 });
  // Connections are shared out among the workers.
  const clients = await Promise.all(Array.from({ length: 8 }, () => connect(server.port)));
  await ask(clients[0], ...CREATE);
  const stays = new Map<string, Float32Array>();
  for (let i = 0; i < 40; i++) {
    const vector = Float32Array.of(Math.sin(i), Math.cos(i * 1.7), Math.sin(i * i + 1));
    stays.set(`llmcache:stays${i}`, vector);
    const fields = ["tenant", "stays", "prompt_vector", new Uint8Array(vector.buffer)];
    await ask(clients[i % 8], "HSET", `llmcache:stays${i}`, ...fields);
    // Rows take the places of those that go: these do while others search.
    await ask(clients[i % 8], "HSET", `llmcache:goes${i}`, ...fields.with(1, "goes"));
    await ask(clients[i % 8], "PEXPIRE", `llmcache:goes${i}`, `${200 + i * 25}`);
  }
  let told = 0, wrong = 0, compared = 0;
  await Promise.all(clients.map(async (client, number) => {
    for (let i = 0; i < 100; i++) {
      const key = `llmcache:${number}:${i % 7}`;
      if (number < 4) {
        // Of each client's hashes the last seven are there for at most 20 ms.
        await ask(
          client,
          "HSET",
          key,
          "prompt_vector",
          bytes(1, i, number),
          "at",
          String(Date.now()),
        );
        await ask(client, i % 3 === 0 ? "UNLINK" : "PEXPIRE", key, ...i % 3 === 0 ? [] : ["20"]);
        clock.advance(3);
        continue;
      }
      if (i % 2 === 0) {
        const near = Float32Array.of(Math.cos(i), Math.sin(i * 1.3), Math.cos(i * 0.7));
        const filtered = "@tenant:{stays}=>[KNN 3 @prompt_vector $v]";
        const parameters = ["PARAMS", "2", "v", new Uint8Array(near.buffer)];
        const command = ["FT.SEARCH", "llmcache", filtered, "NOCONTENT", ...parameters];
        const [, ...keys] = await ask(client, ...command) as string[];
        assert.deepEqual(keys, scanned(stays, near).slice(0, 3), `search ${i}`);
        compared++;
        continue;
      }
      const query = "*=>[KNN 200 @prompt_vector $v]";
      const found = await ask(
        client,
        "FT.SEARCH",
        "llmcache",
        query,
        "NOCONTENT",
        "LIMIT",
        "0",
        "200",
        "PARAMS",
        "2",
        "v",
        bytes(0, 1, 1),
      );
      told += (found as unknown[]).length - 1;
      const keys = new Set(found as unknown[]);
      if ([...stays.keys()].some((key) => !keys.has(key))) wrong++;
    }
  }));
  assert.equal(wrong, 0);
  assert.ok(told > 0 && compared > 0);
  clock.advance(30);
  const all = ["FT.SEARCH", "llmcache", "*", "NOCONTENT", "LIMIT", "0", "200"];
  const [total, ...left] = await ask(clients[1], ...all) as [number, ...string[]];
  assert.equal(total, stays.size);
  assert.deepEqual(left.sort(), [...stays.keys()].sort());
  await ask(clients[2], "FLUSHDB");
  for (const client of clients) assert.deepEqual(await ask(client, "FT._LIST"), []);
  for (const client of clients) client.close();
});

Deno.test("FT.CREATE and FT.SEARCH report invalid and unsupported arguments", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  const vector = (...attributes: string[]) =>
    `SCHEMA v VECTOR FLAT ${attributes.length} ${attributes.join(" ")}`;
  const errors: Readonly<Record<string, RegExp>> = {
    "ON JSON SCHEMA $[ TEXT": /Invalid JSONPath/,
    "ON LIST SCHEMA a TEXT": /expected one of HASH, JSON, got 'LIST'/,
    "TEMPORARY 1 SCHEMA a TEXT": /does not support TEMPORARY/,
    "LANGUAGE klingon SCHEMA a TEXT": /No such language/,
    "PREFIX 3 a SCHEMA a": /No schema found/,
    "PREFIX x a SCHEMA a TEXT": /PREFIX: expected an integer/,
    "SCHEMA a GEOSHAPE": /Invalid field type for field `a`/,
    "SCHEMA a TAG a TEXT": /Duplicate field in schema - a/,
    "SCHEMA a TAG SEPARATOR ::": /single character/,
    "SCHEMA v VECTOR IVF 0": /expected one of FLAT, HNSW, SVS-VAMANA/,
    [vector("TYPE", "FLOAT32", "DIM", "2")]: /without specifying DISTANCE_METRIC/,
    [vector("TYPE", "INT4", "DIM", "2", "DISTANCE_METRIC", "L2")]: /TYPE: expected one of FLOAT32/,
    [vector("TYPE", "FLOAT32", "DIM", "40000", "DISTANCE_METRIC", "L2")]: /from 1 to 32768/,
    "SCHEMA v VECTOR FLAT 60 TYPE FLOAT32": /Bad number of arguments/,
  };
  for (const [text, error] of Object.entries(errors)) {
    assert.match(String(await ask(client, "FT.CREATE", "i", ...text.split(" "))), error, text);
  }
  assert.deepEqual(await ask(client, "FT._LIST"), []);
  assert.equal(await ask(client, "FT.CREATE", "i", "SCHEMA", "t", "TAG", "n", "NUMERIC"), "+OK");
  for (let i = 0; i < 5; i++) await ask(client, "HSET", `k${i}`, "t", "a", "n", String(i * 7 % 5));
  const sorted = ["FT.SEARCH", "i", "*", "NOCONTENT", "SORTBY", "n", "DESC", "LIMIT", "1", "2"];
  assert.deepEqual(await ask(client, ...sorted), [5, "k4", "k1"]);
  const wrong: Readonly<Record<string, RegExp>> = {
    "RETURN 5 a": /Bad arguments for RETURN/,
    "LIMIT 0": /LIMIT requires two/,
    "LIMIT 0 -1": /LIMIT: expected an integer of at least 0/,
    "SORTBY x": /not loaded nor in schema/,
    "PARAMS 1 x": /PARAM VALUE pairs/,
    "SUMMARIZE": /SUMMARIZE is not supported/,
    "SORTBY": /SORTBY: Expected an argument/,
  };
  for (const [text, error] of Object.entries(wrong)) {
    assert.match(String(await ask(client, "FT.SEARCH", "i", "*", ...text.split(" "))), error, text);
  }
  await ask(client, "SELECT", "1");
  assert.match(String(await ask(client, "FT.SEARCH", "i", "*")), /no such index/);
  assert.match(String(await ask(client, "FT.DROPINDEX", "i")), /no such index/);
  await ask(client, "SWAPDB", "0", "1");
  assert.deepEqual(await ask(client, "FT.SEARCH", "i", "@t:{a}", "LIMIT", "0", "0"), [5]);
  // The same by HTTP, with bytes as Base64.
  await ask(client, "SWAPDB", "0", "1");
  await ask(client, "SELECT", "0");
  await ask(client, "HSET", "k9", "t", "b");
  const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/command`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(["FT.SEARCH", "i", "@t:{$tag}", "PARAMS", "2", "tag", {
      base64: btoa("b"),
    }]),
  });
  assert.deepEqual(await response.json(), { result: [1, "k9", ["t", "b"]] });
});
