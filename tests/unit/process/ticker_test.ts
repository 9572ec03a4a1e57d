// The shared timer of a worker's periodic tasks, and how eviction uses it while nothing happens.
import assert from "node:assert/strict";
import { evictionTask } from "../../../src/engine/eviction_turns.ts";
import { EVICTION_LOOK_MS, EVICTION_QUIET_MS, TICK_MS } from "../../../src/limits.ts";
import { Ticker } from "../../../src/process/ticker.ts";
import { openStore } from "../../support/store_access.ts";

Deno.test("Ticker runs long delays on shared ticks and short ones between them", async () => {
  const ticker = new Ticker(), runs: string[] = [], done = Promise.withResolvers<void>();
  ticker.repeat(() => {
    if (runs.push("every") > 7) done.resolve();
    return TICK_MS;
  });
  ticker.repeat(() => (runs.push("third"), 3.5 * TICK_MS));
  const delays = [0, 100 * TICK_MS];
  ticker.repeat(() => (runs.push("twice"), delays.shift()!));
  await done.promise;
  ticker.stop();
  assert.equal(runs.filter((name) => name === "twice").length, 2);
  assert.deepEqual(
    runs.filter((name) => name !== "twice"),
    ["every", "third", "every", "every", "every", "third", "every"],
  );
});

Deno.test("evictionTask() looks seldom while the server is quiet, and at once when it is not", () => {
  let looks = 0, activity = 0, hasMore = false;
  const task = evictionTask({
    shards: openStore({ shardCount: 1 }).store.shards,
    workerIndex: 0,
    workerCount: 1,
    evict: () => (looks++, hasMore),
    activity: () => activity,
    onTurn: () => {},
  });
  assert.deepEqual([task(), looks], [EVICTION_LOOK_MS, 1]);
  for (let ms = 0; ms < 3 * EVICTION_QUIET_MS; ms += TICK_MS) assert.equal(task(), TICK_MS);
  assert.equal(looks, 4);
  activity++;
  assert.deepEqual([task(), looks], [EVICTION_LOOK_MS, 5]);

  // Work that is left continues without any further activity.
  activity++;
  hasMore = true;
  for (let i = 0; i < 3; i++) assert.ok(task() < EVICTION_LOOK_MS);
});
