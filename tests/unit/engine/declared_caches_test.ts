// The default policy evicts the declared caches, and no other key.
import assert from "node:assert/strict";
import { ALLKEYS_LRU, EVICTION_POLICIES } from "../../../src/config/eviction_policies.ts";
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
import { checkInvariants } from "../../support/store/store_invariants.ts";

const RULE = ["--cache-rule", "kv:* evict=yes"];

Deno.test("a queue that fills the memory displaces no lock or session, and gets the remedies", async () => {
  const cache = new SmallCache();
  await cache.ask("SET", "lock", "first", "NX", ...TTL);
  await cache.fill(named("session"), 500, 200, TTL);
  const pushes = Array.from({ length: 6000 }, () => ["LPUSH", "jobs", "j".repeat(1000)]);
  const error = String(plain((await cache.client.pipeline(pushes)).at(-1)!));
  assert.ok(error.startsWith(`-${OOM} `), error);
  assert.match(error, REMEDIES);
  assert.doesNotMatch(error, /TTL/);
  assert.equal(await cache.ask("LTRIM", "jobs", "0", "99"), "+OK");
  assert.equal(await cache.ask("SET", "lock", "second", "NX", ...TTL), null);
  assert.equal(await cache.count(named("session"), 500), 500);
  assert.equal(cache.evicted, 0);
});

Deno.test("an allkeys policy's error names no other policy", async () => {
  const cache = new SmallCache("--cache-rule", "kv:* evict=no");
  cache.settings.evictionPolicy = ALLKEYS_LRU;
  assert.equal((await cache.fill(named("kv"), 8000, 600))[0], `-${OOM}`);
});

const DECLARED: readonly (readonly [rule: string, key: KeyName, options: string[]])[] = [
  ["kv:* evict=yes", named("kv"), []],
  ["kv:* persist=no", named("kv"), []],
  ["kv:* coalesce=1s", named("kv"), TTL],
  ["kv:* soft-ttl=8m", named("kv"), TTL],
  ["kv:* soft-ttl=8m max-age=1h", named("kv"), []],
  ["", proxyEntry, TTL],
  ["proxy:* coalesce=1s", proxyEntry, []],
];

for (const [rule, key, options] of DECLARED) {
  Deno.test(`a declared cache takes every write, and yields to other keys: ${rule || "the proxy"}`, async () => {
    for (const [count, bytes] of [[9000, 600], [60, 100_000]]) {
      const cache = new SmallCache(...rule === "" ? [] : ["--cache-rule", rule]);
      await cache.fill(named("session"), 300, 600, TTL);
      assert.deepEqual(await cache.fill(key, count, bytes, options), []);
      assert.ok(cache.evicted > 0);
      assert.deepEqual(await cache.fill(named("row"), 2000, 600), []);
      assert.equal(await cache.count(named("session"), 300), 300);
      assert.equal(await cache.count(named("row"), 2000), 2000);
      checkInvariants(cache.path.engine.store);
    }
  });
}

Deno.test("keys that no rule declares a cache stay", async () => {
  const cache = new SmallCache(
    "--cache-rule",
    "kv:* coalesce=1s kv:own:* field-ttl=1h aged:* max-age=1h kept:* soft-ttl=1m evict=no",
  );
  const expiring = ["kv:own:1", "aged:1", "kept:1", "proxy:pool", "kv:persisted"];
  await cache.fill((n) => expiring[n], expiring.length, 600, TTL);
  await cache.ask("PERSIST", "kv:persisted");
  await cache.ask("SET", "kv:lasting", "value");
  await cache.ask("SET", "kv:later", "value");
  await cache.ask("EXPIRE", "kv:later", "3600");
  await cache.ask("SET", "kv:moved", "value", ...TTL);
  await cache.ask("RENAME", "kv:moved", "moved");
  checkInvariants(cache.path.engine.store);
  assert.notDeepEqual(await cache.fill(named("doc"), 8000, 600), []);
  const kept = [...expiring, "kv:lasting", "moved"];
  assert.equal(await cache.ask("EXISTS", ...kept), kept.length);
  assert.equal(await cache.ask("EXISTS", "kv:later"), 0);
});

Deno.test("a new coalesce rule declares existing keys, and its removal keeps them", async () => {
  const cache = new SmallCache("--cache-rule", "kv:* max-age=1h other:* evict=no");
  assert.notDeepEqual(await cache.fill(named("kv"), 8000, 600, TTL), []);
  cache.settings.setCacheRules("kv:* coalesce=1s other:* evict=no");
  assert.deepEqual(await cache.fill(named("doc"), 2000, 600), []);
  checkInvariants(cache.path.engine.store);
  cache.settings.setCacheRules("kv:* max-age=1h other:* evict=no");
  const left = await cache.count(named("kv"), 8000);
  assert.notDeepEqual(await cache.fill(named("more"), 5000, 600), []);
  assert.equal(await cache.count(named("kv"), 8000), left);
});

Deno.test("a change of the policy takes effect at once, in both directions", async () => {
  const cache = new SmallCache();
  assert.notDeepEqual(await cache.fill(named("answer"), 8000, 600, TTL), []);
  cache.settings.evictionPolicy = EVICTION_POLICIES.indexOf("volatile-lru");
  assert.deepEqual(await cache.fill(named("more"), 3000, 600, TTL), []);
  cache.settings.evictionPolicy = EVICTION_POLICIES.indexOf("noeviction");
  const { evicted } = cache;
  assert.notDeepEqual(await cache.fill(named("last"), 3000, 600, TTL), []);
  assert.equal(cache.evicted, evicted);
});

Deno.test("the cache keeps its keys in use, beside few sessions and many", async () => {
  for (const sessionCount of [0, 500, 3000, 4500]) {
    const cache = new SmallCache(...RULE);
    await cache.fill(named("session"), sessionCount, 600, TTL);
    await cache.fill(named("kv:hot"), 100, 600);
    for (let round = 0; round < 60; round++) {
      await cache.ask("MGET", ...Array.from({ length: 100 }, (_, n) => `kv:hot:${n}`));
      await cache.fill(named(`kv:${round}`), 200, 600);
    }
    assert.equal(await cache.count(named("kv:hot"), 100), 100, `${sessionCount} sessions`);
  }
});

Deno.test("admission keeps a scan from displacing the cache, and rejects no other key", async () => {
  const cache = new SmallCache("--admission", "tinylfu", ...RULE);
  await cache.fill(named("kv:hot"), 1000, 600);
  for (let round = 0; round < 5; round++) {
    await cache.ask("MGET", ...Array.from({ length: 1000 }, (_, n) => `kv:hot:${n}`));
  }
  await cache.fill(named("kv:scan"), 15_000, 600);
  assert.deepEqual(await cache.fill(named("session"), 1000, 600, TTL), []);
  assert.ok(cache.path.engine.store.totals().rejected > 0);
  assert.ok(await cache.count(named("kv:hot"), 1000) as number > 900);
  assert.equal(await cache.count(named("session"), 1000), 1000);
});

Deno.test("only the buckets of the cache are marked among many keys with a TTL", async () => {
  const cache = new SmallCache("--maxmemory", "16mb", ...RULE);
  await cache.fill(named("session"), 50_000, 10, TTL);
  await cache.fill(named("kv"), 10, 10);
  const words = cache.path.engine.store.shards.flatMap((shard) => [...shard.cacheMarks]);
  const markCount =
    words.map((word) => (word >>> 0).toString(2)).join("").replaceAll("0", "").length;
  assert.ok(markCount > 0 && markCount <= 20, `${markCount} marks`);
});

Deno.test("scripts and transactions fill a server no further than plain commands do", async () => {
  const value = "x".repeat(1000);
  const writes = [
    (key: string) => [["EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", key, value]],
    (key: string) => [["MULTI"], ["SET", key, value], ["EXEC"]],
  ];
  for (const write of writes) {
    const cache = new SmallCache("--maxmemory", "16mb");
    let replies = "";
    for (let n = 0; !replies.includes(OOM); n++) {
      replies = (await cache.client.pipeline(write(`job:${n}`))).map(plain).join();
    }
    const { overdraftBytes, limitBytes } = cache.path.engine.store.account;
    assert.ok(overdraftBytes < limitBytes / 100, `${overdraftBytes}`);
  }
});
