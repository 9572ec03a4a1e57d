// suite: long
// Scans and random keys of a small database that shares its shards with a large one.
import assert from "node:assert/strict";
import * as L from "../../../src/store/layout.ts";
import { entries, record, type Shard } from "../../../src/store/store.ts";
import { freeFlushedDatabase, hideDatabase } from "../../../src/store/flushed_keys.ts";
import { randomKey } from "../../../src/store/scans.ts";
import { openStore, type StoreAccess } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const MANY = 20_000, FEW = 3;

Deno.test("randomKey() finds each key of a small database, and searches only shards that have any", () => {
  const access = openStore({ shardCount: 16, maxmemoryBytes: 2 ** 26, maxValueBytes: 1000 });
  const value = new Uint8Array(8), names = Array.from({ length: FEW }, (_, i) => `few:${i}`);
  for (let i = 0; i < MANY; i++) assert.ok(access.put(`many:${i}`, value));
  for (const name of names) assert.ok(access.put(name, value, { database: 1 }));
  const shards = access.store.shards.map((shard): Shard => {
    if (shard.words[L.DB_ENTRIES + 1] > 0) return shard;
    return new Proxy(shard, {
      get(target, name) {
        assert.notEqual(name, "buckets", `shard ${shard.number} has none`);
        return Reflect.get(target, name, target);
      },
    });
  });
  const found = new Set<string>();
  for (let i = 0; i < 200; i++) found.add(new TextDecoder().decode(randomKey(shards, 1, 0, null)!));
  assert.deepEqual([...found].sort(), names);
  assert.equal(randomKey(shards, 2, 0, null), null);
});

Deno.test("randomKey() never returns an expired key", () => {
  const access = openStore({ shardCount: 4, maxmemoryBytes: 2 ** 24, maxValueBytes: 1000 });
  assert.ok(access.put("gone", new Uint8Array(8), { expiresAtMs: 100 }));
  assert.equal(randomKey(access.store.shards, 0, 100, null), null);
  assert.equal(randomKey(access.store.shards, 0, 99, null)?.length, 4);
});

/**
 * Scans database 1, calling `between` after each step. Returns its keys and how many were examined.
 */
function walkSmall({ store }: StoreAccess, chains: number, between = () => {}) {
  const names = new Set<string>();
  let looked = 0;
  for (const shard of store.shards) {
    let cursor = 0;
    do {
      cursor = store.scanDatabase(shard, cursor, chains, 1, (_, ref) => {
        looked++;
        if (record.databaseOf(shard, ref) !== 1) return;
        const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
        names.add(new TextDecoder().decode(shard.u8.slice(start, end)));
      });
      between();
    } while (cursor !== 0);
  }
  return { names: [...names].sort(), looked };
}

function openMixed(many: number, few: readonly string[]): StoreAccess {
  const access = openStore({ shardCount: 2, maxmemoryBytes: 2 ** 26, maxValueBytes: 1000 });
  const value = new Uint8Array(8);
  for (let i = 0; i < many; i++) assert.ok(access.put(`many:${i}`, value));
  for (const name of few) assert.ok(access.put(name, value, { database: 1 }));
  return access;
}

Deno.test("scanDatabase() finds the keys of a small database, and examines few others", () => {
  const few = ["a", "b", "c"], access = openMixed(MANY, few);
  const { names, looked } = walkSmall(access, 100);
  assert.deepEqual(names, few);
  assert.ok(looked < MANY / 20, `looked at ${looked} of ${MANY}`);
  // A database's bit stays set after deletions, until a scan finds its group empty.
  for (let i = 0; i < 2000; i++) {
    access.put(`gone:${i}`, new Uint8Array(8), { database: 1 });
    access.remove(`gone:${i}`, 0, 1);
  }
  assert.deepEqual(walkSmall(access, 100).names, few);
  const again = walkSmall(access, 100);
  assert.deepEqual(again.names, few);
  assert.ok(again.looked < MANY / 10, `looked at ${again.looked} of ${MANY} once all was clean`);
  checkInvariants(access.store);
});

Deno.test("scanDatabase() misses no key while the index grows and shrinks", () => {
  const few = Array.from({ length: 40 }, (_, i) => `few:${i}`).sort(), access = openMixed(900, few);
  let step = 0;
  const { names } = walkSmall(access, 3, () => {
    const isGrowing = step++ % 200 < 100;
    for (let i = 0; i < 60; i++) {
      const name = `more:${(step % 100) * 60 + i}`;
      if (isGrowing) access.put(name, new Uint8Array(8));
      else access.remove(name);
    }
  });
  assert.deepEqual(names, few);
  checkInvariants(access.store);
});

Deno.test("a flush searches only the parts of the index that have the database's keys", () => {
  const access = openMixed(MANY, ["a", "b", "c"]), { store } = access;
  for (const database of [1, 2]) {
    for (const shard of store.shards) {
      let looks = 0;
      const counted = new Proxy(shard, {
        get(target, name) {
          if (name === "buckets") looks++;
          return Reflect.get(target, name, target);
        },
      });
      store.lockWrite(shard);
      hideDatabase(counted, database);
      freeFlushedDatabase(counted, database, entries.removeAt);
      store.unlockWrite(shard);
      assert.ok(looks < MANY / 10, `${looks} looks at the index for database ${database}`);
    }
  }
  assert.equal(store.entryCounts(1).entries, 0);
  assert.equal(store.entryCounts(0).entries, MANY);
  checkInvariants(store);
});

Deno.test("flush() deletes most of a shard while its index shrinks, and nothing else", () => {
  const few = ["a", "b", "c"], access = openMixed(MANY, few), { store } = access;
  store.flush(0);
  assert.deepEqual(walkSmall(access, 100).names, few);
  assert.equal(store.entryCounts(0).entries, 0);
  assert.ok(store.shards.every((shard) => store.bucketCount(shard) < 100));
  checkInvariants(store);
});

Deno.test("scanDatabase() visits each lasting key exactly once while the index shrinks and grows", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 26, maxValueBytes: 1000 });
  const { store } = access, [shard] = store.shards, value = new Uint8Array(8), seen: string[] = [];
  const names = Array.from({ length: 100 }, (_, i) => `kept:${i}`);
  for (const name of names) access.put(name, value, { database: 1 });
  let cursor = 0, isLarge = false;
  do {
    isLarge = !isLarge;
    for (let i = 0; i < 600; i++) isLarge ? access.put(`${i}`, value) : access.remove(`${i}`);
    cursor = store.scanDatabase(shard, cursor, 3, 1, (_, ref) => {
      if (record.databaseOf(shard, ref) !== 1) return;
      const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
      seen.push(new TextDecoder().decode(shard.u8.slice(start, end)));
    });
  } while (cursor !== 0);
  assert.deepEqual(seen.sort(), names.sort());
});
