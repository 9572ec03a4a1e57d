// The choice of a shard to evict from, when RENAME has gathered large values in some shards.
//
// Shards evict in turn, which is fair only if each is a random sample of the cache. Values that come
// from one temporary name all stay in that name's shard. Such a crowded shard also takes the turns
// of other shards, for as long as the policy ranks one of its placed keys before their keys. Its size
// would be a poor guide, because large values may be the most used ones.
//
// Keys are sampled without locks. A torn read can only cause a poor choice.
import {
  ALLKEYS_RANDOM,
  BY_VISITS,
  clockKindOf,
  VOLATILE_RANDOM,
  VOLATILE_TTL,
} from "../../config/eviction_policies.ts";
import { bucketNumber, clockOf } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { accessStamp, nextRandom, staleness } from "./access.ts";
import { candidateCount, nextCandidateBucket, visitBucket } from "./evictable_keys.ts";
import { type Choice, rankByExpiry } from "./victim_choice.ts";

/** A shard is crowded from this many placed keys on. Fewer large values gather by chance too. */
const PLACED_KEYS_MIN = 4;
/** Rarer placed keys need no further turns, because one turn samples at most this many keys. */
const KEYS_PER_PLACED_MAX = 1024;
/** A turn evicts about this many small keys, but only one large value. */
const VICTIMS_PER_TURN = 16;
const SAMPLE_KEYS = 32;
const SAMPLE_BUCKETS_MAX = 32;

/** The keys of a sample that the policy would evict first. */
interface Sample {
  /** The highest rank is evicted first. It is -Infinity if no key may be evicted. */
  rank: number;
  /** The number of keys with that rank. */
  ties: number;
  /** The number of evictable keys. */
  size: number;
}

export class CrowdedShards {
  readonly #shards: readonly Shard[];
  readonly #choice: Choice;
  #crowded: readonly Shard[] = [];
  #placementsVersion = 0;
  /** The kind of the access clocks and the current stamp, during `substituteFor()`. */
  #kind = 0;
  #stamp = 0;

  constructor(shards: readonly Shard[], choice: Choice) {
    this.#shards = shards;
    this.#choice = choice;
  }

  /** Returns a crowded shard that should evict instead of `shard`, or null. `spared` are hashes. */
  substituteFor(shard: Shard, tick: number, spared: readonly number[]): Shard | null {
    const { placements } = shard;
    if (placements.version !== this.#placementsVersion) this.#list();
    if (this.#crowded.length === 0) return null;
    const { policy, isAdmitting } = this.#choice;
    const crowded = this.#crowded[nextRandom() % this.#crowded.length];
    const hashes = placements.of(crowded.number).inside;
    const keyCount = candidateCount(shard, policy);
    if (crowded === shard || keyCount > hashes.length * KEYS_PER_PLACED_MAX) return null;
    this.#kind = clockKindOf(policy, isAdmitting);
    this.#stamp = accessStamp(this.#kind, tick, false);
    const placed = this.#samplePlaced(crowded, hashes, spared);
    if (placed.size === 0) return null;
    const own = this.#sampleKeys(shard);
    if (own.size === 0) return null;
    if (placed.rank !== own.rank) return placed.rank > own.rank ? crowded : null;
    // Give all keys of this rank the same chance, as if the placed ones were spread evenly.
    const placedTies = placed.ties * Math.max(1, hashes.length / SAMPLE_KEYS) *
      this.#crowded.length / this.#shards.length;
    const tiedFraction = own.ties / own.size;
    const ownTurns = keyCount * tiedFraction / Math.max(1, VICTIMS_PER_TURN * tiedFraction);
    return nextRandom() / 2 ** 32 * (placedTies + ownTurns) < placedTies ? crowded : null;
  }

  #list(): void {
    const { placements } = this.#shards[0];
    this.#placementsVersion = placements.version;
    this.#crowded = this.#shards.filter(({ number }) => {
      const { inside, away } = placements.of(number);
      return inside.length - away.length >= PLACED_KEYS_MIN;
    });
  }

  #samplePlaced(shard: Shard, hashes: readonly number[], spared: readonly number[]): Sample {
    const sample: Sample = { rank: -Infinity, ties: 0, size: 0 };
    const first = nextRandom();
    for (let i = 0; i < Math.min(hashes.length, SAMPLE_KEYS); i++) {
      const placed = hashes[(first + i) % hashes.length];
      if (spared.includes(placed)) continue;
      visitBucket(shard, bucketNumber(shard, placed >>> shard.addressShift), (ref, hash, slot) => {
        if (hash === placed) this.#add(sample, shard, ref, slot);
      });
    }
    return sample;
  }

  #sampleKeys(shard: Shard): Sample {
    const sample: Sample = { rank: -Infinity, ties: 0, size: 0 };
    const count = shard.words[L.BUCKETS];
    let bucket = nextRandom() % count;
    for (let read = 0; read < SAMPLE_BUCKETS_MAX && sample.size < SAMPLE_KEYS; read++) {
      bucket = nextCandidateBucket(shard, this.#choice.policy, bucket);
      if (bucket < count) {
        visitBucket(shard, bucket, (ref, _hash, slot) => this.#add(sample, shard, ref, slot));
      }
      bucket = bucket + 1 < count ? bucket + 1 : 0;
    }
    return sample;
  }

  #add(sample: Sample, shard: Shard, ref: number, slot: number): void {
    if (this.#choice.isExempt(shard, ref)) return;
    const rank = this.#rankOf(shard, ref, shard.clocks[clockOf(slot)]);
    sample.size++;
    if (rank === sample.rank) sample.ties++;
    else if (rank > sample.rank) {
      sample.rank = rank;
      sample.ties = 1;
    }
  }

  #rankOf(shard: Shard, ref: number, clock: number): number {
    const { policy } = this.#choice;
    if (policy === VOLATILE_TTL) return rankByExpiry(shard, ref);
    if (policy === ALLKEYS_RANDOM || policy === VOLATILE_RANDOM) return 0;
    // Each shard has its own hand under SIEVE, so only the visited bits are comparable.
    return this.#kind === BY_VISITS ? 1 - (clock & 1) : staleness(clock, this.#stamp);
  }
}
