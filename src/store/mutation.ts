// Tracks whether this thread is in the middle of changing the store.
//
// If an exception interrupts a mutation, shared memory may be inconsistent or may hold a change
// that the WAL lacks, so the process must end. Any other exception can be survived. This state is
// deliberately not reset in a `finally` block, so that the exception handler can still read it.

const state = { depth: 0, isUnlogged: false };

/** Starts an operation of the store itself, such as an allocation or an eviction. These nest. */
export function beginMutation(): void {
  state.depth++;
}

export function endMutation(): void {
  state.depth--;
}

/** Runs `mutate` as one mutation. For code outside the hot path. */
export function mutating<Result>(mutate: () => Result): Result {
  state.depth++;
  const result = mutate();
  state.depth--;
  return result;
}

/** Marks that a command has begun to change a value. May be called repeatedly for one change. */
export function beginUnloggedChange(): void {
  state.isUnlogged = true;
}

/** Marks that the change has been logged or abandoned. */
export function endUnloggedChange(): void {
  state.isUnlogged = false;
}

export function isMutating(): boolean {
  return state.depth > 0 || state.isUnlogged;
}
