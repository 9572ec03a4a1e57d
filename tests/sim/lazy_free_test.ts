// suite: long
// Lazy freeing of large collections. Their memory must come back in steps, whatever else happens in
// the shard.
import assert from "node:assert/strict";
import { StreamId } from "../../src/bytes/stream_id.ts";
import { ALLKEYS_LRU } from "../../src/config/eviction_policies.ts";
import { entries, Evictor } from "../../src/store/store.ts";
import { openStore, type StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";

const MEMBERS = 60_000;

type Fill = (access: StoreAccess, name: string) => void;

/** Members of different lengths, so that parts have different size classes. */
const memberOf = (i: number) => `member:${i}`.padEnd(10 + i % 23, "x");

const KINDS: Record<string, Fill> = {
  set: (access, name) => {
    const set = access.store.createSet(), key = access.key(name), shard = access.shardOf(key);
    access.store.lockWrite(shard);
    assert.ok(set.prepare(shard, key, 1, 4, false, 0, 0));
    for (let i = 0; i < MEMBERS; i++) {
      const { view, start, end } = access.key(memberOf(i));
      assert.equal(set.add(new Uint8Array(view.buffer), view, start, end), 1);
    }
    set.link(key, 0);
    access.store.unlockWrite(shard);
  },
  "hash with long values": (access, name) => {
    const hash = access.store.createHash(), key = access.key(name), shard = access.shardOf(key);
    const value = new Uint8Array(20_000);
    access.store.lockWrite(shard);
    assert.ok(hash.prepare(shard, key, 1, 0, 0, 1));
    for (let i = 0; i < 1500; i++) {
      const { view, start, end } = access.key(memberOf(i)), from = new DataView(value.buffer);
      assert.ok(hash.set(view, start, end, value, from, 0, i % 3 === 0 ? 19_992 : 9, 0) >= 0);
    }
    hash.link(key, 0);
    access.store.unlockWrite(shard);
  },
  "list with long elements": (access, name) => {
    const list = access.store.createList(), key = access.key(name), shard = access.shardOf(key);
    access.store.lockWrite(shard);
    assert.ok(list.prepare(shard, key, 0, 0, false));
    for (let i = 0; i < MEMBERS; i++) {
      const { view, start, end } = access.key(i % 200 === 0 ? "x".repeat(20_000) : memberOf(i));
      list.setElement(new Uint8Array(view.buffer), view, start, end);
      assert.ok(list.push(i % 3 === 0));
    }
    list.link(key, 0);
    access.store.unlockWrite(shard);
  },
  stream: (access, name) => {
    const stream = access.store.createStream(), key = access.key(name);
    const shard = access.shardOf(key), id = new StreamId();
    access.store.lockWrite(shard);
    assert.ok(stream.prepare(shard, key, 0));
    for (let i = 0; i < MEMBERS; i++) {
      const { view, start, end } = access.key(i % 200 === 0 ? "x".repeat(20_000) : memberOf(i));
      assert.ok(stream.add(id.setMs(i + 1), new Uint8Array(view.buffer, start), end - start));
    }
    stream.link(key, 0);
    access.store.unlockWrite(shard);
  },
  "sorted set": (access, name) => {
    const set = access.store.createSortedSet(), key = access.key(name);
    const shard = access.shardOf(key);
    access.store.lockWrite(shard);
    assert.ok(set.prepare(shard, key, 8, 1, 0));
    for (let i = 0; i < MEMBERS; i++) {
      const { view, start, end } = access.key(memberOf(i));
      assert.ok(!set.find(view, start, end) && set.add(i * 7919 % MEMBERS));
    }
    set.link(key, 0);
    access.store.unlockWrite(shard);
  },
};

function remove(access: StoreAccess, name: string): void {
  const key = access.key(name), shard = access.shardOf(key);
  access.store.lockWrite(shard);
  entries.removeFound(shard, entries.findKey(shard, key));
  access.store.unlockWrite(shard);
}

for (const [kind, fill] of Object.entries(KINDS)) {
  Deno.test(`a deleted large ${kind} is freed lazily, even if its key is created again`, () => {
    const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 26 }), { store } = access;
    const shard = store.shards[0], empty = store.account.usedBytes;
    fill(access, "large");
    const full = store.account.usedBytes;
    remove(access, "large");
    // Only one write's share has been freed.
    assert.ok(store.account.usedBytes > (empty + full) / 2, "it was freed at once");
    // Create the key again. Its writes free parts of the old value meanwhile.
    fill(access, "large");
    for (let i = 0; i < 300; i++) access.put(`key ${i}`, new Uint8Array(100));
    checkInvariants(store);
    remove(access, "large");
    for (let i = 0; i < 10_000; i++) store.compactor.compactInBackground(shard, 0);
    const left = store.account.usedBytes;
    assert.ok(left < empty + (full - empty) / 4, `${left} bytes of ${full}, ${empty} before`);
    checkInvariants(store);
  });
}

Deno.test("an evicted large set is freed before any other key is evicted", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 26 }), { store } = access;
  KINDS.set(access, "large");
  for (let i = 0; i < 1000; i++) access.put(`key ${i}`, new Uint8Array(100));
  const evictor = new Evictor(store, null), shard = store.shards[0], large = access.key("large");
  evictor.begin(ALLKEYS_LRU, 0, false);
  store.lockWrite(shard);
  while (entries.findKey(shard, large) !== 0) assert.equal(evictor.evict(shard, 1), 1);
  const left = store.shardStats()[0].entries, wantedUnits = 16_384;
  // Each call frees the requested amount from the set, and evicts no key.
  for (let i = 0; i < 2; i++) assert.equal(evictor.evict(shard, 1000, wantedUnits), 1);
  assert.equal(store.shardStats()[0].entries, left);
  store.unlockWrite(shard);
  checkInvariants(store);
});
