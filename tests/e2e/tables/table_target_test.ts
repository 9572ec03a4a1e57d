// How the calls of a load are spread over time.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import type { Endpoint } from "../../../src/cli/client/connection.ts";
import { Cells } from "../../../src/cli/parquet/cells.ts";
import { RowBatch } from "../../../src/cli/rows/row_batch.ts";
import { TableTarget } from "../../../src/cli/rows/table_target.ts";
import { sleep } from "../../../src/runtime/sleep.ts";
import { startServer } from "../../support/servers/server.ts";
import { SimulatedTimers } from "../../support/simulated_timers.ts";

const TURNS_PER_MS = 4;

/** Returns when each call starts, if the calls take these times. */
async function startsOf(target: TableTarget, durationsMs: readonly number[]): Promise<number[]> {
  using timers = new SimulatedTimers();
  const keys = new Cells();
  keys.addText("key");
  const starts: number[] = [];
  let isDone = false;
  const running = target.run(durationsMs.map(() => new RowBatch(keys)), () => {
    starts.push(timers.nowMs);
    return sleep(durationsMs[starts.length - 1]);
  }).finally(() => {
    isDone = true;
  });
  while (!isDone) {
    for (let turn = 0; turn < TURNS_PER_MS; turn++) await setImmediate();
    timers.advance(1);
  }
  await running;
  return starts;
}

Deno.test("a target that spares readers sends one call at a time, and rests after a delay", async () => {
  await using server = await startServer();
  const address = { hostname: "127.0.0.1", port: server.port };
  const seed: Endpoint = { name: "server", login: null, open: () => Deno.connect(address) };
  using target = await TableTarget.find(seed, 0);
  assert.deepEqual(await startsOf(target, [2, 12, 2, 2]), [0, 0, 2, 12]);
  target.sparesReaders = true;
  assert.deepEqual(await startsOf(target, [2, 12, 2, 2]), [0, 2, 34, 36]);
});
