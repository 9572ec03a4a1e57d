// Eviction takes no key that the write does not need, and refuses no write that can fit.
import assert from "node:assert/strict";
import { ALLKEYS_LRU } from "../../../../src/config/eviction_policies.ts";
import { deferReserve } from "../../../../src/store/eviction/background_eviction.ts";
import { emptyPage } from "../../../../src/store/eviction/page_emptying.ts";
import { ShardEvictor } from "../../../../src/store/eviction/shard_evictor.ts";
import { PAGE_BYTES } from "../../../../src/store/layout.ts";
import { StoreHashes } from "../../../support/store/store_hashes.ts";
import { FullStore, LATER_MS, NOW_MS } from "./full_store.ts";

Deno.test("background eviction leaves a cache alone that fits, or has just been loaded", () => {
  const cache = new FullStore("allkeys-lfu");
  const keys = cache.fill("key", 2000, 500);
  cache.store.account.isAsLoaded = true;
  cache.shrink(PAGE_BYTES);
  assert.deepEqual(cache.missing(keys), []);

  const few = new FullStore("allkeys-lfu", { shardCount: 2 });
  const large = few.fill("key", 128, PAGE_BYTES);
  few.runBackground();
  assert.deepEqual(few.missing(large), []);
});

Deno.test("a store that was loaded full gets free slots only once writes have evicted as many", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  const keys: string[] = cache.fill("key", 6400, 500);
  deferReserve(cache.store);
  cache.runBackground();
  assert.equal(cache.missing(keys).length, 0);
  cache.evict(16);
  cache.runBackground();
  assert.equal(cache.missing(keys).length, 16);

  // New keys take the victims' slots.
  cache.evict(84);
  cache.fill("new", 100, 500);
  cache.runBackground();
  assert.ok(cache.missing(keys).length >= 200);
});

Deno.test("a store that was loaded full still evicts what exceeds its limit", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  cache.fill("key", 25_000, 500);
  deferReserve(cache.store);
  cache.shrink(PAGE_BYTES);
  assert.ok(cache.freeBytes >= 0);
});

Deno.test("a store that fills up after loading gets its free slots at once", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  const keys: string[] = cache.fill("key", 6400, 500);
  cache.store.account.limitBytes *= 2;
  deferReserve(cache.store);
  cache.fill("new", 6400, 500);
  cache.runBackground();
  assert.ok(cache.missing(keys).length > 0);
});

Deno.test("background eviction reports more work only while it can make progress", () => {
  for (const count of [100, 400]) {
    const cache = new FullStore("allkeys-lfu");
    const hasMore = (): boolean =>
      cache.store.shards.some((shard) => cache.evictor.runBackgroundStep(shard));
    cache.fill("key", count, 15_000);
    cache.store.account.limitBytes = 3 * PAGE_BYTES;
    cache.log.space = 0;
    assert.equal(hasMore(), false);
    cache.log.space = Infinity;
    assert.equal(hasMore(), true);
  }
});

Deno.test("a lower limit evicts the oldest of a few keys, whatever their shards", () => {
  const cache = new FullStore("volatile-lru");
  const keys = cache.fill("key", 30, PAGE_BYTES);
  const used = keys.filter((key) => cache.access.shardOf(cache.access.key(key)).number === 0);
  cache.read(used);
  cache.shrink(3 * PAGE_BYTES);
  assert.deepEqual([cache.missing(used), cache.missing(keys).length], [[], 3]);
});

Deno.test("a write whose time slice ends before flushed keys are freed waits, and evicts nothing", () => {
  const cache = new FullStore("allkeys-lfu");
  const { evictor } = cache;
  const live = cache.fill("live", 200, 7000);
  cache.fill("dead", 12_000, 100, 0, 1);
  cache.store.flushLazily(1);
  evictor.pending.beginSlice();
  assert.equal(evictor.reclaim(18 * PAGE_BYTES), false);
  assert.ok(evictor.pending.endSlice() > 0);
  assert.ok(evictor.reclaim(18 * PAGE_BYTES));
  assert.deepEqual(cache.missing(live), []);
});

Deno.test("eviction stops once another thread has flushed enough keys", () => {
  for (
    const [policy, count] of [
      ["allkeys-lru", 200],
      ["volatile-lru", 200],
      ["volatile-lru", 100],
    ] as const
  ) {
    const cache = new FullStore(policy);
    const { store, evictor } = cache;
    const live = cache.fill("live", count, 15_000);
    cache.place("dead", 3);
    cache.fill("dead", 3, 400_000, 0, 1);
    cache.log.space = 1;
    cache.log.awaitRoom = () => {
      cache.log.space = Infinity;
      store.flushLazily(1);
    };
    assert.ok(evictor.reclaim(8 * PAGE_BYTES));
    assert.equal(cache.missing(live).length, 1, policy);
  }
});

Deno.test("under noeviction a write gets the pages that a flush has left half empty", () => {
  const cache = new FullStore("noeviction", { shardCount: 1 });
  for (let i = 0; i < 400; i++) cache.fill(`${i}`, 10, 300, 0, i % 2);
  cache.store.flushLazily(1);
  assert.ok(cache.evictor.reclaim(5 * PAGE_BYTES));
  cache.evictor.finishPending();
  assert.equal(cache.evictor.pending.hasWork, false);
});

Deno.test("a write after a lower limit does not evict the whole excess from its shard", () => {
  const cache = new FullStore("allkeys-lfu");
  const keys = cache.fill("key", 2000, 500);
  cache.store.account.limitBytes -= 8 * PAGE_BYTES;
  assert.equal(cache.makeRoom(1), false);
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("a small write takes one expired key of another shard, and no page of live ones", () => {
  const cache = new FullStore("allkeys-lfu");
  const live = cache.fill("live", 2000, 500);
  cache.place("dead", 1);
  cache.fill("dead", 1, 500, NOW_MS - 1);
  assert.equal(cache.makeRoom(0), false);
  assert.ok(cache.evictor.reclaim(500, true));
  assert.deepEqual([cache.missing(live), cache.store.totals().expired], [[], 1]);
});

Deno.test("a write of many keys gives up in a shard without evictable keys", () => {
  const cache = new FullStore("volatile-lru", { shardCount: 1 });
  cache.fill("key", 200, 500, 0);
  assert.equal(cache.makeRoom(0, PAGE_BYTES), false);
});

Deno.test("a write that fails again gets a page from compaction", () => {
  const cache = new FullStore("allkeys-lfu", { shardCount: 1 });
  cache.fill("key", 1000, 900);
  assert.ok(cache.makeRoom(1));
  assert.ok(cache.freeBytes >= PAGE_BYTES);
});

Deno.test("memory for an upload is freed only if eviction can make it fit", () => {
  const cache = new FullStore("volatile-lru");
  cache.fill("lasting", 30, PAGE_BYTES, 0);
  const keys = cache.fill("key", 10, PAGE_BYTES);
  cache.evictor.ensureFree(0, 20 * PAGE_BYTES);
  assert.deepEqual(cache.missing(keys), []);
  cache.evictor.ensureFree(0, 5 * PAGE_BYTES);
  assert.equal(cache.missing(keys).length, 5);
});

Deno.test("a write is not refused while free memory, or the slot of one evictable key, may hold it", () => {
  const cache = new FullStore("volatile-lru");
  cache.fill("lasting", 30, PAGE_BYTES, 0);
  assert.equal(cache.evictor.canFree(1000), false);
  cache.store.account.limitBytes += PAGE_BYTES;
  assert.ok(cache.evictor.canFree(50_000));
  cache.fill("key", 1, 900);
  assert.ok(cache.evictor.canFree(1000));
});

Deno.test("keys that a cache rule has stopped protecting can be evicted again", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  cache.fill("key", 30, PAGE_BYTES);
  cache.protect("key");
  assert.equal(cache.evict(1), 0);
  assert.equal(cache.evictor.canFree(1000), false);
  cache.protect("other");
  assert.ok(cache.evictor.canFree(5 * PAGE_BYTES));
  // Writes under the second rule must invalidate the counts of the first.
  for (let i = 0; i < 30; i++) cache.access.remove(`key:${i}`);
  cache.fill("new", 30, 10);
  cache.protect("key");
  assert.equal(cache.evict(1), 1);
});

function emptyOnePage(cache: FullStore): number {
  const victims = new ShardEvictor(cache.store, cache.log);
  victims.choice.policy = ALLKEYS_LRU;
  victims.resetExemption();
  return cache.inFirstShard((shard) => emptyPage(cache.store, victims, shard));
}

Deno.test("a page that has to be emptied is one that loses no large value", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  assert.equal(emptyOnePage(cache), 0);
  const large = cache.fill("large", 1, 600_000);
  const small = cache.fill("small", 30, 900);
  cache.access.remove(small[3]);
  assert.deepEqual([emptyOnePage(cache), cache.missing(large)], [29, []]);
  assert.deepEqual([emptyOnePage(cache), cache.missing(large)], [1, large]);
});

Deno.test("no page is emptied while flushed keys hold memory", () => {
  const cache = new FullStore("allkeys-lru", { shardCount: 1 });
  const live = cache.fill("live", 3, 900);
  cache.fill("dead", 2000, 10, 0, 1);
  cache.store.flushLazily(1);
  emptyOnePage(cache);
  assert.deepEqual(cache.missing(live), []);
});

Deno.test("the eviction of a large hash ends a batch of victims, although it is freed in steps", () => {
  const cache = new FullStore("volatile-ttl", { shardCount: 1 });
  const fields = Array.from(
    { length: 1500 },
    (_, i) => ({ name: `${i}`, value: new Uint8Array(3000), expiresAtMs: 0 }),
  );
  assert.ok(new StoreHashes(cache.access).put(cache.access.key("hash"), fields, LATER_MS - 1));
  const keys = cache.fill("key", 30, 10);
  assert.equal(cache.evict(16), 1);
  assert.deepEqual(cache.missing(keys), []);
  assert.ok(cache.freeBytes >= PAGE_BYTES);
});

Deno.test("background eviction takes the flushed keys of another shard first", () => {
  const cache = new FullStore("allkeys-lfu");
  const live = cache.fill("live", 2000, 500);
  cache.place("dead", 1);
  cache.fill("dead", 1, 400_000, 0, 1);
  cache.store.flushLazily(1);
  cache.store.account.limitBytes -= PAGE_BYTES;
  for (let i = 0; i < 10; i++) cache.evictor.runBackgroundStep(cache.store.shards[0]);
  assert.ok(cache.freeBytes > 0);
  assert.deepEqual(cache.missing(live), []);
});
