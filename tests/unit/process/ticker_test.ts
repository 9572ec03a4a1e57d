// The shared timer of a worker's periodic tasks, and how eviction uses it while nothing happens.
import assert from "node:assert/strict";
import { EVICTION_QUIET_MS, evictionTask } from "../../../src/engine/eviction_turns.ts";
import { EVICTION_POLL_MS, IDLE_TICK_MS, TICK_MS, TICKS_UNTIL_IDLE } from "../../../src/limits.ts";
import { Ticker } from "../../../src/process/ticker.ts";
import { openStore } from "../../support/store/store_access.ts";

Deno.test("Ticker runs long delays on shared ticks and short ones between them", async () => {
  const ticker = new Ticker(), done = Promise.withResolvers<void>();
  const slowAtMs: number[] = [], delays = [0, 100 * TICK_MS];
  let ticks = 0;
  ticker.repeat(() => (ticks++, TICK_MS));
  ticker.repeat(() => {
    if (slowAtMs.push(performance.now()) === 2) done.resolve();
    return 3.5 * TICK_MS;
  });
  ticker.repeat(() => delays.shift()!);
  await done.promise;
  ticker.stop();
  assert.deepEqual(delays, []);
  assert.ok(ticks <= 4 && slowAtMs[1] - slowAtMs[0] > 2 * TICK_MS, `${ticks} ticks, ${slowAtMs}`);
});

Deno.test("Ticker follows the clock when a busy thread misses ticks", async () => {
  const ticker = new Ticker(), done = Promise.withResolvers<void>();
  let ticks = 0, runs = 0;
  ticker.repeat(() => (runs++, 3 * TICK_MS));
  ticker.repeat(() => {
    if (++ticks === 3) done.resolve();
    else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3 * TICK_MS);
    return TICK_MS;
  });
  await done.promise;
  ticker.stop();
  assert.equal(runs, 3);
});

Deno.test("Ticker slows down while nothing happens, and speeds up with the next activity", () => {
  const { setInterval } = globalThis, periodsMs: number[] = [];
  let tick = () => {}, activity = 0;
  Reflect.set(globalThis, "setInterval", (callback: () => void, ms: number) => {
    tick = callback;
    periodsMs.push(ms);
  });
  try {
    new Ticker(() => activity);
    const pass = (ticks: number) => Array.from({ length: ticks }, () => tick());
    pass(TICKS_UNTIL_IDLE);
    assert.deepEqual(periodsMs, [TICK_MS]);
    pass(100);
    assert.deepEqual(periodsMs, [TICK_MS, IDLE_TICK_MS]);
    activity = NaN;
    for (const ticks of [1, 100]) {
      pass(ticks);
      assert.deepEqual(periodsMs, [TICK_MS, IDLE_TICK_MS, TICK_MS]);
    }
  } finally {
    globalThis.setInterval = setInterval;
  }
});

Deno.test("evictionTask() checks rarely on a quiet server, and promptly on a busy one", () => {
  let looks = 0, activity = 0, hasMore = false;
  const task = evictionTask({
    shards: openStore({ shardCount: 1 }).store.shards,
    workerIndex: 0,
    workerCount: 1,
    evict: () => (looks++, hasMore),
    activity: () => activity,
    onTurn: () => {},
  });
  assert.deepEqual([task(), looks], [EVICTION_POLL_MS, 1]);
  for (let ms = 0; ms < 3 * EVICTION_QUIET_MS; ms += TICK_MS) assert.equal(task(), TICK_MS);
  assert.equal(looks, 4);
  activity++;
  assert.deepEqual([task(), looks], [EVICTION_POLL_MS, 5]);

  // Work that is left continues without any further activity.
  activity++;
  hasMore = true;
  for (let i = 0; i < 3; i++) assert.ok(task() < EVICTION_POLL_MS);
});
