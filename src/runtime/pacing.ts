// The scheduler of long work. Long commands, queries and background scans are generators that yield
// between short steps. The scheduler runs steps for a time slice, and then lets the thread serve
// others. Cancelled work runs its `finally` blocks.
//
// Code that runs for each query avoids a `function*` inside another function, because each one gets
// a new prototype, which fills V8's old heap.
import { stopwatchMs } from "./stopwatch.ts";

/**
 * Long work, as a generator that yields null wherever it may be paused. It holds no lock at those
 * points.
 */
export type Work<Result = void> = Generator<null, Result>;

/**
 * Work that may also yield a promise. If it is resumed too early, it must yield that promise again.
 */
export type WaitingWork<Result = void> = Generator<Promise<unknown> | null, Result>;

/** The length of a step, which is also the longest that a writer waits for an index's lock. */
const STEP_MS = 0.25;
let stepEndsAtMs = 0;

/** Starts the timer of a step. Call it before resuming work. */
export function startStep(nowMs: number = performance.now()): void {
  stepEndsAtMs = nowMs + STEP_MS;
}

/**
 * Whether the step's time is used up. Reading the clock takes about 100 ns, so tight loops should
 * call this only now and then.
 */
export function isStepOver(): boolean {
  return performance.now() >= stepEndsAtMs;
}

export function* eachInSteps<Item>(items: Iterable<Item>, use: (item: Item) => void): Work {
  for (const item of items) {
    use(item);
    if (isStepOver()) yield null;
  }
}

/**
 * Turns a function that keeps its own position into `Work`. `step` returns true when it has
 * finished.
 */
export function* untilDone(step: () => boolean): Work {
  while (!step()) yield null;
}

/** Waits for a promise within work. Returns its value, or throws its error. */
export function* resultOf<Result>(promise: Promise<Result>): WaitingWork<Result> {
  let outcome = null as (() => Result) | null;
  const settled = promise.then((value) => {
    outcome = () => value;
  }, (error) => {
    outcome = () => {
      throw error;
    };
  });
  while (outcome === null) yield settled;
  return outcome();
}

/** Runs the work to its end without a pause. */
export function runNow<Result>(work: Iterator<unknown, Result>, onStep?: () => void): Result {
  for (;; onStep?.()) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

/**
 * Runs steps until the work ends or yields a promise, or the time is up. Returns the result of the
 * last step.
 */
export function runSlice<Result>(
  work: Iterator<unknown, Result>,
  sliceMs: number,
): IteratorResult<unknown, Result> {
  const endsAtMs = stopwatchMs() + sliceMs;
  for (;;) {
    const step = work.next();
    if (step.done || step.value instanceof Promise || stopwatchMs() >= endsAtMs) return step;
  }
}

export interface Pace {
  readonly sliceMs: number;
  /** Resolves when other clients have been served. */
  pause(): Promise<unknown>;
  /** Checked before each slice. */
  isCancelled?(): boolean;
}

/**
 * Runs the work in slices, the first one immediately. A promise that it yields is awaited before
 * the pause. Resolves to the result, or to undefined if the work was cancelled.
 */
export async function runPaced<Result>(
  work: Generator<unknown, Result>,
  pace: Pace,
): Promise<Result | undefined> {
  try {
    while (pace.isCancelled?.() !== true) {
      const step = runSlice(work, pace.sliceMs);
      if (step.done) return step.value;
      if (step.value instanceof Promise) await step.value;
      await pace.pause();
    }
  } finally {
    work.return(undefined as Result);
  }
}
