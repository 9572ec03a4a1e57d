// The scheduler of long work.
import assert from "node:assert/strict";
import { runPaced } from "../../../src/runtime/pacing.ts";

function* work(log: string[], ...yielded: unknown[]): Generator<unknown, string> {
  try {
    for (const value of yielded) {
      log.push("step");
      yield value;
    }
    return "result";
  } finally {
    log.push("release");
  }
}

Deno.test("runPaced() pauses when the slice is over, and after a promise that the work yields", async () => {
  for (
    const [sliceMs, expected] of [
      [0, "step pause step ready pause"],
      [1e9, "step step ready pause"],
    ] as const
  ) {
    const log: string[] = [], pause = () => Promise.resolve(log.push("pause"));
    const ready = new Promise((resolve) => setTimeout(() => resolve(log.push("ready"))));
    assert.equal(await runPaced(work(log, null, ready), { sliceMs, pause }), "result");
    assert.equal(log.join(" "), `${expected} release`);
  }
});

Deno.test("runPaced() lets cancelled work release what it holds", async () => {
  const log: string[] = [];
  const pace = { sliceMs: 0, pause: () => Promise.resolve(), isCancelled: () => log.length > 1 };
  assert.equal(await runPaced(work(log, null, null, null), pace), undefined);
  assert.deepEqual(log, ["step", "step", "release"]);
});
