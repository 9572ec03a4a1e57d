// Replies of the search commands that must be those of RediSearch, and what each user may see.
import assert from "node:assert/strict";
import { SearchEngine } from "../../../support/engine/search_engine.ts";

const engine = new SearchEngine();

/** Runs the setup in an empty database, and then compares each command's reply. */
async function check(setup: string[], cases: Record<string, unknown>): Promise<void> {
  await engine.run("FLUSHALL");
  await engine.repeat(setup.length, (i) => setup[i]);
  for (const [line, expected] of Object.entries(cases)) {
    const reply = await engine.run(line);
    if (expected instanceof RegExp) assert.match(String(reply), expected, line);
    else assert.deepEqual(reply, expected, line);
  }
}

Deno.test("steps compute with the first match of a JSON path, and with its type", () =>
  check([
    "FT.CREATE i ON JSON SCHEMA $.t[*] AS t TAG $.n AS n NUMERIC",
    'JSON.SET a $ {"t":["x","y"],"n":40,"id":9007199254740993}',
    'JSON.SET b $ {"t":["x"],"n":1000,"id":9007199254740992}',
    'JSON.SET c $ {"t":["z"],"n":900}',
  ], {
    "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS s REDUCE MAX 1 @n AS m DIALECT 3": [1, [
      "s",
      "1940",
      "m",
      "1000",
    ]],
    "FT.AGGREGATE i * FILTER @n>50 SORTBY 1 @n DIALECT 3": [2, ["n", "[900]"], ["n", "[1000]"]],
    "FT.AGGREGATE i @n==40 APPLY upper(@t) AS u DIALECT 3": [1, ["t", '["x","y"]', "u", "X"]],
    "FT.AGGREGATE i * LOAD 3 $.n AS m SORTBY 2 @m DESC MAX 1": [3, ["m", "1000"]],
    "FT.AGGREGATE i * LOAD 3 $.id AS id GROUPBY 0 REDUCE COUNT_DISTINCT 1 @id AS c": [1, [
      "c",
      "2",
    ]],
    "FT.SEARCH i @n==900 SORTBY n": [1, "c", ["n", "900", "$", '{"t":["z"],"n":900}']],
    "FT.SEARCH i @n==900 RETURN 4 $.n AS t t": [1, "c", ["t", "900"]],
  }));

Deno.test("an aggregation's first number includes the rows that SORTBY and LIMIT have counted", () =>
  check([
    "FT.CREATE i SCHEMA n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2",
    ...Array.from({ length: 12 }, (_, i) => `HSET k${i} n ${i} v ${i % 10}`),
  ], {
    "FT.AGGREGATE i * WITHCOUNT LIMIT 0 0": [12],
    "FT.AGGREGATE i * WITHCOUNT FILTER @n>3 LIMIT 1 1": [8, ["n", "5"]],
    "FT.AGGREGATE i * LIMIT 0 1": [1, []],
    "FT.AGGREGATE i * SORTBY 2 @n DESC LIMIT 1 1": [12, ["n", "10"]],
    "FT.AGGREGATE i * SORTBY 1 @n MAX 5 GROUPBY 1 @n LIMIT 0 1": [5, ["n", "0"]],
    "FT.AGGREGATE i * SORTBY 0": [12, ...Array(12).fill([])],
    "FT.HYBRID i SEARCH * VSIM @v 0 FILTER * LOAD 1 n FILTER @n<2 LIMIT 0 1": /^total_results,2,/,
  }));

Deno.test("groups and reducers treat equal, missing and sortable values as RediSearch does", () =>
  check([
    "FT.CREATE i SCHEMA n NUMERIC s AS name TEXT SORTABLE u TAG SORTABLE UNF",
    "HSET a n 0.10 s Acme u A",
    "HSET b n .1 s ACME u a",
    "HSET c n 1e-1 s acme",
    "HSET d n 0.3 s Zed",
  ], {
    "FT.AGGREGATE i @n<0.2 GROUPBY 2 @n @name": [1, ["n", "0.1", "name", "acme"]],
    "FT.AGGREGATE i @u:{a} GROUPBY 1 @u": [2, ["u", "A"], ["u", "a"]],
    "FT.AGGREGATE i zed LOAD 1 name": [1, ["name", "Zed"]],
    "FT.SEARCH i zed SORTBY name": [1, "d", ["name", "zed", "n", "0.3", "s", "Zed"]],
    "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS s": [1, ["s", "0.6"]],
    "FT.AGGREGATE i * LOAD 1 x GROUPBY 0 REDUCE SUM 1 @x AS a REDUCE MIN 1 @x AS b REDUCE RANDOM_SAMPLE 2 @x 1 AS c":
      [1, ["a", "nan", "b", "inf", "c", []]],
  }));

Deno.test("tags may be quoted with stars, consist of parameters, and contain backslashes", () =>
  check([
    "FT.CREATE i SCHEMA t TAG x TEXT",
    "HSET a t `acme/chat-4,acme large,c:\\dir` x ΟΔΟΣΤΡΩΜΑ",
    "HSET b t acme*",
  ], {
    'FT.SEARCH i @t:{"acme/chat-"*} NOCONTENT': [1, "a"],
    'FT.SEARCH i @t:{*"/chat-4"} NOCONTENT': [1, "a"],
    'FT.SEARCH i @t:{*"e*"*} NOCONTENT': [1, "b"],
    'FT.SEARCH i `@t:{"acme "*}` NOCONTENT': [1, "a"],
    "FT.SEARCH i `@t:{$a $b}` NOCONTENT PARAMS 4 a acme b large": [1, "a"],
    "FT.SEARCH i `@t:{acme $b}` NOCONTENT PARAMS 2 b large": [1, "a"],
    "FT.SEARCH i @t:{$a} PARAMS 2 a ``": [0],
    'FT.SEARCH i @t:{"c:\\dir"} NOCONTENT': [1, "a"],
    "FT.SEARCH i ΟΔΟΣ* NOCONTENT": [1, "a"],
    "FT.SEARCH i ``": [0],
    "FT.SEARCH i * FILTER none 0 1 DIALECT 1": [0],
    [`FT.SEARCH i @t:{${"$a|".repeat(900)}a} PARAMS 2 a ${"x".repeat(10_000)}`]:
      /bytes of parameters/,
  }));

Deno.test("the values of a JSON field are 100 positions apart, and `$a` is the path `$.a`", () =>
  check(["FT.CREATE i ON JSON SCHEMA $x AS x TEXT", 'JSON.SET a $ {"x":["red","fox"]}'], {
    "FT.SEARCH i `red fox` SLOP 98 NOCONTENT": [0],
    "FT.SEARCH i `red fox` SLOP 99 NOCONTENT": [1, "a"],
  }));

Deno.test("a range reports its distance only for the documents that match through it", () =>
  check([
    "FT.CREATE i SCHEMA t TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2",
    "HSET a t a v 1",
    "HSET b t b v 1",
    "HSET c t a v 9",
  ], {
    "FT.SEARCH i `(@t:{a} @v:[VECTOR_RANGE 1 $v]=>{$YIELD_DISTANCE_AS: d}) | @t:{b}` RETURN 1 d PARAMS 2 v 0":
      [2, "a", ["d", "1"], "b", []],
    "FT.SEARCH i `@t:{a} -@v:[VECTOR_RANGE 1 $v]` NOCONTENT PARAMS 2 v 0": [1, "c"],
  }));

Deno.test("FILTER chooses an index's documents, and SCORE_FIELD their scores", () =>
  check([
    "HSET old n 5 x fox rank 0.25",
    "FT.CREATE i FILTER `@n>1 && !startswith(@__key,'tmp')` SCORE_FIELD rank INDEXALL ENABLE SCHEMA x TEXT",
    "FT.CREATE j ON JSON FILTER @t=='a' SCORE_FIELD $.rank SCHEMA $.t AS t TAG",
    ...[
      "HSET new n 2 x fox",
      "HSET low n 1 x fox",
      "HSET tmp n 2 x fox",
      "HSET left n 2",
      "HSET left n 0",
    ],
    ...['JSON.SET a $ {"t":"a","rank":0.5}', 'JSON.SET b $ {"t":"b"}'],
  ], {
    "FT.SEARCH i * WITHSCORES NOCONTENT": [2, "new", "1", "old", "0.25"],
    "FT.SEARCH i fox NOCONTENT": [2, "new", "old"],
    "FT.SEARCH j * WITHSCORES NOCONTENT": [1, "a", "0.5"],
    "FT.CREATE k FILTER @n> SCHEMA x TEXT": /Syntax error/,
    "FT.CREATE k ON JSON FILTER @n>1 SCHEMA $.x TEXT": /`n` not loaded nor in schema/,
  }));

Deno.test("a user neither lists another's indexes nor hides their aliases", async () => {
  await check([
    "FT.CREATE a PREFIX 1 a: SCHEMA t TAG",
    "FT.CREATE b PREFIX 1 b: SCHEMA t TAG",
    "FT.CREATE all SCHEMA t TAG",
    "FT.ALIASADD answers b",
    "FT.ALIASADD own a",
    "ACL SETUSER a on nopass ~a:* +@all",
  ], {});
  assert.deepEqual((await engine.run("FT._LIST") as string[]).sort(), ["a", "all", "b"]);
  const user = engine.connect();
  await engine.run("AUTH a any", user);
  assert.deepEqual(await engine.run("FT._LIST", user), ["a"]);
  const create = (name: string) => engine.run(`FT.CREATE ${name} PREFIX 1 a: SCHEMA t TAG`, user);
  assert.equal(await create("answers"), "-ERR Alias already exists: answers");
  assert.equal(await create("own"), "+OK");
  assert.match(String(await engine.run("FT.INFO answers")), /^index_name,b,/);
});

Deno.test("a LIMIT applies to an earlier unlimited SORTBY, and a limited sort is not replaced", async () => {
  const engine = new SearchEngine();
  await engine.run("FT.CREATE i SCHEMA n NUMERIC");
  await engine.repeat(30, (i) => `HSET k${i} n ${i}`);
  const numbers = async (steps: string) =>
    (await engine.run(`FT.AGGREGATE i * ${steps}`) as string[][]).slice(1).map((row) => row[1]);
  assert.deepEqual(await numbers("SORTBY 1 @n APPLY @n AS m LIMIT 20 2"), ["20", "21"]);
  assert.deepEqual(await numbers("SORTBY 2 @n DESC LIMIT 0 2 SORTBY 1 @n"), ["28", "29"]);
  assert.deepEqual(await numbers("SORTBY 1 @n GROUPBY 0 REDUCE COUNT 0 LIMIT 0 20"), ["10"]);
});

Deno.test("a grouped cursor counts all groups, and FT.INFO counts cursors", () =>
  check(["FT.CREATE i SCHEMA t TAG", "FT.CREATE j SCHEMA t TAG", "HSET a t x", "HSET b t y"], {
    "FT.AGGREGATE i * GROUPBY 1 @t WITHCURSOR COUNT 1": /^2,t,x,\d+$/,
    "FT.AGGREGATE j * WITHCURSOR COUNT 1": /^1,/,
    "FT.INFO j": /cursor_stats,global_idle,2,global_total,2,index_capacity,128,index_total,1,/,
    "FT.DROPINDEX j": "+OK",
    "FT.INFO i": /global_total,1,/,
  }));

Deno.test("a FILTER can hold the thresholds of 2,000 routes", async () => {
  const filter = Array.from({ length: 2000 }, (_, i) => `(@t=='r${i}'&&@n<0.5)`).join("||");
  await check(["FT.CREATE i SCHEMA t TAG n NUMERIC", "HSET a t r1999 n 0", "HSET b t r0 n 1"], {
    [`FT.AGGREGATE i * FILTER ${filter}`]: [1, ["t", "r1999", "n", "0"]],
    [`FT.CREATE j FILTER ${filter} SCHEMA t TAG`]: /more than 1000 values/,
  });
});

Deno.test("a script gets the replies of its own protocol version", async () => {
  await check(["FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC", 'JSON.SET k $ {"n":1}'], {});
  const client = engine.connect();
  const cases: Record<string, unknown> = {
    "return redis.call('JSON.NUMINCRBY', 'k', 'n', 0)": "1",
    "return redis.call('JSON.TYPE', 'k', 'n')": "integer",
    "return redis.call('FT.SEARCH', 'i', '*')[1]": 1,
    "redis.setresp(3) return redis.call('JSON.NUMINCRBY', 'k', '$.n', 0)": [1],
    "redis.setresp(3) return redis.call('FT.SEARCH', 'i', '*').map.total_results": 1,
  };
  for (const version of [2, 3]) {
    await engine.run(`HELLO ${version}`, client);
    for (const [script, reply] of Object.entries(cases)) {
      assert.deepEqual(await engine.run(`EVAL \`${script}\` 1 k`, client), reply, script);
    }
  }
});
