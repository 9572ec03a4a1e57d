// The choice of mutants and of their tests, and the verdicts. The parser is not among the unit
// tests' packages.
import assert from "node:assert/strict";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { filesIn } from "../../../tools/build/server_bundle.ts";
import { outcomeOf } from "../../../tools/coverage/condition_probe.ts";
import { findConditions } from "../../../tools/coverage/conditions.ts";
import { CRITICAL_AREAS } from "../../../tools/coverage/critical_areas.ts";
import { measuredSteps, type MeasuredSuite } from "../../../tools/coverage/measured_steps.ts";
import { mutantSample } from "../../../tools/coverage/mutant_sample.ts";
import { type Mutant, runTrials, type Verdict } from "../../../tools/coverage/mutant_trials.ts";
import type { ProbedRun } from "../../../tools/coverage/probed_runner.ts";
import { testFile } from "../../../tools/gate/test_suites.ts";

const REACHED = new Set([outcomeOf(0, true)]);
const PASS: ProbedRun = { exitCode: 0, timedOut: false, output: "", seconds: 1, outcomes: REACHED };
const FAIL: ProbedRun = { ...PASS, exitCode: 1 };
const HANG: ProbedRun = { ...FAIL, timedOut: true };

/** Returns the verdict on a mutant that two steps reach. All the given runs must be needed. */
async function verdictOf(mutated: ProbedRun[], controls: ProbedRun[] = []): Promise<Verdict> {
  const [condition] = findConditions("src/a.ts", "if (a) b();", 0);
  const mutant: Mutant = { condition, verdict: "undecided", detail: "" };
  const steps = measuredSteps([testFile("a", ""), testFile("b", "")], [], undefined);
  const run = (_step: unknown, id: number | null): Promise<ProbedRun> =>
    Promise.resolve((id === null ? controls : mutated).shift()!);
  await runTrials([mutant], steps.map((step) => ({ ...PASS, step })), { run }, 1, () => {});
  assert.deepEqual([...mutated, ...controls], []);
  return mutant.verdict;
}

Deno.test("runTrials() tries each step until one fails twice or hangs", async () => {
  assert.equal(await verdictOf([PASS, PASS]), "survived");
  assert.equal(await verdictOf([FAIL, FAIL]), "caught");
  assert.equal(await verdictOf([PASS, FAIL, FAIL]), "caught");
  assert.equal(await verdictOf([HANG], [PASS]), "caught");
});

Deno.test("runTrials() does not count a flaky test or a slow machine as a catch", async () => {
  assert.equal(await verdictOf([FAIL, PASS, PASS]), "undecided");
  assert.equal(await verdictOf([HANG, PASS], [HANG]), "undecided");
  assert.equal(await verdictOf([{ ...FAIL, outcomes: new Set() }, PASS]), "undecided");
});

Deno.test("findConditions() finds nested conditions, and none in strings or comments", () => {
  const source = "`🙂 if (a) then`; // if (b)\nif (c<T>(() => { if (/\\)/.test(d!)) e(); })) f();";
  assert.deepEqual(findConditions("a.ts", source, 7).map(({ id, text }) => `${id} ${text}`), [
    "7 c<T>(() => { if (/\\)/.test(d!)) e(); })",
    "8 /\\)/.test(d!)",
  ]);
  assert.throws(() => findConditions("a.ts", "if (", 0), /Cannot parse a\.ts/);
});

Deno.test("mutantSample() depends on the seed, and not on line numbers or IDs", () => {
  const source = Array.from({ length: 100 }, (_, i) => `if (a${i}) b();\n`).join("");
  const draw = (seed: number, shift: number): string[] =>
    mutantSample(findConditions("a.ts", "\n".repeat(shift) + source, shift), 5, seed)
      .map(({ text }) => text);
  assert.equal(new Set(draw(1, 0)).size, 5);
  assert.deepEqual(draw(1, 0), draw(1, 9));
  assert.notDeepEqual(draw(1, 0), draw(2, 0));
});

Deno.test("measuredSteps() selects a suite, or each named file once", () => {
  const short = testFile("tests/a_test.ts", "");
  const core = testFile("tests/crash/kill_test.ts", "// suite: long\n");
  const repeated = testFile("tests/sim/ring_test.ts", "// suite: long\n");
  const names = (paths: string[], suite?: MeasuredSuite): string[] =>
    measuredSteps([short, core, repeated], paths, suite).map(({ name }) => name).sort();
  assert.deepEqual(names([]), [short.path]);
  assert.deepEqual(names([], "core"), [short.path, core.path]);
  assert.deepEqual(names(["ring"]), [repeated.path]);
  assert.deepEqual(names(["ring"], "all"), [repeated.path, `${repeated.path} (arm64 barriers)`]);
});

Deno.test("every pattern of a critical area matches a source file", () => {
  const paths = filesIn(ROOT, "src");
  const patterns = [...CRITICAL_AREAS.values()].flat();
  assert.deepEqual(patterns.filter((pattern) => !paths.some((path) => pattern.test(path))), []);
});
