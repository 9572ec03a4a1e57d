// The replies that only Valkey's GLIDE clients get.
import assert from "node:assert/strict";
import { plain } from "../../../support/clients/reply_parser.ts";
import type { EngineClient } from "../../../support/engine/engine_client.ts";
import { LocalGroup } from "../../../support/engine/local_group.ts";
import { LocalPubSub } from "../../../support/engine/node_pair.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";

const SCHEMA = "$.t AS t TAG $.v AS v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2";
/** Commands whose replies have another shape in RESP3 than in RESP2. */
const RESHAPED: readonly string[] = [
  "FT.SEARCH i @t:{a}",
  "FT.SEARCH i * SORTBY t WITHSORTKEYS",
  "FT.AGGREGATE i * GROUPBY 1 @t REDUCE COUNT 0 AS n",
  "FT._LIST",
  "JSON.TYPE k $.t",
  "JSON.NUMINCRBY k $.n 0",
  "JSON.NUMMULTBY k .n 1",
];
const engine = new SearchEngine();
await engine.run(`FT.CREATE i ON JSON SCHEMA ${SCHEMA}`);
await engine.run('JSON.SET k $ {"t":"a","n":1,"v":[49]}');

async function connect(version: number, library?: string): Promise<EngineClient> {
  const client = engine.connect();
  await engine.run(`HELLO ${version}`, client);
  if (library !== undefined) await engine.run(`CLIENT SETINFO LIB-NAME ${library}`, client);
  return client;
}

/** Returns the replies with their RESP types. */
function reshapedReplies(client: EngineClient): Promise<unknown[]> {
  return client.pipeline(RESHAPED.map((line) => line.split(" ")));
}

Deno.test("GLIDE gets the search and JSON replies of RESP2 in RESP3, and no other client does", async () => {
  const resp2 = await reshapedReplies(await connect(2));
  const resp3 = await reshapedReplies(await connect(3));
  RESHAPED.forEach((line, i) => assert.notDeepEqual(resp3[i], resp2[i], line));
  for (const name of ["GlideJS", "GlidePy", "GlidePySync(app:1)", "GlideJava", "GlideGo"]) {
    assert.deepEqual(await reshapedReplies(await connect(3, name)), resp2, name);
  }
  for (const name of ["redis-py", "Glider", "node-redis(GlideJS)"]) {
    assert.deepEqual(await reshapedReplies(await connect(3, name)), resp3, name);
  }
});

Deno.test("only GLIDE gets valkey_version, the dimensions of FT.INFO, and a distance's own name", async () => {
  const search = "FT.SEARCH i `*=>[KNN 1 @v $v]` RETURN 3 __v_score AS score PARAMS 2 v 1";
  const index = "index,dimensions,1,distance_metric,L2,data_type,INT8,algorithm,name,FLAT";
  for (const library of ["GlidePySync", "redis-py"]) {
    const client = await connect(2, library);
    const isGlide = library === "GlidePySync";
    const info = String(await engine.run("INFO", client));
    assert.equal(/^valkey_version:9\.1\.0\r$/m.test(info), isGlide);
    assert.equal(String(await engine.run("FT.INFO i", client)).includes(index), isGlide);
    const fields = ["score", "0", ...isGlide ? ["__v_score", "0"] : []];
    assert.deepEqual(await engine.run(search, client), [1, "k", fields]);
  }
});

Deno.test("a script gets the same replies whichever library has called it", async () => {
  const script = "redis.setresp(3) return cjson.encode(redis.call(unpack(ARGV)))";
  const glide = await connect(3, "GlideJS");
  const other = await connect(3);
  for (const line of RESHAPED) {
    const call = `EVAL \`${script}\` 1 k ${line}`;
    assert.deepEqual(await engine.run(call, glide), await engine.run(call, other), line);
  }
  const info = await engine.run("EVAL `return redis.call('INFO', 'server')` 0", glide);
  assert.match(String(info), /redis_version/);
  assert.doesNotMatch(String(info), /valkey_version/);
  assert.equal(await engine.run("JSON.TYPE k", glide), "object");
});

Deno.test("the library's replies last through RESET, and end with another library's name", async () => {
  const client = await connect(3, "GlideJS");
  for (const line of ["CLIENT SETINFO LIB-VER 2", "RESET", "HELLO 3"]) {
    await engine.run(line, client);
  }
  assert.equal(await engine.run("JSON.TYPE k", client), "object");
  await engine.run("CLIENT SETINFO LIB-NAME other", client);
  assert.deepEqual(await engine.run("JSON.TYPE k", client), ["object"]);
});

Deno.test("GLIDE gets its replies as a user who may not run CLIENT SETINFO", async () => {
  await engine.run("ACL SETUSER reader on nopass ~* +@search +@json");
  const client = await connect(3);
  await engine.run("AUTH reader x", client);
  assert.match(String(await engine.run("CLIENT SETINFO LIB-NAME GlideJS", client)), /^-NOPERM/);
  assert.equal(client.session.libraryName, "");
  assert.deepEqual(await engine.run("FT.SEARCH i * NOCONTENT", client), [1, "k"]);
});

Deno.test("GLIDE gets its replies from the node to which a command is forwarded", async () => {
  const pubSub = new LocalPubSub();
  const [first] = [1, 2].map((number) => new LocalGroup(number, pubSub));
  await first.client.command("HELLO", "3");
  await first.ask("JSON.SET k{a} $ 1");
  assert.deepEqual(plain(await first.client.command("JSON.TYPE", "k{a}")), ["integer"]);
  await first.ask("CLIENT SETINFO LIB-NAME GlideJS");
  assert.equal(await first.ask("JSON.TYPE k{a}"), "integer");
});

Deno.test("FT.CREATE answers GLIDE before a long scan ends, and its queries wait for the scan", async () => {
  const busy = new SearchEngine();
  const glide = busy.connect();
  await busy.run("CLIENT SETINFO LIB-NAME GlideJS", glide);
  await busy.repeat(20_000, (i) => `HSET k${i} t a`);
  const scan = Promise.withResolvers<void>();
  Object.assign(busy.path.searches, { pause: () => scan.promise });
  const other = busy.run("FT.CREATE first SCHEMA t TAG").then(() => "other");
  const own = busy.run("FT.CREATE second SCHEMA t TAG", glide).then(() => "GLIDE");
  assert.equal(await Promise.race([other, own]), "GLIDE");
  const count = busy.run("FT.SEARCH second @t:{a} LIMIT 0 0", glide);
  scan.resolve();
  assert.deepEqual([await count, await other], [[20_000], "other"]);
});
