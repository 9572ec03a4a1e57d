// suite: long
// Keys that are larger than a bank: only maxmemory and the limit on one collection stop them.
import assert from "node:assert/strict";
import { plain } from "../support/clients/resp_client.ts";
import { EngineClient, errorOf } from "../support/engine/engine_client.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { largeKey, SMALL_BANK_BYTES, useSmallBanks, WRITES } from "../support/store/large_keys.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const OTHER_KEYS = 1000;
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const FULL = `ERR the key has reached the limit of ${
  8 * SMALL_BANK_BYTES
} bytes for one collection`;
const REMOVALS: Record<string, string[][]> = {
  hash: [["HDEL", "large", ...Array.from({ length: 2000 }, (_, i) => `${i}`)]],
  list: [["LMOVE", "large", "other", "LEFT", "LEFT"], ["LTRIM", "large", "2000", "-1"]],
  set: Array(200).fill(["SPOP", "large", "100"]),
  zset: [["ZREMRANGEBYRANK", "large", "0", "2000"]],
  stream: [["XTRIM", "large", "MINID", "2000"]],
};

async function startWithOtherKeys(maxmemory: string) {
  using _ = useSmallBanks();
  const { engine } = new EnginePath(null, [
    ...EVICT_ANY_KEY,
    "--maxmemory",
    maxmemory,
    "--client-output-bytes-max",
    "8mb",
  ]);
  const client = new EngineClient(engine);
  await client.pipeline(Array.from({ length: OTHER_KEYS }, (_, i) => ["SET", `other:${i}`, "1"]));
  return { client, store: engine.store };
}

async function firstError(client: EngineClient, pipelines: Iterable<string[][]>): Promise<string> {
  for (const commands of pipelines) {
    const error = (await client.pipeline(commands)).map(errorOf).find((each) => each !== null);
    if (error !== undefined) return error;
  }
  return "";
}

for (const type of Object.keys(WRITES)) {
  Deno.test(
    `a ${type} grows to the limit on a collection, and harms no other key`,
    OPTIONS,
    async () => {
      const { client, store } = await startWithOtherKeys("64mb");
      const bytes = type === "set" || type === "zset" ? 500 : 6144;
      const error = await firstError(client, largeKey(type, "large", 2 ** 26, bytes));
      assert.ok(error.startsWith(FULL), error);
      const [add] = WRITES[type]("large", ["999999"]);
      const script = ["EVAL", "return redis.call(unpack(ARGV))", "1", "large", ...add];
      assert.ok((await firstError(client, [[script]])).startsWith(FULL));
      assert.ok(
        String(plain((await client.pipeline([["MULTI"], add, ["EXEC"]]))[2])).includes(FULL),
      );
      assert.match(await firstError(client, [[["DUMP", "large"]]]), /^TOOLARGE .* for DUMP/);
      assert.equal(await client.command("DBSIZE"), OTHER_KEYS + 1);
      assert.ok(checkInvariants(store).remoteSlots > 0);

      assert.equal(await firstError(client, [REMOVALS[type], [add]]), "");
      for (const shard of store.shards) store.compactor.compactFully(shard);
      checkInvariants(store);
      await client.command("DEL", "large", "other");
      assert.equal(checkInvariants(store).remoteSlots, 0);
    },
  );
}

Deno.test("large keys of one shard do not compete, and survive RENAME", OPTIONS, async () => {
  const { client, store } = await startWithOtherKeys("64mb");
  const isInFirstShard = (name: string) => {
    const view = new DataView(new TextEncoder().encode(`${name}   `).buffer);
    return store.shardOf(store.hash(view, 0, name.length, 0)).number === 0;
  };
  const names = Array.from({ length: 2000 }, (_, i) => `key${i}`).filter(isInFirstShard);
  for (const [i, type] of Object.keys(WRITES).entries()) {
    assert.equal(await firstError(client, largeKey(type, type, SMALL_BANK_BYTES, 200)), "");
    const { fields } = checkInvariants(store);
    assert.equal(plain(await client.command("RENAME", type, names[i])), "+OK");
    assert.equal(checkInvariants(store).fields, fields);
  }
  assert.equal(await client.command("DBSIZE"), OTHER_KEYS + 5);
});

Deno.test("a full cache evicts keys that are larger than a bank", OPTIONS, async () => {
  const { client, store } = await startWithOtherKeys("32mb");
  for (const elementBytes of [300, 20_000]) {
    for (const type of Object.keys(WRITES)) {
      const writes = largeKey(type, type + elementBytes, 1.5 * SMALL_BANK_BYTES, elementBytes);
      assert.equal(await firstError(client, writes), "");
      assert.ok(!store.account.isOverdrawn);
    }
    checkInvariants(store);
  }
  assert.ok(store.totals().evicted > 0);
});
