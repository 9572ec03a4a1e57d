// The concurrency of the test runner's steps.
import type { StepTime } from "./step_times.ts";

/** Tests that start servers often wait, so one job more than cores keeps the cores busy. */
export const DEFAULT_JOBS: number = Math.min(navigator.hardwareConcurrency + 1, 6);
/** A step that uses less than this fraction of a core mostly waits, and counts as half a job. */
const WAITING_CPU_FRACTION = 1 / 4;

/** Runs each step once, in order: `jobs` at a time, and then one by one those that run alone. */
export async function runScheduled<
  Step extends { readonly isAlone: boolean; readonly time: StepTime },
>(
  steps: readonly Step[],
  jobs: number,
  run: (step: Step) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<void>>();
  let load = 0;
  for (const step of steps.filter(({ isAlone }) => !isAlone)) {
    while (load >= jobs) await Promise.race(running);
    const { seconds, cpuSeconds } = step.time;
    const weight = jobs > 1 && cpuSeconds < seconds * WAITING_CPU_FRACTION ? 1 / 2 : 1;
    load += weight;
    const ended: Promise<void> = run(step).then(() => {
      load -= weight;
      running.delete(ended);
    });
    running.add(ended);
  }
  await Promise.all(running);
  for (const step of steps) if (step.isAlone) await run(step);
}
