// Staging of list elements and field values that need a block. The blocks are filled before any
// lock is taken.
import { LONG_VALUE_BYTES_MAX, type Shard } from "../store/store.ts";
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
  // No key is evicted for the blocks unless the shorter arguments can fit too.
  return c.retry.after(() =>
    staging.canFit(elementBytes(c)) && stageLargeArguments(c, staging, step, last)
  );
}

/** Returns the total length of the arguments after the key. */
function elementBytes(c: KeyAccess): number {
  let bytes = 0;
  for (let i = 2; i < c.argCount; i++) bytes += c.argLength(i);
  return bytes;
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

/** Returns the length of argument `index`, or 0 if it is staged and so has its memory. */
export function unstagedBytes(c: KeyAccess, staging: Staging, index: number): number {
  const bytes = c.argLength(index);
  return bytes > LONG_VALUE_BYTES_MAX && staging.of(index) !== null ? 0 : bytes;
}

/** Frees the staged blocks, after undoing a write has freed some of them. The retry stages again. */
export function discardStaged(c: KeyAccess, staging: Staging, shard: Shard): void {
  if (!staging.isEmpty) c.store.withReentrantLock(shard, () => staging.discard());
}
