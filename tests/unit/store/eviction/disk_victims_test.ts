// What is evicted while some values are in the disk cache.
import assert from "node:assert/strict";
import { findKey } from "../../../../src/store/entries.ts";
import { CandidateSampler } from "../../../../src/store/eviction/disk_candidates.ts";
import { DISK_REFERENCE_BYTES, PAGE_BYTES } from "../../../../src/store/layout.ts";
import { markOnDisk } from "../../../../src/store/string/disk_reference.ts";
import { FullStore } from "./full_store.ts";

function open(): FullStore {
  const disk = { capacityBytes: 2 ** 26, valueBytesMin: 4096, driveBytes: 0 };
  const cache = new FullStore("allkeys-lru", { disk, shardCount: 1 });
  cache.store.disk.status = "ok";
  cache.store.disk.readyUntilMs = 0;
  return cache;
}

/** Stores keys whose values are on disk. */
function fillOnDisk(cache: FullStore, count: number): string[] {
  const keys = cache.fill("disk", count, DISK_REFERENCE_BYTES);
  cache.inFirstShard((shard) => {
    for (const key of keys) markOnDisk(shard, findKey(shard, cache.access.key(key)));
  });
  return keys;
}

Deno.test("keys on disk are not evicted for a write that their memory could not hold", () => {
  const cache = open();
  const keys = fillOnDisk(cache, 20);
  cache.fill("kept", 30, 60_000);
  cache.protect("kept");
  assert.equal(cache.evictor.reclaim(5 * PAGE_BYTES), false);
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("keys on disk are evicted, and counted, if nothing else can make a write fit", () => {
  const cache = open();
  const keys = fillOnDisk(cache, 3000);
  cache.fill("kept", 60, 60_000);
  cache.protect("kept");
  assert.ok(cache.evictor.reclaim(0));
  assert.equal(cache.store.disk.counter("memory_full"), cache.missing(keys).length);
});

Deno.test("a key that the disk cache evicts is logged before its shard is unlocked", () => {
  const cache = open();
  const keys = fillOnDisk(cache, 1);
  cache.inFirstShard((shard) => {
    findKey(shard, cache.access.key(keys[0]));
    assert.ok(cache.evictor.evictFound(shard, "disk_failed"));
    assert.deepEqual(cache.log.published, cache.hashesOf(keys));
  });
});

Deno.test("old keys on disk do not keep newer values from following them", () => {
  const cache = open();
  const { shards, disk, accessClock } = cache.store;
  fillOnDisk(cache, 500);
  cache.fill("key", 1, 7000);
  assert.equal(new CandidateSampler(shards, disk).sample(accessClock.tick + 1).due.length, 1);
});

Deno.test("small keys count as in demand only while evicted ones are stored again", () => {
  const cache = open();
  const { shards, disk, accessClock } = cache.store;
  const sampler = new CandidateSampler(shards, disk);
  const isInDemand = (): boolean => {
    sampler.sample(accessClock.tick + 1);
    return disk.doVictimsReturn;
  };
  cache.fill("key", 1000, 100);
  cache.evict(200);
  assert.equal(isInDemand(), false);
  cache.fill("key", 1000, 100);
  assert.equal(isInDemand(), true);
  cache.evict(400);
  isInDemand();
  cache.evict(400);
  assert.equal(isInDemand(), false);
});
