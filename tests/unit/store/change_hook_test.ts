// The events that listeners receive for keys that expire, are evicted or become empty.
import assert from "node:assert/strict";
import { ALLKEYS_RANDOM } from "../../../src/config/eviction_policies.ts";
import { type ChangeListener, Evictor } from "../../../src/store/store.ts";
import { openStore } from "../../support/store/store_access.ts";
import { StoreHashes } from "../../support/store/store_hashes.ts";
import { listen, unlisten } from "../../support/store/store_listeners.ts";

Deno.test("listen() reports expired and evicted keys until unlisten()", () => {
  const access = openStore({ shardCount: 1 }), { store } = access, [shard] = store.shards;
  const hashes = new StoreHashes(access), value = new Uint8Array(1);
  const heard: string[] = [];
  const listener: ChangeListener = {
    changed: (event, database, key) =>
      heard.push(`${event} ${database} ${new TextDecoder().decode(key.slice())}`),
    replaced: (database) => heard.push(`replaced ${database}`),
    unlocked: () => {},
  };
  const take = () => heard.splice(0).sort();
  access.put("before", value, { expiresAtMs: 10 });
  access.remove("before", 20);
  assert.equal(store.isObserved(shard), false);

  listen(store, listener);
  assert.equal(store.isObserved(shard), true);
  access.put("met", value, { expiresAtMs: 10, database: 3 });
  assert.equal(access.remove("met", 20, 3), false);
  assert.deepEqual(take(), ["expired 3 met"]);

  access.put("swept", value, { expiresAtMs: 10 });
  const field = (name: string, expiresAtMs: number) => ({ name, value, expiresAtMs });
  hashes.put(access.key("some"), [field("a", 10), field("b", 0)]);
  hashes.put(access.key("all"), [field("a", 10)]);
  store.sweep(shard, 100, 20);
  assert.deepEqual(take(), ["del 0 all", "expired 0 swept", "hexpired 0 all", "hexpired 0 some"]);

  const evictor = new Evictor(store, null);
  evictor.begin(ALLKEYS_RANDOM, 20, false);
  store.lockWrite(shard);
  evictor.evict(shard, 1);
  store.unlockWrite(shard);
  store.flush(-1);
  assert.deepEqual(take(), ["evicted 0 some", "replaced -1"]);

  unlisten(store, listener);
  unlisten(store, listener);
  assert.equal(store.isObserved(shard), false);
  access.put("after", value, { expiresAtMs: 10 });
  store.sweep(shard, 100, 20);
  assert.deepEqual(take(), []);
});

Deno.test("notifyChange() reports keys with a blocked client, lease or watch, and few others", () => {
  const access = openStore({ shardCount: 1 }), { store } = access, [shard] = store.shards;
  const own = access.key("own"), { hash, database } = own, bytes = new TextEncoder().encode("own");
  const heard: string[] = [];
  store.listeners.add({
    changed: (event, _database, key) =>
      heard.push(`${event} ${new TextDecoder().decode(key.slice())}`),
    replaced: () => {},
    unlocked: () => {},
  });
  const wait = { ticket: 1, firstEntry: 0, worker: 0, row: 0, args: [bytes], keyArgument: 0 };
  const interests: Readonly<Record<string, () => () => void>> = {
    lease: () => {
      store.leases.take(shard, { hash, database, bytes }, 1, 1000);
      return () => store.leases.end(shard, { hash, database, bytes });
    },
    wait: () => {
      const entry = store.waits.add(shard, { ...wait, key: { hash, database, bytes, type: 1 } });
      return () => store.waits.free(shard, entry);
    },
    watch: () => {
      const watch = store.watch(own, 0);
      return () => store.unwatch(watch);
    },
  };
  for (const [name, begin] of Object.entries(interests)) {
    const end = begin();
    assert.equal(store.isObserved(shard), true, name);
    // Change the other keys first, because a change of the key itself ends the lease.
    for (let i = 0; i < 1000; i++) store.notifyChange(shard, "set", access.key(`other${i}`));
    assert.ok(heard.splice(0).length < 30, name);
    access.put("gone", new Uint8Array(1), { expiresAtMs: 10 });
    store.sweep(shard, 100, 20);
    assert.deepEqual(heard, [], `${name}: what expires is not of the key`);
    store.notifyChange(shard, "set", access.key("own"));
    assert.deepEqual(heard.splice(0), ["set own"], name);
    end();
    assert.equal(store.isObserved(shard), false, name);
    store.notifyChange(shard, "set", access.key("own"));
    assert.deepEqual(heard, [], name);
  }
});
