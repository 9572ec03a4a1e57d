// The access data of all keys, in a form that outlasts the process.
//
// An entry is two words: the key's hash, and its access data. Both are in the index, so collecting
// them reads no key. The next run has another hash key, and hashes each key again with the old one.
// Keys with equal hashes get the same data, which only blurs the order of eviction.
//
//   bits 0 to 15    the access clock
//        16 to 19   the estimate of the admission filter
//        20 to 22   the reads of a value on disk
//        23         always set
import { BY_FREQUENCY } from "../../config/eviction_policies.ts";
import { CHAIN_READ_MAX, clockOf, visitChain } from "../buckets/bucket_index.ts";
import { hashKeyWords } from "../key_hash.ts";
import * as L from "../layout.ts";
import { type KeyVisitor, visitKeys } from "../buckets/key_visits.ts";
import { databaseOf, hasDiskReference, keyBytesOf, keyStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { enterWrite, leaveWrite } from "../shard_lock.ts";
import { readsOf, setReads } from "../string/disk_reference.ts";
import { kindOf, rejuvenated } from "./access.ts";
import { isAdmitting, setAdmitting } from "./admission.ts";
import { POOL_HAND, VICTIM_TICK } from "./eviction_state.ts";
import { countUse, estimateUses } from "./frequency_sketch.ts";
import { BAND_CHOICE_STAMP_AT, BAND_FIRST_AT } from "./sieve_hand.ts";

/** The words of a shard's eviction state that hold ticks, and so apply to any set of keys. */
export const HAND_WORDS: readonly number[] = [
  BAND_FIRST_AT,
  BAND_CHOICE_STAMP_AT,
  POOL_HAND,
  VICTIM_TICK,
];

const USES_SHIFT = 16, READS_SHIFT = 20, IS_PRESENT = 1 << 23;
const KEYS_PER_LOCK = 256;
const TABLE_LOAD = 0.75;

/**
 * Passes all entries to `flush`, in parts of `buffer`. It takes no lock, so that an endless script
 * cannot block a shutdown. A key that moves meanwhile may be missed.
 */
export function collectEntries(
  shards: readonly Shard[],
  hasDisk: boolean,
  buffer: Int32Array,
  flush: (entries: Int32Array) => void,
): void {
  let length = 0;
  let shard: Shard = shards[0];
  let hasSketch: boolean = false;
  const collect: KeyVisitor = (ref, hash, slot) => {
    const uses = hasSketch ? estimateUses(shard, hash) : 0;
    const reads = hasDisk && hasDiskReference(shard, ref) ? readsOf(shard, ref) & 7 : 0;
    buffer[length++] = hash;
    buffer[length++] = shard.clocks[clockOf(slot)] | uses << USES_SHIFT | reads << READS_SHIFT |
      IS_PRESENT;
    if (length + 2 <= buffer.length) return;
    flush(buffer.subarray(0, length));
    length = 0;
  };
  for (shard of shards) {
    hasSketch = isAdmitting(shard);
    for (let bucket = 0; bucket < shard.words[L.BUCKETS]; bucket++) {
      visitKeys(shard, bucket, collect, CHAIN_READ_MAX);
    }
  }
  if (length > 0) flush(buffer.subarray(0, length));
}

/** The entries of an earlier run, in a hash table with linear probing. */
export class AccessHistory {
  readonly #table: Int32Array;
  readonly #slots: number[] = [];
  #slotCount = 0;
  readonly #hashes: number[] = [];
  /** Maps an unsigned hash to the number of an entry. */
  readonly #scale: number;
  /** Keeps the loads that only prefetch from being optimised away. */
  prefetched = 0;

  /**
   * `hashKey` and `savedStamp` are those of the earlier run. At most `count` entries may be added.
   */
  constructor(count: number, readonly hashKey: Int32Array, readonly savedStamp: number) {
    const capacity = Math.ceil(count / TABLE_LOAD + 1);
    // Write first, because a page that is read first faults twice.
    this.#table = new Int32Array(2 * capacity).fill(0);
    this.#scale = capacity / 2 ** 32;
  }

  add(entries: Int32Array): void {
    for (let from = 0; from < entries.length; from += 2 * KEYS_PER_LOCK) {
      this.#addRange(entries, from, Math.min(entries.length, from + 2 * KEYS_PER_LOCK));
    }
  }

  #addRange(entries: Int32Array, from: number, end: number): void {
    const table = this.#table;
    let loaded = 0;
    for (let i = from; i < end; i += 2) loaded ^= table[this.#homeOf(entries[i])];
    this.prefetched = loaded & 1;
    for (let i = from; i < end; i += 2) {
      const at = this.#find(entries[i]);
      table[at] = entries[i];
      table[at + 1] = entries[i + 1];
    }
  }

  /**
   * Sets the access data of the shard's keys, and yields between locks. A key without an entry is
   * newer than the history, and gets `stamp`.
   */
  *restore(shard: Shard, stamp: number, hasSketch: boolean): Generator<void, void> {
    const { words } = shard;
    for (let bucket = 0; bucket < words[L.BUCKETS];) {
      enterWrite(words);
      if (bucket === 0 && hasSketch) setAdmitting(shard, true);
      bucket = this.#collectSlots(shard, bucket);
      this.#restoreKeys(shard, this.#slots, this.#slotCount, stamp);
      leaveWrite(words);
      yield;
    }
  }

  /** Fills `#slots` from `bucket` on, and returns the next bucket. */
  #collectSlots(shard: Shard, bucket: number): number {
    this.#slotCount = 0;
    while (bucket < shard.words[L.BUCKETS] && this.#slotCount < KEYS_PER_LOCK) {
      visitChain(shard, bucket++, this.#addSlot);
    }
    return bucket;
  }

  readonly #addSlot = (slot: number): void => {
    this.#slots[this.#slotCount++] = slot;
  };

  /** The separate loops let the keys' cache misses overlap. */
  #restoreKeys(shard: Shard, slots: readonly number[], count: number, stamp: number): void {
    const { buckets, i32 } = shard, hashes = this.#hashes;
    const k0 = this.hashKey[0];
    const k1 = this.hashKey[1];
    let loaded = 0;
    for (let i = 0; i < count; i++) loaded ^= keyBytesOf(shard, buckets[slots[i] + L.BUCKET_REFS]);
    for (let i = 0; i < count; i++) {
      const ref = buckets[slots[i] + L.BUCKET_REFS], start = keyStartOf(shard, ref) >>> 2;
      hashes[i] = hashKeyWords(i32, start, keyBytesOf(shard, ref), k0, k1, databaseOf(shard, ref));
    }
    for (let i = 0; i < count; i++) loaded ^= this.#table[this.#homeOf(hashes[i])];
    for (let i = 0; i < count; i++) this.#restoreKey(shard, slots[i], hashes[i], stamp);
    this.prefetched = loaded & 1;
  }

  #restoreKey(shard: Shard, slot: number, oldHash: number, stamp: number): void {
    const data = this.#table[this.#find(oldHash) + 1];
    // LFU counters do not decay while the server is down.
    const periods = kindOf(stamp) === BY_FREQUENCY ? (stamp - this.savedStamp) & 0xff00 : 0;
    shard.clocks[clockOf(slot)] = data === 0
      ? stamp
      : rejuvenated((data + periods) & 0xffff, stamp);
    const hash = shard.buckets[slot], ref = shard.buckets[slot + L.BUCKET_REFS];
    if (hasDiskReference(shard, ref)) setReads(shard, ref, data >>> READS_SHIFT & 7);
    if (!isAdmitting(shard)) return;
    for (let uses = estimateUses(shard, hash); uses < (data >>> USES_SHIFT & 15); uses++) {
      countUse(shard, hash);
    }
  }

  #homeOf(hash: number): number {
    return 2 * ((hash >>> 0) * this.#scale | 0);
  }

  /** Returns the index of the hash's entry, or of the free entry that it would take. */
  #find(hash: number): number {
    const table = this.#table;
    let at = this.#homeOf(hash);
    while (table[at + 1] !== 0 && table[at] !== hash) at = at + 2 === table.length ? 0 : at + 2;
    return at;
  }
}
