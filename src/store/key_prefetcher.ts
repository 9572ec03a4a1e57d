// Prefetching of the buckets, records and hash fields of many keys, so that cache misses overlap.
//
// One loop computes the addresses, and a second loop of a few instructions loads them. A processor
// has only a few hundred instructions in flight, and a cache miss stalls the instructions after it.
// With a single loop, GET and SET in pipelines of 16 took a fifth longer, and HGET and HSET a
// third. Prefetching takes no lock, so its results are only hints.
import { bucketWord, nextBucketWord, positionInBucket } from "./buckets/bucket_index.ts";
import { predictField } from "./hash/hinted_field.ts";
import {
  BUCKET_BASE,
  BUCKET_OVERFLOW,
  BUCKET_REFS,
  BUCKET_WORDS,
  FLAGS_INDIRECT,
} from "./layout.ts";
import type { Shard } from "./shard.ts";

/** A cache line, in words. */
const LINE_WORDS = 16;
/** How much of a record is prefetched. Records are not aligned, so this may span three lines. */
const RECORD_WORDS = 24;
/**
 * The most cache lines to prefetch when a command reads a whole value. The hardware prefetches the
 * rest.
 */
const VALUE_LINES_MAX = 18;
/** The size of a field with an 8-byte name and value, which may span two cache lines. */
const ENTRY_WORDS = 4;

export class KeyPrefetcher {
  /** The result of the last loads, stored so that the compiler cannot eliminate them. */
  loaded = 0;

  readonly #shards: readonly Shard[];
  readonly #shardMask: number;
  readonly #indexes: readonly Int32Array[];
  readonly #arenas: readonly Int32Array[];
  /** The arena offsets to load, in words. */
  readonly #words: Int32Array;
  /** The keys that are not in their primary bucket. */
  readonly #unmatched: Int32Array;

  constructor(shards: readonly Shard[], keysMax: number) {
    this.#shards = shards;
    this.#shardMask = shards.length - 1;
    this.#indexes = shards.map(({ buckets }) => buckets);
    this.#arenas = shards.map(({ i32 }) => i32);
    this.#words = new Int32Array(keysMax);
    this.#unmatched = new Int32Array(keysMax);
  }

  /**
   * Prefetches the bucket and the start of the record for `keys` keys, whose hashes are
   * `hashes[at[i]]`. Sets `slots[at[i]]` to the index slot with that hash, or 0, for use as
   * `KeyRange.slotHint`.
   */
  prefetchRecords(hashes: Int32Array, slots: Int32Array, at: Int32Array, keys: number): void {
    const mask = this.#shardMask, shards = this.#shards, words = this.#words;
    for (let i = 0; i < keys; i++) {
      const hash = hashes[at[i]], shard = shards[hash & mask];
      slots[at[i]] = bucketWord(shard, hash >>> shard.addressShift);
    }
    const indexes = this.#indexes, arenas = this.#arenas, unmatched = this.#unmatched;
    let loaded = 0;
    for (let i = 0; i < keys; i++) loaded ^= indexes[hashes[at[i]] & mask][slots[at[i]]];
    let unmatchedCount = 0;
    for (let i = 0; i < keys; i++) {
      const hash = hashes[at[i]], shard = shards[hash & mask], base = slots[at[i]];
      const position = positionInBucket(shard.buckets, base, hash);
      if (position === 0) {
        unmatched[unmatchedCount++] = i;
        slots[at[i]] = nextBucketWord(shard, base);
      } else {
        words[i] = recordWord(shard, slots[at[i]] = base + position - 1);
      }
    }
    // About a tenth of the keys are in an overflow bucket. Those are loaded together too.
    for (let n = 0; n < unmatchedCount; n++) {
      const key = at[unmatched[n]];
      loaded ^= indexes[hashes[key] & mask][slots[key]];
    }
    for (let n = 0; n < unmatchedCount; n++) {
      const i = unmatched[n], hash = hashes[at[i]], shard = shards[hash & mask];
      const base = slots[at[i]];
      const position = base === 0 ? 0 : positionInBucket(shard.buckets, base, hash);
      slots[at[i]] = position === 0 ? 0 : base + position - 1;
      words[i] = position === 0 ? 0 : recordWord(shard, slots[at[i]]);
    }
    for (let i = 0; i < keys; i++) {
      const arena = arenas[hashes[at[i]] & mask], word = words[i];
      loaded ^= arena[word] ^ arena[word + LINE_WORDS] ^ arena[word + RECORD_WORDS - 1];
    }
    this.loaded = loaded;
  }

  /**
   * Prefetches one field of each hash that `prefetchRecords()` found. The field's name is the
   * argument after the key, which `starts` and `ends` locate in `view`. Stores hints for
   * `hintedField()` in `slots`, or 0.
   */
  prefetchFields(
    hashes: Int32Array,
    slots: Int32Array,
    at: Int32Array,
    keys: number,
    view: DataView,
    starts: Int32Array,
    ends: Int32Array,
  ): void {
    const mask = this.#shardMask, shards = this.#shards, words = this.#words;
    for (let i = 0; i < keys; i++) {
      const key = at[i], field = key + 1, slot = slots[key], shard = shards[hashes[key] & mask];
      slots[field] = slot === 0 ? 0 : predictField(shard, slot, view, starts[field], ends[field]);
      words[i] = slots[field] === 0 ? 0 : shard.entryWord;
    }
    const arenas = this.#arenas;
    let loaded = 0;
    for (let i = 0; i < keys; i++) {
      const arena = arenas[hashes[at[i]] & mask], word = words[i];
      loaded ^= arena[word] ^ arena[word + ENTRY_WORDS - 1];
    }
    this.loaded = loaded;
  }

  /** Prefetches the rest of an inline value of any type, for a command that reads all of it. */
  prefetchValue(hash: number, slot: number): void {
    if (slot === 0) return;
    const shard = this.#shards[hash & this.#shardMask], i32 = shard.i32;
    const word = recordWord(shard, slot);
    if ((i32[word] & FLAGS_INDIRECT) !== 0) return;
    const lines = ((i32[word + 1] & 0x7fffffff) >>> 6) + 2;
    const end = word + Math.min(lines, VALUE_LINES_MAX) * LINE_WORDS;
    let loaded = 0;
    for (let at = word + 2 * LINE_WORDS; at < end; at += LINE_WORDS) loaded ^= i32[at];
    this.loaded = loaded;
  }
}

/** Returns the arena offset, in words, of the record that an index slot refers to. */
function recordWord(shard: Shard, slot: number): number {
  return (shard.buckets[slot + BUCKET_REFS] & shard.unitMask) * 2;
}

/** Loads the first two buckets of a hash's chain, before an insertion. The caller must use the result. */
export function prefetchChain(shard: Shard, hash: number): number {
  const next = shard.buckets[bucketWord(shard, hash >>> shard.addressShift) + BUCKET_OVERFLOW];
  return shard.buckets[BUCKET_BASE + (next & shard.bucketMask) * BUCKET_WORDS];
}
