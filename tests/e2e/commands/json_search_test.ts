// suite: long
// A real server: indexes on JSON, cursors, FT.HYBRID, and search in transactions, in scripts and at full memory.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { type Argument, connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { bytesOf, syntheticVectors } from "../../support/data/synthetic_vectors.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

/** `ask` splits its first argument at spaces. */
async function open(port: number) {
  const client = await connect(port);
  const ask = async (words: string, ...more: Argument[]) =>
    plain(await client.command(...words.split(" "), ...more));
  const info = async (name: string) => {
    const reply = await ask("FT.INFO i") as unknown[];
    return reply[reply.indexOf(name) + 1];
  };
  return { ask, info, client, [Symbol.dispose]: () => client.close() };
}

const vector = (...numbers: number[]) => ["PARAMS", "2", "v", bytesOf(Float32Array.from(numbers))];

Deno.test("an index on JSON follows every change of its documents, and survives a restart", async () => {
  using directory = new DataDirectory();
  const flags = [...directory.flags("always"), "--compress-min-bytes", "512"];
  const schema =
    "$.tags[*] AS tags TAG $.sizes AS sizes NUMERIC $..text AS text TEXT $.at AS at GEO " +
    "$.parts[*].v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
  const first = {
    tags: ["a,b", true],
    sizes: [1, 20],
    at: "13.4,52.5",
    parts: [{ text: "red foxes", v: [0, 0] }, { text: "blue", v: [9, 9] }],
    padding: "x".repeat(2000),
  };
  const check = async ({ ask }: Awaited<ReturnType<typeof open>>) => {
    for (
      const query of [
        "@tags:{a\\,b}",
        "@tags:{true}",
        "@sizes:[10 30]",
        "fox blue",
        "@at:[13.4 52.5 1 m]",
      ]
    ) {
      assert.deepEqual(await ask("FT.SEARCH i", query, "NOCONTENT"), [1, "d1"], query);
    }
    assert.deepEqual(await ask("FT.SEARCH i", '"foxes blue"'), [0]);
    assert.deepEqual(
      await ask(
        "FT.SEARCH i",
        "*=>[KNN 2 @v $v AS d]",
        "RETURN",
        "2",
        "d",
        "$.id",
        ...vector(9, 8),
      ),
      [
        ...[2, "d1", ["d", "1"]],
        ...["d2", ["d", "25", "$.id", "9007199254740993"]],
      ],
    );
    assert.deepEqual(await ask("FT.SEARCH i fox RETURN 3 $..text AS t DIALECT 3"), [1, "d1", [
      "t",
      '["red foxes","blue"]',
    ]]);
    assert.deepEqual(
      await ask("FT.AGGREGATE i green LOAD 3 $.id AS id GROUPBY 0 REDUCE MAX 1 @id AS id"),
      [1, ["id", "9007199254740993"]],
    );
  };
  {
    await using server = await startServer({ workers: 2, flags });
    using session = await open(server.port);
    const { ask, info } = session;
    await ask("JSON.SET d1 $", JSON.stringify(first));
    // The first search command of the server, in a transaction, with a key that exists already.
    for (
      const words of [
        "MULTI",
        `FT.CREATE i ON JSON PREFIX 1 d SCHEMA ${schema}`,
        "HSET d3 text fox",
      ]
    ) await ask(words);
    await ask("JSON.SET d2 $", '{"id":9007199254740993,"text":"grey","parts":[]}');
    await ask("FT.SEARCH i * NOCONTENT LIMIT 0 0");
    assert.deepEqual(await ask("EXEC"), ["+OK", 1, "+OK", [2]]);
    await ask("JSON.MERGE d2 $", '{"text":"green"}');
    await ask("JSON.ARRAPPEND d2 $.parts", '{"v":[5,5]}');
    await ask("JSON.SET d4 $", '{"sizes":"large"}');
    assert.match(
      String(await info("Index Errors")),
      /a JSON string cannot be indexed as NUMERIC.*d4/,
    );
    await check(session);
    const script = "return redis.call('FT.SEARCH', 'i', ARGV[1], 'NOCONTENT')";
    assert.deepEqual(await ask("EVAL", script, "0", "green"), [1, "d2"]);
    assert.ok(
      Number(await info("number_of_uses")) === 11 && Number(await info("total_query_time_ms")) > 0,
    );
    assert.match(String(await ask("INFO modules")), /name=search,ver=.*name=ReJSON,ver=/s);
  }
  await using server = await startServer({ workers: 2, flags });
  using session = await open(server.port);
  await check(session);
});

Deno.test("cursors work from any connection, and FT.HYBRID fuses two rankings", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ clock, workers: 2 });
  const sessions = await Promise.all(Array.from({ length: 6 }, () => open(server.port))),
    { ask, info } = sessions[0];
  await ask(
    "FT.CREATE i SCHEMA n NUMERIC x TEXT v VECTOR SVS-VAMANA 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
  );
  for (let n = 0; n < 250; n++) {
    await ask(`HSET k${n} n ${n} x w${n % 100} v`, bytesOf(Int8Array.of(n % 100, n / 100)));
  }
  type Page = [[number, ...string[][]], number];
  let [[, ...rows], id] = await ask(
    "FT.AGGREGATE i * SORTBY 1 @n MAX 999 WITHCURSOR COUNT 30",
  ) as Page;
  for (let turn = 1; id !== 0; turn++) {
    const [[, ...more], next] = await sessions[turn % 6].ask(`FT.CURSOR READ i ${id}`) as Page;
    assert.equal(more.length, Math.min(30, 250 - rows.length));
    [rows, id] = [[...rows, ...more], next];
  }
  assert.deepEqual(rows, Array.from({ length: 250 }, (_, n) => ["n", `${n}`]));
  [, id] = await ask("FT.AGGREGATE i * WITHCURSOR COUNT 1") as Page;
  assert.deepEqual(
    [await ask(`FT.CURSOR DEL i ${id}`), await ask(`FT.CURSOR READ i ${id}`)],
    ["+OK", "-Cursor not found"],
  );
  await ask("FT.AGGREGATE i * WITHCURSOR COUNT 1 MAXIDLE 1");
  assert.match(String(await info("cursor_stats")), /,index_total,1$/);
  clock.advance(2);
  await until(
    "the idle cursor expires",
    async () => String(await info("cursor_stats")).endsWith(",index_total,0"),
  );

  const hybrid = async (words: string) =>
    (await ask(
      `FT.HYBRID i SEARCH w7 VSIM @v $v ${words} PARAMS 2 v`,
      bytesOf(Int8Array.of(7, 2)),
    ) as unknown[])[3];
  assert.deepEqual(await hybrid("KNN 2 K 1 COMBINE RRF 2 CONSTANT 1 LIMIT 0 2"), [
    ["__key", "k207", "__score", "0.75"],
    ["__key", "k7", "__score", "0.5"],
  ]);
  assert.deepEqual(
    await hybrid(
      "RANGE 2 RADIUS 1 FILTER @n<200 COMBINE LINEAR 6 ALPHA 0 BETA 2 YIELD_SCORE_AS s LOAD 1 @n LIMIT 0 1",
    ),
    [["s", "1", "n", "107"]],
  );
  assert.deepEqual(await ask("FT.AGGREGATE i @n==1 APPLY @n+1700000000.123456 AS at"), [1, [
    "n",
    "1",
    "at",
    "1700000001.123456",
  ]]);

  assert.equal(await ask("FT.ALTER i SKIPINITIALSCAN SCHEMA ADD n AS m NUMERIC"), "+OK");
  await ask("HSET k1 x changed");
  assert.deepEqual(await ask("FT.SEARCH i @m>=0 NOCONTENT"), [1, "k1"]);
  // An expired field stops matching even before it is removed.
  await ask("HPEXPIRE k1 1 FIELDS 1 x");
  clock.advance(5);
  assert.deepEqual(
    [await ask("FT.SEARCH i changed"), await ask("FT.SEARCH i ismissing(@x) NOCONTENT")],
    [[0], [1, "k1"]],
  );
  for (const session of sessions) session.client.close();
});

Deno.test("an index under eviction stays within maxmemory, and finds each write while workers link vectors", async () => {
  await using server = await startServer({
    workers: 2,
    flags: ["--maxmemory", "16mb", "--search-graph-min-vectors", "100"],
  });
  const sessions = await Promise.all(Array.from({ length: 4 }, () => open(server.port))),
    { ask, info } = sessions[0];
  const vectorOf = syntheticVectors("clustered", 256);
  await ask(
    "FT.CREATE i SCHEMA x TEXT v VECTOR HNSW 6 TYPE FLOAT32 DIM 256 DISTANCE_METRIC COSINE",
  );
  await Promise.all(sessions.map(async ({ ask, client }, number) => {
    for (let round = 0; round < 40; round++) {
      const rows = Array.from({ length: 100 }, (_, i) => (round * 4 + number) * 100 + i),
        last = rows[99];
      await client.pipeline(
        rows.map((row) => ["HSET", `k${row}`, "x", `words w${row}`, "v", bytesOf(vectorOf(row))]),
      );
      const query = ["*=>[KNN 1 @v $v]", "NOCONTENT", "PARAMS", "2", "v", bytesOf(vectorOf(last))];
      assert.deepEqual(
        [await ask("FT.SEARCH i", ...query), await ask(`FT.SEARCH i w${last} NOCONTENT`)],
        [[1, `k${last}`], [1, `k${last}`]],
      );
    }
  }));
  await until(
    "all vectors are linked",
    async () => await info("unlinked_vectors") === 0,
  );
  await until(
    "the index has the keys that remain",
    async () => await info("num_docs") === await ask("DBSIZE"),
  );
  assert.ok(
    Number(await ask("DBSIZE")) < 12_000 && Number(await info("total_index_memory_sz_mb")) > 2,
  );
  assert.ok(Number(/used_memory:(\d+)/.exec(String(await ask("INFO memory")))![1]) < 17 * 2 ** 20);
  assert.ok(Number(await ask("DBSIZE")) > 1000);
  assert.equal(await ask("FT.AGGREGATE i * SORTBY 1 @x TIMEOUT 1"), "-Timeout limit was reached");
  for (const session of sessions) session.client.close();
});

Deno.test("options for scores, sort keys, fusion and BFLOAT16 take effect, and unsupported ones are rejected", async () => {
  await using server = await startServer({ workers: 1 });
  using session = await open(server.port);
  const { ask } = session;
  await ask(
    "FT.CREATE i SCORE 0.5 SCHEMA x TEXT name TEXT SORTABLE name AS cased TEXT SORTABLE UNF " +
      "v VECTOR FLAT 6 TYPE BFLOAT16 DIM 1 DISTANCE_METRIC L2",
  );
  // 1 and 3 as BFLOAT16.
  const [one, three] = [0x3f80, 0x4040].map((bits) => bytesOf(Uint16Array.of(bits)));
  await ask("HSET k1 name a x", "fox fox dog", "v", one);
  await ask("HSET k2 name B x dog v", three);
  assert.deepEqual(
    await ask("FT.SEARCH i", "*=>[KNN 2 @v $v AS d]", ..."RETURN 1 d PARAMS 2 v".split(" "), three),
    [2, "k2", ["d", "0"], "k1", ["d", "4"]],
  );

  const sorted = (field: string) => ask(`FT.SEARCH i * NOCONTENT WITHSORTKEYS SORTBY ${field}`);
  assert.deepEqual(await sorted("name"), [2, "k1", "$a", "k2", "$b"]);
  assert.deepEqual(await sorted("cased"), [2, "k2", "$B", "k1", "$a"]);
  assert.deepEqual(await ask("FT.SEARCH i fox NOCONTENT WITHPAYLOADS"), [1, "k1", null]);

  const score = async (scorer: string) =>
    Number((await ask(`FT.SEARCH i fox NOCONTENT WITHSCORES SCORER ${scorer}`) as string[])[2]);
  const standard = await score("BM25STD");
  assert.equal(await score("BM25STD.TANH"), Math.tanh(standard / 4));
  assert.equal(await score("DOCSCORE"), 0.5);
  // The word occurs twice, and no word more often. Without the stop word "a", the document has three.
  assert.deepEqual([await score("TFIDF"), await score("TFIDF.DOCNORM")], [1, 2 / 3]);
  assert.deepEqual(await ask("FT.AGGREGATE i fox ADDSCORES"), [1, ["__score", String(standard)]]);

  const fusedCount = async (window: number) =>
    (await ask(
      `FT.HYBRID i SEARCH fox VSIM @v $v COMBINE RRF 2 WINDOW ${window} PARAMS 2 v`,
      one,
    ) as unknown[])[1];
  assert.deepEqual([await fusedCount(1), await fusedCount(2)], [1, 2]);

  await ask("FT.ALIASADD other i");
  assert.deepEqual(await ask("FT.ALIASLIST i"), ["other"]);
  for (const option of ["TEMPORARY", "LANGUAGE_FIELD", "PAYLOAD_FIELD"]) {
    assert.equal(
      await ask(`FT.CREATE j ${option} 1 SCHEMA x TEXT`),
      `-ERR FT.CREATE does not support ${option}`,
    );
  }
});
