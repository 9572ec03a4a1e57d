// The test runner's totals and closing report.

import assert from "node:assert/strict";
import {
  GateReport,
  type ReportOptions,
  type StepResult,
} from "../../../tools/gate/gate_report.ts";
import { installAdvice } from "../../../tools/gate/test_programs.ts";

const STEP = {
  name: "a_test.ts",
  args: [],
  tests: true,
  isAlone: false,
  time: { seconds: 1, cpuSeconds: 1 },
  timeoutMs: 1,
  env: {},
};

function result(bodies: string[], rest: Partial<StepResult> = {}): StepResult {
  const cases = bodies.map((body, i) => `<testcase name="t${i}" classname="a">${body}</testcase>`);
  const junit = `<testsuites>${cases.join("")}</testsuites>`;
  return { junit, output: "", exitCode: 0, timedOut: false, seconds: 1, ...rest };
}

function newReport(options: Partial<ReportOptions> = {}): GateReport {
  return new GateReport({ requirePrograms: false, mayBeEmpty: false, os: "linux", ...options });
}

const NO_REDIS = result(["", "<skipped/>"], { output: "needs program: redis-cli\n" });
const NO_LINUX = result(["<skipped/>"], { output: "needs platform: Linux, for /proc\n" });

Deno.test("GateReport says why tests were skipped and what to install, then the totals", () => {
  const report = newReport();
  for (const each of [NO_REDIS, NO_REDIS, NO_LINUX]) assert.ok(report.add(STEP, each));
  assert.deepEqual(report.lines().slice(1), [
    "skipped 2: needs redis-cli",
    "skipped 1: needs Linux, for /proc",
    "To run the tests that were skipped for a missing program:",
    "  sudo apt-get install redis-tools",
    "2 passed, 0 failed, 3 skipped",
  ]);
});

Deno.test("GateReport with required programs fails a missing program, but not a platform skip", () => {
  const report = newReport({ requirePrograms: true });
  assert.deepEqual([report.add(STEP, NO_REDIS), report.add(STEP, NO_LINUX)], [false, true]);
  assert.equal(report.totals, "1 passed, 1 failed, 1 skipped");
});

Deno.test("GateReport fails a skip that has no reason", () => {
  const report = newReport();
  assert.ok(!report.add(STEP, result(["<skipped/>"])));
  assert.match(report.lines()[0], /no reason given.*\n {2}a: t0/);
});

Deno.test("GateReport shows the errors of a failed file and the output of a failed check", () => {
  const report = newReport();
  report.add(STEP, result(["<failure/>"], { output: "noise\n ERRORS \nboom", exitCode: 1 }));
  report.add({ ...STEP, name: "lint", tests: false }, result([], { output: "bad", exitCode: 1 }));
  const lines = report.lines();
  assert.deepEqual(lines.slice(0, 2), ["\n=== a_test.ts\n ERRORS \nboom\n", "\n=== lint\nbad\n"]);
  assert.deepEqual(lines.slice(-3, -1), ["FAILED lint", "  bad"]);
  assert.equal(lines.at(-1), "0 passed, 2 failed, 0 skipped");
});

Deno.test("GateReport names the slowest steps first", () => {
  const report = newReport();
  for (const seconds of [2, 9]) report.add({ ...STEP, name: "f" }, result([""], { seconds }));
  assert.equal(report.lines()[0], "slowest: f 9 s, f 2 s");
});

Deno.test("installAdvice() uses the system's package manager, and names what that lacks", () => {
  const programs = ["redis-cli", "redis-server", "chromium"];
  assert.deepEqual(installAdvice(programs, "darwin").slice(1), [
    "  brew install redis",
    "  install chromium",
  ]);
  assert.deepEqual(installAdvice(programs, "windows").slice(1), [
    "  install chromium, redis-cli, redis-server",
  ]);
});
