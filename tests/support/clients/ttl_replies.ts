// Comparisons of TTLs in seconds, which fall while a test runs.
import assert from "node:assert/strict";

/** What may pass between setting a TTL and reading it on a busy machine. */
const ELAPSED_S_MAX = 4;

/** Returns `actual`, with each TTL that is slightly below the expected one replaced by that one. */
export function withoutElapsed(actual: unknown, expected: unknown): unknown {
  if (Array.isArray(actual) && Array.isArray(expected)) {
    return actual.map((each, i) => withoutElapsed(each, expected[i]));
  }
  if (typeof actual !== "number" || typeof expected !== "number") return actual;
  return actual > 0 && actual < expected && expected - actual <= ELAPSED_S_MAX ? expected : actual;
}

export function assertTtl(actual: unknown, expected: number | number[], message?: string): void {
  assert.deepEqual(withoutElapsed(actual, expected), expected, message);
}
