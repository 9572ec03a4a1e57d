// The run without mutants, which shows the conditions that each test step reaches.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { failureReport } from "../gate/failure_report.ts";
import type { Step } from "../gate/gate_steps.ts";
import { runScheduled } from "../gate/step_schedule.ts";
import type { Workspace } from "./workspace.ts";

export interface PassedStep {
  readonly step: Step;
  readonly seconds: number;
  readonly outcomes: ReadonlySet<number>;
}

export interface Baseline {
  readonly passed: PassedStep[];
  /** These steps count neither for coverage nor against mutants. */
  readonly failed: Step[];
}

/**
 * Runs the steps, and prints progress and failures on standard error. A step that has passed with
 * the same files and variables is not run again.
 */
export async function measureBaseline(
  workspace: Workspace,
  steps: readonly Step[],
  jobs: number,
): Promise<Baseline> {
  const passed: PassedStep[] = [];
  const failed: Step[] = [];
  const folder = resultFolder(workspace);
  await runScheduled(steps, jobs, async (step) => {
    const path = `${folder}/${resultName(step, workspace.seed)}.json`;
    const print = (result: string): void =>
      console.error(`[${passed.length + failed.length}/${steps.length}] ${step.name}: ${result}`);
    if (existsSync(path)) {
      const { seconds, outcomes } = JSON.parse(Deno.readTextFileSync(path));
      passed.push({ step, seconds, outcomes: new Set(outcomes) });
      return print("unchanged");
    }
    const { exitCode, timedOut, output, seconds, outcomes } = await workspace.runner.run(step);
    if (exitCode !== 0) {
      failed.push(step);
      return print(timedOut ? "timed out" : `FAILED\n${failureReport(output)}`);
    }
    Deno.writeTextFileSync(`${path}.tmp`, JSON.stringify({ seconds, outcomes: [...outcomes] }));
    Deno.renameSync(`${path}.tmp`, path);
    passed.push({ step, seconds, outcomes });
    print(`${seconds.toFixed(0)} s`);
  });
  return { passed, failed };
}

/** Returns a line of the closing report for each failed step. */
export function failureLines({ failed }: Baseline): string[] {
  return failed.map(({ name }) => `FAILED without a mutant, and not counted: ${name}`);
}

/** Returns the folder for the results of these files, and removes those of other versions. */
function resultFolder({ output, copy }: Workspace): string {
  const parent = `${output}/passed_steps`;
  const folder = `${parent}/${copy.fingerprint}`;
  if (existsSync(parent) && !existsSync(folder)) Deno.removeSync(parent, { recursive: true });
  Deno.mkdirSync(folder, { recursive: true });
  return folder;
}

function resultName({ args, env }: Step, seed: number): string {
  // The programs on PATH decide which tests are skipped.
  const variables = Object.entries({ ...Deno.env.toObject(), ...env })
    .filter(([name]) => name.startsWith("MAYFLY_") || name === "PATH").sort();
  const inputs = JSON.stringify([Deno.version.deno, args, variables, seed]);
  return createHash("sha256").update(inputs).digest("hex");
}
