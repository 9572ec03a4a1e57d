// The keys of a lazily flushed database: what hiding and freeing them costs, and who sees them.
import assert from "node:assert/strict";
import { ALLKEYS_LRU } from "../../../src/config/eviction_policies.ts";
import { TRANSFERRED_BYTES_MIN } from "../../../src/limits.ts";
import { FlushBacklog } from "../../../src/persistence/flush_backlog.ts";
import { hideDatabase } from "../../../src/store/flushed_keys.ts";
import {
  collectEntries,
  Evictor,
  findByHash,
  type Store,
  transferValue,
} from "../../../src/store/store.ts";
import { openStore, type StoreAccess } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { listen } from "../../support/store/store_listeners.ts";

const KEYS = 1000;
const VALUE = new Uint8Array(200);

/** Returns one shard with a key in database 0, and KEYS keys with a TTL in database 1. */
function openFilled(): StoreAccess {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 22, maxValueBytes: 1000 });
  access.put("kept", VALUE);
  for (let i = 0; i < KEYS; i++) access.put(`${i}`, VALUE, { database: 1, expiresAtMs: 100 });
  return access;
}

function pendingOf(store: Store): number {
  return store.totals().lazyFreePending;
}

Deno.test("hideDatabase() reads no key, and a background step frees a bounded number", () => {
  const { store } = openFilled();
  const [shard] = store.shards;
  store.withAllLocked(() =>
    hideDatabase(Object.create(shard, { buckets: { value: null }, i32: { value: null } }), 1)
  );
  assert.deepEqual(store.entryCounts(1), { entries: 0, expiring: 0 });
  assert.equal(pendingOf(store), KEYS);
  for (let before = KEYS; store.compactor.freeBriefly(shard); before = pendingOf(store)) {
    assert.ok(before - pendingOf(store) < 300);
  }
  assert.equal(store.totals().lazyFreed, KEYS);
  assert.equal(checkInvariants(store).entries, 1);
});

Deno.test("an insertion frees only its stripe, and flush() only its database", () => {
  const access = openFilled();
  access.store.flushLazily(1);
  access.put("7", VALUE, { database: 2 });
  access.store.flush(2);
  assert.ok(pendingOf(access.store) > KEYS - 40);
  access.store.flush(1);
  assert.equal(pendingOf(access.store), 0);
});

Deno.test("a flush of another database keeps the first one's keys hidden", () => {
  const access = openFilled();
  const { store } = access;
  store.flushLazily(1);
  store.withAllLocked(() => hideDatabase(store.shards[0], 0));
  assert.equal(pendingOf(store), KEYS + 1);
  for (let i = 0; i < KEYS; i++) {
    assert.equal(findByHash(store.shards[0], access.key(`${i}`, 1).hash, () => true), 0);
  }
});

Deno.test("flushed keys break a watch, and are hidden from reports and lookups by hash", () => {
  const access = openFilled();
  const { store } = access;
  const [shard] = store.shards;
  const key = access.key("7", 1);
  const watch = store.watch(key, 0);
  store.flushLazily(1);
  assert.ok(store.isWatchBroken(watch, key, 0));
  assert.equal(findByHash(shard, key.hash, () => true), 0);
  store.scanTtls(shard, 0, store.bucketCount(shard), Infinity, () => assert.fail("visited"));
  collectEntries([shard], false, new Int32Array(64), ({ length }) => assert.equal(length, 2));
  assert.equal(store.shardStats()[0].entries, 1);
  assert.equal(store.diskTotals().entries, 1);
});

Deno.test("flushed keys neither expire nor are evicted", () => {
  const { store } = openFilled();
  const [shard] = store.shards;
  listen(store, { changed: (event) => assert.fail(event), replaced() {}, unlocked() {} });
  store.flushLazily(1);
  assert.equal(store.sweepAll(shard, 200), 0);
  const evictor = new Evictor(store, null);
  evictor.begin(ALLKEYS_LRU, 0, false);
  store.lockWrite(shard);
  while (store.compactor.hasPendingFrees) evictor.evict(shard, 16);
  store.unlockWrite(shard);
  assert.equal(store.totals().evicted, 0);
});

Deno.test("transferValue() needs no copy if the new name is that of a flushed key", () => {
  const access = openStore({ shardCount: 2, maxmemoryBytes: 2 ** 24, maxValueBytes: 2 ** 23 });
  const { store } = access;
  const from = access.key("large");
  const shard = access.shardOf(from);
  const names = Array.from({ length: 64 }, (_, i) => `${i}`);
  const to = names.map((name) => access.key(name, 1)).find((key) => access.shardOf(key) !== shard)!;
  for (const name of names) access.put(name, VALUE);
  access.putKey(from, new Uint8Array(TRANSFERRED_BYTES_MIN));
  access.putKey(to, VALUE);
  store.flushLazily(1);
  store.withAllLocked(() => assert.ok(transferValue(shard, from, access.shardOf(to), to, 0)));
  assert.equal(access.getKey(to)?.length, TRANSFERRED_BYTES_MIN);
  checkInvariants(store);
});

Deno.test("FlushBacklog frees flushed keys in proportion to the next effect", () => {
  const { store } = openFilled();
  const backlog = new FlushBacklog(store);
  backlog.flush(1);
  backlog.makeRoom(VALUE.length);
  assert.ok(pendingOf(store) > KEYS / 2);
  backlog.makeRoom(KEYS * VALUE.length);
  assert.equal(pendingOf(store), 0);
});
