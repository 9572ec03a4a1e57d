// Staging of list elements and field values that need a block. The blocks are filled before any
// lock is taken.
import { LONG_VALUE_BYTES_MAX } from "../store/store.ts";
import type { KeyAccess } from "./key_access.ts";
import { blockBytes, type Staging } from "./staging.ts";

/**
 * Returns whether argument `index` is ready to be stored. If not, requests a retry after all large
 * arguments have been staged in the shard of argument 1. `step` is 2 if only every second argument
 * is a value.
 */
export function isStaged(c: KeyAccess, staging: Staging, index: number, step = 1): boolean {
  if (c.argLength(index) <= LONG_VALUE_BYTES_MAX || staging.of(index) !== null) return true;
  // Options may follow the last value.
  const last = c.argCount - 1 - (c.argCount - 1 - index) % step;
  return c.retry.after(() => stageLargeArguments(c, staging, step, last));
}

/**
 * Stages argument `last` and every `step`th one before it. A step of 2 skips field names. Returns
 * false if out of memory.
 */
export function stageLargeArguments(
  c: KeyAccess,
  staging: Staging,
  step: number,
  last: number = c.argCount - 1,
): boolean {
  const { batch, first } = c, shard = c.store.shardOf(batch.argHash[first + 1]);
  if (!staging.canFit(blockBytes(batch, first, c.argCount))) return false;
  for (let i = last; i >= 2; i -= step) {
    if (c.argLength(i) <= LONG_VALUE_BYTES_MAX) continue;
    if (!staging.stageArgument(batch, i, first + i, shard, c.nowMs)) return false;
  }
  return true;
}
