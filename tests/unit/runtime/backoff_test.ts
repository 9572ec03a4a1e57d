// The rests of a series of requests.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { Backoff } from "../../../src/runtime/backoff.ts";
import { SimulatedTimers } from "../../support/simulated_timers.ts";

/** Returns the rest after each of the requests with these durations. */
async function restsAfter(...durationsMs: number[]): Promise<number[]> {
  using timers = new SimulatedTimers();
  const backoff = new Backoff();
  const rests: number[] = [];
  for (const durationMs of durationsMs) {
    const startMs = timers.nowMs;
    timers.advance(durationMs);
    let isOver = false;
    backoff.restAfter(startMs).then(() => {
      isOver = true;
    });
    await setImmediate();
    while (!isOver) {
      timers.advance(1);
      await setImmediate();
    }
    rests.push(timers.nowMs - startMs - durationMs);
  }
  return rests;
}

Deno.test("Backoff never rests if every request takes equally long", async () => {
  assert.deepEqual(await restsAfter(80, 80, 80), [0, 0, 0]);
});

Deno.test("Backoff rests twice a request's delay, but not for long", async () => {
  assert.deepEqual(await restsAfter(10, 2, 12, 2.25, 3000, 2), [0, 0, 20, 0, 250, 0]);
});
