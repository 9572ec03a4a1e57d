// The store's use of the CPU cache: alignment of its memory, and the hints that prefetching leaves.
import assert from "node:assert/strict";
import * as L from "../../../src/store/layout.ts";
import { openStore } from "../../support/store/store_access.ts";

const LINE_BYTES = 64, OS_PAGE_BYTES = 4096;

Deno.test("pages in WebAssembly memory start on a cache line", () => {
  const [{ u8 }] = openStore({ isServing: true }).store.shards;
  assert.equal((u8.byteOffset + L.ARENA_BASE_UNITS * 8) % LINE_BYTES, 0);
});

Deno.test("the headers of shards are in different cache sets", () => {
  const { shards } = openStore({ shardCount: 16 }).store;
  const lines = shards.map(({ words }) => words.byteOffset % OS_PAGE_BYTES / LINE_BYTES);
  assert.ok(lines.every(Number.isInteger));
  assert.equal(new Set(lines).size, shards.length);
});

Deno.test("prefetching finds the slots of keys in primary and first overflow buckets", () => {
  const access = openStore({ shardCount: 2, hashKey: [1, 2] }), { store } = access, count = 6000;
  for (let i = 0; i < count; i += 2) assert.ok(access.put(`key:${i}`, Uint8Array.of(1)));
  const hashes = Int32Array.from({ length: count }, (_, i) => access.key(`key:${i}`).hash);
  const slots = new Int32Array(count), order = Int32Array.from(hashes.keys()).reverse();
  store.createPrefetcher(count).prefetchRecords(hashes, slots, order, count);
  let unhintedCount = 0, overflowCount = 0;
  hashes.forEach((hash, i) => {
    if (i % 2 === 1) return assert.equal(slots[i], 0);
    if (slots[i] === 0) return unhintedCount++;
    const { buckets, words } = store.shardOf(hash);
    assert.equal(buckets[slots[i]], hash);
    if (slots[i] >= L.BUCKET_BASE + words[L.BUCKETS] * L.BUCKET_WORDS) overflowCount++;
  });
  assert.ok(overflowCount > 100, `${overflowCount} hints lead to overflow buckets`);
  assert.ok(unhintedCount < 30, `${unhintedCount} keys have no hint`);
});
