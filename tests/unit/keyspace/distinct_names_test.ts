// suite: test
// The lower bound on a command's distinct names, and the hashes and sets that it sizes.
import assert from "node:assert/strict";
import { DistinctNames } from "../../../src/keyspace/distinct_names.ts";
import { Store } from "../../../src/store/store.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

Deno.test("DistinctNames counts most names, and none twice, whatever bytes follow them", () => {
  const names = new DistinctNames(2_000);
  const addAll = (after: string) => {
    for (let i = 0; i < 2_000; i++) {
      const bytes = new TextEncoder().encode(`user:${i}${after}`);
      names.add(new DataView(bytes.buffer), 0, bytes.length - after.length, 3);
    }
    return names.count;
  };
  const count = addAll("abc");
  assert.ok(count > 1_800, `${count}`);
  assert.equal(addAll("xyz"), count);
  assert.equal(names.words, count * 3);
});

Deno.test("a long HSET or SADD builds the same value as short ones, also with duplicates", async () => {
  const path = new EnginePath(), client = new EngineClient(path.engine);
  for (const [add, read] of [["HSET", "HGETALL"], ["SADD", "SMEMBERS"]]) {
    for (const distinct of [3, 512, 1_500, 3_000]) {
      const items = Array.from({ length: 3_000 }, (_, i) => [`${i % distinct}`, `v${i}`])
        .map((pair) => add === "HSET" ? pair : [pair[0]]);
      await client.pipeline([["DEL", "a", "b"], ...items.map((item) => [add, "a", ...item])]);
      assert.equal(await client.command(add, "b", ...items.flat()), distinct);
      const [a, b] = await client.pipeline([[read, "a"], [read, "b"]]) as unknown[][];
      if (distinct <= 512) assert.deepEqual(b, a);
      assert.deepEqual(b.map(String).sort(), a.map(String).sort());
    }
    checkInvariants(new Store(path.memory));
  }
});
