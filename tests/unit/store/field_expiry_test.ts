// Active expiry of the fields of a hash that has several levels of expiry bounds.
import assert from "node:assert/strict";
import { ExpiringHash } from "../../support/engine/expiring_hash.ts";

Deno.test("the fields of a large hash expire in waves, in HLEN at once and in memory with the sweep", () => {
  const hash = new ExpiringHash(12_000, 3000);
  const { store, path: { clock } } = hash;
  const { usedBytes } = store.account;
  for (let i = 0; i < 200; i++) hash.run(`HPEXPIRE h ${i < 100 ? 1000 : 2000} FIELDS 1 f${i}`);
  hash.run("HPERSIST h FIELDS 1 f200");
  for (const left of [11_900, 11_800, 1]) {
    clock.advance(1000);
    // The second read uses the cached count of expired fields.
    assert.deepEqual([hash.run("HLEN h"), hash.run("HLEN h")], [`:${left}`, `:${left}`]);
    hash.sweep();
    assert.match(hash.run("INFO stats"), new RegExp(`expired_subkeys:${12_000 - left} `));
    hash.run("HSET h f200 2");
  }
  for (const shard of store.shards) store.compactor.compactFully(shard);
  assert.ok(store.account.usedBytes < usedBytes);
});
