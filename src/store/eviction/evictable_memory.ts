// Whether eviction can free a given amount of memory, decided before anything is evicted.
//
// If all keys or none may be evicted, their counts give the answer. Otherwise the evictable keys
// are added up until they suffice, which costs less than evicting them. The whole store is scanned
// only if they do not suffice. That result is cached, so that further writes that cannot fit are
// rejected in constant time. The scan takes no lock: a torn record can only make the estimate
// wrong.
import * as L from "../layout.ts";
import { entryBytes } from "../memory/value_memory.ts";
import type { Shard } from "../shard.ts";
import {
  candidateCount,
  exemptionOf,
  mayHaveExemptKeys,
  nextCandidateBucket,
  visitBucket,
} from "./evictable_keys.ts";

/**
 * A cached sum stays valid for this many times the duration of its scan, which limits the scans to
 * 1 % of a thread's time.
 */
const CACHE_LIFETIME_FACTOR = 100;
/**
 * A cached sum is dropped earlier if the number of evictable keys, or the used memory, grows by
 * this factor.
 */
const KEYS_GROWTH_MAX = 1 + 1 / 16, USED_GROWTH_MAX = 1 + 1 / 64;

/** The result of a scan that found too little evictable memory. */
interface Shortfall {
  /** Identifies the eviction policy and the cache rules for which the result is valid. */
  readonly basis: string;
  readonly candidates: number;
  readonly usedBytes: number;
  readonly validUntilMs: number;
  readonly evictableBytes: number;
  /** The hashes of the keys that the write had to keep, joined into a string. */
  readonly kept: string;
  /** The part of `evictableBytes` that those keys take. */
  readonly keptBytes: number;
}

export class EvictableMemory {
  readonly #shards: readonly Shard[];
  #shortfall: Shortfall | null = null;

  constructor(shards: readonly Shard[]) {
    this.#shards = shards;
  }

  /** Whether the policy may evict any key. */
  hasCandidates(policy: number): boolean {
    const shards = this.#shards;
    for (let i = 0; i < shards.length; i++) if (candidateCount(shards[i], policy) > 0) return true;
    return false;
  }

  /**
   * Whether a write of `bytes` can be made to fit by eviction. Keys whose hashes are in `kept` must
   * not be evicted.
   */
  covers(bytes: number, policy: number, kept: readonly number[]): boolean {
    const shards = this.#shards;
    const { account, rules } = shards[0];
    if (bytes > account.ceilingBytes) return false;
    // A short value can reuse the slot of any evicted key of its size.
    const isShort = bytes <= L.PLAIN_VALUE_BYTES_MAX;
    if (isShort && this.hasCandidates(policy)) return true;
    if (!shards.some((shard) => mayHaveExemptKeys(shard, policy))) return true;
    if (isShort) return false;
    const candidates = shards.reduce((sum, shard) => sum + candidateCount(shard, policy), 0);
    const missingBytes = bytes - Math.max(0, account.ceilingBytes - account.usedBytes);
    if (missingBytes <= 0 || candidates === 0) return missingBytes <= 0;
    const basis = `${policy} ${rules.evictionId}`, cached = this.#shortfall;
    if (
      cached?.basis === basis && performance.now() < cached.validUntilMs &&
      candidates <= cached.candidates * KEYS_GROWTH_MAX &&
      account.usedBytes <= cached.usedBytes * USED_GROWTH_MAX &&
      missingBytes > cached.evictableBytes - (cached.kept === kept.join() ? cached.keptBytes : 0)
    ) return false;
    const startMs = performance.now(), sum = this.#sum(missingBytes, policy, new Set(kept));
    if (sum === null) return true;
    const nowMs = performance.now(),
      validUntilMs = nowMs + (nowMs - startMs) * CACHE_LIFETIME_FACTOR;
    const { usedBytes } = account;
    this.#shortfall = { basis, candidates, usedBytes, validUntilMs, kept: kept.join(), ...sum };
    return false;
  }

  /**
   * Adds up the memory of the evictable keys. Stops and returns null as soon as it has found
   * `enoughBytes`, not counting the keys whose hashes are in `kept`.
   */
  #sum(
    enoughBytes: number,
    policy: number,
    kept: ReadonlySet<number>,
  ): Pick<Shortfall, "evictableBytes" | "keptBytes"> | null {
    const isExempt = exemptionOf(policy);
    let evictableBytes = 0, keptBytes = 0;
    for (const shard of this.#shards) {
      const count = shard.words[L.BUCKETS];
      let left = candidateCount(shard, policy);
      const add = (ref: number, hash: number) => {
        if (isExempt(shard, ref)) return;
        const bytes = Math.max(0, entryBytes(shard, ref)) || 0;
        evictableBytes += bytes;
        if (kept.has(hash)) keptBytes += bytes;
        left--;
      };
      for (let bucket = 0; bucket < count && left > 0; bucket++) {
        bucket = nextCandidateBucket(shard, policy, bucket);
        if (bucket < count) visitBucket(shard, bucket, add);
        if (evictableBytes - keptBytes >= enoughBytes) return null;
      }
    }
    return { evictableBytes, keptBytes };
  }
}
