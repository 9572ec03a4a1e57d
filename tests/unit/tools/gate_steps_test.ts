// Which steps each test task runs.

import assert from "node:assert/strict";
import { BASIC_END_TO_END, COSTLY_UNIT_TESTS } from "../../../tools/gate/basic_tests.ts";
import { gateSteps, type Mode } from "../../../tools/gate/gate_steps.ts";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { UNKNOWN_TIME } from "../../../tools/gate/step_times.ts";
import { runScheduled } from "../../../tools/gate/step_schedule.ts";
import { testVariants, THOROUGH_LOOPS } from "../../../tools/gate/test_variants.ts";
import { findTestFiles, type TestFile, testFile } from "../../../tools/gate/test_suites.ts";

const UNIT = "tests/unit/a_test.ts", E2E = "tests/e2e/b_test.ts", SIM = "tests/sim/c_test.ts";
const FILES: TestFile[] = [
  testFile(E2E, ""),
  testFile(SIM, "// suite: long\n"),
  testFile(UNIT, ""),
];
const CHECKS = ["types", "format", "lint"];

function names(mode: Mode, paths: string[] = [], title?: string): string[] {
  return gateSteps({ mode, paths, title }, FILES).map(({ name }) => name);
}

Deno.test("gateSteps() gives each task its suites", () => {
  assert.deepEqual(names("check"), CHECKS);
  assert.deepEqual(names("test"), [UNIT]);
  assert.deepEqual(names("test", ["e2e"]), [E2E]);
  assert.deepEqual(names("test:short"), [UNIT, E2E]);
  assert.deepEqual(names("test:long"), [SIM]);
  assert.deepEqual(names("test:all"), [E2E, SIM, UNIT]);
  const benchmarks = [
    "bench",
    "bench:peers",
    "bench:growth",
    "bench:commands",
    "bench:large",
    "bench:backup",
    "bench:writes",
    "bench:restart",
    "bench:threads",
  ];
  assert.deepEqual(names("ok"), [...CHECKS, E2E, SIM, UNIT, ...benchmarks]);
});

Deno.test("gateSteps() runs only tests under a filter", () => {
  assert.deepEqual(names("ok", ["e2e", "a_test"]), [E2E, UNIT]);
  const [step, ...others] = gateSteps({ mode: "test", paths: [], title: "GET" }, FILES);
  assert.ok(step.args.includes("--filter=GET"));
  assert.deepEqual(others, []);
});

Deno.test("gateSteps() rejects a path that matches nothing, and names a task that has it", () => {
  assert.throws(() => names("test", ["e2e", "typo"]), /no test file of `test` matches "typo"$/);
  assert.throws(() => names("test", ["sim"]), /`deno task test:all sim` runs tests\/sim\/c_test/);
});

Deno.test("test:short and test:long together run every test file exactly once", () => {
  const files = findTestFiles(ROOT);
  const run = (["test:short", "test:long"] as const)
    .flatMap((mode) => gateSteps({ mode, paths: [], title: undefined }, files))
    .filter(({ env }) => Object.keys(env).length === 0)
    .flatMap(({ args }) => args.filter((arg) => arg.endsWith("_test.ts")));
  assert.ok(files.some(({ path }) => import.meta.url.endsWith(path)));
  assert.deepEqual(run.sort(), files.map(({ path }) => path).sort());
});

Deno.test("test runs the basic end-to-end files, and all short unit tests but the costly ones", () => {
  const files = findTestFiles(ROOT);
  const pathsOf = (mode: Mode): Set<string> => {
    const steps = gateSteps({ mode, paths: [], title: undefined }, files);
    return new Set(steps.flatMap(({ args }) => args.filter((arg) => arg.endsWith("_test.ts"))));
  };
  const basic = pathsOf("test");
  const others = pathsOf("test:short").difference(basic);
  const isUnit = (path: string): boolean => path.startsWith("tests/unit/");
  assert.deepEqual([...basic].filter((path) => !isUnit(path)).sort(), BASIC_END_TO_END.toSorted());
  assert.deepEqual([...others].filter(isUnit).sort(), COSTLY_UNIT_TESTS.toSorted());
});

Deno.test("only test:long repeats files in other environments, and all of them exist", () => {
  const otherBackends = ["epoll", "runtime"], files = findTestFiles(ROOT);
  const repeated = (mode: Mode) =>
    gateSteps({ mode, paths: [], title: undefined, otherBackends }, files)
      .filter(({ env }) => Object.keys(env).length > 0).map(({ args }) => args.at(-1)).sort();
  assert.deepEqual(repeated("test:short"), []);
  assert.deepEqual(
    repeated("test:long"),
    testVariants(otherBackends).flatMap(({ paths }) => paths).sort(),
  );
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
    assert.equal(step.args.includes("--config=tests/deno.json"), step.name !== UNIT, step.name);
  }
});

Deno.test("gateSteps() runs a folder's unit tests in one process, unless they are long or alone", () => {
  const lines = {
    "x/a": "",
    "x/y/b": "",
    "x/c": "// suite: test, alone\n",
    "x/d": "// suite: long\n",
  };
  const files = Object.entries(lines).map(([name, line]) => testFile(`tests/unit/${name}`, line));
  const steps = gateSteps({ mode: "test:all", paths: [], title: undefined }, files);
  assert.deepEqual(steps.map(({ name, isAlone }) => [name, isAlone]), [
    ["tests/unit/x/", false],
    ["tests/unit/x/c", true],
    ["tests/unit/x/d", false],
  ]);
  assert.deepEqual(steps[0].args.slice(-2), ["tests/unit/x/a", "tests/unit/x/y/b"]);
});

Deno.test("runScheduled() runs each step once, and nothing beside a step that runs alone", async () => {
  const steps = [..."aBcdEf"].map((name) => ({ name, isAlone: name < "a", time: UNKNOWN_TIME }));
  const running = new Set<string>(), seen: string[] = [];
  await runScheduled(steps, 2, async ({ name }) => {
    seen.push([...running.add(name)].join(""));
    await new Promise((resolve) => setTimeout(resolve));
    running.delete(name);
  });
  assert.deepEqual(seen, ["a", "ac", "cd", "df", "B", "E"]);
});

Deno.test("testFile() takes the suite from the first line only, and rejects a mistaken line", () => {
  assert.deepEqual(testFile(SIM, ""), { path: SIM, suite: "test", isAlone: false });
  assert.deepEqual(testFile(UNIT, "// suite: long, alone\r\n"), {
    path: UNIT,
    suite: "long",
    isAlone: true,
  });
  for (
    const source of ["// suite: slow\n", "// suite: long alone\n", "// Title.\n// suite: long\n"]
  ) {
    assert.throws(() => testFile(UNIT, source), /a_test.ts: expected .* received "\/\/ suite: /);
  }
});

Deno.test("gateSteps() type-checks the source and the unit tests, and lints everything", () => {
  const steps = gateSteps({ mode: "check", paths: [], title: undefined }, []);
  const argsOf = (step: string) => steps.find(({ name }) => name === step)!.args;
  assert.deepEqual(argsOf("types"), ["check", "--quiet", "src", "tests/unit/**/*_test.ts"]);
  assert.deepEqual(argsOf("lint"), ["lint"]);
});

const LONG = { mode: "test:long", paths: [], title: undefined } as const;

Deno.test("a thorough run sets variables that its files read", () => {
  const steps = gateSteps({ ...LONG, isThorough: true }, findTestFiles(ROOT));
  for (const [path, env] of Object.entries(THOROUGH_LOOPS)) {
    assert.deepEqual(steps.find(({ name }) => name === path)?.env, env);
    assert.ok(Deno.readTextFileSync(ROOT + path).includes(`"${Object.keys(env)}"`), path);
  }
});

Deno.test("runScheduled() overlaps more steps if they mostly wait", async () => {
  const steps = Array(9).fill({ isAlone: false, time: { seconds: 10, cpuSeconds: 1 } });
  let running = 0, runningMax = 0;
  await runScheduled(steps, 2, async () => {
    runningMax = Math.max(runningMax, ++running);
    await new Promise((resolve) => setTimeout(resolve));
    running--;
  });
  assert.equal(runningMax, 4);
});

Deno.test("the contributor's guide has long tests for every folder of the source", () => {
  const guide = Deno.readTextFileSync(`${ROOT}.github/CONTRIBUTING.md`);
  const rows = [...guide.split("## Long tests")[1].matchAll(/^\| (`.+`) \| `(.+)` \|/gm)];
  const folders = [...Deno.readDirSync(`${ROOT}src`)].filter(({ isDirectory }) => isDirectory);
  assert.deepEqual(
    rows.flatMap((row) => row[1].match(/\w+/g)).sort(),
    folders.map(({ name }) => name).sort(),
  );
  const paths = rows.flatMap((row) => row[2].split(" "));
  assert.doesNotThrow(() => gateSteps({ ...LONG, paths }, findTestFiles(ROOT)));
});
