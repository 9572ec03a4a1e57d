// Victim selection for each eviction policy: a bounded search of one locked shard.
//
// A cursor, the hand, cycles through each shard's buckets and picks the stalest of the next few
// keys, whose access clocks are in the buckets' own cache lines. Keys are in hash order, so this is
// a random sample without replacement. A sample of 16 comes within 0.1 points of exact LRU's hit
// ratio, for four sequential cache lines per victim and no extra memory.
//
// Under admission (see `admission.ts`), a key that was accessed after it was added is protected.
// Unprotected keys of a sample are evicted first. If they are fewer than a fifth, the stalest
// protected key is demoted. This approximates the paper's segmented LRU.
import {
  ALLKEYS_RANDOM,
  ALLKEYS_SIEVE,
  BY_SEGMENT,
  clockKindOf,
  VOLATILE_RANDOM,
  VOLATILE_TTL,
} from "../../config/eviction_policies.ts";
import { nextRandom, staleness, unprotect, UNPROTECTED } from "./access.ts";
import { nextBucketWord } from "../buckets/bucket_index.ts";
import { earliestExpiryMs, lowerBound, takeDueBucket } from "../buckets/expiry_index.ts";
import { nextMarkedBucket, unmarkBucket } from "../buckets/bucket_marks.ts";
import * as L from "../layout.ts";
import { expiresAtMsOf, isExpired } from "../record.ts";
import type { Shard } from "../shard.ts";
import { valueTypeOf } from "../value_types.ts";
import { HAND } from "./eviction_state.ts";
import { LARGE_VALUE_BYTES } from "./shard_ages.ts";
import {
  candidateCount,
  type ExemptionTest,
  marksOf,
  mayHaveExemptKeys,
} from "./evictable_keys.ts";
import { chooseBySieve } from "./sieve_hand.ts";

/** Keys sampled per victim. */
export const SAMPLE_KEYS = 16;
/**
 * For large values, the sample size of plain LRU is the mean value size divided by
 * BYTES_PER_SAMPLED_KEY, and at most SAMPLE_KEYS_MAX.
 */
const BYTES_PER_SAMPLED_KEY = 32, SAMPLE_KEYS_MAX = 512;
/**
 * With fewer unprotected keys than this in a sample, a protected key is demoted. It is a fifth of
 * the sample, as in the W-TinyLFU paper.
 */
const UNPROTECTED_MIN = 3;
/** Buckets examined per victim. Each costs a few cache misses if its records are read. */
const CHAINS_MAX = 256;
/**
 * The most buckets examined in the search for the first evictable key. Applies while the disk cache
 * exempts keys from eviction.
 */
const CHAINS_WITH_DISK_MAX = 1024;
/** Attempts to find the key that expires next. Each corrects a bound that was too early. */
const SOONEST_TRIES_MAX = 64;

/** The inputs of victim selection. */
export interface Choice {
  policy: number;
  /** Whether accesses are counted for admission. */
  isAdmitting: boolean;
  nowMs: number;
  /** The current tick of the access clock. */
  tick: number;
  /** The result of `accessStamp()` for that tick. */
  stamp: number;
  /** Tests whether a key is exempt from eviction. */
  isExempt: ExemptionTest;
}

/** Returns a key's rank under `volatile-ttl`. The highest rank is evicted first. */
export function rankByExpiry(shard: Shard, ref: number): number {
  return -(expiresAtMsOf(shard, ref) || Number.MAX_VALUE);
}

/**
 * Returns the victim's slot, or 0 if a bounded search finds none. `spared` are hashes. The shard's
 * counts must be valid.
 */
export function chooseVictim(
  shard: Shard,
  state: Int32Array,
  choice: Choice,
  spared: readonly number[] = [],
): number {
  const { words, buckets, clocks } = shard, { policy, stamp, nowMs, isExempt } = choice;
  const marks = marksOf(shard, policy);
  if (candidateCount(shard, policy) === 0) return 0;
  if (policy === VOLATILE_TTL) {
    const soonest = chooseSoonest(shard);
    // Fall back to sampling if that key must stay, or the expiry index found only hash fields.
    if (
      soonest !== 0 && !spared.includes(buckets[soonest]) &&
      !isExempt(shard, buckets[soonest + L.BUCKET_REFS])
    ) return soonest;
  }
  const isSegmented = clockKindOf(policy, choice.isAdmitting) === BY_SEGMENT;
  const isRandom = policy === ALLKEYS_RANDOM || policy === VOLATILE_RANDOM;
  const count = words[L.BUCKETS];
  if (policy === ALLKEYS_SIEVE) {
    const slot = chooseBySieve(shard, state, choice.tick, isExempt);
    // SIEVE's hand may have passed only exempt keys. In that case, fall back to sampling.
    if (slot !== 0) return slot;
  }
  // The shard has an evictable key, so keep searching past any number of exempt keys.
  const chainsUntilFirst = mayHaveExemptKeys(shard, policy)
    ? count
    : Math.min(count, CHAINS_WITH_DISK_MAX);
  let bucket = isRandom ? nextRandom() % count : state[HAND];
  let best = 0, bestScore = -Infinity, seen = 0;
  let protectedCount = 0, stalest = 0, stalestScore = -1;
  for (let chains = 0, skipped = 0; seen < SAMPLE_KEYS; bucket++) {
    if (chains >= (seen === 0 ? chainsUntilFirst : CHAINS_MAX)) break;
    if (bucket >= count) bucket = 0;
    if (marks !== null) {
      // Skip buckets of exempt keys, so that their records are not read.
      const next = nextMarkedBucket(shard, marks, bucket);
      skipped += next - bucket;
      bucket = next;
      if (skipped >= count) break;
      if (bucket >= count) continue;
    }
    chains++;
    const seenBefore = seen;
    let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
    for (; base !== 0; base = nextBucketWord(shard, base)) {
      for (let position = 0; position < L.BUCKET_SLOTS; position++) {
        const ref = buckets[base + position + L.BUCKET_REFS];
        if (ref === 0) break;
        if (isExempt(shard, ref)) continue;
        let score: number;
        if (marks !== null && isExpired(shard, ref, nowMs)) score = Infinity;
        else if (isRandom) score = nextRandom();
        else if (policy === VOLATILE_TTL) score = rankByExpiry(shard, ref);
        else score = staleness(clocks[base * 2 + L.BUCKET_CLOCKS + position], stamp);
        seen++;
        if (isSegmented && score < UNPROTECTED) {
          protectedCount++;
          if (score > stalestScore) stalest = base + position, stalestScore = score;
        }
        if (score > bestScore && !spared.includes(buckets[base + position])) {
          best = base + position, bestScore = score;
        }
      }
    }
    if (marks !== null && seen === seenBefore) unmarkBucket(marks, bucket);
  }
  if (!isRandom) state[HAND] = bucket;
  if (stalest !== 0 && seen - protectedCount < UNPROTECTED_MIN) unprotect(shard, stalest, stamp);
  return best;
}

/**
 * Returns the sample size for `chooseStalest()`, which grows with the size of the values. Large
 * values are often the cached blocks of an LLM prompt, where evicting one block makes all later
 * ones useless, so an exact order matters more. A large sample also costs little compared with
 * copying such values.
 */
export function sampleKeysOf({ words }: Shard): number {
  const entries = words[L.ENTRIES], meanBytes = words[L.PAGES_USED] * L.PAGE_BYTES / entries;
  if (meanBytes <= LARGE_VALUE_BYTES) return SAMPLE_KEYS;
  return Math.max(
    SAMPLE_KEYS,
    Math.min(SAMPLE_KEYS_MAX, entries, meanBytes / BYTES_PER_SAMPLED_KEY) | 0,
  );
}

/**
 * Returns the slot of the least recently used key of the next sample, or 0 if it has none that may be
 * evicted. Only a key that is older than all before it is tested, because that reads its record.
 */
export function chooseStalest(
  shard: Shard,
  state: Int32Array,
  tick: number,
  sampleKeys: number,
  isExempt: ExemptionTest | null,
  spared: readonly number[],
): number {
  const { words, buckets, clocks } = shard, count = words[L.BUCKETS];
  let bucket = state[HAND], best = 0, bestAge = -1;
  for (
    let chains = 0, seen = 0;
    chains < CHAINS_MAX && (seen < sampleKeys || best === 0);
    chains++, bucket++
  ) {
    if (bucket >= count) bucket = 0;
    let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
    for (; base !== 0; base = nextBucketWord(shard, base)) {
      const first = base * 2 + L.BUCKET_CLOCKS;
      for (let position = 0; position < L.BUCKET_SLOTS; position++) {
        const ref = buckets[base + position + L.BUCKET_REFS];
        if (ref === 0) break;
        const age = (tick - clocks[first + position]) & 0xffff;
        seen++;
        if (age <= bestAge || isExempt !== null && isExempt(shard, ref)) continue;
        if (isSpared(spared, buckets[base + position])) continue;
        best = base + position;
        bestAge = age;
      }
    }
  }
  state[HAND] = bucket;
  return best;
}

/** Like `includes()`, whose call would cost more than the search of the usual single hash. */
function isSpared(spared: readonly number[], hash: number): boolean {
  for (let i = 0; i < spared.length; i++) if (spared[i] === hash) return true;
  return false;
}

/**
 * Returns the slot of the key that expires next according to the expiry index. The result is nearly
 * always exact. Returns 0 if no such key is found.
 */
function chooseSoonest(shard: Shard): number {
  let best = 0;
  for (let tries = 0; tries < SOONEST_TRIES_MAX; tries++) {
    const earliestMs = earliestExpiryMs(shard);
    if (earliestMs === 0) return 0;
    const bucket = takeDueBucket(shard, earliestMs);
    if (bucket < 0) continue; // the bound of a range of buckets was too early
    let soonestMs = Infinity, elementMs = Infinity;
    let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
    for (; base !== 0; base = nextBucketWord(shard, base)) {
      for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
        const ref = shard.buckets[slot + L.BUCKET_REFS];
        if (ref === 0) break;
        const expiresAtMs = expiresAtMsOf(shard, ref);
        if (expiresAtMs !== 0 && expiresAtMs < soonestMs) best = slot, soonestMs = expiresAtMs;
        const earliestMs = valueTypeOf(shard, ref).earliestElementMs(shard, ref);
        if (earliestMs !== 0 && earliestMs < elementMs) elementMs = earliestMs;
      }
    }
    const boundMs = Math.min(soonestMs, elementMs);
    if (boundMs === Infinity) continue;
    lowerBound(shard, bucket, boundMs);
    if (soonestMs === Infinity) continue;
    if (soonestMs <= earliestExpiryMs(shard)) break;
  }
  return best;
}
