// Per-shard eviction state in shared memory: the position of the hand (the cursor that samples
// victims), and counters.
//
// It is guarded by the shard's lock. Layout for one shard, in 4-byte words:
//   0, 1     float64: evicted keys
//   2        the bucket of the sampling hand
//   3        the encoding of the access clocks, see `clockEncoding()`; initially 0
//   4 on     SIEVE's state (`sieve_hand.ts`), which leaves 10 to 31 free
//   10, 11   float64: evicted keys that admission rejected
//   12, 13   float64: keys admitted in place of a victim
//   14, 15   the bucket and tick that the scan of `clock_walk.ts` has reached
//   16       first shard only: SIEVE's hand across shards, as a tick plus 1; 0 is the oldest key
//   17       the access clock of the last victim
//   18, 19   float64: the count of evicted keys when loading ended
//   20       the keys that were loaded, or 0 if they did not fill the store
import { SIEVE_WORDS } from "./sieve_hand.ts";

export const HAND = 2;
export const CLOCK_ENCODING = 3;
export const WALK_BUCKET = 14;
export const WALK_TICK = 15;
export const POOL_HAND = 16;
export const VICTIM_TICK = 17;
const LOADED_KEYS = 20;
const SHARD_WORDS = SIEVE_WORDS;
const EVICTED_COUNT_AT = 0;
const REJECTED_COUNT_AT = 5;
const ADMITTED_COUNT_AT = 6;
const EVICTED_BEFORE_LOAD_AT = 9;

export function createEvictionMemory(shardCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(shardCount * SHARD_WORDS * 4);
}

export class EvictionState {
  readonly words: Int32Array<SharedArrayBuffer>;
  readonly #counts: Float64Array<SharedArrayBuffer>;

  constructor(memory: SharedArrayBuffer, shardNumber: number) {
    const at = shardNumber * SHARD_WORDS * 4;
    this.words = new Int32Array(memory, at, SHARD_WORDS);
    this.#counts = new Float64Array(memory, at, EVICTED_BEFORE_LOAD_AT + 1);
  }

  get evicted(): number {
    return this.#counts[EVICTED_COUNT_AT];
  }

  noteEvicted(): void {
    this.#counts[EVICTED_COUNT_AT]++;
  }

  get loadedKeys(): number {
    return this.words[LOADED_KEYS];
  }

  get evictedSinceLoad(): number {
    return this.evicted - this.#counts[EVICTED_BEFORE_LOAD_AT];
  }

  noteLoaded(keyCount: number): void {
    this.words[LOADED_KEYS] = keyCount;
    this.#counts[EVICTED_BEFORE_LOAD_AT] = this.evicted;
  }

  get rejected(): number {
    return this.#counts[REJECTED_COUNT_AT];
  }

  noteRejected(): void {
    this.#counts[REJECTED_COUNT_AT]++;
  }

  get admitted(): number {
    return this.#counts[ADMITTED_COUNT_AT];
  }

  noteAdmitted(): void {
    this.#counts[ADMITTED_COUNT_AT]++;
  }
}
