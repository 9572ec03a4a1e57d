// suite: long
// Cache rules on writes, against an engine with a WAL and a clock that the tests move.
import assert from "node:assert/strict";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

class Server {
  readonly logged: ReplayedPath;
  readonly #client: EngineClient;

  constructor(rules: string, ...flags: string[]) {
    const all = ["--cache-rule", rules, "--maxmemory", "32mb", ...flags];
    this.logged = new ReplayedPath(all, 2 ** 22);
    this.#client = new EngineClient(this.logged.path.engine, () => this.logged.write());
  }

  /** Runs one command, given as words or as a line. */
  async run(...words: string[]): Promise<unknown> {
    const reply = plain(
      await this.#client.command(...words.length > 1 ? words : words[0].split(" ")),
    );
    this.logged.write();
    return typeof reply === "bigint" ? Number(reply) : reply;
  }

  setRules(text: string): void {
    assert.equal(this.logged.path.engine.services.settings.setCacheRules(text), null);
  }

  async runAll(...lines: string[]): Promise<void> {
    for (const line of lines) assert.doesNotMatch(String(await this.run(line)), /^-[A-Z]/, line);
  }

  /** The keys that a restart finds, after checking that it finds all persistent data as it is. */
  recoveredKeys(): string[] {
    const { engine: { store }, clock } = this.logged.path,
      recovered = this.logged.replayed(1, clock.nowMs);
    for (const shard of store.shards) store.sweepAll(shard, clock.nowMs);
    checkInvariants(store);
    assert.ok(recovered === this.logged.state, "the recovered data differs");
    return [...new Set(recovered.match(/\b(?:kv|llm|db):\w+/g))].sort();
  }

  get recordCount(): number {
    return this.logged.recordCount;
  }
}

const CREATIONS: Readonly<Record<string, readonly [create: string, modify: string]>> = {
  string: ["SET KEY a", "APPEND KEY b"],
  counter: ["INCR KEY", "INCRBY KEY 100000000000"],
  hash: ["HSET KEY f 1", "HSET KEY f 2"],
  list: ["RPUSH KEY a", "LPUSH KEY b"],
  set: ["SADD KEY 1", "SADD KEY b"],
  zset: ["ZADD KEY 1 a", "ZINCRBY KEY 1 b"],
  stream: ["XADD KEY * f v", "XADD KEY * f w"],
  json: ["JSON.SET KEY $ [1]", "EXPIRE KEY 500"],
};

for (const [type, [create, modify]] of Object.entries(CREATIONS)) {
  Deno.test(`max-age of a ${type} survives partial writes, EXPIRE, PERSIST, RENAME and its rule`, async () => {
    const server = new Server("llm:* max-age=100s");
    await server.runAll(create.replace("KEY", "llm:a"));
    assert.equal(await server.run("PTTL llm:a"), 100_000);
    server.logged.path.clock.advance(40_000);
    await server.runAll(modify.replace("KEY", "llm:a"), "EXPIRE llm:a 1000");
    assert.equal(await server.run("TTL llm:a"), 60);
    await server.runAll("EXPIRE llm:a 10");
    assert.equal(await server.run("TTL llm:a"), 10);
    await server.runAll("RENAME llm:a db:b", "COPY db:b db:c");
    server.setRules("");
    await server.runAll("PERSIST db:b", modify.replace("KEY", "db:c"), "PERSIST db:c");
    assert.deepEqual([await server.run("TTL db:b"), await server.run("TTL db:c")], [60, 60]);
    assert.deepEqual(server.recoveredKeys(), ["db:b", "db:c"]);
    server.logged.path.clock.advance(60_000);
    assert.equal(await server.run("EXISTS db:b db:c"), 0);
  });

  Deno.test(`a ${type} logs a deletion when it becomes transient, and its whole value when persistent again`, async () => {
    const server = new Server("db:* evict=no");
    await server.runAll(create.replace("KEY", "kv:a"));
    server.setRules("kv:* persist=no");
    assert.deepEqual(server.recoveredKeys(), ["kv:a"]);
    await server.runAll(modify.replace("KEY", "kv:a"));
    const { recordCount } = server;
    await server.runAll(modify.replace("KEY", "kv:a"), create.replace("KEY", "kv:b"));
    assert.equal(server.recordCount, recordCount);
    server.logged.snapshot(() => {});
    assert.deepEqual(server.recoveredKeys(), []);
    server.setRules("");
    await server.runAll(modify.replace("KEY", "kv:a"));
    assert.deepEqual(server.recoveredKeys(), ["kv:a"]);
  });
}

Deno.test("only a full replacement resets max-age", async () => {
  const server = new Server("llm:* max-age=100s");
  await server.runAll(
    "SET llm:s a",
    "SET llm:k a",
    "JSON.SET llm:j $ 1",
    "SADD llm:u a",
    "SET llm:t a EX 150",
  );
  server.logged.path.clock.advance(40_000);
  await server.runAll("GETEX llm:s EX 1000");
  assert.equal(await server.run("TTL llm:s"), 60);
  await server.runAll("SET llm:s b EX 1000", "SET llm:k b KEEPTTL", "JSON.SET llm:j $ 2");
  await server.runAll("SUNIONSTORE llm:u llm:u", "SET llm:t b KEEPTTL");
  for (const key of "skju") assert.equal(await server.run(`TTL llm:${key}`), 100, key);
  // The client's own TTL would end in 110 s, but only its shortened form is known.
  assert.equal(await server.run("TTL llm:t"), 60);
});

Deno.test("rules apply in transactions and scripts", async () => {
  const server = new Server("llm:* max-age=100s kv:* persist=no");
  await server.runAll("MULTI", "SET llm:a 1", "PERSIST llm:a", "SET kv:a 1", "SET db:a 1", "EXEC");
  await server.run("EVAL", "redis.call('set', 'kv:b', 1) redis.call('hset', 'llm:b', 1, 1)", "0");
  assert.deepEqual([await server.run("TTL llm:a"), await server.run("TTL llm:b")], [100, 100]);
  assert.deepEqual(server.recoveredKeys(), ["db:a", "llm:a", "llm:b"]);
});

Deno.test("a command with transient and persistent keys logs only the persistent ones", async () => {
  const server = new Server("kv:* persist=no");
  await server.runAll("MSET db:a 1 kv:a 2 db:b 3", "RPUSH kv:l x y z", "LMOVE kv:l db:l LEFT LEFT");
  await server.runAll("RENAME kv:a db:c", "RENAME db:b kv:b", "SADD db:s m n", "SMOVE db:s kv:s m");
  assert.deepEqual(server.recoveredKeys(), ["db:a", "db:c", "db:l", "db:s"]);
});

Deno.test("field-ttl is the TTL of fields that are stored without one", async () => {
  const server = new Server("db:* field-ttl=100s");
  const ttls = async () =>
    (await server.run("HTTL db:h FIELDS 5 a b c d n") as bigint[]).map(Number);
  await server.runAll(
    "HSET db:h a 1 b 2",
    "HSETEX db:h EX 7 FIELDS 1 c 3",
    "HSETNX db:h d 4",
    "HINCRBY db:h n 1",
  );
  assert.deepEqual(await ttls(), [100, 100, 7, 100, 100]);
  server.logged.path.clock.advance(5000);
  await server.runAll("HSET db:h a 5", "HINCRBY db:h n 1", "HPERSIST db:h FIELDS 1 d");
  assert.deepEqual(await ttls(), [100, 95, 2, -1, 95]);
  assert.deepEqual(server.recoveredKeys(), ["db:h"]);
});

const POLICIES = ["allkeys-lru", "allkeys-lfu", "allkeys-sieve", "allkeys-random", "volatile-ttl"];
for (const policy of POLICIES) {
  Deno.test(`evict=no keeps keys under ${policy}`, async () => {
    const server = new Server("db:* evict=no", "--maxmemory-policy", policy, "--maxmemory", "8mb");
    const value = "v".repeat(2000), kept = Array.from({ length: 1000 }, (_, i) => `db:${i}`);
    for (const key of kept) await server.run("SET", key, value, "EX", "100");
    for (let i = 0; i < 8000; i++) {
      assert.equal(await server.run("SET", `llm:${i}`, value, "EX", "1000"), "+OK");
    }
    assert.ok(Number(await server.run("DBSIZE")) < 5000);
    assert.equal(await server.run("EXISTS", ...kept), kept.length);
  });
}

Deno.test("a write is rejected when only keys with evict=no are left", async () => {
  const server = new Server("db:* evict=no", ...EVICT_ANY_KEY, "--maxmemory", "8mb");
  let stored = 0;
  while (await server.run("SET", `db:${stored}`, "v".repeat(6000)) === "+OK") stored++;
  assert.match(String(await server.run("SET", "db:more", "v".repeat(100_000))), /OOM/);
  assert.equal(await server.run("DBSIZE"), stored);
});
