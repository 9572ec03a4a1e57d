// How often keys are sampled for statistics, and how changes and recent counts are found.
import assert from "node:assert/strict";
import { StoreWatch } from "../../../src/store/store.ts";
import {
  CENSUS_DELAY_S_MAX,
  CENSUS_SAMPLES,
  CensusSchedule,
} from "../../../src/telemetry/census_schedule.ts";
import { forecastInSteps } from "../../../src/telemetry/forecast_walk.ts";
import { percentileIndex, RecentCounts } from "../../../src/telemetry/recent_counts.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

Deno.test("CensusSchedule samples as often as the keys change", () => {
  const schedule = new CensusSchedule();
  const samples = (seconds: number, keys: number, changes: number) =>
    Array.from({ length: seconds }).filter(() => schedule.isDue(keys, changes)).length;
  assert.equal(samples(60, 0, 0), 0);
  assert.equal(samples(2, 1, 1), 2, "the first changes");
  assert.equal(samples(60, 1, 10), 60 / CENSUS_DELAY_S_MAX, "a trickle");
  assert.equal(samples(CENSUS_DELAY_S_MAX, 1, 0), 1, "its last changes");
  assert.equal(samples(60, 1e6, 0), CENSUS_SAMPLES, "loaded keys");
  assert.equal(samples(60, 1e6, 1000), 60, "a busy server");
  assert.equal(samples(60, 0, 0), 1, "a flush");
});

Deno.test("reads are no changes, and keys with long TTLs give the forecast no work", () => {
  const path = new EnginePath();
  const { store, clock } = path.engine;
  const watch = new StoreWatch(store.shards);
  path.replies("SET key value EX 86400\r\n");
  assert.ok(watch.takeChangeCount() > 0);
  path.replies("GET key\r\nTTL key\r\n");
  assert.equal(watch.takeChangeCount(), 0);
  assert.ok(forecastInSteps(store, clock.nowMs(), 0).next().done);
});

Deno.test("RecentCounts returns the growth of all workers in order, also after a reset", () => {
  const tables = [Float64Array.of(0, 7, 0, 7, 1, 7), Float64Array.of(9, 7, 0, 7, 0, 7)];
  const recent = new RecentCounts(tables, 2);
  const grown = recent.take();
  assert.deepEqual(grown, [[0, 9], [2, 1]]);
  assert.deepEqual([0.9, 0.95].map((part) => percentileIndex(grown, part)), [0, 2]);
  tables[1].fill(0);
  assert.deepEqual(recent.take(), []);
  tables[1][0] = 2;
  assert.deepEqual(recent.take(), [[0, 2]]);
});
