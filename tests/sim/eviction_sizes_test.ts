// suite: long
// A full cache with values of varying size: its memory efficiency, and which values it keeps.
import assert from "node:assert/strict";
import { clockKindOf, EVICTION_POLICIES } from "../../src/config/eviction_policies.ts";
import * as L from "../../src/store/layout.ts";
import { accessStamp, Evictor, record } from "../../src/store/store.ts";
import { openStore, randomFrom, type StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";

const MIB = 2 ** 20, NOW_MS = 1_700_000_000_000, POLICY = EVICTION_POLICIES.indexOf("allkeys-lru");
/** Eviction attempts in the key's own shard, and then across all shards. */
const TRIES_MAX = 8, RECLAIMS_MAX = 20;

/** Writes new keys under `allkeys-lru`, as commands do, until their values total `bytes`. */
function write(access: StoreAccess, prefix: string, bytes: number, sizeOf: () => number): void {
  const { store } = access, evictor = new Evictor(store, null);
  evictor.begin(POLICY, NOW_MS, false);
  for (let count = 0, written = 0; written < bytes; count++) {
    const value = new Uint8Array(sizeOf()), key = access.key(prefix + count);
    const shard = access.shardOf(key), tick = store.accessClock.at(NOW_MS);
    const clock = accessStamp(clockKindOf(POLICY, false), tick, false);
    for (let tries = 0; !access.putKey(key, value, { clock }); tries++) {
      assert.ok(tries < TRIES_MAX + RECLAIMS_MAX, `no room for ${value.length} bytes`);
      if (tries >= TRIES_MAX || value.length > L.INLINE_VALUE_BYTES_MAX) {
        evictor.reclaim(value.length);
        continue;
      }
      store.lockWrite(shard);
      evictor.makeRoom(shard, tries);
      store.unlockWrite(shard);
    }
    written += value.length;
  }
}

/** Returns the lengths of all values, and the total size of values and keys. */
function storedBytes({ store }: StoreAccess): { lengths: number[]; bytes: number } {
  const lengths: number[] = [];
  let bytes = 0;
  for (const shard of store.shards) {
    for (let slot = L.BUCKET_BASE; slot < shard.buckets.length; slot += L.BUCKET_WORDS) {
      for (let place = slot + L.BUCKET_REFS; shard.buckets[place] !== 0; place++) {
        if (place === slot + L.BUCKET_REFS + L.BUCKET_SLOTS) break;
        const ref = shard.buckets[place], length = record.valueBytesOf(shard, ref);
        lengths.push(length);
        bytes += length + record.keyBytesOf(shard, ref);
      }
    }
  }
  return { lengths, bytes };
}

Deno.test("a full cache uses little more than the size of its values, whatever their sizes", () => {
  const seed = 71, random = randomFrom(seed);
  const cases = [
    { mib: 32, workerCount: 1, least: 1024, most: 8024, timesMax: 1.15 },
    { mib: 64, workerCount: 4, least: 1024, most: 8024, timesMax: 1.2 },
    { mib: 16, workerCount: 4, least: 100, most: 2000, timesMax: 1.25 },
  ];
  for (const { mib, workerCount, least, most, timesMax } of cases) {
    const access = openStore({ maxmemoryBytes: mib * MIB, workerCount });
    write(access, "key:", 2 * mib * MIB, () => least + random.below(most - least));
    checkInvariants(access.store);
    // Divide the limit, not the used memory, so that unusable memory counts as waste too.
    const times = mib * MIB / storedBytes(access).bytes;
    const what = `${mib} MiB with ${workerCount} workers`;
    assert.ok(times <= timesMax, `${what}: ${times.toFixed(3)} times their bytes, seed ${seed}`);
  }
});

Deno.test("large values displace the small ones in a full cache", () => {
  const access = openStore({ maxmemoryBytes: 16 * MIB, workerCount: 1 });
  write(access, "small:", 16 * MIB, () => 100);
  write(access, "large:", 24 * MIB, () => 500_000);
  checkInvariants(access.store);
  const large = storedBytes(access).lengths.filter((length) => length === 500_000).length;
  assert.ok(large >= 24, `${large} of the 30 that fit are left`);
});
