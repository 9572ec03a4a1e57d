// suite: long
// Queries over two shard groups: their results, what they transfer, transactions and timeouts.
import assert from "node:assert/strict";
import { slotOf } from "../../../../src/bytes/slots.ts";
import { joinBytes } from "../../../../src/bytes/piecewise_bytes.ts";
import { decodeBatch, encodeBatchReply } from "../../../../src/cluster/command_batch.ts";
import { INTERRUPTED } from "../../../../src/cluster/routing/forwarding_errors.ts";
import { NodeRequests } from "../../../../src/cluster/routing/node_requests.ts";
import { FORWARD_ANSWER_MS } from "../../../../src/limits.ts";
import { BUDGET } from "../../../../src/search/memory/index_memory.ts";
import { plain } from "../../../support/clients/reply_parser.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { LocalGroup } from "../../../support/engine/local_group.ts";
import { isOfFirst, LocalPubSub } from "../../../support/engine/node_pair.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";
import { SkippingClock } from "../../../support/faults/skipping_clock.ts";

const COUNT = 300, FIRST_COUNT = 60, BODY_BYTES = 2000;
const pubSub = new LocalPubSub(), alone = new SearchEngine();
const groups = [1, 2].map((number) => new LocalGroup(number, pubSub)), [first] = groups;
/** Called with the length of each reply from a group. */
let onReply: (bytes: number) => void = () => {};
first.intercept(async (_, send) => {
  const reply = await send();
  onReply(reply.length);
  return reply;
});

async function askAll(client: EngineClient, ...lines: string[]): Promise<unknown[]> {
  return (await client.pipeline(lines.map((line) => line.split(" ")))).map(plain);
}

// The first group has the oldest documents, so unsorted rows have the order of a standalone server.
assert.ok(isOfFirst(slotOf(new TextEncoder().encode("b"))));
const SETUP = [
  "FT.CREATE i SCHEMA n NUMERIC t TAG big NUMERIC rare NUMERIC",
  "FT.CREATE j ON JSON SCHEMA $.t AS t TAG",
  ...Array.from({ length: COUNT }, (_, i) => {
    const key = `{${i < FIRST_COUNT ? "b" : "a"}}${i}`, n = i * 7 % COUNT;
    const rare = i % 99 === 98 ? ` rare ${["inf", "-0", "0.5"][i % 4 % 3]}` : "";
    return [
      `HSET h${key} n ${n} t t${i % 3} big ${2n ** 62n + BigInt(n)} list a,\0\xc3\xa9${i % 2}` +
      ` body ${"x".repeat(BODY_BYTES)}${rare}`,
      `JSON.SET j${key} $ {"t":"t${i % 3}","v":${i % 5 === 0 ? `"${n}"` : n}}`,
    ];
  }).flat(),
];
for (const { client } of [alone, first]) await askAll(client, ...SETUP);

/** Sets the coordinator's memory for queries. 0 is the default. */
function setBudget(mebibytes: number): void {
  first.path.engine.services.settings.searchQueryBytes = mebibytes * 2 ** 20;
}

async function transferOf(line: string): Promise<{ reply: unknown; bytes: number }> {
  let bytes = 0;
  onReply = (more) => bytes += more;
  return { reply: await first.ask(line), bytes };
}

Deno.test("all groups use the default dialect of the node that receives a query", async () => {
  const [own, other] = groups.map(({ path }) => path.engine.services.settings);
  const query = "FT.SEARCH i @t:{t0}@t:{t0}|@t:{t1} LIMIT 0 0";
  other.searchDialect = 1;
  assert.match(String(await first.ask(query)), /ERR dialects 1 and 2 read this query differently/);
  other.searchDialect = 0;
  own.searchDialect = 2;
  assert.deepEqual(await first.ask(query), [200]);
  own.searchDialect = 1;
  assert.deepEqual(await first.ask(query), [100]);
  assert.deepEqual(await first.ask(`${query} DIALECT 2`), [200]);
  assert.match(String(await first.ask(`${query} WRONG`)), /at position 6$/);
  own.searchDialect = 0;
});

Deno.test("groups sort, limit and reduce their own rows, with the results of one server", async () => {
  const reduce = (field: string, ...names: string[]) =>
    names.map((name) => `REDUCE ${name} 1 @${field}`).join(" ");
  for (
    const query of [
      "i * LOAD 1 @body SORTBY 2 @n DESC MAX 3",
      "i * LOAD * LIMIT 1 2",
      "i * LOAD 1 @n LIMIT 58 4 WITHCOUNT",
      "i * LOAD 1 @n SORTBY 1 @t LIMIT 18 5",
      "i * SORTBY 1 @n LIMIT 0 0",
      "i * SORTBY 1 @n APPLY @n*2 AS m LIMIT 12 3",
      "i * SORTBY 1 @n MAX 20 FILTER @n>5 SORTBY 2 @t DESC MAX 4",
      "i * SORTBY 1 @n MAX 20 GROUPBY 1 @t REDUCE COUNT 0",
      "i * LOAD 2 @body @rare FILTER @n<3 APPLY 0/0 AS nan APPLY -1/0 AS low",
      "i * APPLY @n*0*-1 AS zero SORTBY 2 @rare @n MAX 5 APPLY 1/@zero AS signed",
      "i * LOAD 1 @body SORTBY 1 @n MAX 3 WITHCURSOR",
      "i @t:{none} GROUPBY 0 REDUCE COUNT 0",
      `i * GROUPBY 1 @t REDUCE COUNT 0 ${reduce("n", "SUM", "AVG", "MIN", "MAX", "FIRST_VALUE")}`,
      `i * GROUPBY 1 @t ${reduce("rare", "SUM", "AVG", "MIN", "MAX", "STDDEV", "TOLIST")}`,
      `i * GROUPBY 1 @rare ${reduce("big", "MIN", "MAX")} ${reduce("t", "COUNT_DISTINCT")}`,
      "i * GROUPBY 1 @t REDUCE STDDEV 1 @n AS s APPLY floor(@s*1000000) AS s",
      "i * GROUPBY 1 @t REDUCE QUANTILE 2 @n 0.3 REDUCE FIRST_VALUE 4 @__key BY @n DESC",
      "i * FILTER @n<3 GROUPBY 1 @n REDUCE RANDOM_SAMPLE 2 @t 5",
      "i * LOAD 1 @list APPLY split(@list) AS l GROUPBY 2 @l @t REDUCE COUNT 0 AS c SORTBY 1 @c MAX 4",
      "j * LOAD 3 $.v AS v SORTBY 1 @v MAX 15",
      "j * LOAD 3 $.v AS v GROUPBY 1 @t REDUCE FIRST_VALUE 3 @v BY @v DIALECT 3",
    ]
  ) {
    const { reply, bytes } = await transferOf(`FT.AGGREGATE ${query}`);
    assert.ok(Array.isArray(reply), `${query}: ${reply}`);
    assert.deepEqual([query, reply], [query, await alone.run(`FT.AGGREGATE ${query}`)]);
    assert.ok(bytes < 7 * BODY_BYTES, `${query}: ${bytes} bytes`);
  }
});

Deno.test("RANDOM_SAMPLE draws from the groups in proportion to their rows", async () => {
  const samples = Array.from({ length: 50 }, (_, i) => `REDUCE RANDOM_SAMPLE 2 @__key 40 AS s${i}`);
  const [, row] = await first.ask(`FT.AGGREGATE i * GROUPBY 0 ${samples.join(" ")}`) as unknown[][];
  const lists = row.filter(Array.isArray);
  for (const list of lists) assert.equal(new Set(list).size, 40);
  // The mean is 400, and the standard deviation 17.
  const count = lists.flat().filter((key) => key.includes("{b}")).length;
  assert.ok(count > 250 && count < 550, `${count}`);
});

Deno.test("results that the coordinator cannot hold are not transferred", async () => {
  setBudget(2);
  for (const line of ["FT.AGGREGATE i * LOAD *", `FT.SEARCH i * LIMIT 0 ${COUNT}`]) {
    const { reply, bytes } = await transferOf(line);
    assert.match(`${reply}`, /^-TOOLARGE/);
    assert.ok(bytes < COUNT * BODY_BYTES / 10, `${bytes}`);
  }
  setBudget(0);
});

Deno.test("large results are transferred in turn, and release their reservations", async () => {
  setBudget(8);
  const line = "FT.AGGREGATE i * LOAD 1 @body", expected = await alone.run(line);
  const { words } = first.path.searches.all[0].memory, reserved = new Set<number>();
  onReply = (bytes) => bytes > BODY_BYTES && reserved.add(words[BUDGET.transferUnits]);
  const clients = Array.from({ length: 6 }, () => new EngineClient(first.path.engine));
  const asked = clients.map((client) => askAll(client, line));
  clients.pop()!.session.kill();
  for (const [reply] of (await Promise.all(asked)).slice(0, -1)) assert.deepEqual(reply, expected);
  assert.ok(reserved.size === 1 && !reserved.has(0), `${[...reserved]}`);
  assert.equal(words[BUDGET.transferUnits], 0);
  setBudget(0);
});

/** Opens a cursor, and returns the replies to `lines` as JSON. "ID" stands for its id in both. */
async function withCursor(client: EngineClient, lines: readonly string[]): Promise<string> {
  const query = "FT.AGGREGATE i * LOAD 1 @body SORTBY 1 @n MAX 100 WITHCURSOR COUNT 2";
  const [[, id]] = await askAll(client, query) as unknown[][];
  const replies = await askAll(client, ...lines.map((line) => line.replace("ID", `${id}`)));
  await askAll(client, `FT.CURSOR DEL i ${id}`);
  return JSON.stringify(replies).replaceAll(`${id}`, "ID").replaceAll("x".repeat(BODY_BYTES), "x");
}

const READ = "FT.CURSOR READ i ID";

Deno.test("FT.CURSOR in MULTI replies as on one server", async () => {
  for (
    const lines of [
      ["MULTI", READ, "INCR c{b}", `${READ} COUNT 40`, READ, READ, READ, "EXEC"],
      ["MULTI", READ, "EXEC", READ, "MULTI", READ, "DISCARD", "MULTI", READ, "EXEC"],
      ["WATCH c{b}", "INCR c{b}", "MULTI", READ, "EXEC", READ],
      ["MULTI", `${READ} COUNT 0`, READ, "FT.CURSOR DEL i ID", READ, "EXEC"],
    ]
  ) {
    for (const version of ["3", "2"]) {
      for (const { client } of [first, alone]) await client.command("HELLO", version);
      const expected = await withCursor(alone.client, lines);
      assert.match(expected, /"n"[,:]"2"/);
      assert.equal(await withCursor(first.client, lines), expected);
    }
  }
});

Deno.test("the pages of one transaction share the memory of one query, and no row is lost", async () => {
  setBudget(1);
  const reads = Array(50).fill(READ);
  const replies = await withCursor(first.client, ["MULTI", ...reads, "EXEC", ...reads]);
  assert.match(replies, /TOOLARGE/);
  const numbers = [...replies.matchAll(/"n","(\d+)"/g)].map(([, n]) => Number(n));
  assert.deepEqual(numbers, Array.from({ length: 98 }, (_, i) => i + 2));
  setBudget(0);
});

Deno.test("a script reads a cursor, unless that would have to wait for other groups", async () => {
  const script = "EVAL return(redis.call('FT.CURSOR','READ','i','ID')) 0";
  assert.match(await withCursor(alone.client, [script]), /"n","2"/);
  assert.match(await withCursor(first.client, [script, READ]), /read in a script.*"n","2"/);
});

Deno.test("a slow read is a timeout, and only a write has an unknown outcome", async () => {
  using clock = new SkippingClock();
  const { ask } = NodeRequests.prototype, client = new EngineClient(first.path.engine);
  try {
    const batchReply = joinBytes(encodeBatchReply({ epoch: 1, replies: [INTERRUPTED] }));
    for (const isAnswered of [true, false]) {
      NodeRequests.prototype.ask = ({ args }) => {
        clock.skip(FORWARD_ANSWER_MS);
        const reply = decodeBatch(args) === null ? INTERRUPTED : batchReply;
        return Promise.resolve(isAnswered ? reply : null);
      };
      for (const read of ["FT.AGGREGATE i *", "GET k{a}"]) {
        assert.match(`${await askAll(client, read)}`, /^-ERR Timeout limit was reached/);
      }
      assert.equal(client.session.isClosing, false);
      assert.match(`${await askAll(client, "SET k{a} 1")}`, /outcome is unknown/);
    }
  } finally {
    NodeRequests.prototype.ask = ask;
  }
});

Deno.test("a forwarded command does not wait out its timeout on a replaced primary", async () => {
  // Nobody serves the second group.
  const lonely = new LocalGroup(1, new LocalPubSub());
  const cluster = lonely.path.engine.services.cluster!;
  const reply = askAll(lonely.client, "SET k{a} 1");
  const [own, other] = cluster.facts!.groups;
  const members = [{ ...other.members[0], epoch: 2 }];
  cluster.setFacts({ ...cluster.facts!, groups: [own, { ...other, members }] });
  // Timers fire in order, however busy the machine is.
  const { promise: late, resolve } = Promise.withResolvers<string>();
  const timer = setTimeout(resolve, FORWARD_ANSWER_MS - 1000, "still waiting");
  assert.match(`${await Promise.race([reply, late])}`, /outcome is unknown/);
  clearTimeout(timer);
});
