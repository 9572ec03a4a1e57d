// SORT and SORT_RO: replies, stored results, WAL records and time slices.
import assert from "node:assert/strict";
import { COUNTER } from "../../../../src/telemetry/metrics.ts";
import { EffectLines } from "../../../support/engine/effect_lines.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

const SETUP = [
  "RPUSH l 3 1 2 10",
  "MSET w_1 5 w_2 1 w_3 9 o_1 one o_2 two o_3 three",
  "HSET h_1 n a",
  "HSET h_2 n c",
  "HSET h_3 n b",
  "SADD s b a c",
  "ZADD z 3 a 1 b 2 c",
];
const CASES: readonly (readonly [line: string, reply: string])[] = [
  ["SORT l", "1 2 3 10"],
  ["SORT l DESC", "10 3 2 1"],
  ["SORT l ALPHA", "1 10 2 3"],
  ["SORT l LIMIT 1 2", "2 3"],
  ["SORT l LIMIT -1 2", "1 2"],
  ["SORT l LIMIT 4 2", ""],
  ["SORT l BY w_*", "10 2 1 3"],
  ["SORT l BY w_* DESC LIMIT 0 1 GET o_* GET #", "three 3"],
  ["SORT l BY w_* GET o_* GET #", "nil 10 two 2 one 1 three 3"],
  ["SORT l BY h_*->n ALPHA GET h_*->n", "nil a b c"],
  ["SORT l BY h_*->other", "1 10 2 3"],
  ["SORT l GET none", "nil nil nil nil"],
  ["SORT l BY nosort", "3 1 2 10"],
  ["SORT l BY nosort DESC LIMIT 1 2", "2 1"],
  ["SORT z BY nosort", "b c a"],
  ["SORT z BY nosort DESC LIMIT 0 2", "a c"],
  ["SORT s ALPHA DESC", "c b a"],
  ["SORT s", "-ERR One or more scores can't be converted into double"],
  ["SORT w_1", "-WRONGTYPE Operation against a key holding the wrong kind of value"],
  ["SORT_RO l BY w_*", "10 2 1 3"],
  ["SORT_RO l STORE d", "-ERR syntax error"],
  ["SORT absent", ""],
  ["SORT l BY w_* GET o_* STORE d", "4"],
  ["LRANGE d 0 -1", " two one three"],
  ["SORT s BY nosort STORE d", "3"],
  ["LRANGE d 0 -1", "a b c"],
  ["SORT absent STORE d", "0"],
  ["EXISTS d", "0"],
];

Deno.test("SORT sorts lists, sets and sorted sets by themselves and by other keys", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  for (const line of SETUP) await client.run(line);
  for (const [line, reply] of CASES) assert.equal(await client.run(line), reply, line);
});

Deno.test("SORT handles long lists, long elements and many elements", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  const numbers = Array.from({ length: 6_000 }, (_, i) => (i * 7919) % 6_007);
  const long = Array.from({ length: 9 }, (_, i) => String(9 - i).repeat(20_000));
  await client.send(["RPUSH", "numbers", ...numbers.map(String)]);
  await client.send(["RPUSH", "long", ...long]);
  const expected = numbers.toSorted((a, b) => a - b).join(" ");
  assert.equal(await client.run("SORT numbers"), expected);
  assert.equal(await client.run("SORT numbers STORE numbers"), "6000");
  assert.equal(await client.run("LRANGE numbers 0 -1"), expected);
  assert.equal(await client.run("SORT long ALPHA STORE sorted"), "9");
  assert.equal(await client.run("LRANGE sorted 0 -1"), long.reverse().join(" "));
});

Deno.test("SORT yields to other clients while it sorts a long list by itself", async () => {
  const { engine } = new EnginePath(), client = new ParkingClient(engine, 1);
  const other = new ParkingClient(engine, 2), count = 40_000, { yieldToClients } = engine.services;
  let turns = 0;
  const numbers = Array.from({ length: count }, (_, i) => (i * 7919) % 40_009);
  await client.send(["RPUSH", "numbers", ...numbers.map(String)]);
  Object.assign(engine.services, {
    yieldToClients: async () => {
      turns++;
      await yieldToClients();
      await other.run("INCR others");
    },
  });
  const expected = numbers.toSorted((a, b) => a - b).slice(0, 3).join(" ");
  assert.equal(await client.run("SORT numbers LIMIT 0 3"), expected);
  assert.ok(turns > 0);
  assert.equal(await client.run("GET others"), String(turns));
});

Deno.test("SORT gets values in whatever form they are stored", async () => {
  const { engine } = new EnginePath(null, ["--compress-min-bytes", "1024"]);
  const client = new ParkingClient(engine, 1),
    [text, long] = ["word ".repeat(900), "y".repeat(90_000)];
  await client.send(["MSET", "v_1", text, "v_2", long, "v_3", "short"]);
  await client.send(["HSET", "h_1", "f", text, "long field", long]);
  await client.run("RPUSH l 3 2 1");
  const reply = async (...words: string[]) =>
    new TextDecoder().decode(await client.send(["SORT", "l", ...words]));
  const bulks = (...values: string[]) => values.map((value) => `$${value.length}\r\n${value}\r\n`);
  assert.equal(await reply("GET", "v_*"), `*3\r\n${bulks(text, long, "short").join("")}`);
  const fields = ["LIMIT", "0", "1", "GET", "h_*->f", "GET", "h_*->long field"];
  assert.equal(await reply(...fields), `*2\r\n${bulks(text, long).join("")}`);
});

Deno.test("SORT STORE serves clients that are blocked on its destination", async () => {
  const { engine } = new EnginePath(), client = new ParkingClient(engine, 1);
  const popped = new ParkingClient(engine, 2).run("BLPOP d 60");
  await client.run("RPUSH l 3 1 2");
  assert.equal(await client.run("SORT l STORE d"), "3");
  assert.equal(await popped, "d 1");
  assert.equal(await client.run("LRANGE d 0 -1"), "2 3");
});

Deno.test("SORT STORE logs the whole list", async () => {
  const sink = new EffectLines(), client = new ParkingClient(new EnginePath(sink).engine, 1);
  for (const line of ["RPUSH l 2 1", "SORT l"]) await client.run(line);
  sink.take();
  await client.run("SORT l STORE d");
  assert.equal(sink.take(), "( put 0:d )");
  await client.run("SORT absent STORE d");
  assert.equal(sink.take(), "( remove 0:d )");
});

Deno.test("SORT STORE evicts for its result, and counts its lookups once", async () => {
  const { engine } = new EnginePath(null, [
    "--maxmemory",
    "16mb",
    "--maxmemory-policy",
    "volatile-lru",
  ]);
  const client = new ParkingClient(engine, 1);
  await client.send(["RPUSH", "ids", ...Array.from({ length: 2000 }, () => "1")]);
  await client.send(["SET", "value:1", "v".repeat(1000)]);
  for (let i = 0; i < 2000; i++) {
    await client.send(["SET", `cached:${i}`, "c".repeat(10_000), "EX", "999"]);
  }
  const keyCount = Number(await client.run("DBSIZE"));
  const hits = engine.metrics.counters[COUNTER.hits];
  assert.equal(await client.run("SORT ids GET value:* STORE result"), "2000");
  assert.equal(engine.metrics.counters[COUNTER.hits] - hits, 2001);
  assert.ok(Number(await client.run("DBSIZE")) < keyCount);
  assert.equal(await client.run("LINDEX result 1999"), "v".repeat(1000));
});

Deno.test("SORT in EXEC and scripts reads other keys atomically", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  for (const line of [...SETUP, "MULTI", "SORT l BY w_* GET o_*", "SORT l STORE far"]) {
    await client.run(line);
  }
  assert.equal(await client.run("EXEC"), "nil two one three 4");
  await client.send(["RPUSH", "long", ...Array.from({ length: 80 }, () => "x".repeat(20_000))]);
  for (const line of ["MULTI", "SORT long ALPHA LIMIT 0 1 STORE first", "LLEN first"]) {
    await client.run(line);
  }
  assert.equal(await client.run("EXEC"), "1 1");
  const script = "return redis.call('SORT', KEYS[1], 'BY', 'w_*', 'GET', 'o_*')";
  const reply = new TextDecoder().decode(await client.send(["EVAL", script, "1", "l"]));
  assert.equal(reply, "*4\r\n$-1\r\n$3\r\ntwo\r\n$3\r\none\r\n$5\r\nthree\r\n");
});

Deno.test("SORT enforces key permissions for all its options", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  await client.run("RPUSH a1 2 1");
  await client.run("ACL SETUSER limited on nopass ~a* +@all");
  await client.run("AUTH limited any");
  assert.equal(await client.run("SORT a1 STORE a2"), "2");
  for (const line of ["SORT b1", "SORT a1 STORE b1", "SORT a1 STORE a2 STORE b1"]) {
    assert.match(await client.run(line), /^-NOPERM /, line);
  }
  assert.equal(await client.run("SORT a1 STORE b1 STORE a2"), "2", "the last STORE counts");
  for (const option of ["BY", "GET"]) {
    const denied = `-ERR ${option} option of SORT denied due to insufficient ACL permissions.`;
    assert.equal(await client.run(`SORT a1 ${option} a*`), denied);
  }
  assert.equal(await client.run("SORT_RO a1 BY nosort"), "2 1");
});
