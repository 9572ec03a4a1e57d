// A worker's request path with a clock that the test controls, so that a busy machine cannot make
// keys expire.
import type { EffectLog } from "../../../src/wal/effects.ts";
import { EnginePath } from "./engine_path.ts";

/**
 * Makes `now()` the time of the clocks that `create` constructs: a clock keeps the `Date.now` that
 * it finds.
 */
export function withClock<Result>(now: () => number, create: () => Result): Result {
  const machine = Date.now;
  Date.now = now;
  try {
    return create();
  } finally {
    Date.now = machine;
  }
}

export function pathAt(now: () => number, effects: EffectLog | null = null): EnginePath {
  return withClock(now, () => new EnginePath(effects));
}
