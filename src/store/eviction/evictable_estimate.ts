// An estimate of the memory that eviction cannot free.
//
// A sample of fixed size would miss a rare large value, such as one queue or one image among many
// short keys. But a shard's total memory is known. So its keys are read in the order of their hashes
// until they predict that total, which at worst takes all of them. The scan takes no lock: a torn
// record can only make the estimate wrong.
import { evictionClassOf, mayEvict } from "../../config/eviction_classes.ts";
import * as L from "../layout.ts";
import { entryBytes } from "../memory/value_memory.ts";
import type { Shard } from "../shard.ts";
import type { StoreTotals } from "../totals.ts";
import { candidateCount, exemptionOf, mayHaveExemptKeys, visitBucket } from "./evictable_keys.ts";

/** About 200 keys, or 50 µs. */
const BUCKETS_PER_STEP = 48;
/** How far the prediction may miss the total, and how much of the sample one key may be. */
const ERROR_MAX = 1 / 16;
/** A scan is repeated no sooner than would read this many keys of its shard per call. */
const KEYS_PER_CALL = 512;
/** It is repeated at once if the shard's memory changes by this fraction of its share of the limit. */
const DRIFT_MAX = 1 / 16;

export type DocumentTest = (key: Uint8Array, hasTtl: boolean) => boolean;

/** The search indexes, whose memory is freed with their documents. */
export interface DocumentIndexes {
  /** Estimates the memory that the documents which pass the test take in the indexes. */
  bytesOfDocuments(test: DocumentTest): number;
}

/** The last scan of one shard. */
class ShardSample {
  readonly #shard: Shard;
  #exemptBytes = 0;
  /** The policy and the rules of the scan, and the shard's memory after it. */
  #basis = "";
  #scannedBytes = 0;
  #restingKeys = 0;

  constructor(shard: Shard) {
    this.#shard = shard;
  }

  /**
   * Returns the memory of the keys that the policy exempts, with their share of the free slots and
   * the index. It scans if that is due, or if it has to.
   */
  *exemptBytes(policy: number, isDue: boolean, driftBytesMax: number): Generator<void, number> {
    const shard = this.#shard;
    const hasCandidates = candidateCount(shard, policy) > 0;
    if (!hasCandidates || !mayHaveExemptKeys(shard, policy)) {
      this.#basis = "";
      return hasCandidates ? 0 : this.#usedBytes;
    }
    const basis = `${policy} ${shard.rules.evictionId}`;
    const hasDrifted = Math.abs(this.#usedBytes - this.#scannedBytes) > driftBytesMax;
    this.#restingKeys -= KEYS_PER_CALL;
    if (basis !== this.#basis || hasDrifted || isDue && this.#restingKeys <= 0) {
      const share = yield* this.#scanExemptShare(policy);
      this.#basis = basis;
      this.#scannedBytes = this.#usedBytes;
      this.#exemptBytes = share * this.#scannedBytes;
    }
    return Math.min(this.#usedBytes, this.#exemptBytes);
  }

  get #usedBytes(): number {
    const { words } = this.#shard;
    return words[L.PAGES_USED] * L.PAGE_BYTES + words[L.INDEX_UNITS] * L.ACCOUNT_UNIT_BYTES;
  }

  /** Returns the share of the keys' memory that the policy cannot free. */
  *#scanExemptShare(policy: number): Generator<void, number> {
    const shard = this.#shard;
    const { words } = shard;
    const isExempt = exemptionOf(policy);
    const seen = { keys: 0, bytes: 0, exemptBytes: 0, largestBytes: 0 };
    const add = (ref: number): void => {
      const bytes = Math.max(0, entryBytes(shard, ref)) || 0;
      seen.keys++;
      seen.bytes += bytes;
      seen.largestBytes = Math.max(seen.largestBytes, bytes);
      if (isExempt(shard, ref)) seen.exemptBytes += bytes;
    };
    for (let bucket = 0; bucket < words[L.BUCKETS]; bucket++) {
      visitBucket(shard, bucket, add);
      if ((bucket + 1) % BUCKETS_PER_STEP !== 0) continue;
      const totalBytes = words[L.PAGES_USED] * L.PAGE_BYTES - words[L.FREE_SLOT_UNITS] * 8;
      const error = Math.abs(seen.bytes / seen.keys * words[L.ENTRIES] / totalBytes - 1);
      if (error <= ERROR_MAX && seen.largestBytes <= seen.bytes * ERROR_MAX) break;
      yield;
    }
    this.#restingKeys = seen.keys;
    return seen.exemptBytes / Math.max(1, seen.bytes);
  }
}

export class EvictableEstimate {
  readonly #shards: readonly Shard[];
  readonly #samples: readonly ShardSample[];
  readonly #indexes: DocumentIndexes;

  constructor(shards: readonly Shard[], indexes: DocumentIndexes) {
    this.#shards = shards;
    this.#samples = shards.map((shard) => new ShardSample(shard));
    this.#indexes = indexes;
  }

  /**
   * Returns the used memory that the policy cannot free, without that of resident tables, which gives
   * way. `isDue` asks for a new sample. It yields between short steps.
   */
  *unevictableBytes(policy: number, isDue: boolean, totals: StoreTotals): Generator<void, number> {
    const shards = this.#shards;
    const { account, rules } = shards[0];
    if (!shards.some((shard) => mayHaveExemptKeys(shard, policy))) return account.tableFileBytes;
    const { usedBytes, pageBytes, indexBytes, residentBytes, limitBytes } = totals;
    const isEvictable: DocumentTest = (key, hasTtl) =>
      mayEvict(policy, evictionClassOf(rules, key, 0, key.length), hasTtl);
    const otherBytes = usedBytes - pageBytes - indexBytes - residentBytes;
    let bytes = otherBytes - this.#indexes.bytesOfDocuments(isEvictable);
    for (const sample of this.#samples) {
      bytes += yield* sample.exemptBytes(policy, isDue, limitBytes / shards.length * DRIFT_MAX);
      if (isDue) yield;
    }
    return Math.max(0, Math.round(bytes));
  }
}
