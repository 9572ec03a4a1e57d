// What only a large or long-lived store runs into: full banks, a large excess, and high counts.
import assert from "node:assert/strict";
import { ALLKEYS_LRU } from "../../../src/config/eviction_policies.ts";
import { incrementCount } from "../../../src/store/atomic_count.ts";
import * as L from "../../../src/store/layout.ts";
import { Evictor } from "../../../src/store/store.ts";
import { plain } from "../../support/clients/resp_client.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { largeKey, SMALL_BANK_BYTES, useSmallBanks } from "../../support/store/large_keys.ts";

async function start(keyCount: number) {
  using _ = useSmallBanks();
  const path = new EnginePath(null, ["--maxmemory-policy", "allkeys-lru", "--maxmemory", "15mb"]),
    client = new EngineClient(path.engine);
  for (let first = 0; first < keyCount; first += 100) {
    const pairs = Array.from({ length: 100 }, (_, i) => [`key:${first + i}`, "x".repeat(400)]);
    await client.command("MSET", ...pairs.flat());
  }
  return { path, client, store: path.engine.store };
}

Deno.test("a hash outgrows its bank without evicting a key", async () => {
  const { client } = await start(100);
  for (const commands of largeKey("hash", "large", 1.25 * SMALL_BANK_BYTES, 6144)) {
    assert.deepEqual(await client.pipeline(commands), [7]);
  }
  assert.equal(await client.command("DBSIZE"), 101);
  assert.equal(plain(await client.command("HGET", "large", "700")), "700".padEnd(6144, ".0"));
});

Deno.test("reclaim() evicts nothing because one bank is full", async () => {
  const { store } = await start(100), evictor = new Evictor(store, null);
  while (store.shards[0].banks.take(0) >= 0);
  evictor.begin(ALLKEYS_LRU, 1, false);
  evictor.reclaim(100_000);
  assert.equal(store.totals().evicted, 0);
});

Deno.test("after maxmemory is lowered, a write evicts only for itself", async () => {
  const { client, store } = await start(20_000);
  store.account.limitBytes = 2 ** 21;
  for (const command of [["SET", "a"], ["HSET", "b", "field"], ["MSET", "c", "1", "d"]]) {
    const { evicted, usedBytes } = store.totals();
    const reply = await client.command(...command, "x".repeat(1500 * command.length));
    assert.match(String(plain(reply)), /^(\+OK|1)$/);
    assert.ok(store.totals().evicted - evicted < 2000, `${store.totals().evicted - evicted} keys`);
    assert.ok(store.account.usedBytes <= usedBytes);
  }
});

Deno.test("counts continue beyond 32 bits", async () => {
  const { path, client, store } = await start(0), { shards } = store;
  for (const { counts } of shards) counts[L.EXPIRED_COUNT] = 2 ** 32 - 1;
  await client.command("SET", "key", "value", "PX", "1");
  path.clock.advance(10);
  await client.command("DEL", "key");
  assert.equal(store.totals().expired, shards.length * (2 ** 32 - 1) + 1);
  shards[0].words[L.LOCK_WAITS] = -1;
  incrementCount(shards[0].words, L.LOCK_WAITS);
  assert.equal(store.totals().lockWaits, 2 ** 32);
});
