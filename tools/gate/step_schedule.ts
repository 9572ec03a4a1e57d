// The order and concurrency of the test runner's steps.

/** Runs each step once: `jobs` at a time, and then one by one those that must run alone. */
export async function runScheduled<Step extends { readonly isAlone: boolean }>(
  steps: readonly Step[],
  jobs: number,
  run: (step: Step) => Promise<void>,
): Promise<void> {
  const queue = steps.filter(({ isAlone }) => !isAlone).values();
  await Promise.all(Array.from({ length: jobs }, async () => {
    for (const step of queue) await run(step);
  }));
  for (const step of steps) if (step.isAlone) await run(step);
}
