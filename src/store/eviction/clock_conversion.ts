// The conversion of access clocks after a change of the eviction policy.
import {
  BY_FREQUENCY,
  BY_RECENCY,
  BY_SEGMENT,
  clockKindOf,
} from "../../config/eviction_policies.ts";
import { accessStamp, clockEncoding, kindOfEncoding } from "./access.ts";
import { nextBucketWord } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { CLOCK_ENCODING } from "./eviction_state.ts";
import type { Choice } from "./victim_choice.ts";
import type { EvictableStore } from "./evictable_store.ts";

/** Resets all access clocks of a shard if a policy change has altered their encoding. */
export function convertClocks(store: EvictableStore, choice: Choice, shard: Shard): void {
  const state = store.eviction[shard.number].words;
  const kind = clockKindOf(choice.policy, choice.isAdmitting);
  const encoding = clockEncoding(kind);
  const before = state[CLOCK_ENCODING];
  const kindBefore = kindOfEncoding(before);
  if (before === encoding) return;
  state[CLOCK_ENCODING] = encoding;
  if (before === 0 || storesAccessTick(kind) && storesAccessTick(kindBefore)) return;
  const initialClock = accessStamp(kind, store.accessClock.tick, false);
  // LFU counters survive a change of the decay time.
  const keptBits = kind === BY_FREQUENCY && kindBefore === BY_FREQUENCY ? 0xff : 0;
  const { words, clocks } = shard;
  for (let bucket = 0; bucket < words[L.BUCKETS]; bucket++) {
    for (let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS; base !== 0;) {
      const first = base * 2 + L.BUCKET_CLOCKS;
      for (let at = first; at < first + L.BUCKET_SLOTS; at++) {
        clocks[at] = (initialClock & ~keptBits) | (clocks[at] & keptBits);
      }
      base = nextBucketWord(shard, base);
    }
  }
}

/**
 * Whether this kind of access clock stores the tick of the last access. Its lowest bit may be a
 * flag instead.
 */
function storesAccessTick(kind: number): boolean {
  return kind === BY_RECENCY || kind === BY_SEGMENT;
}
