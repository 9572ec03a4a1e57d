// A background scan that keeps access clocks from wrapping, so that a key idle for 65,536 ticks
// does not look new.
//
// The scan cycles through a shard's buckets at a pace set by the access clock. It caps ages at
// three quarters of the clock's range, which is still older than any key accessed since. One round
// takes an eighth of the range, so no key is reached too late. That costs half a cache line per
// added key, and almost nothing without additions. It takes no lock, and at worst overwrites a
// concurrent access.
import { BY_FREQUENCY } from "../../config/eviction_policies.ts";
import { accessStamp, kindOfEncoding, rejuvenated } from "./access.ts";
import { CHAIN_READ_MAX, nextBucketWord } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { CLOCK_ENCODING, WALK_BUCKET, WALK_TICK } from "./eviction_state.ts";

const TICK_RANGE = 65_536;
/** The ticks in which the scan covers a whole shard once. */
const ROUND_TICKS = 8192;
/**
 * The same under LFU. A round must then take at most 48 one-minute periods, even if the clock ticks
 * only once a second.
 */
const ROUND_TICKS_BY_FREQUENCY = 2048;
/** Buckets per call: 64 KiB, about 20 µs. Later calls catch up on any backlog. */
const BUCKETS_MAX = 1024;

/** Scans the buckets that have become due since the last call. `tick` is the current tick. */
export function rejuvenateClocks(shard: Shard, state: Int32Array, tick: number): void {
  const kind = kindOfEncoding(state[CLOCK_ENCODING]);
  if (kind < 0) return;
  const count = shard.words[L.BUCKETS], stamp = accessStamp(kind, tick, false);
  const round = kind === BY_FREQUENCY ? ROUND_TICKS_BY_FREQUENCY : ROUND_TICKS;
  // More than one round is never needed.
  const passed = Math.min(round, (tick - state[WALK_TICK]) & (TICK_RANGE - 1));
  const due = Math.min(BUCKETS_MAX, Math.floor(passed * count / round));
  if (due === 0) return;
  let bucket = state[WALK_BUCKET];
  for (let i = 0; i < due; i++, bucket++) {
    if (bucket >= count) bucket = 0;
    rejuvenateChain(shard, bucket, stamp);
  }
  state[WALK_BUCKET] = bucket;
  // The remaining ticks carry over to the next call.
  state[WALK_TICK] = tick - passed + Math.min(passed, Math.ceil(due * round / count));
}

function rejuvenateChain(shard: Shard, bucket: number, stamp: number): void {
  const { buckets, clocks } = shard;
  let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
  for (let length = 0; base !== 0 && length < CHAIN_READ_MAX; length++) {
    const first = base * 2 + L.BUCKET_CLOCKS;
    for (let position = 0; position < L.BUCKET_SLOTS; position++) {
      if (buckets[base + position + L.BUCKET_REFS] === 0) return;
      const clock = clocks[first + position], updated = rejuvenated(clock, stamp);
      if (updated !== clock) clocks[first + position] = updated;
    }
    base = nextBucketWord(shard, base);
  }
}
