// suite: long
// Queries and cursors stay within `search-query-memory`, and take nothing from the keys.
import assert from "node:assert/strict";
import { HALF_CLOSED_WAIT_MS } from "../../../../src/limits.ts";
import { BUDGET } from "../../../../src/search/memory/index_memory.ts";
import { BudgetBusy, QueryBudget } from "../../../../src/search/query/query_budget.ts";
import { plain } from "../../../support/clients/reply_parser.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";
import { until } from "../../../support/polling.ts";

type Page = [[number, ...string[][]], number];
const MIB = 2 ** 20, BODY = "x".repeat(10_000), COUNT = 600;

/** 6 MB of documents. */
async function filled(budget: string): Promise<SearchEngine> {
  const engine = new SearchEngine("--search-query-memory", budget);
  await engine.run(
    "FT.CREATE i SCHEMA n NUMERIC t TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2",
  );
  await engine.repeat(COUNT, (i) => `HSET k${i} n ${i} t t${i % 2} v ${i % 10} body ${i}${BODY}`);
  return engine;
}

function wordsOf({ path }: SearchEngine): Int32Array {
  return path.searches.memory!.words;
}

function assertIdle(words: Int32Array): void {
  assert.equal(words[BUDGET.poolUnits], 0);
  assert.equal(words[BUDGET.nextTicket], words[BUDGET.servedTicket]);
}

/** The rows of all pages. `between` runs after the first. */
async function readAll(engine: SearchEngine, line: string, between?: () => Promise<unknown>) {
  let [[, ...rows], id] = await engine.run(line) as Page;
  await between?.();
  while (id !== 0) {
    const [[, ...more], next] = await engine.run(`FT.CURSOR READ i ${id}`) as Page;
    rows = rows.concat(more), id = next;
  }
  return rows;
}

Deno.test("QueryBudget serves large queries in turn, and small ones meanwhile", async () => {
  const words = new Int32Array(64);
  const [first, gone, last, small] = [0, 1, 2, 3].map(() => new QueryBudget(words, 64 * MIB));
  first.charge(20 * MIB);
  assert.throws(() => last.charge(20 * MIB), BudgetBusy);
  last.free();
  small.charge(MIB);
  const turns = [gone.waitForTurn(), last.waitForTurn()];
  gone.free();
  assert.throws(() => first.charge(13 * MIB), /TOOLARGE .* 33554432 bytes/);
  assert.ok(first.isLarge && !last.isLarge);
  first.free();
  await Promise.all(turns);
  assert.ok(last.isLarge && !gone.isLarge);
  last.free();
  small.free();
  assertIdle(words);
});

Deno.test("a query is cancelled if its client has stopped sending and it keeps others waiting", async () => {
  const engine = await filled("32mb"), blocker = new QueryBudget(wordsOf(engine), 32 * MIB);
  blocker.charge(5 * MIB);
  const [gone, connected, halfClosed] = [0, 1, 2].map(() => engine.connect());
  const replies = [];
  for (const client of [gone, connected, halfClosed]) {
    const ticket = wordsOf(engine)[BUDGET.nextTicket];
    replies.push(engine.run("FT.AGGREGATE i * LOAD *", client));
    await until("the query stands in line", () => wordsOf(engine)[BUDGET.nextTicket] > ticket);
  }
  for (const { session } of [gone, halfClosed]) engine.path.engine.endInput(session);
  await new Promise((resolve) => setTimeout(resolve, HALF_CLOSED_WAIT_MS + 10));
  blocker.free();
  const [cancelled, ...answered] = await Promise.all(replies);
  assert.match(String(cancelled), /^-ERR the query was cancelled/);
  assert.deepEqual(answered.map((reply) => (reply as unknown[]).length), [COUNT + 1, COUNT + 1]);
  assertIdle(wordsOf(engine));
});

Deno.test("a query that needs more than its share fails, whatever holds the memory", async () => {
  const engine = await filled("4mb");
  await engine.run("FT.CREATE j ON JSON SCHEMA $.t AS t TAG");
  await engine.run(`JSON.SET doc $ ["${BODY}"]`);
  const copies = Array.from({ length: 300 }, (_, i) => `body AS b${i}`).join(" ");
  const lines = [
    "FT.SEARCH i * LIMIT 0 1000",
    `FT.SEARCH i * LIMIT 0 1 RETURN 900 ${copies}`,
    `FT.SEARCH j * RETURN 1 $[${"0,".repeat(300)}0] DIALECT 3`,
    `FT.SEARCH i @t:{${"a|".repeat(5000)}a}`,
    "FT.AGGREGATE i * LOAD *",
    "FT.AGGREGATE i * LOAD 1 body SORTBY 1 @n MAX 1000 GROUPBY 0 REDUCE COUNT 0",
    "FT.AGGREGATE i * LOAD 1 body GROUPBY 1 @body LIMIT 0 1",
    "FT.AGGREGATE i * LOAD 1 body GROUPBY 0 REDUCE COUNT_DISTINCT 1 @body",
    "FT.AGGREGATE i * LOAD 1 body GROUPBY 1 @n REDUCE FIRST_VALUE 1 @body LIMIT 0 1",
    "FT.HYBRID i SEARCH * VSIM @v 0 COMBINE RRF 2 WINDOW 1000 LOAD *",
  ];
  for (const line of lines) {
    assert.match(
      String(await engine.run(line)),
      /^-TOOLARGE .*search-query-memory/,
      line.slice(0, 80),
    );
  }
  // These read all documents too, but keep few.
  const streamed = {
    "FT.AGGREGATE i * LOAD * APPLY upper(@body) AS b GROUPBY 0 REDUCE COUNT 0": 2,
    "FT.AGGREGATE i * LOAD * SORTBY 2 @n DESC MAX 3": 4,
    "FT.SEARCH i * LIMIT 595 10": 11,
    "FT.SEARCH i `*=>[KNN 600 @v $v]` PARAMS 2 v 0": 21,
  };
  for (const [line, length] of Object.entries(streamed)) {
    assert.equal((await engine.run(line) as unknown[]).length, length, line);
  }
  assertIdle(wordsOf(engine));
});

Deno.test("large queries wait for each other, except in a transaction", async () => {
  const engine = await filled("16mb"), words = wordsOf(engine), line = "FT.SEARCH i * LIMIT 0 1000";
  const other = new QueryBudget(words, 16 * MIB), clients = [0, 1, 2].map(() => engine.connect());
  other.charge(7 * MIB);
  const replies = clients.map((client) => engine.run(line, client));
  await until("the queries are queued", () => words[BUDGET.nextTicket] >= 4);
  assert.deepEqual(await engine.run("FT.SEARCH i @n==7 NOCONTENT"), [1, "k7"]);
  const inTransaction = await engine.client.pipeline([["MULTI"], line.split(" "), ["EXEC"]]);
  assert.match(String(plain(inTransaction[2])), /^-TRYAGAIN .*search-query-memory/);
  clients[1].session.isClosing = true;
  other.free();
  const [first, , last] = await Promise.all(replies) as string[][][];
  assert.equal(first.length, 1 + 2 * COUNT);
  assert.equal(first.at(-1)!.at(-1), `${COUNT - 1}${BODY}`);
  assert.deepEqual(last, first);
  assertIdle(words);
});

Deno.test("a long reply is the same in every protocol and in a transaction", async () => {
  const engine = await filled("64mb"),
    line = "FT.SEARCH i * SORTBY n LIMIT 0 40",
    words = line.split(" ");
  const expected = await engine.run(line) as string[];
  assert.deepEqual(
    expected.filter((_, i) => i % 2 === 1),
    Array.from({ length: 40 }, (_, i) => `k${i}`),
  );
  assert.deepEqual(JSON.parse(await engine.client.json(words)).result, expected);
  const replies = await engine.client.pipeline([["MULTI"], words, ["PING"], ["EXEC"]]);
  assert.deepEqual(plain(replies[3]), [expected, "+PONG"]);
  const script = "return redis.call('FT.SEARCH','i','*','SORTBY','n','LIMIT',0,40)";
  assert.deepEqual(await engine.run(`EVAL \`${script}\` 0`), expected);
  await engine.run("HELLO 3");
  const [, , , , , results] = await engine.run(line) as string[][][];
  assert.deepEqual(results.flatMap(([, key, , content]) => [key, content]), expected.slice(1));
});

Deno.test("a cursor pages through more than the budget, and uses none of maxmemory", async () => {
  const engine = await filled("4mb");
  const used = async () => /used_memory:\d+/.exec(String(await engine.run("INFO memory")))![0];
  const before = await used();
  const line = "FT.AGGREGATE i * LOAD * SORTBY 2 @n DESC LIMIT 5 1000 APPLY @n*2 AS m WITHCURSOR";
  const rows = await readAll(engine, line, async () => assert.equal(await used(), before));
  assert.deepEqual(
    rows.map((row) => [row[3], row.at(-1)]),
    Array.from({ length: COUNT - 5 }, (_, i) => [`${(594 - i) * 2}`, `${594 - i}${BODY}`]),
  );
  assert.equal(engine.path.searches.memory!.cursorPages, 0);
});

Deno.test("a cursor's pages are the rows of the same query without a cursor", async () => {
  const engine = await filled("4mb");
  const queries = [
    "@t:{t1} LOAD 1 @__key FILTER @n%3==0 LIMIT 2 50",
    "* ADDSCORES SORTBY 2 @n DESC MAX 30 FILTER @n!=590",
    "* GROUPBY 1 @n REDUCE TOLIST 1 @t AS ts",
    "`*=>[KNN 70 @v $v AS d]` PARAMS 2 v 3 LOAD 1 n",
    "`@t:{t0} @v:[VECTOR_RANGE 1 $v]=>{$YIELD_DISTANCE_AS: d}` PARAMS 2 v 3 LOAD 1 n LANGUAGE german",
  ];
  for (const query of queries) {
    const [, ...rows] = await engine.run(`FT.AGGREGATE i ${query}`) as string[][];
    assert.ok(rows.length > 20, query);
    assert.deepEqual(
      await readAll(engine, `FT.AGGREGATE i ${query} WITHCURSOR COUNT 7`),
      rows,
      query,
    );
  }
});

Deno.test("a cursor skips documents that are gone or no longer match, and adds none", async () => {
  const engine = await filled("4mb");
  const line = "FT.AGGREGATE i `@t:{t0} @n<12` LOAD 2 @__key note WITHCURSOR COUNT 1";
  const rows = await readAll(engine, line, async () => {
    // The new document gets the id of the deleted one.
    for (
      const change of ["DEL k2", "HSET new t t0 n 1", "HSET k4 t t1", "HSET k6 note a", "DEL k10"]
    ) {
      await engine.run(change);
    }
  });
  assert.deepEqual(rows, [["__key", "k0"], ["__key", "k6", "note", "a"], ["__key", "k8"]]);
});

Deno.test("cursors share a quarter of the budget, which a dropped index returns", async () => {
  const engine = await filled("1mb"),
    open = () => engine.run("FT.AGGREGATE i * WITHCURSOR COUNT 1");
  const ids = [];
  for (let i = 0; i < 4; i++) ids.push((await open() as Page)[1]);
  assert.match(String(await open()), /^-TOOLARGE the cursors would take more than 262144 bytes/);
  assert.equal(await engine.run(`FT.CURSOR DEL i ${ids[0]}`), "+OK");
  assert.ok(Array.isArray(await open()));
  await engine.run("FT.DROPINDEX i");
  assert.equal(engine.path.searches.memory!.cursorPages, 0);
});

Deno.test("a cursor keeps a document that a transaction or script deletes and writes again", async () => {
  const engine = await filled("32mb"), count = "FT.SEARCH i * LIMIT 0 0";
  const query = "FT.AGGREGATE i * SORTBY 1 @n MAX 5 WITHCURSOR COUNT 1";
  const rows = await readAll(engine, query, async () => {
    for (const line of ["MULTI", "DEL k1 k2", "HSET k1 n 1", count]) await engine.run(line);
    assert.deepEqual(await engine.run("EXEC"), [2, 1, [COUNT - 1]]);
    await engine.run(
      "EVAL redis.call('del',KEYS[1],KEYS[2])redis.call('hset',KEYS[1],'n',3) 2 k3 k4",
    );
    assert.equal(engine.path.searches.numbers()[0].hashes, COUNT - 2);
  });
  assert.deepEqual(rows, [["n", "0"], ["n", "1"], ["n", "3"]]);
});

Deno.test("the expressions of a query share a limit on their values", async () => {
  const engine = new SearchEngine();
  await engine.run("FT.CREATE i SCHEMA t TAG");
  const steps = ` FILTER ${"1||".repeat(9999)}1`.repeat(11);
  assert.match(String(await engine.run(`FT.AGGREGATE i *${steps}`)), /more than 100000 values/);
});
