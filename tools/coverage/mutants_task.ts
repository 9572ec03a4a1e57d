// `deno task mutants`: switches off a sample of `if` conditions, and lists those that no test misses.
//
// A mutant is one condition that is always false. The task first runs the named test files, or else
// `deno task test:short`, without a mutant. Each mutant then meets only the steps that passed and took
// its condition. This task and `coverage` reuse that first run until a file changes. The verdicts
// are:
//
//   caught      a step failed twice with the mutant, or hung with it and then passed without it
//   survived    every step that takes the condition passed
//   unreached   no passing step takes the condition
//   undecided   --seconds or Ctrl-C ended the run, or a step's failure was not confirmed
//
// The exit code is 0 only if all mutants are caught. After adding a test, check it with `--in
// FILE:LINE`, and draw with a new seed for a new score.
import { DEFAULT_SEED } from "../gate/seed_variable.ts";
import { findTestFiles } from "../gate/test_suites.ts";
import { failureLines, measureBaseline } from "./baseline.ts";
import { changedConditions } from "./changed_conditions.ts";
import type { Condition } from "./conditions.ts";
import { CRITICAL_AREAS, isInScope } from "./critical_areas.ts";
import { measuredSteps } from "./measured_steps.ts";
import { mutantSample } from "./mutant_sample.ts";
import { type Mutant, runTrials, VERDICTS } from "./mutant_trials.ts";
import { addPath, parseCount, runTask, taskCommand, type TaskOptions } from "./task_command.ts";
import { openWorkspace, type Workspace } from "./workspace.ts";

interface MutantOptions extends TaskOptions {
  readonly in?: readonly string[];
  readonly since?: string;
  readonly count: number;
  readonly seed: number;
  readonly seconds?: number;
  readonly list?: boolean;
}

/** A longer timer would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

async function testMutants(paths: string[], options: MutantOptions): Promise<void> {
  const { count, seed, seconds, jobs } = options;
  if (seconds !== undefined) setTimeout(() => Deno.exit(1), Math.min(seconds * 1000, TIMER_MS_MAX));
  const steps = measuredSteps(findTestFiles("./"), paths, options.suite);
  const workspace = openWorkspace(options.output);
  const candidates = selectCandidates(workspace, options);
  const sample = mutantSample(candidates, count, seed);
  console.log(`${sample.length} of ${candidates.length} conditions, --seed ${seed}`);
  if (options.list || sample.length === 0) {
    for (const condition of sample) console.log(describe(condition));
    return;
  }
  const mutants = sample.map((condition): Mutant => ({
    condition,
    verdict: "undecided",
    detail: "",
  }));
  const failures: string[] = [];
  // The verdicts so far are also printed after a signal, and at the time limit.
  globalThis.addEventListener("unload", () => printReport(mutants, failures));
  const baseline = await measureBaseline(workspace, steps, jobs);
  failures.push(...failureLines(baseline));
  await runTrials(mutants, baseline.passed, workspace.runner, jobs, console.error);
  const areAllCaught = mutants.every(({ verdict }) => verdict === "caught");
  Deno.exitCode = areAllCaught && failures.length === 0 ? 0 : 1;
}

/** Throws if a scope has no condition, because a typo must not look like a pass. */
function selectCandidates({ root, copy }: Workspace, options: MutantOptions): Condition[] {
  const selected = new Set((options.in ?? ["src"]).flatMap((scope) => {
    const found = copy.conditions.filter(({ path, line }) =>
      isInScope(path, scope) || scope === `${path}:${line}`
    );
    if (found.length === 0) throw new Error(`Cannot draw mutants: no condition is in "${scope}"`);
    return found;
  }));
  if (options.since === undefined) return [...selected];
  return changedConditions(root, options.since, [...selected]);
}

function describe({ path, line, text }: Condition): string {
  return `${path}:${line}: if (${text})`;
}

function printReport(mutants: readonly Mutant[], failures: readonly string[]): void {
  const totals: string[] = [];
  for (const verdict of VERDICTS) {
    const matching = mutants.filter((mutant) => mutant.verdict === verdict);
    totals.push(`${matching.length} ${verdict}`);
    for (const { condition, detail } of matching) {
      console.log(verdict.padEnd(10) + describe(condition));
      if (detail !== "") console.log(" ".repeat(12) + detail);
    }
  }
  console.log([...failures, totals.join(", ")].join("\n"));
}

const AREA_NAMES = [...CRITICAL_AREAS.keys()].join(", ");

await runTask(
  taskCommand("mutants")
    .description("Makes `if` conditions false, one at a time, and runs the tests that reach each.")
    .option(
      "--in <scope>",
      `draw from a folder, a file, FILE:LINE or a critical area (${AREA_NAMES}); repeatable`,
      addPath,
    )
    .option("--since <commit>", "draw from the lines that have changed since this commit")
    .option("--count <count>", "the size of the sample", parseCount, 25)
    .option("--seed <number>", "the seed of the sample", parseCount, DEFAULT_SEED)
    .option("--seconds <count>", "stop after this time, and report the verdicts so far", parseCount)
    .option("--list", "print the sample without running tests")
    .action(testMutants),
);
