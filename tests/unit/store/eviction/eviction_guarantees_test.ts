// suite: long
// What eviction guarantees under every policy, through each entry point, with few keys and with many.
import assert from "node:assert/strict";
import { EVICTION_POLICIES } from "../../../../src/config/eviction_policies.ts";
import { PAGE_BYTES } from "../../../../src/store/layout.ts";
import { FullStore, LATER_MS, NOW_MS } from "./full_store.ts";

const SETTINGS: string[] = [
  ...EVICTION_POLICIES.slice(1),
  "allkeys-lru tinylfu",
  "volatile-lru tinylfu",
];
/** Plain LRU has fast paths of its own. */
const SOME_SETTINGS: string[] = ["allkeys-lru", "volatile-lfu"];
/** The number and size of the keys in a group. Few keys are ranked across shards, many are sampled. */
const SHAPES: [number, number][] = [[24, 60_000], [200, 7000]];
const NEEDED_BYTES = 3 * PAGE_BYTES;

/** Each frees NEEDED_BYTES. */
const WAYS: Record<string, (cache: FullStore) => void> = {
  "a large write": (cache) => void cache.evictor.reclaim(NEEDED_BYTES),
  "a transaction": (cache) => cache.reclaimInTransaction(NEEDED_BYTES),
  "a lower limit": (cache) => {
    cache.shrink(NEEDED_BYTES);
    cache.store.account.limitBytes += NEEDED_BYTES;
  },
};

function testAll(
  title: string,
  settings: readonly string[],
  test: (cache: FullStore, count: number, bytes: number, setting: string) => void,
): void {
  Deno.test(title, () => {
    for (const setting of settings) {
      for (const [count, bytes] of SHAPES) {
        try {
          test(new FullStore(setting), count, bytes, setting);
        } catch (cause) {
          throw new Error(`${setting}, groups of ${count} keys`, { cause });
        }
      }
    }
  });
}

for (const [way, free] of Object.entries(WAYS)) {
  testAll(
    `${way} evicts unused keys, logs them, and stops once it has enough`,
    SETTINGS,
    (cache, count, bytes, setting) => {
      const used = cache.fill("used", count / 4, bytes, LATER_MS + 1e6);
      const unused = cache.fill("unused", count, bytes);
      for (let i = 0; i < 3; i++) cache.read(used);
      free(cache);
      assert.ok(cache.freeBytes >= NEEDED_BYTES);
      assert.ok(cache.missing(unused).length < count / 2);
      if (!setting.endsWith("random")) assert.ok(cache.missing(used).length <= count / 50);
      cache.assertLogged([...used, ...unused]);
    },
  );

  testAll(
    `${way} evicts no key that the WAL has no space for`,
    SOME_SETTINGS,
    (cache, count, bytes) => {
      const keys = cache.fill("key", count, bytes);
      cache.log.space = 1;
      free(cache);
      cache.assertLogged(keys);
      if (way === "a large write") assert.ok(cache.freeBytes >= NEEDED_BYTES);
      else assert.deepEqual([cache.missing(keys).length, cache.log.waitCount], [1, 0]);
    },
  );

  for (const kind of ["expired", "flushed", "deleted"]) {
    testAll(
      `${way} takes the memory of ${kind} keys first`,
      SOME_SETTINGS,
      (cache, count, bytes) => {
        const live = cache.fill("live", count, bytes);
        const dead = cache.fill("dead", 800, 1500, kind === "expired" ? NOW_MS - 1 : 0, 1);
        if (kind === "flushed") cache.store.flushLazily(1);
        if (kind === "deleted") {
          for (const key of dead.filter((_, i) => i % 8 > 0)) cache.access.remove(key, 0, 1);
        }
        free(cache);
        assert.deepEqual(cache.missing(live), []);
        assert.ok(cache.freeBytes >= NEEDED_BYTES);
      },
    );
  }

  testAll(`${way} evicts nothing under noeviction`, ["noeviction"], (cache, count, bytes) => {
    const keys = cache.fill("key", count, bytes);
    free(cache);
    assert.equal(cache.makeRoom(0), false);
    assert.deepEqual(cache.missing(keys), []);
  });
}

testAll(
  "protected keys stay when nothing else is left",
  SETTINGS,
  (cache, count, bytes, setting) => {
    const others = cache.fill("other", count / 2, bytes);
    const kept = cache.fill("kept", count / 2, bytes);
    cache.protect("kept");
    if (setting.startsWith("volatile")) kept.push(...cache.fill("lasting", count / 4, bytes, 0));
    cache.read(others);
    assert.deepEqual([count / 4, count].map((keys) => cache.evictor.canFree(keys * bytes)), [
      true,
      false,
    ]);
    for (let tries = 0; tries < 8; tries++) cache.makeRoom(tries);
    cache.evictor.reclaim(cache.store.account.limitBytes - 3 * PAGE_BYTES);
    cache.shrink(cache.store.account.limitBytes - PAGE_BYTES);
    assert.deepEqual(cache.missing([...kept, ...others]), others);
  },
);

testAll("a value that can never fit evicts nothing", SOME_SETTINGS, (cache, count, bytes) => {
  const keys = cache.fill("key", count, bytes);
  assert.equal(cache.evictor.canFree(2 ** 30), false);
  assert.equal(cache.evictor.reclaim(cache.store.account.limitBytes), false);
  assert.deepEqual(cache.missing(keys), []);
});

testAll("a command's own keys are evicted last", SOME_SETTINGS, (cache, count, bytes) => {
  const own = cache.fill("own", count / 8, bytes);
  const others = cache.fill("other", count, bytes);
  cache.fill("kept", 1, bytes);
  cache.protect("kept");
  cache.evictor.spared = cache.hashesOf(own);
  cache.evictor.reclaim(NEEDED_BYTES);
  assert.deepEqual(cache.missing(own), []);
  cache.evictor.spared = cache.hashesOf([...own, ...others]);
  const neededBytes = cache.freeBytes + NEEDED_BYTES;
  assert.deepEqual(
    [true, false].map((keeps) => cache.evictor.canFree(neededBytes + NEEDED_BYTES, keeps)),
    [false, true],
  );
  for (let tries = 0; tries < 2; tries++) cache.evictor.reclaim(neededBytes);
  assert.ok(cache.freeBytes >= neededBytes);
});

testAll(
  "a transaction leaves a shard alone that is locked",
  SOME_SETTINGS,
  (cache, count, bytes) => {
    const { store, access } = cache;
    const keys = cache.fill("key", count, bytes);
    store.lockWrite(store.shards[1]);
    cache.reclaimInTransaction(NEEDED_BYTES);
    store.unlockWrite(store.shards[1]);
    const shards = cache.missing(keys).map((key) => access.shardOf(access.key(key)).number);
    assert.deepEqual([...new Set(shards)], [0]);
  },
);

testAll(
  "an atomic change outside a transaction evicts nothing",
  SOME_SETTINGS,
  (cache, count, bytes) => {
    const keys = cache.fill("key", count, bytes);
    assert.equal(cache.store.changeAtomically(() => cache.evictor.reclaim(NEEDED_BYTES)), false);
    assert.deepEqual(cache.missing(keys), []);
  },
);

Deno.test("a small write evicts nothing while expired or flushed keys hold memory", () => {
  for (const isFlushed of [false, true]) {
    const cache = new FullStore("allkeys-lfu");
    const live = cache.fill("live", 300, 1000);
    cache.fill("dead", 4000, 200, isFlushed ? 0 : NOW_MS - 1, 1);
    if (isFlushed) cache.store.flushLazily(1);
    assert.deepEqual([cache.makeRoom(0), cache.makeRoom(1)], [true, false]);
    assert.ok(cache.evictor.reclaim(1000, true));
    cache.store.account.endReserve();
    cache.evictor.finishPending();
    assert.equal(cache.store.compactor.hasPendingFrees, false);
    assert.deepEqual(cache.missing(live), []);
  }
});

Deno.test("a small write that keeps failing frees a page, as far as the WAL has space", () => {
  for (const space of [1, 80, Infinity]) {
    const cache = new FullStore("allkeys-random");
    const keys = cache.fill("key", 1500, 900);
    cache.log.space = space;
    assert.equal(cache.makeRoom(6), space > 1);
    cache.assertLogged(keys);
    if (space > 1) assert.ok(cache.freeBytes >= PAGE_BYTES);
    else assert.equal(cache.missing(keys).length, space);
  }
});

Deno.test("a victim whose TTL has passed counts as expired, also without active expiry", () => {
  for (const setting of ["volatile-lru", "volatile-lru tinylfu"]) {
    for (const [count, bytes] of SHAPES) {
      const cache = new FullStore(setting);
      cache.fill("live", count / 8, bytes);
      const dead = cache.fill("dead", count, bytes, NOW_MS - 1);
      cache.evictor.expiryBoundMs = 0;
      cache.evictor.reclaim(NEEDED_BYTES);
      const { expired, evicted } = cache.store.totals();
      assert.deepEqual([expired, evicted], [cache.missing(dead).length, 0]);
    }
  }
});

Deno.test("unused large values that have gathered in one shard are evicted before used keys", () => {
  for (const setting of ["allkeys-lru", "volatile-lru", "volatile-ttl", "allkeys-sieve"]) {
    for (const free of Object.values(WAYS)) {
      const cache = new FullStore(setting);
      const { access } = cache;
      cache.place("large", 40);
      const large = cache.fill("large", 40, 60_000);
      const used = cache.fill("used", 200, 7000, LATER_MS + 1e6);
      cache.fill("lasting", setting.startsWith("volatile") ? 20 : 0, 10, 0);
      cache.read(used);
      cache.evictor.spared = cache.hashesOf(large.slice(0, 2));
      assert.equal(cache.makeRoom(0), false, setting);
      free(cache);
      assert.ok(cache.freeBytes >= NEEDED_BYTES, setting);
      const others = used.filter((key) => access.shardOf(access.key(key)).number === 0);
      assert.deepEqual(cache.missing([...others, ...large.slice(0, 2)]), [], setting);
    }
  }
});

function withDiskCache(readyUntilMs: number): FullStore {
  const disk = { capacityBytes: 2 ** 26, valueBytesMin: 4096, driveBytes: 0 };
  const cache = new FullStore("allkeys-lru", { disk });
  cache.store.disk.status = "ok";
  cache.store.disk.readyUntilMs = readyUntilMs;
  return cache;
}

Deno.test("nothing is evicted while the disk cache keeps up", () => {
  const cache = withDiskCache(LATER_MS);
  const keys = cache.fill("key", 300, 7000);
  cache.shrink(PAGE_BYTES);
  assert.equal(cache.makeRoom(0), false);
  assert.ok(cache.evictor.reclaim(NEEDED_BYTES, true));
  assert.ok(cache.access.put("new", new Uint8Array(1000)));
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("the disk cache counts why it did not save an evicted value", () => {
  for (const [cause, bytes] of [["disk_behind", 7000], ["too_small", 3000]] as const) {
    const cache = withDiskCache(0);
    const keys = cache.fill("key", 300, bytes);
    assert.ok(cache.evictor.reclaim(NEEDED_BYTES));
    assert.ok(cache.freeBytes >= NEEDED_BYTES);
    assert.equal(cache.store.disk.counter(cause), cache.missing(keys).length);
  }
});

Deno.test("protected keys stay when the disk cache is behind", () => {
  const cache = withDiskCache(0);
  const keys = cache.fill("key", 300, 7000);
  cache.protect("key");
  assert.equal(cache.evictor.reclaim(NEEDED_BYTES, true), false);
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("values on their way to the disk cause no eviction", () => {
  const cache = withDiskCache(0);
  const { account, disk } = cache.store;
  const keys = cache.fill("key", 300, 7000);
  account.limitBytes += 2 * NEEDED_BYTES;
  disk.countTransit(2 ** 28, 1);
  account.addForClients(disk.transitUnits);
  assert.equal(cache.evictor.hasRoomForValue(0), false);
  assert.ok(cache.evictor.reclaim(NEEDED_BYTES, true));
  assert.ok(cache.access.put("new", new Uint8Array(1000)));
  assert.deepEqual(cache.missing(keys), []);
});

Deno.test("a small write does not evict the newest of a few keys because they share its shard", () => {
  const cache = new FullStore("volatile-ttl");
  const { access } = cache;
  const old = cache.fill("old", 20, 7000);
  for (const key of old) if (access.shardOf(access.key(key)).number === 0) access.remove(key);
  const newest = cache.fill("newest", 20, 7000, LATER_MS + 1e6);
  cache.makeRoom(0);
  assert.deepEqual(cache.missing(newest), []);
});

Deno.test("the only keys with a TTL are found in a large index", () => {
  const cache = new FullStore("volatile-ttl");
  cache.fill("lasting", 60_000, 1, 0);
  const keys = Array.from(
    { length: 24 },
    (_, i) => cache.fill(`${i}`, 1, 60_000, LATER_MS + i * 1e6)[0],
  );
  cache.evictor.reclaim(3 * NEEDED_BYTES);
  const evicted = cache.missing(keys);
  assert.ok(evicted.length >= 9);
  assert.deepEqual(evicted, keys.slice(0, evicted.length));
});
