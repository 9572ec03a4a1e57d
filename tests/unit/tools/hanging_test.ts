// suite: long
// The test runner ends a test that hangs, and names it.
import assert from "node:assert/strict";
import { GateReport } from "../../../tools/gate/gate_report.ts";
import { gateSteps } from "../../../tools/gate/gate_steps.ts";
import { runStep } from "../../../tools/gate/step_process.ts";
import { testFile } from "../../../tools/gate/test_suites.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const SOURCE = `
Deno.test("ends", () => {});
Deno.test("hangs", async (t) => {
  await t.step("first", () => console.log("output"));
  await t.step("second", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
});`;

Deno.test("a test that blocks its thread fails with its title", async () => {
  using directory = new DataDirectory();
  const path = `${directory.path}/a_test.js`;
  Deno.writeTextFileSync(path, SOURCE);
  const [step] = gateSteps({ mode: "test", paths: [], title: undefined }, [testFile("a", "")]);
  const outcome = await runStep(["test", "--no-config", path], {}, 10_000);
  const report = new GateReport({ requirePrograms: false, mayBeEmpty: false, os: "linux" });
  report.add(step, { ...outcome, junit: null, seconds: 10 });
  const lines = report.lines();
  assert.ok(lines.includes('FAILED a: timed out in "hangs > second"'), lines.join("\n"));
  assert.deepEqual(lines.slice(-2), ["    second ...", "0 passed, 1 failed, 0 skipped"]);
});
