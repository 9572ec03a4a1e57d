// Queries and background work are generators that yield between steps, so that a worker can serve other clients.
//
// Two idioms are avoided in code that runs for each query, because they fill V8's old heap: a `function*` inside another
// function gets a new prototype each time, and a function literal that is assigned to a property is allocated there,
// where it keeps all that it refers to alive until the next full collection.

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

export function* eachInSteps<Item>(items: Iterable<Item>, use: (item: Item) => void): Work {
  for (const item of items) {
    use(item);
    if (isStepOver()) yield null;
  }
}
