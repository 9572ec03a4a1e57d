// suite: long
// Search commands in a cluster with two shard groups, compared with a standalone server that has the same keys.
import assert from "node:assert/strict";
import { latin1 } from "../../../src/bytes/latin1.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, groupsOf, NodeGroup } from "../../support/servers/node_group.ts";
import { type Argument, connect, plain } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { bytesOf } from "../../support/data/synthetic_vectors.ts";

const COUNT = 200;
const CREATE =
  "FT.CREATE i PREFIX 1 d SCHEMA n NUMERIC t TAG x TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
const VECTOR = ["PARAMS", "2", "v", bytesOf(Float32Array.of(50.3, 0))];
const QUERIES: readonly Argument[][] = [
  ["FT.SEARCH", "i", "@t:{t1}", "SORTBY", "n", "DESC", "LIMIT", "3", "20", "RETURN", "2", "n", "v"],
  ["FT.SEARCH", "i", "word", "SORTBY", "x", "LIMIT", "0", "5", "NOCONTENT"],
  ["FT.SEARCH", "i", "*=>[KNN 7 @v $v AS d]", "RETURN", "1", "d", ...VECTOR],
  ["FT.SEARCH", "i", "*=>[KNN 7 @v $v]", "SORTBY", "n", "NOCONTENT", ...VECTOR],
  ["FT.SEARCH", "i", "@v:[VECTOR_RANGE 30 $v]", "NOCONTENT", ...VECTOR],
  // Larger than a message of NATS.
  ["FT.SEARCH", "i", "*", "SORTBY", "n", "LIMIT", "0", "1000", "RETURN", "1", "padding"],
  [
    "FT.AGGREGATE",
    "i",
    "*",
    ..."GROUPBY 1 @t REDUCE SUM 1 @n AS sum REDUCE COUNT 0 SORTBY 1 @sum".split(" "),
  ],
  ["FT.TAGVALS", "i", "t"],
];

async function askAll(node: RunningServer, commands: readonly Argument[][]): Promise<unknown[]> {
  using client = await connect(node.port, { timeoutMs: 60_000 });
  return (await client.pipeline(commands)).map(decode);
}

/** Like `plain()`, but also for the bytes of a vector. */
function decode(reply: Parameters<typeof plain>[0]): unknown {
  if (Array.isArray(reply)) return reply.map(decode);
  return reply instanceof Uint8Array ? latin1(reply) : plain(reply);
}

async function cursorRows(node: RunningServer, query: string): Promise<unknown[]> {
  const rows = [];
  for (let command = `FT.AGGREGATE i ${query}`;;) {
    const [reply] = await askAll(node, [command.split(" ")]);
    assert.ok(Array.isArray(reply), `${command}: ${reply}`);
    rows.push(...reply[0].slice(1));
    if (reply[1] === 0) return rows;
    command = `FT.CURSOR READ i ${reply[1]}`;
  }
}

/** Pages through documents that take more memory than queries may use. */
async function checkSmallBudget(alone: RunningServer, ...nodes: RunningServer[]): Promise<void> {
  for (const node of nodes) {
    assert.equal(await ask(node, "CONFIG", "SET", "search-query-memory", "4mb"), "+OK");
  }
  const [node] = nodes,
    pages = [
      "FT.SEARCH i * SORTBY n WITHSORTKEYS LIMIT 190 5".split(" "),
      "FT.SEARCH i * LIMIT 500 5".split(" "),
      ["FT.SEARCH", "i", "*=>[KNN 150 @v $v]", "LIMIT", "140", "3", ...VECTOR],
      "FT.AGGREGATE i * LOAD * APPLY @n*2 AS m SORTBY 2 @m DESC LIMIT 100 5".split(" "),
    ];
  assert.deepEqual(await askAll(node, pages), await askAll(alone, pages));
  for (
    const query of [
      "* LOAD * SORTBY 1 @n MAX 1000 WITHCURSOR",
      "* LOAD 2 __key padding FILTER @n>150 SORTBY 1 @n MAX 1000 WITHCURSOR COUNT 7",
      "@t:{none} LOAD * WITHCURSOR",
    ]
  ) assert.deepEqual(await cursorRows(node, query), await cursorRows(alone, query));
  assert.match(`${await askAll(node, [QUERIES[5]])}`, /^-TOOLARGE/);

  // A page leaves out a document that no longer matches.
  const query = "FT.AGGREGATE i @t:{t0} SORTBY 1 @n MAX 4 WITHCURSOR COUNT 2";
  const [, cursor] = await ask(node, ...query.split(" ")) as unknown[];
  assert.equal(await ask(node, "HSET", "d6", "t", "other"), 0);
  assert.deepEqual(await ask(node, "FT.CURSOR", "READ", "i", `${cursor}`), [[1, ["n", "9"]], 0]);
}

Deno.test("searches cover all shard groups, also while slots move, and fail if a group is down", {
  ...needs("nats-server"),
}, async () => {
  await using cluster = await NodeGroup.start();
  await using alone = await startServer();
  const first = await cluster.add("--cluster-forward", "yes");
  await cluster.primary([first]);
  const setup = [
    CREATE.split(" "),
    ...Array.from({ length: COUNT }, (_, n) => {
      const fields = [
        "n",
        `${n}`,
        "t",
        `t${n % 3}`,
        "x",
        `word ${n}`,
        "padding",
        "p".repeat(15_000),
      ];
      return ["HSET", `d${n}`, ...fields, "v", bytesOf(Float32Array.of(n, 0))];
    }),
  ];
  for (const node of [alone, first]) await askAll(node, setup);
  const expected = await askAll(alone, QUERIES);

  // The second group joins after the index was created.
  const second = await cluster.add("--cluster-group", "2");
  await cluster.primary([second]);
  await until(
    "the groups know each other",
    async () => (await groupsOf(first)).length === 2,
  );
  const [, cursor] = await ask(
    first,
    ..."FT.AGGREGATE i * WITHCURSOR COUNT 1".split(" "),
  ) as unknown[];
  const readPage = () => ask(first, "FT.CURSOR", "READ", "i", String(cursor));
  assert.equal((await readPage() as unknown[])[1], cursor);
  assert.equal(await ask(first, "CLUSTER", "GIVE", "2", "0-8191"), "+OK");
  await until("the slots have moved", async () => {
    assert.deepEqual(await askAll(first, [["FT.SEARCH", "i", "*", "LIMIT", "0", "0"]]), [[COUNT]]);
    const sizes = await Promise.all([first, second].map((node) => ask(node, "DBSIZE"))) as number[];
    const views = await Promise.all([first, second].map(groupsOf));
    return sizes[0] + sizes[1] === COUNT && sizes[1] > COUNT * 0.4 &&
      views.every((groups) => groups.includes("2: 0-8191"));
  });
  for (const node of [first, second]) assert.deepEqual(await askAll(node, QUERIES), expected);
  assert.match(String(await readPage()), /may have moved to another node/);
  // Only one of these queries fits the budget at a time, so the others must wait.
  assert.equal(await ask(first, "CONFIG", "SET", "search-query-memory", "48mb"), "+OK");
  const together = await Promise.all(Array.from({ length: 6 }, () => askAll(first, [QUERIES[5]])));
  for (const [reply] of together) assert.equal((reply as unknown[])[0], COUNT);
  await checkSmallBudget(alone, first, second);
  const info = await ask(second, "FT.INFO", "i") as unknown[];
  assert.equal(info[info.indexOf("num_docs") + 1], COUNT);
  const [fused] = await askAll(second, [[
    "FT.HYBRID",
    "i",
    "SEARCH",
    "50",
    "VSIM",
    "@v",
    "$v",
    "LIMIT",
    "0",
    "1",
    ...VECTOR,
  ]]);
  assert.match(String(fused), /results,__key,d50,/);

  assert.equal(await ask(second, ..."FT.CREATE j PREFIX 1 d1 SCHEMA t TAG".split(" ")), "+OK");
  assert.equal(await ask(first, ..."FT.CREATE j SCHEMA t TAG".split(" ")), "-Index already exists");
  assert.equal(await ask(first, "FT.ALIASADD", "a", "j"), "+OK");
  assert.deepEqual(await ask(second, "FT.SEARCH", "a", "*", "LIMIT", "0", "0"), [111]);
  assert.equal(await ask(second, "FT.DROPINDEX", "j", "DD"), "+OK");
  assert.deepEqual(await ask(second, "FT._LIST"), ["i"]);
  assert.match(String(await ask(first, "FT.SEARCH", "j", "*")), /no such index/);
  assert.deepEqual(await ask(first, "FT.SEARCH", "i", "*", "LIMIT", "0", "0"), [COUNT - 111]);
  assert.match(String(await ask(first, "FT._SHARD", "SYNC", "0")), /only for the nodes/);

  await cluster.kill(second);
  const [failed] = await askAll(first, [["FT.SEARCH", "i", "*", "LIMIT", "0", "0"]]);
  assert.match(String(failed), /^-(?:CLUSTERDOWN|TRYAGAIN|ERR the primary)/);
});
