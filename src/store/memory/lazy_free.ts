// Lazy freeing: each shard's list of parts of deleted values that have yet to be freed. Freeing a
// million parts at once would block all other users of the shard.
//
// The shard's header refers to the first part, and the list continues through the parts' next
// links. A part's descendants are freed before the part itself. The shard is not compacted while
// the list is nonempty, because these parts have no owner. The caller holds the shard's write lock.
import * as L from "../layout.ts";
import { nextPart, setNextPart } from "./part.ts";
import type { Shard } from "../shard.ts";

const TYPE_BITS = L.TYPE_MASK << L.DATABASE_SHIFT;
/** Types are numbered from 1. */
const NO_TYPE = 0;

/** Queues a part and its descendants for lazy freeing. `type` is the type of their value. */
export function freePartLazily(shard: Shard, type: number, part: number): void {
  freeChainLazily(shard, type, part, part);
}

/** Queues the linked parts from `first` to `last` for lazy freeing, in constant time. */
export function freeChainLazily(shard: Shard, type: number, first: number, last: number): void {
  setType(shard, first, type);
  setNextPart(shard, last, shard.words[L.LAZY_FREE_HEAD]);
  shard.words[L.LAZY_FREE_HEAD] = first;
}

/** Removes the first part from the list. The caller frees it. */
export function dequeueLazyFree(shard: Shard): void {
  const part = shard.words[L.LAZY_FREE_HEAD], next = nextPart(shard, part);
  // Only the first part of a chain has the type, so pass it on.
  if (next !== 0 && queuedTypeOf(shard, next) === NO_TYPE) {
    setType(shard, next, queuedTypeOf(shard, part));
  }
  shard.words[L.LAZY_FREE_HEAD] = next;
}

/**
 * Stores the value type in a part's header, in the bits that a key's record uses for its database.
 */
function setType(shard: Shard, part: number, type: number): void {
  shard.i32[part * 2] = (shard.i32[part * 2] & ~TYPE_BITS) | (type << L.DATABASE_SHIFT);
}

/** Returns the type of the value that a queued part belonged to. */
export function queuedTypeOf(shard: Shard, part: number): number {
  return (shard.i32[part * 2] & TYPE_BITS) >>> L.DATABASE_SHIFT;
}

export function hasLazyFreeWork(shard: Shard): boolean {
  return shard.words[L.LAZY_FREE_HEAD] !== 0;
}
