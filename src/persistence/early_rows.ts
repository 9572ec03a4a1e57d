// The rows that were loaded before their schema existed, which are packed a little later.
//
// They are few, but each can take a page of its own size class. In a full store, those pages would
// displace hundreds of packed rows.
import {
  entries,
  isUnpackedRow,
  type KeyRange,
  packFound,
  type Shard,
  type Store,
} from "../store/store.ts";

/** A table has up to about twenty such rows. */
const KEYS_MAX = 256;
/** The puts between two attempts. This doubles while they pack nothing, as if names are data. */
const INTERVAL_MIN = 1024;

export class EarlyRows {
  readonly #store: Store;
  readonly #keys: KeyRange[] = [];
  #interval: number = INTERVAL_MIN;
  /** The puts since the first of `#keys`. */
  #putCount: number = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  get isDue(): boolean {
    return this.#putCount >= this.#interval;
  }

  /** Notes the put of a hash. Its shard must be locked. */
  note(shard: Shard, key: KeyRange): void {
    const ref = this.#keys.length < KEYS_MAX ? entries.findKey(shard, key) : 0;
    if (ref !== 0 && isUnpackedRow(shard, ref)) this.#keys.push(this.#store.copyKey(shard, ref));
    this.countPut();
  }

  /** Notes the put of a hash that is packed. */
  countPut(): void {
    if (this.#keys.length > 0) this.#putCount++;
  }

  /** Tries each noted row once. The caller holds either no lock or all. */
  pack(): void {
    const store = this.#store;
    let packedCount = 0;
    for (const key of this.#keys.splice(0)) {
      const shard = store.isHolding ? store.shardOf(key.hash) : store.lockKeyWrite(key.hash);
      const ref = entries.findKey(shard, key);
      if (ref !== 0 && packFound(shard, ref, key.hash)) packedCount++;
      if (!store.isHolding) store.unlockWrite(shard);
    }
    if (packedCount > 0) this.#interval = INTERVAL_MIN;
    else if (this.isDue) this.#interval *= 2;
    this.#putCount = 0;
  }
}
