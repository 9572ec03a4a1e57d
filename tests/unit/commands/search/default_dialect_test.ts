// The setting `search-default-dialect`, and the warning about queries that depend on it.
import assert from "node:assert/strict";
import { listParameters } from "../../../../src/config/parameters.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";

const QUERY = "`@tenant:{ann} invoice|receipt`";
const engine = new SearchEngine();
const { services } = engine.path.engine;
const warnings: string[] = [];
Object.assign(services, {
  parameters: listParameters(services.settings, services.config, 0, null),
});
services.log = (_, text) => warnings.push(text);
await engine.run("FT.CREATE i SCHEMA tenant TAG text TEXT title TEXT");
await engine.run("HSET ann tenant ann text invoice");
await engine.run("HSET bob tenant bob text receipt");

function reset(): void {
  services.settings.searchDialect = 0;
  services.settings.hasWarnedOfDialect = 0;
  warnings.length = 0;
}

Deno.test("search-default-dialect applies to new queries without DIALECT", async () => {
  reset();
  assert.deepEqual(await engine.run("CONFIG GET search-default-*"), [
    "search-default-dialect",
    "2",
  ]);
  const [, id] = await engine.run(
    `FT.AGGREGATE i ${QUERY} LOAD 1 tenant WITHCURSOR COUNT 1`,
  ) as number[];
  assert.match(String(await engine.run("CONFIG SET search-default-dialect 0")), /between 1 and 4/);
  assert.equal(await engine.run("CONFIG SET search-default-dialect 1"), "+OK");
  assert.deepEqual(await engine.run(`FT.SEARCH i ${QUERY} NOCONTENT`), [1, "ann"]);
  assert.deepEqual(await engine.run(`FT.AGGREGATE i ${QUERY}`), [1, []]);
  assert.deepEqual(await engine.run(`FT.SEARCH i ${QUERY} LIMIT 0 0 DIALECT 2`), [2]);
  assert.deepEqual(await engine.run(`FT.CURSOR READ i ${id}`), [[1, ["tenant", "bob"]], 0]);
  assert.match(String(await engine.run("FT.SEARCH i * WRONG")), /at position 3$/);
});

Deno.test("the dialect warning appears once, without the query, unless a dialect is set", async () => {
  reset();
  await engine.run(`FT.SEARCH i ${QUERY} DIALECT 2`);
  await engine.run("CONFIG SET search-default-dialect 2");
  await engine.run(`FT.SEARCH i ${QUERY}`);
  assert.equal(warnings.length, 0);
  reset();
  await engine.repeat(2, () => `FT.AGGREGATE i ${QUERY}`);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /search-default-dialect/);
  assert.doesNotMatch(warnings[0], /invoice/);
});

Deno.test("only queries that Redis groups differently cause the dialect warning", async () => {
  const different = [
    ...[
      "x | y @tenant:{a}",
      'x "y" | z',
      "(x) y | z",
      "-x y",
      "~x y",
      "-x | y",
      "-(x) @tenant:{a}",
    ],
    ...["@text:x y", "@text:x | y", "x y=>{$weight: 2}"],
  ];
  const same = [
    ...["*", "x y", "x y | z w", "x -y", "-x -y", "(-x) y", "@text:(x) y", "@text:x @title:y"],
    ...["@tenant:{a | b} (x | y)", "(x y)=>{$weight: 2}", "@tenant:{a} | x", "-$p y"],
  ];
  for (const query of [...different, ...same]) {
    reset();
    await engine.repeat(1, () => `FT.SEARCH i \`${query}\` PARAMS 2 p x`);
    assert.equal(warnings.length, different.includes(query) ? 1 : 0, query);
  }
});
