// How NATS errors are logged while they repeat.
import assert from "node:assert/strict";
import { NatsErrorLog } from "../../../../src/cluster/nats/error_log.ts";

Deno.test("each NATS error is logged at once, and its repetitions are counted", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const errors = new NatsErrorLog((line) => lines.push(line), () => nowMs);
  for (let i = 0; i < 3; i++) errors.report("trim the log", new Error("timeout"));
  errors.report("trim the log", "stream not found");
  nowMs = 60_000;
  errors.report("trim the log", new Error("timeout"));
  assert.deepEqual(lines, [
    "NATS: cannot trim the log: timeout",
    "NATS: cannot trim the log: stream not found",
    "NATS: cannot trim the log: timeout (and 2 times since the last report)",
  ]);
});
