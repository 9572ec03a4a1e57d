// suite: long
// Search and JSON through Valkey's GLIDE client, with the calls of the vector stores that use it.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type * as Glide from "@valkey/valkey-glide";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";

type Library = typeof Glide;
type Client = Glide.GlideClient | Glide.GlideClusterClient;

const NEEDS_GLIDE = needsUnix("valkey-glide's native module");
// The native core keeps its socket listener until the process ends.
const UNSANITIZED = { sanitizeOps: false, sanitizeResources: false };

async function loadGlide(): Promise<Library> {
  const glide = await import("@valkey/valkey-glide");
  glide.Logger.init("off");
  return glide;
}

function optionsFor(port: number): Glide.GlideClientConfiguration {
  return {
    addresses: [{ host: "127.0.0.1", port }],
    requestTimeout: 10_000,
    advancedConfiguration: { connectionTimeout: 30_000 },
  };
}

function vectorOf(...numbers: number[]): Buffer {
  return Buffer.from(Float32Array.from(numbers).buffer);
}

function objectOf<Value>(record: Glide.GlideRecord<Value>): Record<string, Value> {
  return Object.fromEntries(record.map(({ key, value }) => [String(key), value]));
}

/** Returns the fields of each hit, in order. */
async function search(
  { GlideFt }: Library,
  client: Client,
  index: string,
  query: string,
  options: Glide.FtSearchOptions,
): Promise<Record<string, Glide.GlideString>[]> {
  const [, hits = []] = await GlideFt.search(client, index, query, options);
  return hits.map(({ value }) => objectOf(value as Glide.GlideRecord<Glide.GlideString>));
}

function valueAfter(pairs: unknown, name: string): unknown {
  assert.ok(Array.isArray(pairs));
  return pairs[pairs.indexOf(name) + 1];
}

/** Open WebUI keeps the chunks of each file as hashes, with an index of their own. */
async function useAsOpenWebUi(glide: Library, client: Client): Promise<void> {
  const { GlideFt } = glide;
  const index = "idx:open_webui:file-1";
  await assert.rejects(GlideFt.info(client, index), /no such index/);
  const attributes = {
    algorithm: "HNSW",
    dimensions: 2,
    distanceMetric: "COSINE",
    numberOfEdges: 16,
    vectorsExaminedOnConstruction: 200,
    vectorsExaminedOnRuntime: 10,
  } as const;
  const schema: Glide.Field[] = [
    { type: "VECTOR", name: "vector", attributes },
    ...["text", "metadata_json"].map((name) => ({ type: "TEXT", name } as const)),
    ...["id", "hash", "file_id", "source"].map((name) => ({ type: "TAG", name } as const)),
  ];
  const create = () =>
    GlideFt.create(client, index, schema, { dataType: "HASH", prefixes: ["open_webui:file-1:"] });
  await create();
  await assert.rejects(create(), /already exists/i);
  for (const [id, vector] of [["a", vectorOf(2, 0)], ["b", vectorOf(0, 2)]] as const) {
    const tags = { id, hash: "", file_id: `f-${id}`, source: "my notes (1).pdf" };
    await client.hset(`open_webui:file-1:${id}`, { ...tags, vector, text: "Mayflies hatch" });
  }
  const info = await GlideFt.info(client, index);
  const [field] = info.attributes as unknown[];
  assert.equal(valueAfter(field, "type"), "VECTOR");
  assert.equal(valueAfter(valueAfter(field, "index"), "dimensions"), 2);

  const nearest = async (filter: string) => {
    const hits = await search(glide, client, index, `${filter}=>[KNN 3 @vector $query_vec]`, {
      params: [{ key: "query_vec", value: vectorOf(0, 2) }],
      limit: { offset: 0, count: 3 },
    });
    return hits.map(({ id, __vector_score }) => `${id} ${__vector_score}`);
  };
  assert.deepEqual(await nearest("*"), ["b 0", "a 1"]);
  assert.deepEqual(await nearest("(@file_id:{f\\-a|f\\-c})"), ["a 1"]);
  assert.deepEqual(await nearest("(-@file_id:{f\\-a} -@hash:{x})"), ["b 0"]);
  assert.deepEqual(await nearest("(@hash:{__open_webui_valkey_never_match__})"), []);
  assert.deepEqual(
    await search(glide, client, index, "@source:{my\\ notes\\ \\(1\\)\\.pdf} @id:{a}", {
      returnFields: [{ fieldIdentifier: "id" }, { fieldIdentifier: "text" }],
      limit: { offset: 0, count: 10_000 },
    }),
    [{ id: "a", text: "Mayflies hatch" }],
  );
  const reducers = [{ function: "COUNT", args: [], name: "chunks" }];
  const rows = await GlideFt.aggregate(client, index, "*", {
    clauses: [{ type: "GROUPBY", properties: ["@text"], reducers }],
  });
  assert.deepEqual(rows.map(objectOf), [{ text: "Mayflies hatch", chunks: "2" }]);
  // A cluster client joins the lists of all primaries.
  assert.deepEqual(new Set((await GlideFt.list(client)).map(String)), new Set([index]));
  await GlideFt.dropindex(client, index);
}

/** Haystack keeps JSON documents, and lists them with a search for all nearest neighbours. */
async function useAsHaystack(glide: Library, client: Client): Promise<void> {
  const { GlideFt, GlideJson } = glide;
  const attributes = { algorithm: "HNSW", dimensions: 2, distanceMetric: "L2" } as const;
  await GlideFt.create(client, "default", [
    { type: "TAG", name: "$.id", alias: "id" },
    { type: "VECTOR", name: "vector", attributes },
    { type: "TAG", name: "$.meta_kind", alias: "meta_kind" },
    { type: "NUMERIC", name: "$.meta_year", alias: "meta_year" },
  ], { dataType: "JSON" });
  const documents = [
    { id: "a", payload: { content: "one" }, meta_kind: "x y", meta_year: 2020, vector: [1, 0] },
    { id: "b", payload: { content: "two" }, meta_kind: null, meta_year: null, vector: [3, 0] },
  ];
  for (const each of documents) {
    await GlideJson.set(client, `default:${each.id}`, "$", JSON.stringify(each));
  }
  assert.equal((await GlideFt.info(client, "default")).num_docs, 2);
  const retrieve = (filter: string) =>
    search(glide, client, "default", `${filter}=>[KNN 2 @vector $query_vector]`, {
      params: [{ key: "query_vector", value: vectorOf(3, 0) }],
      returnFields: ["$.id", "$.payload", "__vector_score", "$.vector"].map((fieldIdentifier) => ({
        fieldIdentifier,
        alias: fieldIdentifier.replace(/^\$\.|^__vector_/, ""),
      })),
      limit: { offset: 0, count: 2 },
    });
  const [, { payload, vector, __vector_score: score }] = await retrieve("*");
  assert.deepEqual([payload, vector, score], ['{"content":"one"}', "[1,0]", "4"]);
  const idsByFilter = {
    "@meta_kind:{x\\ y}": "a",
    "-@meta_kind:{x\\ y | z}": "b",
    "@meta_year:[(2019 +inf]": "a",
    "-@meta_year:[-inf +inf]": "b",
    "(@meta_year:[1 1] | @meta_year:[2020 2020])": "a",
    "-((@meta_year:[-inf 2020] @meta_kind:{x\\ y}))": "b",
  };
  for (const [filter, ids] of Object.entries(idsByFilter)) {
    assert.equal((await retrieve(filter)).map(({ id }) => id).join(), ids, filter);
  }
  await GlideFt.dropindex(client, "default");
}

/** Langflow uses LangChain's store, which has hashes and names the distance itself. */
async function useAsLangflow(glide: Library, client: Client): Promise<void> {
  const attributes = { algorithm: "FLAT", dimensions: 2, distanceMetric: "COSINE" } as const;
  const field = { name: "content_vector", alias: "content_vector", attributes };
  await glide.GlideFt.create(client, "flow", [{ type: "VECTOR", ...field }], {
    dataType: "HASH",
    prefixes: ["doc:flow"],
  });
  await client.hset("doc:flow:1", { content: "one", content_vector: vectorOf(2, 0) });
  const hits = await search(glide, client, "flow", "*=>[KNN 4 @content_vector $vector AS score]", {
    params: [{ key: "vector", value: vectorOf(0, 2) }],
  });
  assert.deepEqual(hits.map(({ content, score }) => [content, score]), [["one", "1"]]);
  await glide.GlideFt.dropindex(client, "flow");
}

async function useJson({ GlideJson: json }: Library, client: Client): Promise<void> {
  await json.set(client, "j", "$", '{"n":1,"on":true,"list":[1],"text":"a"}');
  assert.equal(await json.type(client, "j"), "object");
  assert.deepEqual(await json.type(client, "j", { path: "$.n" }), ["integer"]);
  assert.equal(await json.type(client, "absent"), null);
  assert.equal(await json.numincrby(client, "j", "$.n", 2), "[3]");
  assert.equal(await json.nummultby(client, "j", ".n", 2), "6");
  assert.deepEqual(await json.toggle(client, "j", { path: "$.on" }), [false]);
  assert.equal(await json.toggle(client, "j", { path: ".on" }), true);
  assert.deepEqual(await json.arrappend(client, "j", "$.list", ["2"]), [2]);
  assert.deepEqual(await json.arrpop(client, "j", { path: "$.list" }), ["2"]);
  assert.deepEqual(await json.objkeys(client, "j"), ["n", "on", "list", "text"]);
  assert.deepEqual(await json.resp(client, "j", { path: ".list" }), ["[", 1]);
  assert.deepEqual(await json.mget(client, ["j", "absent"], "$.text"), ['["a"]', null]);
}

const USES = [useAsOpenWebUi, useAsHaystack, useAsLangflow, useJson];

Deno.test("GLIDE runs the calls of vector stores, also in batches, in RESP2 and RESP3", {
  ...NEEDS_GLIDE,
  ...UNSANITIZED,
}, async () => {
  const glide = await loadGlide();
  await using server = await startServer({ workers: 2 });
  for (const protocol of [glide.ProtocolVersion.RESP3, glide.ProtocolVersion.RESP2]) {
    const client = await glide.GlideClient.createClient({ ...optionsFor(server.port), protocol });
    await client.flushall();
    assert.match(await client.info(), /^valkey_version:9\.1\.0\r$/m);
    assert.match(JSON.stringify(await client.customCommand(["MODULE", "LIST"])), /search.*80400/);
    for (const use of USES) await use(glide, client);

    await client.customCommand("FT.CREATE i ON JSON PREFIX 1 j SCHEMA $.n AS n NUMERIC".split(" "));
    for (const isAtomic of [false, true]) {
      const batch = new glide.Batch(isAtomic);
      for (const line of ["FT.SEARCH i * RETURN 1 n", "FT.AGGREGATE i * LOAD 1 @n", "FT.INFO i"]) {
        batch.customCommand(line.split(" "));
      }
      const [hits, rows, info] = (await client.exec(batch, true))!;
      const fields = [{ key: "n", value: "6" }];
      assert.deepEqual([hits, rows], [[1, [{ key: "j", value: fields }]], [fields]]);
      assert.equal(objectOf(info as Glide.GlideRecord<unknown>).num_docs, 1);
    }
    client.close();
  }
});

Deno.test("GLIDE searches as a user who may run only search commands", {
  ...NEEDS_GLIDE,
  ...UNSANITIZED,
}, async () => {
  const glide = await loadGlide();
  await using server = await startServer();
  await ask(server, ..."ACL SETUSER app on >secret ~doc:* +@search +hset +info +ping".split(" "));
  const client = await glide.GlideClient.createClient({
    ...optionsFor(server.port),
    credentials: { username: "app", password: "secret" },
  });
  await useAsLangflow(glide, client);
  client.close();
});

Deno.test("GLIDE's cluster client runs the calls of vector stores on two shard groups", {
  ...needsAll(NEEDS_GLIDE, needs("nats-server")),
  ...UNSANITIZED,
}, async () => {
  const glide = await loadGlide();
  await using group = await NodeGroup.start();
  const nodes = await Promise.all(["1", "2"].map((number) => group.add("--cluster-group", number)));
  for (const node of nodes) await group.primary([node]);
  await untilReply(nodes[0], /^\+OK/, "CLUSTER", "GIVE", "2", "8192-16383");
  for (const node of nodes) await untilReply(node, /0-8191.*8192-16383/, "CLUSTER", "GROUPS");
  const client = await glide.GlideClusterClient.createClient(optionsFor(nodes[0].port));
  for (const use of USES) await use(glide, client);
  client.close();
});
