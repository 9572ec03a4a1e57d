// The order in which each policy evicts, on caches small enough to name the victims.
import assert from "node:assert/strict";
import {
  ALLKEYS_LRU,
  EVICTION_POLICIES,
  type EvictionPolicy,
} from "../../../../src/config/eviction_policies.ts";
import { AccessHistory, collectEntries } from "../../../../src/store/eviction/access_history.ts";
import { CrowdedShards } from "../../../../src/store/eviction/crowded_shards.ts";
import { estimateUses } from "../../../../src/store/eviction/frequency_sketch.ts";
import { ShardEvictor } from "../../../../src/store/eviction/shard_evictor.ts";
import { KEYS_PER_SHARD_MAX } from "../../../../src/store/eviction/victim_pool.ts";
import { PAGE_BYTES } from "../../../../src/store/layout.ts";
import { FullStore, LATER_MS, NOW_MS } from "./full_store.ts";

/** Stores keys one after the other, each with a later expiry time. */
function fillInOrder(
  cache: FullStore,
  count: number,
  bytes: number,
  prefix: string = "key",
): string[] {
  return Array.from(
    { length: count },
    (_, i) => cache.fill(`${prefix}${i}`, 1, bytes, LATER_MS + i * 1000)[0],
  );
}

/** Evicts for `count` large values, one at a time, and returns the positions of the victims. */
function victimsAmong(cache: FullStore, keys: readonly string[], count: number): number[] {
  return Array.from({ length: count }).flatMap(() => {
    const before = cache.missing(keys);
    cache.store.account.limitBytes = cache.store.account.usedBytes;
    cache.evictor.reclaim(0);
    return cache.missing(keys).filter((key) => !before.includes(key)).map((key) =>
      keys.indexOf(key)
    );
  });
}

Deno.test("a few keys are evicted in the exact order of their policy, whatever their shards", () => {
  const orders: Record<string, number[]> = {
    "allkeys-lru": [1, 3, 4, 5],
    "volatile-lru": [1, 3, 4, 5],
    "allkeys-sieve": [1, 3, 4, 5],
    "volatile-ttl": [0, 1, 2, 3],
  };
  for (const [policy, order] of Object.entries(orders)) {
    const cache = new FullStore(policy);
    const keys = fillInOrder(cache, 16, PAGE_BYTES);
    cache.read([keys[0], keys[2]]);
    assert.deepEqual(victimsAmong(cache, keys, 4), order, policy);
  }
});

Deno.test("SIEVE spares a used key for one lap of its hand", () => {
  const cache = new FullStore("allkeys-sieve");
  const keys = fillInOrder(cache, 12, PAGE_BYTES);
  cache.read(keys.filter((_, i) => i !== 4 && i < 10));
  assert.deepEqual(victimsAmong(cache, keys, 3), [4, 10, 11]);
  cache.read([keys[0]]);
  assert.deepEqual(victimsAmong(cache, keys, 2), [1, 2]);
});

Deno.test("random policies evict new and old keys alike", () => {
  for (const policy of ["allkeys-random", "volatile-random"]) {
    for (const count of [KEYS_PER_SHARD_MAX, 4 * KEYS_PER_SHARD_MAX]) {
      const cache = new FullStore(policy);
      const groups = ["old", "new"].map((prefix) => cache.fill(prefix, count, 7000));
      cache.evictor.reclaim(count * 3500);
      for (const keys of groups) assert.ok(cache.missing(keys).length > count / 10, policy);
    }
  }
});

Deno.test("in one shard, each policy evicts as many keys as it is asked to, and unused ones", () => {
  for (const setting of ["allkeys-lru", "allkeys-lfu", "allkeys-sieve", "volatile-lru"]) {
    const cache = new FullStore(setting, { shardCount: 1 });
    const used = cache.fill("used", 100, 10);
    const unused = cache.fill("unused", 900, 10);
    cache.read(used);
    assert.equal(cache.evict(300), 300, setting);
    assert.equal(cache.missing(unused).length, 300, setting);
  }
});

Deno.test("sampling reaches the whole index, so old keys are evicted before new ones", () => {
  for (const policy of ["volatile-lru", "allkeys-sieve"]) {
    const cache = new FullStore(policy, { shardCount: 1 });
    const keys = fillInOrder(cache, 1000, 10);
    // SIEVE learns the ages of the keys in its first lap.
    cache.read(policy === "allkeys-sieve" ? keys : []);
    cache.evict(200);
    assert.ok(cache.missing(keys.slice(500)).length < 10, policy);
  }
});

Deno.test("a write of small values evicts about one page of large ones", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  const keys = cache.fill("key", 30, PAGE_BYTES);
  assert.ok(cache.makeRoom(0));
  assert.equal(cache.missing(keys).length, 1);
});

Deno.test("a shard whose victims are young leaves eviction to one with older keys", () => {
  const cache = new FullStore("allkeys-lru");
  const keys = cache.fill("key", 300, 7000);
  const young = keys.filter((key) => cache.access.shardOf(cache.access.key(key)).number === 0);
  cache.read(young);
  cache.evict(1);
  assert.equal(cache.makeRoom(0), false);
  cache.shrink(3 * PAGE_BYTES);
  assert.equal(cache.missing(young).length, 1);
});

Deno.test("the admission filter keeps a new key only if it is used more often than the victim", () => {
  for (const shardCount of [1, 2]) {
    for (const isNewPopular of [false, true]) {
      const cache = new FullStore("allkeys-lru tinylfu", { shardCount });
      const old = cache.fill("old", 40, PAGE_BYTES);
      const added = cache.fill("new", 20, PAGE_BYTES);
      for (let i = 0; i < 4; i++) cache.read(isNewPopular ? added : old);
      cache.read(added);
      cache.evictor.reclaim(0);
      assert.deepEqual(cache.missing(isNewPopular ? added : old), []);
      assert.ok(cache.freeBytes >= PAGE_BYTES);
    }
  }
});

Deno.test("the admission filter does not reject a new key in favor of an expired one", () => {
  const cache = new FullStore("volatile-lru tinylfu", { shardCount: 1 });
  const dead = cache.fill("dead", 6, 10, NOW_MS + 1);
  const live = cache.fill("live", 6, 10);
  for (let i = 0; i < 4; i++) cache.read(dead);
  cache.evictor.begin(EVICTION_POLICIES.indexOf("volatile-lru"), NOW_MS + 2, true);
  assert.equal(cache.evict(2), 2);
  assert.deepEqual([cache.missing(live), cache.store.totals().expired], [[], 2]);
});

Deno.test("under the admission filter, used keys outlast a scan", () => {
  const cache = new FullStore("allkeys-lru tinylfu");
  const keys = fillInOrder(cache, 20, PAGE_BYTES);
  for (const key of keys) cache.read([key]);
  const scanned = cache.fill("scanned", 20, PAGE_BYTES);
  assert.equal(victimsAmong(cache, scanned, 20).length, 20);
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("switching the admission filter on and off keeps the order of LRU", () => {
  const cache = new FullStore("allkeys-lru");
  const keys = fillInOrder(cache, 16, PAGE_BYTES);
  for (const isOn of [true, false]) {
    cache.evictor.begin(ALLKEYS_LRU, NOW_MS, isOn);
    cache.runBackground();
  }
  assert.deepEqual(victimsAmong(cache, keys, 3), [0, 1, 2]);
});

Deno.test("a restart keeps the admission filter's counts", () => {
  const before = new FullStore("allkeys-lru tinylfu", { shardCount: 1 });
  const after = new FullStore("allkeys-lru", { shardCount: 1 });
  const keys = before.fill("key", 10, 10);
  after.fill("key", 10, 10);
  for (let i = 0; i < 4; i++) before.read(keys.slice(0, 5));
  const history = new AccessHistory(keys.length, Int32Array.from(before.access.memory.hashKey), 0);
  collectEntries(before.store.shards, false, new Int32Array(6), (entries) => history.add(entries));
  Array.from(history.restore(after.store.shards[0], 0, true));
  const uses = keys.map((key) => estimateUses(after.store.shards[0], after.access.key(key).hash));
  assert.deepEqual(uses, [4, 4, 4, 4, 4, 0, 0, 0, 0, 0]);
});

Deno.test("a crowded shard takes another's turn according to the policy's order", () => {
  const shares: Record<string, [min: number, max: number]> = {
    "allkeys-lru": [0, 0],
    "volatile-ttl": [1, 1],
    "allkeys-random": [0.6, 0.95],
  };
  for (const [policy, [min, max]] of Object.entries(shares)) {
    const cache = new FullStore(policy);
    const { store, log } = cache;
    cache.fill("small", 200, 10, LATER_MS + 1e6);
    cache.place("placed", 40);
    const placed = cache.hashesOf(cache.fill("placed", 40, 10));
    const victims = new ShardEvictor(store, log);
    victims.choice.policy = EVICTION_POLICIES.indexOf(policy as EvictionPolicy);
    victims.resetExemption();
    const crowded = new CrowdedShards(store.shards, victims.choice);
    const shareOfTurns = (shard: number, spared: number[]): number =>
      Array.from({ length: 200 }).filter(() =>
        crowded.substituteFor(store.shards[shard], store.accessClock.tick, spared)
      ).length / 200;
    const share = shareOfTurns(0, []);
    assert.ok(share >= min && share <= max, `${policy}: ${share}`);
    assert.deepEqual([shareOfTurns(0, placed), shareOfTurns(1, [])], [0, 0], policy);
  }
});

Deno.test("the only keys with a TTL in a large shard are found", () => {
  const cache = new FullStore("volatile-lru", { shardCount: 1 });
  cache.fill("lasting", 12_000, 1, 0);
  const keys = cache.fill("key", 4, 1);
  cache.evict(4);
  assert.deepEqual(cache.missing(keys), keys);
});

Deno.test("the last of a few keys to be used is evicted first if it has expired", () => {
  const cache = new FullStore("volatile-lru");
  const keys = [
    ...cache.fill("live", 8, PAGE_BYTES),
    ...cache.fill("dead", 1, PAGE_BYTES, NOW_MS - 1),
  ];
  cache.evictor.expiryBoundMs = 0;
  assert.deepEqual(victimsAmong(cache, keys, 1), [8]);
});

Deno.test("keys without a TTL count when allkeys-lru decides whether a write can fit", () => {
  const cache = new FullStore("allkeys-lru");
  cache.fill("key", 16, PAGE_BYTES, 0);
  cache.protect("other");
  assert.ok(cache.evictor.canFree(4 * PAGE_BYTES));
});

Deno.test("a small cache that turns over within a second still tells new keys from old ones", () => {
  for (const count of [16, 400]) {
    const cache = new FullStore("allkeys-sieve");
    cache.fill("key", count, 15_000);
    const { tick } = cache.store.accessClock;
    cache.evictor.reclaim(0);
    assert.ok(cache.store.accessClock.tick > tick + 1, `${count} keys`);
  }
});

Deno.test("the admission filter counts a burst of reads as one use, and starts afresh when enabled", () => {
  const cache = new FullStore("allkeys-lru tinylfu", { shardCount: 1 });
  const [key] = cache.fill("key", 1, 10);
  const uses = (): number => estimateUses(cache.store.shards[0], cache.access.key(key).hash);
  cache.read(Array(10).fill(key));
  assert.equal(uses(), 1);
  cache.store.account.limitBytes *= 4;
  for (const isOn of [false, true]) {
    cache.evictor.begin(ALLKEYS_LRU, NOW_MS, isOn);
    cache.runBackground();
  }
  assert.equal(uses(), 0);
});
