// Queries and background work are generators that yield between steps, so that a worker can serve other clients.

/** Yields null wherever it may be paused. It holds no lock at that point. */
export type Work<Result = void> = Generator<null, Result>;

/** Also the longest that a writer waits for an index's lock. */
const STEP_MS = 0.25;
let stepEndsAtMs = 0;

/** Call it before resuming work. */
export function startStep(nowMs: number = performance.now()): void {
  stepEndsAtMs = nowMs + STEP_MS;
}

/** Reading the clock takes about 100 ns, so tight loops ask only now and then. */
export function isStepOver(): boolean {
  return performance.now() >= stepEndsAtMs;
}
