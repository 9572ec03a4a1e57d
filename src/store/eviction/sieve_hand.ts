// SIEVE (Zhang and others, NSDI 2024) without a linked list.
//
// SIEVE keeps keys in insertion order. A hand moves from the oldest to the newest and then starts
// over. It clears the visited bit of keys accessed since its last pass, and evicts the others.
//
// Here the order comes from the insertion ticks in the access clocks, and the hand covers a range
// of ticks, called a band, at a time. One sweep over the shard's buckets finds the keys of the
// band, pausing after each victim. It also builds a histogram of ticks, which determines the width
// of the next band. With a band of 1/16 of the keys, an eviction reads about 16 clocks
// sequentially.
import { nextBucketWord } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import type { ExemptionTest } from "./evictable_keys.ts";

// Word offsets in a shard's state. A stamp here is half a tick, in 15 bits.
/** Where the sweep resumes: a bucket, and the number of keys already seen in its chain. */
const SWEEP_BUCKET_AT = 4;
const SWEEP_SEEN_AT = 5;
/** The first stamp of the current band. */
export const BAND_FIRST_AT = 6;
/** The width of the current band, in stamps. */
const BAND_WIDTH_AT = 7;
/** The stamp at which the current band was chosen. */
export const BAND_CHOICE_STAMP_AT = 8;
/**
 * The start of the histogram, which counts the sweep's keys by their stamp. An unvisited key counts
 * four times as much as a visited one, because only unvisited keys will be evicted.
 */
const BINS_AT = 32;
const STAMPS_PER_BIN = 64;
const STAMP_RANGE = 32_768;
const BIN_COUNT = STAMP_RANGE / STAMPS_PER_BIN;
export const SIEVE_WORDS = BINS_AT + BIN_COUNT;
const UNVISITED_WEIGHT = 4;
/**
 * A band holds about 1/16 of a shard's keys. The hand wraps around to the oldest key once less than
 * 1/128 of the shard's keys remain ahead of it.
 */
const BAND_SHIFT = 4;
const BAND_MIN_SHIFT = 7;
/**
 * The maximum age, in stamps. Ages are capped because 15 bits wrap and the order among the oldest
 * keys hardly matters.
 */
const AGE_MAX = STAMP_RANGE / 2;
/** A key that seems older than this was added after the band was chosen. */
const FUTURE_AGE_MIN = STAMP_RANGE - STAMP_RANGE / 8;
/** Buckets scanned per victim: several sweeps of a small shard, or part of one of a large shard. */
const BUCKETS_MAX = 65_536;

/**
 * Returns the victim's slot, or 0 if a bounded search finds none. `state` has SIEVE_WORDS words.
 */
export function chooseBySieve(
  shard: Shard,
  state: Int32Array,
  tick: number,
  isExempt: ExemptionTest | null = null,
): number {
  const { words, buckets, clocks } = shard;
  let bucket = state[SWEEP_BUCKET_AT], skip = state[SWEEP_SEEN_AT];
  for (let passed = 0; passed < BUCKETS_MAX; passed++, bucket++) {
    if (bucket >= words[L.BUCKETS]) {
      chooseNextBand(state, words[L.ENTRIES], tick >>> 1);
      bucket = 0;
      skip = 0;
    }
    const first = state[BAND_FIRST_AT],
      width = state[BAND_WIDTH_AT],
      chosen = state[BAND_CHOICE_STAMP_AT];
    let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS, seen = 0;
    for (; base !== 0; base = nextBucketWord(shard, base)) {
      for (let position = 0; position < L.BUCKET_SLOTS; position++) {
        if (buckets[base + position + L.BUCKET_REFS] === 0) break;
        if (seen++ < skip || isExempt?.(shard, buckets[base + position + L.BUCKET_REFS])) continue;
        const at = base * 2 + L.BUCKET_CLOCKS + position, clock = clocks[at];
        let stamp = clock >>> 1;
        const age = (chosen - stamp) & (STAMP_RANGE - 1);
        if (age > AGE_MAX && age < FUTURE_AGE_MIN) {
          stamp = (chosen - AGE_MAX) & (STAMP_RANGE - 1);
          clocks[at] = (stamp << 1) | (clock & 1);
        }
        const isVisited = (clock & 1) !== 0;
        if (((stamp - first) & (STAMP_RANGE - 1)) < width) {
          if (!isVisited) {
            // Another key will move into this slot, and must be examined next.
            state[SWEEP_BUCKET_AT] = bucket;
            state[SWEEP_SEEN_AT] = seen - 1;
            return base + position;
          }
          clocks[at] &= 0xfffe;
          state[BINS_AT + (stamp / STAMPS_PER_BIN | 0)] += UNVISITED_WEIGHT;
        } else state[BINS_AT + (stamp / STAMPS_PER_BIN | 0)] += isVisited ? 1 : UNVISITED_WEIGHT;
      }
    }
    skip = 0;
  }
  state[SWEEP_BUCKET_AT] = bucket;
  state[SWEEP_SEEN_AT] = 0;
  return 0;
}

/** Ends a sweep and chooses the next band, wrapping around to the oldest keys if necessary. */
function chooseNextBand(state: Int32Array, entries: number, now: number): void {
  const bandEnd = (state[BAND_FIRST_AT] + state[BAND_WIDTH_AT]) & (STAMP_RANGE - 1);
  const ahead = (now - bandEnd) & (STAMP_RANGE - 1);
  // The hand may have passed the newest key.
  let first = bandEnd,
    width = ahead < FUTURE_AGE_MIN ? bandWidth(state, bandEnd, ahead, entries) : 0;
  if (width === 0) {
    first = (now - AGE_MAX) & (STAMP_RANGE - 1);
    // With an almost empty histogram, as on the first sweep, the band covers all keys.
    width = bandWidth(state, first, AGE_MAX, entries) || AGE_MAX + 1;
  }
  state[BAND_FIRST_AT] = first;
  state[BAND_WIDTH_AT] = width;
  state[BAND_CHOICE_STAMP_AT] = now;
  state.fill(0, BINS_AT, BINS_AT + BIN_COUNT);
}

/**
 * Returns the width, in stamps, of the band that starts at stamp `first`. `last` is the greatest
 * offset from `first` that it may cover. Returns 0 if the band would hold too few keys.
 */
function bandWidth(state: Int32Array, first: number, last: number, entries: number): number {
  const goal = (entries * UNVISITED_WEIGHT) >>> BAND_SHIFT;
  const least = (entries * UNVISITED_WEIGHT) >>> BAND_MIN_SHIFT;
  let found = 0, width = 0;
  while (width <= last) {
    const stamp = (first + width) & (STAMP_RANGE - 1);
    found += state[BINS_AT + (stamp / STAMPS_PER_BIN | 0)];
    width += STAMPS_PER_BIN - stamp % STAMPS_PER_BIN;
    if (found >= goal) return Math.min(width, last + 1);
  }
  return found < least ? 0 : last + 1;
}
