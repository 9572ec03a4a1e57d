// suite: long
// The laws of model versions, under weeks of random changes and faults; see version_world.ts.
// MAYFLY_VERSION_RUNS sets the number of runs.
import assert from "node:assert/strict";
import { WORLDS } from "../../support/proxy/simulation/version_worlds.ts";
import { SEED } from "../../support/seed.ts";

const RUNS = Number(Deno.env.get("MAYFLY_VERSION_RUNS") ?? 20);
const STEPS = 60;

for (const World of WORLDS) {
  Deno.test(`${World.name}: proof retires the old model, and nothing else loses the cache`, async () => {
    const seen = new Set<string>();
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      using world = new World(seed);
      await world.run(STEPS).catch((cause) => {
        throw new Error(`seed ${seed}`, { cause });
      });
      for (const each of world.seen) seen.add(each);
    }
    assert.deepEqual(["hit", "miss", "kept"].filter((each) => !seen.has(each)), []);
  });
}
