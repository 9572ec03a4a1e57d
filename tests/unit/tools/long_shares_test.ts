// Which long tests CI selects for a commit, and which of them its time budget lets run.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { gitOutput } from "../../../tools/coverage/git_output.ts";
import { changedFiles, TESTS_BY_FOLDERS } from "../../../tools/gate/changed_steps.ts";
import { GateReport } from "../../../tools/gate/gate_report.ts";
import { gateSteps, type Step } from "../../../tools/gate/gate_steps.ts";
import {
  CORE,
  planShare,
  REQUIRED,
  SHARE_COUNT,
  shareOfCommit,
} from "../../../tools/gate/long_shares.ts";
import { readStepTimes } from "../../../tools/gate/step_times.ts";
import { findTestFiles } from "../../../tools/gate/test_suites.ts";
import { TimeBudget } from "../../../tools/gate/time_budget.ts";
import { needs } from "../../support/needs.ts";

const STEPS: Step[] = gateSteps(
  { mode: "test:long", paths: [], title: undefined },
  findTestFiles(ROOT),
  readStepTimes(),
);

function namesOf(steps: readonly Step[]): string[] {
  return steps.map(({ name }) => name).sort();
}

function stepOf(seconds: number): Step {
  return {
    ...STEPS[0],
    name: "tests/a_test.ts",
    time: { seconds, cpuSeconds: 1 },
    timeoutMs: 240_000,
  };
}

Deno.test("every share has the core, and the shares have each other long step once", () => {
  const seen = [...CORE];
  for (let hash = 0; hash < SHARE_COUNT; hash++) {
    const { parts } = planShare(STEPS, shareOfCommit(hash.toString(16)), []);
    const [required, preferred, related, share] = parts;
    assert.deepEqual([namesOf(required.steps), required.timeFraction], [REQUIRED.toSorted(), null]);
    assert.deepEqual(namesOf([...required.steps, ...preferred.steps]), CORE.toSorted());
    assert.equal(preferred.timeFraction, 1);
    assert.deepEqual(related.steps, []);
    const seconds = share.steps.map(({ time }) => time.seconds);
    assert.deepEqual(seconds, seconds.toSorted((a, b) => b - a), "longest first");
    seen.push(...namesOf(share.steps));
  }
  assert.deepEqual(seen.sort(), namesOf(STEPS));
});

Deno.test("planShare() adds some tests of each changed folder, and names the others", () => {
  const changed = [
    "src/proxy/calls/call.ts",
    "README.md",
    "src/search/a.ts",
    "tests/sim/inbox_test.ts",
  ];
  const patterns = [/proxy|recordings/, /search|ai_libraries/, /sim\/inbox/];
  const isRelated = (name: string): boolean => patterns.some((pattern) => pattern.test(name));
  const { parts, omitted } = planShare(STEPS, 1, changed);
  const added = namesOf(parts[2].steps);
  for (const pattern of patterns) assert.match(added.join(), pattern);
  assert.ok(added.every(isRelated) && omitted.length > 0);
  const named = namesOf([...parts.flatMap(({ steps }) => steps), ...omitted]);
  assert.deepEqual(named.filter(isRelated), namesOf(STEPS).filter(isRelated));
  assert.notDeepEqual(namesOf(planShare(STEPS, 2, changed).parts[2].steps), added);
});

Deno.test("every source folder has long tests, which the contributor's guide lists", () => {
  const guide = Deno.readTextFileSync(`${ROOT}.github/CONTRIBUTING.md`).replace(/[`,]/g, "");
  for (const [folders, tests] of Object.entries(TESTS_BY_FOLDERS)) {
    assert.ok(guide.includes(`| ${folders} | ${tests} |`), folders);
    for (const part of tests.split(" ")) {
      assert.ok(STEPS.some(({ name }) => name.includes(part)), part);
    }
  }
  const folders = [...Deno.readDirSync(`${ROOT}src`)].filter(({ isDirectory }) => isDirectory);
  assert.deepEqual(
    Object.keys(TESTS_BY_FOLDERS).join(" ").split(" ").sort(),
    folders.map(({ name }) => name).sort(),
  );
});

Deno.test("changedFiles() uses only the history that a clone has", needs("git"), () => {
  const root = Deno.makeTempDirSync();
  const identity = ["-c", "user.name=a", "-c", "user.email=a@example.com"];
  try {
    assert.deepEqual(changedFiles(root, 9), []);
    gitOutput(root, "init");
    for (const name of ["a", "b", "c", "d e"]) {
      Deno.writeTextFileSync(`${root}/${name}`, name);
      gitOutput(root, "add", name);
      gitOutput(root, ...identity, "commit", "--no-gpg-sign", "--no-verify", "-m", name);
    }
    assert.deepEqual(changedFiles(root, 2), ["d e", "c"]);
    for (const depth of ["1", "2"]) {
      gitOutput(root, "clone", "--depth", depth, pathToFileURL(root).href, depth);
    }
    assert.deepEqual(changedFiles(`${root}/1`, 9), []);
    assert.deepEqual(changedFiles(`${root}/2`, 9), ["d e"]);
  } finally {
    Deno.removeSync(root, { recursive: true });
  }
});

Deno.test("TimeBudget starts what fits at the machine's pace, and always the core", () => {
  let nowMs = 0;
  const budget = new TimeBudget(300, () => nowMs);
  const allowedMs = (...seconds: number[]): number[] =>
    seconds.map((each) => budget.allowedMs(stepOf(each)));
  budget.noteTime(stepOf(100), 200);
  nowMs = 200_000;
  budget.beginPart(1 / 2);
  assert.deepEqual(allowedMs(25, 26), [100_000, 0]);
  budget.beginPart(1);
  assert.deepEqual(allowedMs(50, 51), [100_000, 0]);
  nowMs = 400_000;
  budget.beginPart(1 / 2);
  assert.deepEqual(allowedMs(1), [0]);
  budget.beginPart(null);
  assert.deepEqual(allowedMs(100), [240_000]);

  const unlimited = new TimeBudget(Infinity, () => nowMs);
  unlimited.beginPart(1 / 2);
  assert.equal(unlimited.allowedMs(stepOf(100)), 240_000);
});

Deno.test("GateReport names the steps that were left out", () => {
  const report = new GateReport({ requirePrograms: true, mayBeEmpty: false, os: "linux" });
  report.leaveOut(stepOf(1), "no time");
  assert.deepEqual(report.lines(), ["left out 1 (no time): a", "0 passed, 0 failed, 0 skipped"]);
});
