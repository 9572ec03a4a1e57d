// Listeners get the event of an expired key without waiting for a later command.
import assert from "node:assert/strict";
import { ExpirySweeper } from "../../../src/engine/expiry_sweeper.ts";
import { COUNTERS } from "../../../src/telemetry/metrics.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { listen } from "../../support/store/store_listeners.ts";

function sweep({ engine: { store, clock, services: { settings } } }: EnginePath): void {
  new ExpirySweeper({
    store,
    settings,
    counters: new Float64Array(COUNTERS.length),
    workerIndex: 0,
    workerCount: 1,
    nowMs: () => clock.nowMs(),
    elapsedMs: () => 0,
    onTurnEnd: () => {},
    onSlice: () => {},
  }).slice();
}

Deno.test("an expiry is delivered once, whether the sweep or a command deletes the key", () => {
  const path = new EnginePath(null, ["--maxmemory", "16mb"]);
  const pending: string[] = [], delivered: string[] = [];
  listen(path.engine.store, {
    changed: (event) => pending.push(event),
    replaced: () => {},
    unlocked: () => delivered.push(...pending.splice(0)),
  });
  for (const expire of [() => sweep(path), () => path.replies("DEL key\r\n")]) {
    path.replies("SET key value EX 3600\r\n");
    delivered.length = 0;
    path.clock.advance(3_600_001);
    expire();
    assert.deepEqual(delivered, ["expired"]);
  }
});
