// An estimate of the memory that eviction cannot free.
//
// It samples the keys that may be evicted, and takes the rest of the memory for that of the others.
// A sample of the others would miss the one queue that fills the server. The sample takes no lock: a
// torn record can only make the estimate wrong.
import * as L from "../layout.ts";
import { entryBytes } from "../memory/value_memory.ts";
import type { Shard } from "../shard.ts";
import type { StoreTotals } from "../totals.ts";
import {
  candidateCount,
  exemptionOf,
  mayHaveExemptKeys,
  needsRecount,
  nextCandidateBucket,
  visitBucket,
} from "./evictable_keys.ts";

/** The most keys and buckets that one sample reads in a shard: about 50 µs. */
const SAMPLE_KEYS_MAX = 128;
const SAMPLE_BUCKETS_MAX = 256;
/** The decay of earlier samples' weight. About the last 20 samples count. */
const DECAY_FACTOR = 0.95;
/** If the number of evictable keys changes by this fraction, earlier samples are outdated. */
const DRIFT_MAX = 0.1;

/** The samples of one shard. */
class ShardSample {
  readonly #shard: Shard;
  #keys = 0;
  #bytes = 0;
  /** The policy, the rules and the number of evictable keys at the first sample that counts. */
  #policy = -1;
  #rulesId = 0;
  #firstCount = 0;
  #nextBucket = 0;

  constructor(shard: Shard) {
    this.#shard = shard;
  }

  /** Returns the memory of the evictable keys. It samples if that is due, or if it has to. */
  evictableBytes(policy: number, isDue: boolean): number {
    const shard = this.#shard;
    const count = candidateCount(shard, policy);
    if (count === 0) return 0;
    const isOutdated = policy !== this.#policy || shard.rules.evictionId !== this.#rulesId ||
      Math.abs(count - this.#firstCount) > count * DRIFT_MAX;
    if (isOutdated) {
      this.#policy = policy;
      this.#rulesId = shard.rules.evictionId;
      this.#firstCount = count;
    }
    if (isOutdated || isDue) {
      this.#sample(isOutdated || count <= SAMPLE_KEYS_MAX ? 0 : DECAY_FACTOR);
    }
    return this.#keys === 0 ? 0 : this.#bytes / this.#keys * count;
  }

  /** Reads the next keys. Earlier ones keep `weight` of their influence. */
  #sample(weight: number): void {
    const shard = this.#shard;
    const isExempt = exemptionOf(this.#policy);
    // A replica's counts may be those of other rules. All its keys then count as candidates.
    const countsAll = needsRecount(shard);
    let keys = 0;
    let bytes = 0;
    const add = (ref: number): void => {
      const isEvictable = !isExempt(shard, ref);
      if (isEvictable) bytes += Math.max(0, entryBytes(shard, ref)) || 0;
      if (isEvictable || countsAll) keys++;
    };
    const keysMax = Math.min(SAMPLE_KEYS_MAX, candidateCount(shard, this.#policy));
    for (let read = 0; read < SAMPLE_BUCKETS_MAX && keys < keysMax; read++) {
      const bucket = nextCandidateBucket(shard, this.#policy, this.#nextBucket);
      const isAtEnd = bucket >= shard.words[L.BUCKETS];
      if (!isAtEnd) visitBucket(shard, bucket, add);
      this.#nextBucket = isAtEnd ? 0 : bucket + 1;
    }
    this.#keys = this.#keys * weight + keys;
    this.#bytes = this.#bytes * weight + bytes;
  }
}

export class EvictableEstimate {
  readonly #shards: readonly Shard[];
  readonly #samples: readonly ShardSample[];

  constructor(shards: readonly Shard[]) {
    this.#shards = shards;
    this.#samples = shards.map((shard) => new ShardSample(shard));
  }

  /**
   * Returns the used memory that the policy cannot free. `isDue` asks for a new sample. It yields
   * after each shard.
   */
  *unevictableBytes(policy: number, isDue: boolean, totals: StoreTotals): Generator<void, number> {
    if (!this.#shards.some((shard) => mayHaveExemptKeys(shard, policy))) return 0;
    let evictableBytes = 0;
    for (const sample of this.#samples) {
      evictableBytes += sample.evictableBytes(policy, isDue);
      if (isDue) yield;
    }
    // Free slots and the index are divided in proportion to the keys' memory.
    const { usedBytes, pageBytes, freeSlotBytes, indexBytes } = totals;
    const share = Math.min(1, evictableBytes / Math.max(1, pageBytes - freeSlotBytes));
    return Math.max(0, Math.round(usedBytes - share * (pageBytes + indexBytes)));
  }
}
