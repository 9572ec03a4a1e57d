// Enumerates the orders in which a processor may perform the memory accesses of two threads.
//
// Armv8 and x86-64 are both multi-copy atomic, so every execution is an interleaving in which each
// thread keeps only the orders that its architecture guarantees. Dependencies between accesses are
// ignored, which allows more than hardware does.

export interface Access {
  readonly kind: "load" | "store" | "update";
  readonly location: string;
  /** An Atomics operation: on arm64 a load-acquire, a store-release, or both. */
  readonly isAtomic: boolean;
}

/**
 * `arm64-lse` performs an update as one instruction, `arm64` as a load-acquire followed by a
 * store-release.
 */
export type Processor = "x86-64" | "arm64" | "arm64-lse";

/**
 * For each load of a location by a thread, in program order: how many stores to it had been
 * performed.
 */
export type Observed = (thread: number, location: string) => number[];

interface Step extends Access {
  readonly kind: "load" | "store";
  /** The store of an update that no later access may pass. */
  readonly isBarrier: boolean;
}

function stepsOf(accesses: readonly Access[], processor: Processor): Step[] {
  return accesses.flatMap((access): Step[] =>
    access.kind === "update"
      ? [
        { ...access, kind: "load", isBarrier: false },
        { ...access, kind: "store", isBarrier: processor !== "arm64" },
      ]
      : [{ ...access, kind: access.kind, isBarrier: false }]
  );
}

function staysBefore(first: Step, second: Step, processor: Processor): boolean {
  if (first.location === second.location || first.isBarrier) return true;
  if (processor === "x86-64") {
    // Only a plain store can be passed, and only by a load.
    return first.kind === "load" || first.isAtomic || second.kind === "store";
  }
  const isAcquire = (step: Step) => step.isAtomic && step.kind === "load";
  const isRelease = (step: Step) => step.isAtomic && step.kind === "store";
  return isAcquire(first) || isRelease(second) || (isRelease(first) && isAcquire(second));
}

/** Whether any order that the processor allows has an outcome for which `isMatch` holds. */
export function canHappen(
  threads: readonly (readonly Access[])[],
  processor: Processor,
  isMatch: (observed: Observed) => boolean,
): boolean {
  const steps = threads.flatMap((accesses, thread) =>
    stepsOf(accesses, processor).map((step) => ({ ...step, thread }))
  );
  const indexes = [...steps.keys()];
  const predecessors = steps.map((step, i) =>
    indexes.filter((j) =>
      j < i && steps[j].thread === step.thread && staysBefore(steps[j], step, processor)
    )
  );
  const storesTo = (location: string) =>
    indexes.filter((i) => steps[i].kind === "store" && steps[i].location === location);
  const sources = steps.map(({ kind, location }) => kind === "load" ? storesTo(location) : []);

  /** Per step: null until it is performed, then what it observed. */
  const results: (number | null)[] = steps.map(() => null);
  const isDone = (i: number) => results[i] !== null;
  const observed: Observed = (thread, location) =>
    results.filter((_, i) =>
      steps[i].thread === thread && steps[i].location === location && steps[i].kind === "load"
    ) as number[];
  const visited = new Set<string>();

  function search(): boolean {
    const state = results.join();
    if (visited.has(state)) return false;
    visited.add(state);
    if (indexes.every(isDone)) return isMatch(observed);
    return indexes.some((i) => {
      if (isDone(i) || !predecessors[i].every(isDone)) return false;
      results[i] = sources[i].filter(isDone).length;
      const isFound = search();
      results[i] = null;
      return isFound;
    });
  }
  return search();
}
