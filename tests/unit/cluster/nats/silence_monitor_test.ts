// When a connection to NATS counts as silent.
import assert from "node:assert/strict";
import { PROBE_AFTER_MS } from "../../../../src/cluster/nats/server_watchdog.ts";
import { SILENCE_CHECK_MS, SilenceMonitor } from "../../../../src/cluster/nats/silence_monitor.ts";
import { HEARTBEAT_MS } from "../../../../src/limits.ts";

Deno.test("SilenceMonitor reports a silence, but no pause between heartbeats and no stall", () => {
  const reported: number[] = [];
  const monitor = new SilenceMonitor((sinceMs) => reported.push(sinceMs));
  for (let nowMs = 0; nowMs < 5000; nowMs += SILENCE_CHECK_MS) {
    monitor.check(Math.floor(nowMs / HEARTBEAT_MS), nowMs);
  }
  monitor.check(9, 60_000);
  monitor.check(10, 60_100);
  assert.deepEqual(reported, []);
  for (let ms = SILENCE_CHECK_MS; ms <= PROBE_AFTER_MS; ms += SILENCE_CHECK_MS) {
    monitor.check(10, 60_100 + ms);
  }
  assert.deepEqual(reported, [60_100]);
});
