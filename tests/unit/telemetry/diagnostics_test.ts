// INFO, STATS and CLIENT INFO report what the commands before them did.
import assert from "node:assert/strict";
import { ERROR_CODES_MAX } from "../../../src/limits.ts";
import { EVICTABLE_TEXTS_MAX } from "../../../src/store/shared_state/string_table.ts";
import {
  createLabelledMemory,
  LabelledCounters,
} from "../../../src/telemetry/labelled_counters.ts";
import { METRIC_GROUPS } from "../../../src/telemetry/metric_table.ts";
import { namespaceNumbers } from "../../../src/telemetry/namespace_numbers.ts";
import { Census } from "../../../src/telemetry/sampler.ts";
import { TtlCensus } from "../../../src/telemetry/ttl_census.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { plain } from "../../support/clients/resp_client.ts";

function start() {
  const { engine } = new EnginePath(), client = new EngineClient(engine);
  /** Runs a pipeline, and returns its last reply. */
  const last = async (...commands: (string | string[])[]) => {
    const words = commands.map((each) => typeof each === "string" ? each.split(" ") : each);
    return plain((await client.pipeline(words)).at(-1)!);
  };
  const info = async (...commands: (string | string[])[]) =>
    fields(await last(...commands, "INFO everything"));
  return { engine, last, info };
}

function fields(text: unknown): Record<string, string> {
  return Object.fromEntries(String(text).split("\r\n").map((line) => line.split(/:(.*)/, 2)));
}

const SCRIPT =
  "redis.call('get', 'a') redis.pcall('incr', 'a') return redis.call('info', 'everything')";
const WAYS = {
  pipeline: { commands: ["GET a", "INCR a", "INFO everything"], before: 0 },
  transaction: {
    commands: ["MULTI", "GET a", "INCR a", "INFO everything", "PING", "EXEC"],
    before: 1,
  },
  script: { commands: [["EVAL", SCRIPT, "0"]], before: 0 },
};

for (const [way, { commands, before }] of Object.entries(WAYS)) {
  Deno.test(`INFO counts the commands before it in a ${way}, and each only once`, async () => {
    const { last, info } = start();
    const reply = await last("SET a text", "GET b", "GET", ...commands);
    const inside = fields(Array.isArray(reply) ? reply[2] : reply);
    assert.equal(inside.total_commands_processed, String(5 + before));
    for (const seen of [inside, await info()]) {
      assert.deepEqual([seen.keyspace_hits, seen.keyspace_misses], ["1", "1"]);
      assert.deepEqual([seen.errorstat_ERR, seen.total_error_replies], ["count=2", "2"]);
      assert.match(seen.cmdstat_get, /^calls=2,.*rejected_calls=1,failed_calls=0$/);
      assert.match(seen.cmdstat_incr, /^calls=1,.*rejected_calls=0,failed_calls=1$/);
    }
  });
}

Deno.test("STATS counts and times the commands before it in a pipeline", async () => {
  const { last } = start();
  for (const requests of [2, 5]) {
    const stats = JSON.parse(await last("SET a 1", "GET a", "STATS") as string);
    assert.deepEqual([stats.total_requests, stats.hit_rate], [requests, 100]);
    assert.equal(Object.values<number>(stats.histogram).reduce((a, b) => a + b), requests);
  }
});

Deno.test("errorstats keeps a limited number of codes, and always the server's own", async () => {
  const { info } = start();
  const fail = (text: string) => ["EVAL", "return {err = ARGV[1]}", "0", text];
  const codes = Array.from({ length: 200 }, (_, i) => fail(`CODE${i} text`));
  const seen = await info(fail("a:b#c d"), fail("alone"), ...codes, "SET a 1", "LPOP a");
  const lines = Object.entries(seen).filter(([name]) => name.startsWith("errorstat_"));
  assert.ok(lines.length > 100 && lines.length <= ERROR_CODES_MAX + 1);
  for (const code of ["a_b_c", "ERR", "CODE0", "WRONGTYPE"]) {
    assert.equal(seen[`errorstat_${code}`], "count=1", code);
  }
  assert.equal(lines.reduce((sum, [, count]) => sum + Number(count.slice(6)), 0), 203);
  assert.equal((await info("CONFIG RESETSTAT", fail("CODE199 text"))).errorstat_CODE199, "count=1");
});

Deno.test("LabelledCounters merges the workers' tables by value", () => {
  const counters = { calls: {}, tokens: {} };
  const rows = {
    label: "model",
    valuesMax: 2,
    valueBytesMax: 8,
    section: "",
    line: String,
    counters,
  };
  const [first, second] = [0, 1].map(() => new LabelledCounters(createLabelledMemory(rows), rows));
  for (const model of ["a", "é", "third"]) first.add(model, "calls");
  second.add("é", "tokens", 7);
  second.add("far too long", "calls");
  const sums = new Map();
  first.addTo(sums);
  second.addTo(sums);
  assert.deepEqual(Object.fromEntries(sums), {
    a: { calls: 1, tokens: 0 },
    é: { calls: 1, tokens: 7 },
    OTHER: { calls: 2, tokens: 0 },
  });
});

Deno.test("INFO keyspace has each database's mean TTL and hashes with field TTLs", async () => {
  const { engine: { services, store, clock }, last, info } = start();
  await last(...Array.from({ length: 1000 }, (_, i) => `SET k${i} v EX ${i % 2 ? 500 : 1500}`));
  await last("SET kept v", "SELECT 1", "HSETEX h EX 50 FIELDS 1 a 1", "SWAPDB 1 2");
  Array.from(new TtlCensus(services.metrics.memory.ttls).update(store, clock.nowMs(), 0.5));
  const { db0, db2 } = await info();
  const ttlMs = Number(/^keys=1001,expires=1000,avg_ttl=(\d+),subexpiry=0$/.exec(db0)![1]);
  assert.ok(ttlMs > 900_000 && ttlMs <= 1_000_000, db0);
  assert.equal(db2, "keys=1,expires=0,avg_ttl=0,subexpiry=1");
});

Deno.test("INFO counts watching and subscribed clients, and lazily freed values", async () => {
  const { engine, info } = start(), other = new EngineClient(engine);
  const counts = (seen: Record<string, string>) =>
    [seen.watching_clients, seen.total_watched_keys, seen.pubsub_clients].map(Number);
  await other.pipeline([["WATCH", "a", "b"], ["SUBSCRIBE", "x"], ["PSUBSCRIBE", "y*"]]);
  assert.deepEqual(counts(await info("WATCH b c")), [2, 3, 1]);
  engine.forget(other.session);
  assert.deepEqual(counts(await info("UNWATCH")), [0, 0, 0]);
  const members = Array.from({ length: 50_000 }, (_, i) => `member${i}`);
  const seen = await info(["SADD", "large", ...members], "SADD small a", "DEL large small");
  assert.equal(Number(seen.lazyfree_pending_objects) + Number(seen.lazyfreed_objects), 1);
});

Deno.test("a client's text stays one field of INFO", async () => {
  const { info } = start(), name = 'a,b=c role\u0085\u2028"';
  const key = String.fromCharCode(...new TextEncoder().encode(`${name}:1`));
  const line = (await info(["GET", key])).namespace0;
  assert.doesNotMatch(line, /[^ -~]/);
  const pairs = line.split(",").map((field) => field.split("="));
  assert.ok(pairs.every((pair) => pair.length === 2), line);
  assert.equal(JSON.parse(Object.fromEntries(pairs).name), name);
});

Deno.test("each Prometheus family has one help text, in its first row", () => {
  const rows = METRIC_GROUPS.flatMap((group) => group.rows).filter((row) => row.prometheus);
  for (const [name, family] of Map.groupBy(rows, (row) => row.prometheus)) {
    assert.deepEqual(
      family.map((row) => row.help !== undefined),
      family.map((_, i) => i === 0),
      name,
    );
  }
});

Deno.test("INFO counts the scripts that were evicted from the cache", async () => {
  const { engine, info } = start(), text = new TextEncoder().encode("return 1");
  for (let i = 0; i <= EVICTABLE_TEXTS_MAX; i++) engine.store.scripts.put(`${i}`, text, true);
  assert.equal((await info()).evicted_scripts, String(EVICTABLE_TEXTS_MAX / 2));
});

Deno.test("a namespace's size does not grow with the other namespaces", async () => {
  const { engine: { services, store, clock }, last } = start();
  const census = new Census(services, store);
  let next = 0;
  const afterAdding = async (prefix: string, count: number) => {
    for (let i = 0; i < count; i += 100) {
      await last(`MSET ${Array.from({ length: 100 }, () => `${prefix}:${next++} v`).join(" ")}`);
    }
    Array.from(census.inSteps(clock.nowMs()));
    const { keys, isExact } = namespaceNumbers(services, store).find(({ name }) => name === "a")!;
    return { keys, isExact };
  };
  assert.deepEqual(await afterAdding("a", 500), { keys: 500, isExact: true });
  assert.deepEqual(await afterAdding("b", 2500), { keys: 500, isExact: true });
  assert.deepEqual(await afterAdding("b", 100), { keys: 500, isExact: false }, "between counts");
  assert.deepEqual(await afterAdding("b", 0), { keys: 500, isExact: true });
  // The sample's standard deviation is 100. With the earlier proportions it would give 1,500.
  const { keys, isExact } = await afterAdding("b", 7000);
  assert.ok(!isExact && keys < 1100, `${keys} keys`);
});
