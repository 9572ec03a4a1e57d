// Keys without a TTL stay under the volatile policies, and declared caches still accept every write.
import assert from "node:assert/strict";
import { ALLKEYS_LRU } from "../../../src/config/eviction_policies.ts";
import { plain } from "../../support/clients/resp_client.ts";
import {
  type KeyName,
  named,
  OOM,
  proxyEntry,
  REMEDIES,
  SmallCache,
  TTL,
} from "../../support/engine/small_cache.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const VOLATILE_POLICIES = ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"];

class Cache extends SmallCache {
  constructor(...flags: string[]) {
    super("--maxmemory-policy", "volatile-lru", ...flags);
  }
}

Deno.test("answers with a TTL displace no queue, stream, counter or row", async () => {
  const cache = new Cache();
  await cache.ask("RPUSH", "kept:0", "job");
  await cache.ask("XADD", "kept:1", "*", "item", "lamp");
  await cache.ask("INCR", "kept:2");
  await cache.ask("HSETEX", "kept:3", ...TTL, "FIELDS", "1", "clicks", "3");
  await cache.ask("SET", "kept:4", "value", ...TTL);
  await cache.ask("PERSIST", "kept:4");
  assert.deepEqual(await cache.fill(named("answer"), 20_000, 600, TTL), []);
  assert.ok(cache.evicted > 10_000);
  assert.equal(await cache.count(named("kept"), 5), 5);
  checkInvariants(cache.path.engine.store);
});

Deno.test("a cache that is full of lasting keys names the remedies, and can be drained", async () => {
  const cache = new Cache();
  await cache.ask("RPUSH", "jobs", "first");
  await cache.ask("HSETEX", "row", ...TTL, "FIELDS", "1", "clicks", "3");
  const errors = await cache.fill(named("doc"), 8000, 600);
  assert.ok(errors.length > 1000 && errors.every((error) => error === errors[0]));
  assert.ok(errors[0].startsWith(`-${OOM} `), errors[0]);
  assert.match(errors[0], REMEDIES);
  assert.equal(await cache.ask("SET", "large", "x".repeat(500_000), ...TTL), errors[0]);
  assert.equal(cache.evicted, 0);
  assert.equal(await cache.ask("HGET", "row", "clicks"), "3");
  assert.equal(await cache.ask("LPOP", "jobs"), "first");
  assert.equal(await cache.ask("DEL", ...Array.from({ length: 2000 }, (_, n) => `doc:${n}`)), 2000);
  assert.deepEqual(await cache.fill(named("doc"), 1000, 600), []);
  cache.settings.evictionPolicy = ALLKEYS_LRU;
  assert.deepEqual(await cache.fill(named("more"), 3000, 600), []);
});

Deno.test("without a victim, a transaction that cannot fit is rejected whole", async () => {
  const cache = new Cache("--maxmemory", "64mb");
  await cache.fill(named("doc"), 700, 100_000);
  const { account } = cache.path.engine.store;
  const value = "x".repeat(7000);
  const count = Math.ceil((account.atomicLimitBytes - account.usedBytes) / value.length);
  const calls = Array.from({ length: count }, (_, n) => ["SET", `new:${n}`, value]);
  const reply = (await cache.client.pipeline([["MULTI"], ...calls, ["EXEC"]])).at(-1)!;
  assert.match(String(plain(reply)), /^-EXECABORT /);
  assert.equal(await cache.ask("EXISTS", "new:0"), 0);
});

Deno.test("an overdrawn cache without a victim rejects even writes that need no memory", async () => {
  const cache = new Cache("--maxmemory", "8mb");
  await cache.fill(named("doc"), 8000, 600);
  cache.path.engine.store.account.limitBytes = 4 * 2 ** 20;
  assert.match((await cache.fill(named("doc"), 1, 600))[0], REMEDIES);
  assert.match(String(await cache.ask("MEMORY", "DOCTOR")), /writes will soon be rejected/);
});

Deno.test("a rejected write reads no bucket of another key", async () => {
  const cache = new Cache();
  await cache.fill(named("answer"), 3000, 600, TTL);
  await cache.fill(named("doc"), 8000, 600);
  assert.equal(await cache.count(named("answer"), 3000), 0);
  let reads = 0;
  for (const shard of cache.path.engine.store.shards) {
    const { volatileMarks } = shard;
    const get = (): Int32Array => {
      reads++;
      return volatileMarks;
    };
    Object.defineProperty(shard, "volatileMarks", { get });
  }
  for (const bytes of [600, 50_000, 500_000]) {
    assert.equal((await cache.fill(named("new"), 20, bytes)).length, 20);
  }
  assert.equal(reads, 0);
});

const DECLARED: readonly (readonly [name: string, rule: string, key: KeyName])[] = [
  ["evict=yes", "kv:* evict=yes", named("kv")],
  ["persist=no", "kv:* persist=no", named("kv")],
  ["the proxy's entries", "other:* coalesce=1s", proxyEntry],
];

for (const [name, rule, key] of DECLARED) {
  Deno.test(`the volatile policies evict keys without a TTL: ${name}`, async () => {
    for (const policy of VOLATILE_POLICIES) {
      for (const [count, bytes] of [[9000, 600], [60, 100_000]]) {
        const cache = new Cache("--maxmemory-policy", policy, "--cache-rule", rule);
        await cache.fill(named("kept"), 300, 600);
        assert.deepEqual(await cache.fill(key, count, bytes), [], policy);
        assert.ok(cache.evicted > 0);
        assert.equal(await cache.count(named("kept"), 300), 300, policy);
        checkInvariants(cache.path.engine.store);
      }
    }
  });
}

Deno.test("keys that only resemble a declared cache stay", async () => {
  const rules = "kv:* evict=yes kv:own:* coalesce=1s secret:* persist=no evict=no " +
    "proxy:pinned:* evict=no";
  const hash = "a".repeat(64);
  const keys = ["kv:own:1", "secret:1", `proxy:pinned:${hash}`, "proxy:pool", `proxy:${hash}`]
    .concat(`proxy:a:b:${hash}`, `proxy:a:${"z".repeat(64)}`, `proxi:a:${hash}`);
  const cache = new Cache("--cache-rule", rules);
  assert.deepEqual(await cache.fill((n) => keys[n], keys.length, 600), []);
  assert.deepEqual(await cache.fill(named("kv"), 20_000, 600), []);
  assert.equal(await cache.ask("EXISTS", ...keys), keys.length);
});

Deno.test("a new rule applies to existing keys, and so does its removal", async () => {
  const cache = new Cache();
  assert.notDeepEqual(await cache.fill(named("kv"), 8000, 600), []);
  cache.settings.setCacheRules("kv:* evict=yes");
  assert.deepEqual(await cache.fill(named("doc"), 1, 500_000), []);
  assert.deepEqual(await cache.fill(named("doc"), 3000, 600), []);
  checkInvariants(cache.path.engine.store);
  cache.settings.setCacheRules("");
  const left = await cache.count(named("kv"), 8000);
  assert.notDeepEqual(await cache.fill(named("more"), 3000, 600), []);
  assert.equal(await cache.count(named("kv"), 8000), left);
});

Deno.test("volatile-ttl evicts a declared cache after the keys that expire", async () => {
  const cache = new Cache("--maxmemory-policy", "volatile-ttl", "--cache-rule", "kv:* evict=yes");
  await cache.fill(named("kv"), 5, 100_000);
  await cache.fill(named("answer"), 100, 100_000, TTL);
  assert.equal(await cache.count(named("kv"), 5), 5);
});

Deno.test("rare victims are found among many rows whose fields expire", async () => {
  const cache = new Cache("--maxmemory", "16mb");
  const row = (n: number): string[] => ["HSETEX", `row:${n}`, ...TTL, "FIELDS", "1", "a", "1"];
  let rows = 0;
  for (; cache.path.engine.store.account.usedBytes < 13 * 2 ** 20; rows += 1000) {
    await cache.client.pipeline(Array.from({ length: 1000 }, (_, i) => row(rows + i)));
  }
  for (const bytes of [200_000, 1000, 50_000]) {
    assert.deepEqual(await cache.fill(named(`${bytes}`), Math.ceil(8e6 / bytes), bytes, TTL), []);
  }
  assert.equal((await cache.ask("KEYS", "row:*") as unknown[]).length, rows);
});

Deno.test("values of changing sizes all fit beside a few lasting keys", async () => {
  const random = randomFrom(SEED);
  for (const maxmemory of ["2mb", "4mb", "16mb"]) {
    const cache = new Cache("--maxmemory", maxmemory);
    await cache.fill(named("kept"), 200, 100);
    for (let round = 0; round < 150; round++) {
      const bytes = Math.ceil(2 ** (3 + random.below(1500) / 100));
      const count = Math.min(500, Math.ceil(300_000 / bytes));
      const errors = await cache.fill(named(`${round}`), count, bytes, TTL);
      assert.deepEqual(errors, [], `${maxmemory}: ${bytes} bytes in round ${round}`);
    }
    assert.equal(await cache.count(named("kept"), 200), 200);
    checkInvariants(cache.path.engine.store);
  }
});

Deno.test("volatile-lru keeps the keys in use, with few lasting keys and with many", async () => {
  for (const lastingCount of [0, 500, 3000, 4500]) {
    const cache = new Cache();
    await cache.fill(named("kept"), lastingCount, 600);
    await cache.fill(named("hot"), 100, 600, TTL);
    for (let round = 0; round < 60; round++) {
      await cache.ask("MGET", ...Array.from({ length: 100 }, (_, n) => `hot:${n}`));
      await cache.fill(named(`cold:${round}`), 200, 600, TTL);
    }
    assert.equal(await cache.count(named("hot"), 100), 100, `${lastingCount} lasting keys`);
  }
});
