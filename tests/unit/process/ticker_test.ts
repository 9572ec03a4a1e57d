// The shared timer of a worker's periodic tasks, and how eviction uses it while nothing happens.
import assert from "node:assert/strict";
import { EVICTION_QUIET_MS, evictionTask } from "../../../src/engine/eviction_turns.ts";
import { EVICTION_POLL_MS, TICK_MS, TICKS_UNTIL_SLEEP } from "../../../src/limits.ts";
import { Ticker } from "../../../src/process/ticker.ts";
import { openStore } from "../../support/store/store_access.ts";
import { everySecond } from "../../../src/runtime/second_timer.ts";
import { SimulatedTimers } from "../../support/simulated_timers.ts";

const BUSY = { needsTicks: () => true, announceSleep() {} };

Deno.test("Ticker runs long delays on shared ticks and short ones between them", async () => {
  const ticker = new Ticker(BUSY), done = Promise.withResolvers<void>();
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
  const ticker = new Ticker(BUSY), done = Promise.withResolvers<void>();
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

Deno.test("Ticker sleeps on the thread's one-second timer, and wakes in step with its ticks", () => {
  using timers = new SimulatedTimers();
  const ticker = new Ticker({ ...BUSY, needsTicks: () => false });
  const stopOther = everySecond(() => {});
  const runsMs: number[] = [];
  timers.advance(5000);
  timers.firedCount = 0;
  ticker.repeat(() => {
    runsMs.push(timers.nowMs);
    return TICK_MS;
  });
  timers.advance(2230);
  assert.equal(timers.firedCount, 2);
  ticker.wake();
  timers.advance(200);
  ticker.stop();
  stopOther();
  ticker.wake();
  timers.firedCount = 0;
  timers.advance(5000);
  assert.equal(timers.firedCount, 0);
  assert.deepEqual(runsMs, [6000, 7000, 7300, 7400]);
});

Deno.test("Ticker finds work that arises while it announces its sleep", () => {
  using timers = new SimulatedTimers();
  let hasWork = false;
  const ticker = new Ticker({
    needsTicks: () => hasWork,
    announceSleep() {
      hasWork = true;
    },
  });
  timers.advance(TICKS_UNTIL_SLEEP * TICK_MS);
  ticker.stop();
  assert.deepEqual([hasWork, ticker.isAsleep], [true, false]);
});

Deno.test("evictionTask() checks rarely on a quiet server, and promptly on a busy one", () => {
  let looks = 0, activity = 0, hasMore = false;
  let isAsleep = false;
  const task = evictionTask({
    shards: openStore({ shardCount: 1 }).store.shards,
    workerIndex: 0,
    workerCount: 1,
    evict: () => (looks++, hasMore),
    activity: () => activity,
    isAsleep: () => isAsleep,
    onTurn: () => {},
  });
  assert.deepEqual([task(), looks], [EVICTION_POLL_MS, 1]);
  for (let ms = 0; ms < 3 * EVICTION_QUIET_MS; ms += TICK_MS) assert.equal(task(), TICK_MS);
  assert.equal(looks, 4);
  activity++;
  assert.deepEqual([task(), looks], [EVICTION_POLL_MS, 5]);

  // A sleeping ticker calls it once a second, and commands then start no timer.
  isAsleep = true;
  assert.deepEqual([task(), looks], [TICK_MS, 6]);
  activity++;
  assert.deepEqual([task(), looks], [TICK_MS, 7]);

  // Work that is left continues without any further activity.
  activity++;
  hasMore = true;
  for (let i = 0; i < 3; i++) assert.ok(task() < EVICTION_POLL_MS);
});

Deno.test("evictionTask() visits all of its worker's shards in every pass, and no others", () => {
  const visited: number[] = [];
  const task = evictionTask({
    shards: openStore({ shardCount: 4 }).store.shards,
    workerIndex: 1,
    workerCount: 2,
    evict: ({ number }) => {
      visited.push(number);
      return false;
    },
    activity: () => visited.length,
    isAsleep: () => false,
    onTurn: () => {},
  });
  while (visited.length < 4) task();
  assert.deepEqual(visited, [1, 3, 1, 3]);
});
