// Compares the shards by the age of their last victim, so that LRU stays exact across them.
//
// A write normally evicts from its own shard. With large values a shard has few keys, and the age
// at which it evicts them then differs from the others' by several percent. The ages are read
// without locks, so the answer may be slightly out of date.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { candidateCount } from "./evictable_keys.ts";
import { type EvictionState, VICTIM_TICK } from "./eviction_state.ts";

/**
 * The mean value size from which shards' ages are compared. Storing such values costs far more than
 * the comparison.
 */
export const LARGE_VALUE_BYTES = 4096;
/**
 * Ages are compared only while a shard has at most this many keys. With more keys, the shards' ages
 * differ by less than AGE_TOLERANCE anyway.
 */
const KEYS_PER_SHARD_MAX = 8192;
const AGE_TOLERANCE = 1 / 32;

export function hasFewLargeValues({ words }: Shard): boolean {
  const keys = words[L.ENTRIES];
  return keys <= KEYS_PER_SHARD_MAX &&
    words[L.PAGES_USED] * L.PAGE_BYTES > keys * LARGE_VALUE_BYTES;
}

export class ShardAges {
  constructor(
    readonly shards: readonly Shard[],
    readonly states: readonly EvictionState[],
    readonly choice: { readonly policy: number },
  ) {}

  /** Returns the shard whose last victim has the oldest access time. */
  oldest(tick: number): Shard {
    return this.shards.reduce((a, b) => this.#ageOf(b, tick) > this.#ageOf(a, tick) ? b : a);
  }

  /** Whether another shard has clearly older keys than this one. */
  isYoung(shard: Shard, tick: number): boolean {
    return this.#ageOf(shard, tick) < this.#ageOf(this.oldest(tick), tick) * (1 - AGE_TOLERANCE);
  }

  #ageOf(shard: Shard, tick: number): number {
    if (candidateCount(shard, this.choice.policy) === 0) return -1;
    return (tick - this.states[shard.number].words[VICTIM_TICK]) & 0xffff;
  }
}
