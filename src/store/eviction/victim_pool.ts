// Eviction order across all shards, for a cache with few evictable keys.
//
// With many keys, each shard is a fair sample of the cache and can evict on its own. With few, the
// oldest key of a shard may be the newest of the cache. The pool then lists the evictable keys of
// all shards and ranks them together.
import {
  ALLKEYS_RANDOM,
  BY_FREQUENCY,
  BY_SEGMENT,
  BY_VISITS,
  clockKindOf,
  isAllKeys,
  VOLATILE_RANDOM,
  VOLATILE_TTL,
} from "../../config/eviction_policies.ts";
import { clockOf } from "../buckets/bucket_index.ts";
import { unmarkBucket } from "../buckets/bucket_marks.ts";
import * as L from "../layout.ts";
import { isExpired } from "../record.ts";
import type { Shard } from "../shard.ts";
import { accessStamp, nextRandom, staleness, unprotect } from "./access.ts";
import { POOL_HAND } from "./eviction_state.ts";
import { candidateCount, marksOf, nextCandidateBucket, visitBucket } from "./evictable_keys.ts";
import { type Choice, rankByExpiry } from "./victim_choice.ts";

/** The pool is used only while the shards average at most this many evictable keys. */
export const KEYS_PER_SHARD_MAX = 64;
/**
 * Background eviction skips a shard that has less than this fraction of the mean number of keys.
 */
const FAIR_SHARE_MIN = 31 / 32;
/** Buckets read per shard. A mostly empty index can be far larger than its keys need. */
const BUCKETS_MAX = 4096;
const TICK_MASK = 0xffff;
/**
 * An access clock may be up to this many ticks in the future, if another thread set it after the
 * ranking began.
 */
const TICKS_AHEAD_MAX = 4096;
/**
 * A step in rank that outweighs any difference in age. It ranks protected keys below unprotected
 * ones, and keys in a later lap of SIEVE's hand below those in the current one.
 */
const RANK_TIER_STEP = 2 ** 17;
/** Under admission, at most this share of the keys is protected. */
const PROTECTED_SHARE_MAX = 0.8;

export interface Candidate {
  readonly shard: Shard;
  readonly hash: number;
  /**
   * The key's index slot when it was listed. The key may move once the shard is unlocked, so the
   * slot is then used only to update the access clock.
   */
  readonly slot: number;
  /** The key's 16-bit access clock when it was listed. */
  readonly clock: number;
  /** The age of the key's access clock, in ticks. */
  readonly age: number;
  /** The highest rank is evicted first. */
  rank: number;
}

/**
 * Whether the policy has so few keys to choose from that they must be ranked across shards. Under
 * an `allkeys` policy, protected keys are counted too, because the pool has to read them. Takes no
 * lock.
 */
export function hasFewCandidates(shards: readonly Shard[], policy: number): boolean {
  if (shards.length === 1) return false;
  let left = shards.length * KEYS_PER_SHARD_MAX;
  for (let i = 0; i < shards.length && left >= 0; i++) {
    left -= isAllKeys(policy) ? shards[i].words[L.ENTRIES] : candidateCount(shards[i], policy);
  }
  return left >= 0;
}

/**
 * Whether a shard has clearly fewer evictable keys than the mean. New keys spread evenly over the
 * shards, so such a shard has already evicted more than its share.
 */
export function isBelowShare(shard: Shard, shards: readonly Shard[], policy: number): boolean {
  const total = shards.reduce((sum, each) => sum + candidateCount(each, policy), 0);
  return candidateCount(shard, policy) * shards.length < total * FAIR_SHARE_MIN;
}

/** The candidates of one eviction pass. */
export class VictimPool {
  readonly #candidates: Candidate[] = [];
  readonly #choice: Choice;
  readonly #kind: number;
  /**
   * The first shard's eviction state, which holds SIEVE's hand. Threads may race on it, which at
   * worst misplaces the hand.
   */
  readonly #state: Int32Array;
  readonly #handAge: number;

  constructor(choice: Choice, tick: number, state: Int32Array) {
    this.#kind = clockKindOf(choice.policy, choice.isAdmitting);
    this.#choice = { ...choice, tick, stamp: accessStamp(this.#kind, tick, false) };
    this.#state = state;
    this.#handAge = state[POOL_HAND] === 0 ? Infinity : this.#ageOf(state[POOL_HAND] - 1);
  }

  get size(): number {
    return this.#candidates.length;
  }

  /** Lists the evictable keys of a shard, whose write lock is held and whose counts are valid. */
  add(shard: Shard): void {
    const { policy, isExempt } = this.#choice;
    const marks = marksOf(shard, policy);
    const sizeMax = this.size + candidateCount(shard, policy);
    const list = (ref: number, hash: number, slot: number): void => {
      if (isExempt(shard, ref)) return;
      const clock = shard.clocks[clockOf(slot)];
      const age = this.#ageOf(clock);
      const rank = this.#rankOf(shard, ref, clock, age);
      this.#candidates.push({ shard, hash, slot, clock, age, rank });
    };
    for (let bucket = 0, read = 0; read < BUCKETS_MAX && this.size < sizeMax; bucket++) {
      bucket = nextCandidateBucket(shard, policy, bucket);
      if (bucket >= shard.words[L.BUCKETS]) return;
      const sizeBefore = this.size;
      visitBucket(shard, bucket, list);
      if (marks !== null && this.size === sizeBefore) unmarkBucket(marks, bucket);
      else read++;
    }
  }

  /** Removes and returns the key to evict next, or null if none is left. */
  take(): Candidate | null {
    const candidates = this.#candidates;
    if (candidates.length === 0) return null;
    if (this.#kind === BY_SEGMENT) this.#limitProtected();
    let best = 0;
    for (let i = 1; i < candidates.length; i++) {
      if (candidates[i].rank > candidates[best].rank) best = i;
    }
    const victim = candidates[best];
    candidates[best] = candidates[candidates.length - 1];
    candidates.pop();
    if (this.#kind === BY_VISITS) this.#moveHand(victim);
    return victim;
  }

  #ageOf(clock: number): number {
    const hasFlag = this.#kind === BY_VISITS || this.#kind === BY_SEGMENT;
    const tick = hasFlag ? clock & ~1 : clock;
    return ((this.#choice.tick - tick + TICKS_AHEAD_MAX) & TICK_MASK) - TICKS_AHEAD_MAX;
  }

  #rankOf(shard: Shard, ref: number, clock: number, age: number): number {
    const { policy, nowMs, stamp } = this.#choice;
    if (!isAllKeys(policy) && isExpired(shard, ref, nowMs)) return Infinity;
    if (policy === VOLATILE_TTL) return rankByExpiry(shard, ref);
    if (policy === ALLKEYS_RANDOM || policy === VOLATILE_RANDOM) return nextRandom();
    switch (this.#kind) {
      case BY_FREQUENCY: {
        const periodsAhead = ((clock >>> 8) - (stamp >>> 8)) & 0xff;
        const isAhead = periodsAhead <= TICKS_AHEAD_MAX >>> 8;
        return staleness(isAhead ? (stamp & 0xff00) | (clock & 0xff) : clock, stamp);
      }
      case BY_VISITS:
        // The hand reaches a key behind it one lap later, and spares a visited key for one more
        // lap.
        return age - RANK_TIER_STEP * ((age > this.#handAge ? 1 : 0) + (clock & 1));
      case BY_SEGMENT:
        return age - RANK_TIER_STEP * (clock & 1);
      default:
        return age;
    }
  }

  /** Moves SIEVE's hand to the victim, and clears the visited bit of the keys on its way. */
  #moveHand(victim: Candidate): void {
    let isNewest = true;
    for (const { shard, slot, clock, age, rank } of this.#candidates) {
      if (age < victim.age) isNewest = false;
      if ((clock & 1) !== 0 && rank + RANK_TIER_STEP > victim.rank) {
        shard.clocks[clockOf(slot)] &= ~1;
      }
    }
    this.#state[POOL_HAND] = isNewest ? 0 : (victim.clock & ~1) + 1;
  }

  /** Demotes the least recently used protected key if too many are protected. */
  #limitProtected(): void {
    const protectedKeys = this.#candidates.filter(({ rank }) => rank < -TICKS_AHEAD_MAX);
    if (protectedKeys.length <= this.#candidates.length * PROTECTED_SHARE_MAX) return;
    const oldest = protectedKeys.reduce((a, b) => b.age > a.age ? b : a);
    unprotect(oldest.shard, oldest.slot, this.#choice.stamp);
    oldest.rank = 0;
  }
}
