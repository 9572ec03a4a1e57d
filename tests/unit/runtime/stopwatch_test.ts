// The clock that times commands.
import assert from "node:assert/strict";
import { bindLibc } from "../../../src/runtime/libc.ts";
import { stopwatchMs } from "../../../src/runtime/stopwatch.ts";

Deno.test("stopwatchMs() advances at the rate of performance.now()", async () => {
  bindLibc();
  const read = () => [performance.now(), stopwatchMs(), performance.now()];
  const start = read();
  await new Promise((resolve) => setTimeout(resolve, 20));
  const end = read(), elapsedMs = end[1] - start[1], roundingMs = 0.01;
  assert.ok(elapsedMs >= end[0] - start[2] - roundingMs, `${start}; ${end}`);
  assert.ok(elapsedMs <= end[2] - start[0] + roundingMs, `${start}; ${end}`);
});
