// Runs against each mutant the test steps that reach it, until one catches it.
//
// The trials go in rounds, in which each undecided mutant meets its next step. A survivor that many
// steps reach therefore does not delay the verdicts on the others.
import type { Step } from "../gate/gate_steps.ts";
import { runScheduled } from "../gate/step_schedule.ts";
import type { PassedStep } from "./baseline.ts";
import { outcomeOf } from "./condition_probe.ts";
import type { Condition } from "./conditions.ts";
import type { ProbedRunner } from "./probed_runner.ts";

export const VERDICTS = ["caught", "survived", "unreached", "undecided"] as const;
export type Verdict = (typeof VERDICTS)[number];

export interface Mutant {
  readonly condition: Condition;
  verdict: Verdict;
  /** The evidence for the verdict. */
  detail: string;
}

type Runner = Pick<ProbedRunner, "run">;
type TrialResult = "passed" | "failed" | "timed out" | "unstable";

interface Progress {
  readonly mutant: Mutant;
  readonly steps: readonly PassedStep[];
  startedCount: number;
  passedCount: number;
  readonly unstable: string[];
}

/** A step hangs if it takes this many times as long as without the mutant, plus the margin. */
const TIMEOUT_FACTOR = 3;
const TIMEOUT_MARGIN_MS = 20_000;
/** Each word that a step's name shares with the mutant's path makes a catch this much likelier. */
const SHARED_WORD_FACTOR = 8;

/** Updates the mutants as results arrive, and calls `onTrial` with a line about each. */
export async function runTrials(
  mutants: readonly Mutant[],
  baseline: readonly PassedStep[],
  runner: Runner,
  jobs: number,
  onTrial: (line: string) => void,
): Promise<void> {
  const all = mutants.map((mutant): Progress => {
    const steps = stepsReaching(mutant.condition, baseline);
    if (steps.length === 0) mutant.verdict = "unreached";
    return { mutant, steps, startedCount: 0, passedCount: 0, unstable: [] };
  });
  for (let open = all.filter(isOpen); open.length > 0; open = open.filter(isOpen)) {
    const stepCount = Math.ceil(jobs / open.length);
    const round = open.flatMap((progress) =>
      takeSteps(progress, stepCount).map((step) => ({ ...step, progress }))
    );
    await runScheduled(round, jobs, async ({ progress, ...step }) => {
      if (progress.mutant.verdict === "caught") return;
      const { id, path, line } = progress.mutant.condition;
      const result = await runTrial(runner, step, id);
      record(progress, step, result);
      onTrial(`${path}:${line}: ${step.name} ${result}`);
    });
  }
}

function isOpen({ mutant, steps, startedCount }: Progress): boolean {
  return mutant.verdict === "undecided" && startedCount < steps.length;
}

/** Returns the steps in which the condition was true, with short and related ones first. */
function stepsReaching({ id, path }: Condition, baseline: readonly PassedStep[]): PassedStep[] {
  const wordsOf = (name: string): Set<string> => new Set(name.replace(".ts", "").split(/[/_ ]/));
  const costOf = ({ step, seconds }: PassedStep): number =>
    seconds / SHARED_WORD_FACTOR ** wordsOf(path).intersection(wordsOf(step.name)).size;
  return baseline.filter(({ outcomes }) => outcomes.has(outcomeOf(id, true)))
    .sort((a, b) => costOf(a) - costOf(b));
}

function takeSteps(progress: Progress, count: number): Step[] {
  const next = progress.steps.slice(progress.startedCount, progress.startedCount + count);
  progress.startedCount += next.length;
  return next.map(({ step, seconds }) => ({
    ...step,
    timeoutMs: seconds * 1000 * TIMEOUT_FACTOR + TIMEOUT_MARGIN_MS,
  }));
}

/** Runs one step against a mutant. A flaky test or a busy machine must not pass for a catch. */
async function runTrial(runner: Runner, step: Step, id: number): Promise<TrialResult> {
  const { exitCode, timedOut, outcomes } = await runner.run(step, id);
  if (exitCode === 0) return "passed";
  if (!outcomes.has(outcomeOf(id, true))) return "unstable";
  if (timedOut) return (await runner.run(step, null)).exitCode === 0 ? "timed out" : "unstable";
  return (await runner.run(step, id)).exitCode === 0 ? "unstable" : "failed";
}

function record(progress: Progress, { name }: Step, result: TrialResult): void {
  const { mutant, steps, unstable } = progress;
  if (mutant.verdict === "caught") return;
  if (result === "failed" || result === "timed out") {
    mutant.verdict = "caught";
    mutant.detail = `${name} ${result}`;
    return;
  }
  if (result === "passed") progress.passedCount++;
  else unstable.push(name);
  if (progress.passedCount === steps.length) mutant.verdict = "survived";
  mutant.detail = `${progress.passedCount} of ${steps.length} steps passed`;
  if (unstable.length > 0) mutant.detail += `; unstable: ${unstable.join(", ")}`;
}
