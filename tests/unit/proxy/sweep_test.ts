// The proxy's timer while its members rest.
import assert from "node:assert/strict";
import { Sweep, SWEEP_MS } from "../../../src/proxy/resources/sweep.ts";
import { SimulatedClock } from "../../support/proxy/simulation/simulated_clock.ts";

Deno.test("Sweep pauses while all members rest, and resumes for a new deadline", async () => {
  const clock = new SimulatedClock();
  const sweep = new Sweep(clock);
  const visitsMs: number[] = [];
  sweep.add({ sweepIndex: -1, restsUntilMs: 2000, onSweep: (nowMs) => visitsMs.push(nowMs) });
  await clock.advance(1000);
  const slept = sweep.sleep(2 * SWEEP_MS).then(() => clock.nowMs());
  await clock.advance(1000);
  assert.equal(await slept, 1000 + 2 * SWEEP_MS);
  assert.deepEqual(visitsMs, [SWEEP_MS, 1000 + SWEEP_MS, 1000 + 2 * SWEEP_MS, 2000]);
});
