// What the test runner shows of a failed step.

import assert from "node:assert/strict";
import { failureReport, failureSummary } from "../../../tools/gate/failure_report.ts";

Deno.test("failureReport() keeps the errors and drops the titles of passed tests", () => {
  const errors = " ERRORS \n\na => ./a_test.ts:1:6\nerror: Error: x\n";
  assert.equal(failureReport(`running 2 tests\nb ... ok (1ms)\na ... FAILED\n\n${errors}`), errors);
});

Deno.test("failureReport() keeps everything if the run ended without a list of errors", () => {
  const output = "running 2 tests\nb ... ok (1ms)\nMy ERRORS \npanicked at x.rs\n";
  assert.equal(failureReport(output), output);
});

Deno.test("failureSummary() returns the title, error and line of each failed test", () => {
  const report = [
    " ERRORS \n",
    "a => ./a_test.ts:1:6\nerror: Error: x\n    at until (file:///until.ts:7:1)\n    at file:///a_test.ts:3:9\n",
    "b => ./a_test.ts:5:6\nerror: Leaks detected\n",
    " FAILURES \n\na => ./a_test.ts:1:6\nb => ./a_test.ts:5:6\n\nerror: Test failed",
  ].join("\n");
  assert.deepEqual(failureSummary(report), [
    "  a",
    "    error: Error: x",
    "    at a_test.ts:3",
    "  b",
    "    error: Leaks detected",
  ]);
  assert.deepEqual(failureSummary("no report\n\nSegmentation fault\n"), [
    "  no report",
    "  Segmentation fault",
  ]);
});
