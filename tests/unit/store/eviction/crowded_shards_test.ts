// suite: long
// Eviction of large values that RENAME has gathered in the shard of one temporary name.
import assert from "node:assert/strict";
import { EVICTION_POLICIES } from "../../../../src/config/eviction_policies.ts";
import { EngineClient, errorOf } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const OUTPUTS = Array.from({ length: 130 }, (_, i) => `output:${i}`);
/** Too many for the ranking of all keys across shards. */
const HOT_KEYS = Array.from({ length: 3000 }, (_, i) => `hot:${i}`);

function open(policy: string): { path: EnginePath; client: EngineClient } {
  const flags = `--maxmemory 256mb --maxmemory-policy ${policy}`.split(" ");
  const path = new EnginePath(null, flags);
  return { path, client: new EngineClient(path.engine) };
}

function publish(from: string, to: string): string[][] {
  return [["SETRANGE", from, "4000000", "x"], ["EXPIRE", from, "999"], ["RENAME", from, to]];
}

/** Publishes twice as many outputs as fit, while the hot keys are read and refilled. */
async function churn(policy: string, isRenamed: boolean) {
  const { path, client } = open(policy);
  const { store } = path.engine;
  let missing = HOT_KEYS;
  let misses = 0;
  for (const output of OUTPUTS) {
    path.clock.advance(300);
    await client.pipeline(missing.map((key) => ["SET", key, "v", "EX", "9999"]));
    const replies = await client.pipeline(publish(isRenamed ? "upload" : output, output));
    assert.deepEqual(replies.filter(errorOf), []);
    const values = await client.command("MGET", ...HOT_KEYS) as unknown[];
    missing = HOT_KEYS.filter((_, i) => values[i] === null);
    misses += missing.length;
    for (const shard of store.shards) store.cleanPlacements(shard);
  }
  checkInvariants(store);
  const oldest = await client.command("EXISTS", ...OUTPUTS.slice(0, 40)) as number;
  const newest = await client.command("EXISTS", ...OUTPUTS.slice(-20)) as number;
  return { oldest, newest, misses };
}

for (const policy of [...EVICTION_POLICIES, "allkeys-lru --admission tinylfu"]) {
  if (policy === "noeviction") continue;
  Deno.test(`${policy} keeps its order when renamed values gather in one shard`, async () => {
    const inevitableMisses = policy.endsWith("random") ? (await churn(policy, false)).misses : 0;
    const renamed = await churn(policy, true);
    const label = JSON.stringify({ inevitableMisses, renamed });
    assert.ok(renamed.misses <= inevitableMisses * 1.3 + 50, label);
    // To these policies all outputs are alike.
    if (/random|lfu$/.test(policy)) return;
    assert.ok(renamed.oldest <= 10 && renamed.newest >= 18, label);
  });
}

for (const isUsed of [true, false]) {
  Deno.test(`small writes ${isUsed ? "spare used" : "evict unused"} renamed values first`, async () => {
    const { path, client } = open("volatile-lru");
    const { store } = path.engine;
    const outputs = OUTPUTS.slice(0, 16);
    await client.pipeline(outputs.flatMap((output) => publish("upload", output)));
    store.account.limitBytes = store.account.usedBytes + 8e6;
    for (let round = 0; round < 8; round++) {
      path.clock.advance(1000);
      await client.pipeline(
        HOT_KEYS.slice(0, 1000).map((
          key,
        ) => ["SET", `${round}${key}`, "v".repeat(2000), "EX", "999"]),
      );
      if (isUsed) await client.command("TOUCH", ...outputs);
      for (const shard of store.shards) path.engine.makeRoomAhead(shard);
    }
    const evictedOutputs = outputs.length - (await client.command("EXISTS", ...outputs) as number);
    if (isUsed) assert.equal(evictedOutputs, 0);
    else assert.ok(store.totals().evicted <= 16 * evictedOutputs, `${store.totals().evicted}`);
  });
}
