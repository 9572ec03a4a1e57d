// When a node switches to another NATS server.
import assert from "node:assert/strict";
import { LOG_SERVER_MS, ServerWatchdog } from "../../../../src/cluster/nats/server_watchdog.ts";

Deno.test("a silent server is abandoned, and one that occasionally delivers a record is kept", () => {
  let left = 0;
  const watch = new ServerWatchdog(() => left++);
  const recordFailure = (sentAtMs: number, nowMs: number) => {
    watch.recordFailure(sentAtMs, nowMs);
    return left;
  };
  const later = 9 * LOG_SERVER_MS;
  assert.equal(recordFailure(0, 1), 0);
  assert.equal(recordFailure(2, LOG_SERVER_MS - 1), 0);
  watch.recordSuccess();
  assert.equal(recordFailure(later, later + 1), 0, "it was idle, and not silent");
  assert.equal(recordFailure(later + 2, later + LOG_SERVER_MS), 1);
  assert.equal(
    recordFailure(later + LOG_SERVER_MS, later + LOG_SERVER_MS + 1),
    1,
    "the next one has as long",
  );
  // One request that was waited for as long says as much as several.
  watch.recordSuccess();
  assert.equal(recordFailure(2 * later, 2 * later + LOG_SERVER_MS), 2);
});
