// suite: long
// Search beyond FT.SEARCH on a real server: aggregation, aliases, added fields, tags and key
// permissions.
import assert from "node:assert/strict";
import { createClient, FT_AGGREGATE_GROUP_BY_REDUCERS, FT_AGGREGATE_STEPS } from "redis";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

function bytes(...numbers: number[]): Uint8Array {
  return new Uint8Array(new Float32Array(numbers).buffer);
}

Deno.test("FT.AGGREGATE groups, sorts and computes as RediSearch does", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  const ask = async (...words: (string | Uint8Array)[]) => plain(await client.command(...words));
  // As RedisVL's SemanticRouter makes it, and what it asks.
  await ask(
    ..."FT.CREATE routes ON HASH PREFIX 1 routes SCHEMA reference_id TAG SEPARATOR , route_name TAG SEPARATOR , reference TEXT"
      .split(" "),
    ..."WEIGHT 1 vector VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE".split(" "),
  );
  const references = [["tech", 1, 0], ["tech", 3, 1], ["sport", 0, 1], ["sport", -1, 0]] as const;
  for (const [i, [route, x, y]] of references.entries()) {
    await ask("HSET", `routes:${route}:${i}`, "route_name", route, "vector", bytes(x, y));
  }
  const filter =
    "(@route_name == 'tech' && @distance < 0.5) || (@route_name == 'sport' && @distance < 0.2)";
  const route = (reducer: string, vector: Uint8Array) =>
    ask(
      "FT.AGGREGATE",
      "routes",
      "@vector:[VECTOR_RANGE $distance_threshold $vector]=>{$YIELD_DISTANCE_AS: vector_distance}",
      ..."SCORER TFIDF DIALECT 2 GROUPBY 1 @route_name REDUCE".split(" "),
      ...`${reducer} 1 vector_distance AS distance SORTBY 2 @distance ASC MAX 2 FILTER`.split(" "),
      filter,
      ..."PARAMS 4 distance_threshold 0.5 vector".split(" "),
      vector,
    );
  const tech = (distance: string) => [1, ["route_name", "tech", "distance", distance]];
  assert.deepEqual(await route("AVG", bytes(1, 0)), tech("0.025658339262"));
  assert.deepEqual(await route("MIN", bytes(1, 0)), tech("0"));
  assert.deepEqual(await route("MIN", bytes(-1, -9)), [0]);

  await ask("FT.CREATE", "i", "PREFIX", "1", "k", "SCHEMA", "n", "NUMERIC", "t", "TAG");
  for (let i = 0; i < 40; i++) {
    await ask("HSET", `k${i}`, "n", `${i * 7 % 40}`, "t", `t${i % 3}`, "x", "y");
  }
  const count = async (text: string) =>
    (await ask("FT.AGGREGATE", "i", "*", ...text.split(" ")) as unknown[]).length - 1;
  // How many rows Redis 8 gives.
  const counts: Readonly<Record<string, number>> = {
    "LOAD 1 @n": 40,
    "SORTBY 1 @n": 10,
    "SORTBY 1 @n MAX 25": 25,
    "SORTBY 1 @n MAX 0": 10,
    "SORTBY 1 @n LIMIT 0 1000": 40,
    "SORTBY 1 @n MAX 5 LIMIT 0 1000": 40,
    "SORTBY 1 @n MAX 25 LIMIT 0 3": 3,
    "SORTBY 1 @n LIMIT 35 10": 5,
    "LIMIT 0 30 SORTBY 1 @n": 30,
    "SORTBY 1 @n GROUPBY 0 REDUCE COUNT 0": 1,
  };
  for (const [text, expected] of Object.entries(counts)) {
    assert.equal(await count(text), expected, text);
  }
  const rows = (...words: string[]) => ask("FT.AGGREGATE", "i", ...words);
  assert.deepEqual(
    await rows(
      "@t:{t1}",
      "SORTBY",
      "2",
      "@n",
      "DESC",
      "LOAD",
      "3",
      "@__key",
      "AS",
      "key",
      "LIMIT",
      "0",
      "1",
    ),
    [13, ["n", "38", "key", "k34"]],
  );
  assert.deepEqual(await rows("@n:[3 3]", "LOAD", "*", "APPLY", "@n * 2", "AS", "double"), [
    1,
    ["n", "3", "double", "6", "t", "t2", "x", "y"],
  ]);
  const errors: Readonly<Record<string, RegExp>> = {
    "GROUPBY 1 t": /Unknown property `t`/,
    "GROUPBY 1 @x": /`x` not loaded nor in schema/,
    "GROUPBY 1 @t SORTBY 1 @n": /`n` not loaded nor in pipeline/,
    "GROUPBY 1 @t REDUCE SUM 2 @n": /Bad arguments for SUM/,
    "GROUPBY 1 @t LOAD 1 @n": /LOAD cannot be applied after GROUPBY/,
    "LIMIT 0": /LIMIT requires two arguments/,
    "LIMIT 0 x": /LIMIT: expected an integer/,
    "LOAD 5 @n": /LOAD: Expected an argument/,
    "FILTER @n>": /in the expression: Syntax error at offset 3/,
    "WITHCURSOR COUNT 0": /COUNT: expected an integer from 1/,
    "SUMMARIZE": /Unknown argument `SUMMARIZE`/,
  };
  for (const [text, error] of Object.entries(errors)) {
    assert.match(String(await ask("FT.AGGREGATE", "i", "*", ...text.split(" "))), error, text);
  }
  assert.match(String(await ask("FT.AGGREGATE", "none", "*")), /no such index/);
  // Bytes stay what they are.
  await ask("HSET", "k99", "t", "ü", "n", "99", "b", Uint8Array.of(0, 255, 10));
  const raw = await client.command("FT.AGGREGATE", "i", "@n:[99 99]", "LOAD", "2", "b", "t");
  const [, [, binary, , text]] = raw as [number, Uint8Array[]];
  assert.deepEqual([binary, text].map((each) => [...each]), [[0, 255, 10], [0xc3, 0xbc]]);

  const sums = [0, 0, 0];
  for (let i = 0; i < 40; i++) sums[i % 3] += i * 7 % 40;
  for (const RESP of [2, 3] as const) {
    const redis = createClient({ RESP, socket: { port: server.port } });
    await redis.connect();
    const { results } = await redis.ft.aggregate("i", "@n:[0 39]", {
      LOAD: ["@n", { identifier: "@t", AS: "tag" }],
      STEPS: [
        {
          type: FT_AGGREGATE_STEPS.GROUPBY,
          properties: "@tag",
          REDUCE: [{ type: FT_AGGREGATE_GROUP_BY_REDUCERS.SUM, property: "@n", AS: "sum" }],
        },
        { type: FT_AGGREGATE_STEPS.SORTBY, BY: { BY: "@sum", DIRECTION: "DESC" }, MAX: 2 },
      ],
    });
    assert.deepEqual(results.map((row) => ({ ...row })), [
      { tag: "t1", sum: `${sums[1]}` },
      { tag: "t2", sum: `${sums[2]}` },
    ]);
    redis.destroy();
  }
});

Deno.test("indexes support aliases, added fields and tag lists, and respect key permissions", async () => {
  using directory = new DataDirectory();
  const flags = directory.flags("always");
  const open = async (port: number) => {
    const client = await connect(port);
    const ask = async (text: string) => plain(await client.command(...text.split(" ")));
    return { ask, [Symbol.dispose]: () => client.close() };
  };
  {
    await using server = await startServer({ workers: 2, flags });
    using first = await open(server.port);
    using second = await open(server.port);
    const { ask } = first;
    assert.equal(await ask("FT.CREATE v1 PREFIX 1 a: SCHEMA t TAG"), "+OK");
    assert.equal(await ask("FT.CREATE v2 PREFIX 1 b: SCHEMA t TAG CASESENSITIVE"), "+OK");
    await ask("HSET a:1 t x,Y n 5");
    await ask("HSET a:2 t y n 6");
    await ask("HSET b:1 t Z,x");
    assert.equal(await ask("FT.ALIASADD now v1"), "+OK");
    assert.match(String(await ask("FT.ALIASADD now v2")), /Alias already exists/);
    assert.match(String(await ask("FT.ALIASADD v1 v2")), /Alias already exists/);
    assert.match(String(await ask("FT.ALIASADD other none")), /no such index/);
    assert.deepEqual(await second.ask("FT.SEARCH now * LIMIT 0 0"), [2]);
    assert.deepEqual(await second.ask("FT.TAGVALS now t"), ["x", "y"]);
    assert.deepEqual(await second.ask("FT.TAGVALS v2 t"), ["Z", "x"]);
    assert.match(String(await ask("FT.TAGVALS v2 n")), /No such field: n/);

    assert.match(String(await ask("FT.SEARCH now @n:[6]")), /Unknown field 'n'/);
    assert.equal(await ask("FT.ALTER now SCHEMA ADD n NUMERIC"), "+OK");
    assert.deepEqual(await second.ask("FT.SEARCH now @n:[6] NOCONTENT"), [1, "a:2"]);
    assert.match(
      String(await ask("FT.ALTER v1 SCHEMA ADD n TAG")),
      /Duplicate field in schema - n/,
    );
    assert.match(String(await ask("FT.ALTER v1 SCHEMA SET n TAG")), /SCHEMA ADD/);
    assert.equal(await ask("FT.ALIASUPDATE now v2"), "+OK");
    assert.deepEqual(await second.ask("FT.SEARCH now * NOCONTENT"), [1, "b:1"]);

    assert.equal(await ask("ACL SETUSER app on nopass ~a:* +@all"), "+OK");
    assert.equal(await ask("ACL SETUSER reader on nopass %R~* +@all"), "+OK");
    assert.equal(await second.ask("AUTH app x"), "+OK");
    assert.deepEqual(await second.ask("FT.SEARCH v1 * LIMIT 0 0"), [2]);
    const denied = /^-NOPERM /;
    for (
      const command of [
        "FT.SEARCH v2 *",
        "FT.AGGREGATE now *",
        "FT.TAGVALS now t",
        "FT.INFO v2",
        "FT.DROPINDEX v2",
        "FT.CREATE all SCHEMA t TAG",
        "FT.CREATE mine PREFIX 2 a: b: SCHEMA t TAG",
        "FT.ALIASDEL now",
        "VECGET FP32 1 PREFIX b: IDS 12345678",
      ]
    ) assert.match(String(await second.ask(command)), denied, command);
    assert.equal(await second.ask("FT.CREATE mine PREFIX 1 a:1 SCHEMA t TAG"), "+OK");
    assert.equal((await second.ask("VECGET FP32 1 PREFIX a: IDS 12345678") as unknown[]).length, 2);
    assert.equal(await second.ask("AUTH reader x"), "+OK");
    assert.deepEqual(await second.ask("FT.SEARCH now * NOCONTENT"), [1, "b:1"]);
    assert.match(String(await second.ask("FT.DROPINDEX mine DD")), denied);
    assert.match(String(await second.ask("FT.DROPINDEX mine")), denied);
    assert.equal(await second.ask("AUTH app x"), "+OK");
    assert.equal(await second.ask("FT.DROPINDEX mine"), "+OK");
  }
  await using server = await startServer({ workers: 2, flags });
  using client = await open(server.port);
  assert.deepEqual(await client.ask("FT.SEARCH now * NOCONTENT"), [1, "b:1"]);
  assert.deepEqual(await client.ask("FT.SEARCH v1 @n:[6] NOCONTENT"), [1, "a:2"]);
  assert.equal(await client.ask("FT.ALIASDEL now"), "+OK");
  assert.match(String(await client.ask("FT.ALIASDEL now")), /Alias does not exist/);
  assert.match(String(await client.ask("FT.SEARCH now *")), /no such index/);
});
