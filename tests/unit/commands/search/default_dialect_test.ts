// The setting `search-default-dialect`, and the error for queries that depend on it.
import assert from "node:assert/strict";
import { listParameters } from "../../../../src/config/parameters.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";

const QUERY = "`@tenant:{ann} invoice|receipt`";
const NEEDS_DIALECT = /^-ERR dialects 1 and 2 .* add DIALECT 1 .* set search-default-dialect/;
const engine = new SearchEngine();
const { services } = engine.path.engine;
Object.assign(services, {
  parameters: listParameters(services.settings, services.config, 0, null),
});
await engine.run("FT.CREATE i SCHEMA tenant TAG text TEXT title TEXT");
await engine.run("HSET ann tenant ann text invoice");
await engine.run("HSET bob tenant bob text receipt");

Deno.test("search-default-dialect applies to new queries without DIALECT", async () => {
  const setting = async () => (await engine.run("CONFIG GET search-default-*") as string[])[1];
  assert.equal(await setting(), "0");
  assert.equal(await engine.run("CONFIG SET search-default-dialect 2"), "+OK");
  assert.equal(await setting(), "2");
  const [, id] = await engine.run(
    `FT.AGGREGATE i ${QUERY} LOAD 1 tenant WITHCURSOR COUNT 1`,
  ) as number[];
  assert.match(String(await engine.run("CONFIG SET search-default-dialect 5")), /between 0 and 4/);
  assert.equal(await engine.run("CONFIG SET search-default-dialect 1"), "+OK");
  assert.deepEqual(await engine.run(`FT.SEARCH i ${QUERY} NOCONTENT`), [1, "ann"]);
  assert.deepEqual(await engine.run(`FT.AGGREGATE i ${QUERY}`), [1, []]);
  assert.deepEqual(await engine.run(`FT.SEARCH i ${QUERY} LIMIT 0 0 DIALECT 2`), [2]);
  assert.match(String(await engine.run("FT.SEARCH i * WRONG")), /at position 3$/);
  assert.equal(await engine.run("CONFIG SET search-default-dialect 0"), "+OK");
  assert.deepEqual(await engine.run(`FT.CURSOR READ i ${id}`), [[1, ["tenant", "bob"]], 0]);
  assert.match(String(await engine.run(`FT.SEARCH i ${QUERY}`)), NEEDS_DIALECT);
});

Deno.test("without a dialect, only queries that dialects 1 and 2 read differently fail", async () => {
  const different = [
    ...["x | y @tenant:{a}", 'x "y" | z', "(x) y | z", "x y* | z", "x of y | z", "(x (y) | z)"],
    ...["-x y", "~x y", "~x -y", "-x | y", "-(x) @tenant:{a}", `${"-x|".repeat(200)}y`],
    ...["@text:x y", "@text:x, y", "@text:x | y", "@text:(x) | y", "@text:x | @title:y"],
    ...["x y=>{$weight: 2}", "x y=>{$slop: 1}"],
  ];
  const same = [
    ...[
      "*",
      "x y",
      "x y | z w",
      "x, y | z",
      "x -y",
      "-x -y",
      "(-x) y",
      '-x "y"',
      "x | -y",
      "-x the",
    ],
    ...[
      "@text:(x) y",
      "@text:x @title:y",
      "@text:x y*",
      "@title|text:x y",
      "@text:x | @tenant:{a}",
    ],
    ...["@tenant:{a | b} (x | y)", "(x y)=>{$weight: 2}", "@tenant:{a} | x", "-$p y", "x y (z) -w"],
    `${"@text:x|".repeat(200)}@text:y`,
  ];
  for (const query of [...different, ...same]) {
    for (const command of ["FT.SEARCH", "FT.AGGREGATE"]) {
      const line = `${command} i \`${query}\` PARAMS 2 p x`;
      const named = await engine.run(`${line} DIALECT 2`);
      assert.ok(Array.isArray(named), query);
      if (same.includes(query)) assert.deepEqual(await engine.run(line), named, query);
      else assert.match(String(await engine.run(line)), NEEDS_DIALECT, query);
    }
  }
});

Deno.test("FT.HYBRID needs no dialect", async () => {
  await engine.run(
    "FT.CREATE h SCHEMA text TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2",
  );
  const reply = await engine.run("FT.HYBRID h SEARCH `-x invoice` VSIM @v $v PARAMS 2 v abcd");
  assert.match(String(reply), /^total_results,1,/);
});

Deno.test("GLIDE gets Valkey's dialect 2, unless the server names another", async () => {
  const glide = engine.connect();
  await engine.run("CLIENT SETINFO LIB-NAME GlidePy", glide);
  assert.deepEqual(await engine.run(`FT.SEARCH i ${QUERY} LIMIT 0 0`, glide), [2]);
  await engine.run("CONFIG SET search-default-dialect 1");
  assert.deepEqual(await engine.run(`FT.SEARCH i ${QUERY} LIMIT 0 0`, glide), [1]);
  await engine.run("CONFIG SET search-default-dialect 0");
});

Deno.test("a script's query needs a dialect too", async () => {
  const script = "`return redis.call('FT.SEARCH', 'i', ARGV[1])`";
  assert.match(String(await engine.run(`EVAL ${script} 0 ${QUERY}`)), /ERR dialects 1 and 2/);
});
