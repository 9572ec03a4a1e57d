// The terminal progress line of import and export.
import assert from "node:assert/strict";
import { ProgressLine } from "../../../../src/cli/transfer/progress_line.ts";

Deno.test("ProgressLine shows progress and rate a few times a second", () => {
  const lines: string[] = [];
  let nowMs = 1000;
  const line = new ProgressLine((text) => lines.push(text), () => nowMs);
  line.check(1024, 0.1);
  nowMs += 1000;
  line.check(2048, 0.5);
  nowMs += 500;
  line.report(100, 0.256);
  line.report(101, 0.3);
  nowMs += 500;
  line.report(300);
  line.clear();
  assert.deepEqual(lines, [
    "checking the file: 50 %, 2048 keys",
    "25 %, 100 keys, 200 per second",
    "300 keys, 300 per second",
    "",
  ]);
  assert.equal(line.seconds, 2);
});
