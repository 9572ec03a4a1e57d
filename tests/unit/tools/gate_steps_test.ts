// Which steps each test task runs.

import assert from "node:assert/strict";
import { gateSteps, type Mode, PUBLIC_RUNTIME_TESTS } from "../../../tools/gate/gate_steps.ts";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import {
  findTestFiles,
  LONG_TITLES,
  OTHER_TITLES,
  type TestFile,
  testFile,
} from "../../../tools/gate/test_suites.ts";

const UNIT = "tests/unit/a_test.ts", E2E = "tests/e2e/b_test.ts", SIM = "tests/sim/c_test.ts";
const FILES: TestFile[] = [UNIT, E2E, SIM].map((path) => testFile(path, ""));
const CHECKS = ["types", "format", "lint"];

function names(mode: Mode, paths: string[] = [], title?: string): string[] {
  return gateSteps({ mode, paths, title }, FILES).map(({ name }) => name);
}

Deno.test("gateSteps() gives each task its suites, slow files first", () => {
  assert.deepEqual(names("quick"), [...CHECKS, UNIT]);
  assert.deepEqual(names("test"), [...CHECKS, E2E, UNIT]);
  assert.deepEqual(names("test:long"), [SIM]);
  assert.deepEqual(names("test:all"), [...CHECKS, SIM, E2E, UNIT]);
  const benchmarks = ["bench", "bench:peers", "bench:growth", "bench:commands", "bench:threads"];
  assert.deepEqual(names("ok"), [...CHECKS, SIM, E2E, UNIT, ...benchmarks]);
});

Deno.test("gateSteps() runs only tests under a filter", () => {
  assert.deepEqual(names("ok", ["e2e", "a_test"]), [E2E, UNIT]);
  const [step, ...others] = gateSteps({ mode: "quick", paths: [], title: "GET" }, FILES);
  assert.ok(step.args.includes("--filter=GET"));
  assert.deepEqual(others, []);
});

Deno.test("gateSteps() rejects a path that matches nothing, and names a task that has it", () => {
  assert.throws(() => names("test", ["e2e", "typo"]), /no test file of `test` matches "typo"$/);
  assert.throws(() => names("test", ["sim"]), /`deno task test:all sim` runs tests\/sim\/c_test/);
});

Deno.test("test and test:long together run every test file exactly once", () => {
  const files = findTestFiles(ROOT);
  const run = (["test", "test:long"] as const)
    .flatMap((mode) => gateSteps({ mode, paths: [], title: undefined }, files))
    .filter(({ tests, env }) => tests && env.MAYFLY_TEST_PLATFORM === undefined)
    .filter(({ env }) => env.MAYFLY_IO === undefined)
    .filter(({ args }) => !args.includes(`--filter=${LONG_TITLES}`));
  const paths = (isPublic: boolean) =>
    run.filter(({ env }) => (env.MAYFLY_PUBLIC_RUNTIME === "yes") === isPublic)
      .map(({ args }) => args.at(-1)).sort();
  assert.ok(files.some(({ path }) => import.meta.url.endsWith(path)));
  assert.deepEqual(paths(false), files.map(({ path }) => path).sort());
  assert.deepEqual(paths(true), PUBLIC_RUNTIME_TESTS.toSorted());
});

Deno.test("gateSteps() repeats a thread simulation with the barriers of arm64", () => {
  const selection = { mode: "test:long", paths: ["sim/shared_memory"], title: undefined } as const;
  const steps = gateSteps(selection, findTestFiles(ROOT));
  assert.deepEqual(steps.map(({ env }) => env.MAYFLY_TEST_PLATFORM?.split("-")[1]), [
    undefined,
    "aarch64",
  ]);
});

Deno.test("gateSteps() runs benchmarks at toy size, and every step with locked packages and a limit", () => {
  for (const step of gateSteps({ mode: "ok", paths: [], title: undefined }, FILES)) {
    assert.ok(step.timeoutMs > 0 && step.timeoutMs <= 1_200_000, step.name);
    if (step.name.startsWith("bench")) assert.equal(step.env.MAYFLY_BENCH_TOY, "1");
    if (CHECKS.includes(step.name)) continue;
    assert.ok(step.args.includes("--config=tests/deno.json"), step.name);
  }
});

Deno.test("gateSteps() splits a file that has long tests between test and test:long", () => {
  const longTitle = "[long]" + " a"; // In two parts, or this file would have long tests.
  const files = [testFile(E2E, `Deno.test("${longTitle}")`)];
  const filters = (mode: Mode) =>
    gateSteps({ mode, paths: [E2E], title: undefined }, files)
      .map(({ args }) => args.find((arg) => arg.startsWith("--filter="))?.slice(9));
  const modes = ["test", "test:long", "test:all"] as const;
  assert.deepEqual(modes.map(filters), [[OTHER_TITLES], [LONG_TITLES], [undefined]]);
  const matches = (title: string) =>
    [OTHER_TITLES, LONG_TITLES].map((filter) => new RegExp(filter.slice(1, -1)).test(title));
  assert.deepEqual(["a [b]", longTitle].map(matches), [[true, false], [false, true]]);
});

Deno.test("testFile() prefers a file's suite line to its folder", () => {
  const suiteOf = (path: string, source: string) => testFile(path, source).suite;
  assert.equal(suiteOf("tests/new_folder/a_test.ts", ""), "test");
  assert.equal(suiteOf("tests/crash/a_test.ts", ""), "long");
  assert.equal(suiteOf(UNIT, "// Title.\r\n// suite: long\r\n"), "long");
  assert.throws(() => suiteOf(UNIT, "// suite: slow\n"), /a_test.ts: unknown suite "slow"/);
});

Deno.test("gateSteps() type-checks only the source, and lints everything", () => {
  const steps = gateSteps({ mode: "quick", paths: [], title: undefined }, []);
  const argsOf = (step: string) => steps.find(({ name }) => name === step)!.args;
  assert.deepEqual(argsOf("types"), ["check", "--quiet", "src"]);
  assert.deepEqual(argsOf("lint"), ["lint"]);
});
