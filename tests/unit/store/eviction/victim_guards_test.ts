// Keys that must stay although they were chosen as victims, or sampled for the disk cache.
import assert from "node:assert/strict";
import { ALLKEYS_LRU, VOLATILE_TTL } from "../../../../src/config/eviction_policies.ts";
import { CandidateSampler } from "../../../../src/store/eviction/disk_candidates.ts";
import { ShardEvictor } from "../../../../src/store/eviction/shard_evictor.ts";
import { PAGE_BYTES } from "../../../../src/store/layout.ts";
import { elements } from "../../../support/engine/bulk_writes.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { command } from "../../../support/engine/replayed_path.ts";
import { FullStore, LATER_MS, NOW_MS } from "./full_store.ts";

const CHANGES: Record<string, (cache: FullStore) => unknown> = {
  "is deleted": (cache) => cache.access.remove("key:0"),
  "loses its TTL": (cache) => cache.fill("key", 1, 100, 0),
  "becomes protected": (cache) => cache.protect("key"),
  "is flushed": (cache) => cache.store.flushLazily(0),
};

for (const [name, change] of Object.entries(CHANGES)) {
  Deno.test(`nothing is evicted for a victim that ${name} after it was chosen`, () => {
    const cache = new FullStore("volatile-ttl");
    const { store, access, log } = cache;
    cache.fill("key", 200, 100);
    cache.fill("other", 200, 100, 0, 1);
    const { hash } = access.key("key:0");
    change(cache);
    const victims = new ShardEvictor(store, log);
    victims.choice.policy = name === "loses its TTL" ? VOLATILE_TTL : ALLKEYS_LRU;
    victims.choice.nowMs = NOW_MS;
    victims.resetExemption();
    const shard = store.lockKeyWrite(hash);
    victims.removeCandidate({ shard, hash, slot: 0, clock: 0, age: 0, rank: 0 });
    log.publish();
    store.unlockWrite(shard);
    assert.deepEqual([log.published, store.totals().evicted], [[], 0]);
  });
}

Deno.test("protected values are not moved to the disk cache", () => {
  const disk = { capacityBytes: 2 ** 26, valueBytesMin: 4096, driveBytes: 0 };
  const cache = new FullStore("allkeys-lru", { disk });
  const { store } = cache;
  const kept = cache.hashesOf(cache.fill("kept", 20, 7000));
  cache.fill("other", 20, 7000);
  cache.protect("kept");
  const { due } = new CandidateSampler(store.shards, store.disk).sample(store.accessClock.tick + 1);
  assert.ok(due.length > 0 && due.every(({ hash }) => !kept.includes(hash)));
});

Deno.test("volatile-ttl keeps its order after the earliest keys were deleted", () => {
  const cache = new FullStore("volatile-ttl", { shardCount: 1 });
  const keys = Array.from(
    { length: 400 },
    (_, i) => cache.fill(`${i}`, 1, 3000, LATER_MS + i * 1000)[0],
  );
  for (const key of keys.slice(0, 10)) cache.access.remove(key);
  cache.evictor.reclaim(2 * PAGE_BYTES);
  const missing = cache.missing(keys);
  assert.ok(missing.length > 20);
  assert.deepEqual(missing, keys.slice(0, missing.length));
});

Deno.test("volatile policies evict nothing once all TTLs have been removed", () => {
  for (const policy of ["volatile-ttl", "volatile-lru", "volatile-random"]) {
    const cache = new FullStore(policy, { shardCount: 1 });
    cache.fill("key", 20, 3000);
    const keys = cache.fill("key", 200, 3000, 0);
    assert.deepEqual([cache.makeRoom(0), cache.makeRoom(6)], [false, false]);
    assert.deepEqual(cache.missing(keys), []);
  }
});

Deno.test("nothing is evicted for a write while clients hold more than the cache could free", () => {
  const disk = { capacityBytes: 2 ** 26, valueBytesMin: 4096, driveBytes: 0 };
  const cache = new FullStore("allkeys-lru", { disk });
  const keys = cache.fill("key", 200, 7000);
  cache.store.account.addForClients(2 ** 20);
  assert.equal(cache.evictor.reclaim(cache.store.account.limitBytes - 2 * PAGE_BYTES, true), false);
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("only strings are moved to the disk cache", () => {
  const path = new EnginePath();
  const disk = { capacityBytes: 2 ** 26, valueBytesMin: 1, driveBytes: 0 };
  const { store } = new FullStore("allkeys-lru", { disk });
  const sampler = new CandidateSampler(path.engine.store.shards, store.disk);
  path.replies(command("HSET", "hash", ...elements("HSET", 0, 10, 50)));
  assert.equal(sampler.sample(100).due.length, 0);
  path.replies(command("SET", "string", "v".repeat(500)));
  assert.equal(sampler.sample(100).due.length, 1);
});

Deno.test("a second write in the same millisecond also takes expired keys first", () => {
  const cache = new FullStore("volatile-lru");
  const live = cache.fill("live", 10, 60_000);
  cache.fill("dead", 10, 60_000, NOW_MS - 1);
  cache.evictor.reclaim(2 * PAGE_BYTES);
  cache.fill("late", 10, 60_000, NOW_MS - 1);
  assert.ok(cache.evictor.reclaim(2 * PAGE_BYTES));
  assert.deepEqual(cache.missing(live), []);
});
