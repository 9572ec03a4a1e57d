// The incremental keyspace scan behind KEYS and SCAN. A step briefly locks one shard at a time.
//
// A cursor encodes a shard number and the hash index's cursor within that shard, so any worker can
// resume it. A key that exists for the whole scan is returned exactly once, even if the index is
// resized meanwhile.
import { isInSlots, record, type Shard, type SlotMask, type Store } from "../../store/store.ts";
import { globMatches } from "../../bytes/glob.ts";
import { NameList } from "../../keyspace/name_list.ts";

/** The number of hash chains scanned each time the lock is taken. They hold about 1,000 keys. */
const CHAINS_PER_STEP = 256;
/** The minimum average number of keys per chain, except during a resize. */
const KEYS_PER_CHAIN = 4;

export interface KeyFilter {
  /** The glob pattern that keys must match, or null for all keys. */
  readonly pattern: Uint8Array | null;
  /** A record type, or 0 for all types. */
  readonly type: number;
  readonly slots: SlotMask;
}

export class KeyScan {
  readonly found: NameList;
  /** The number of keys examined, including those of other databases. */
  examined = 0;
  /** The number of hash chains examined, including empty ones. */
  chains = 0;
  isOver = false;

  readonly #store: Store;
  readonly #database: number;
  readonly #nowMs: number;
  readonly #filter: KeyFilter;
  #shard: number;
  #bucket: number;

  /** `cursor` is 0 to start, or the cursor of an earlier scan to resume. */
  constructor(store: Store, database: number, nowMs: number, filter: KeyFilter, cursor: number) {
    this.found = new NameList(store);
    this.#store = store;
    this.#database = database;
    this.#nowMs = nowMs;
    this.#filter = filter;
    this.#shard = cursor % store.shards.length;
    this.#bucket = Math.floor(cursor / store.shards.length) | 0;
  }

  /** The cursor from which to resume, or 0 at the end. Always below 2^53. */
  get cursor(): number {
    if (this.isOver) return 0;
    return (this.#bucket >>> 0) * this.#store.shards.length + this.#shard;
  }

  /** Examines up to about `keysMax` keys. */
  step(keysMax: number): void {
    const store = this.#store, { shards } = store;
    const end = this.examined + Math.min(keysMax, CHAINS_PER_STEP * KEYS_PER_CHAIN);
    do {
      const shard = shards[this.#shard], chains = Math.ceil((end - this.examined) / KEYS_PER_CHAIN);
      this.#bucket = store.scanDatabase(shard, this.#bucket, chains, this.#database, this.#visit);
      this.chains += chains;
      if (this.#bucket !== 0) return;
      this.isOver = ++this.#shard === shards.length;
    } while (!this.isOver && this.examined < end);
  }

  readonly #visit = (shard: Shard, ref: number): void => {
    const { pattern, type, slots } = this.#filter;
    this.examined++;
    if (record.databaseOf(shard, ref) !== this.#database) return;
    if (record.isExpired(shard, ref, this.#nowMs)) return;
    if (type !== 0 && record.typeOf(shard, ref) !== type) return;
    const start = record.keyStartOf(shard, ref), keyBytes = record.keyBytesOf(shard, ref);
    if (pattern !== null && !globMatches(pattern, shard.u8, false, start, start + keyBytes)) return;
    if (isInSlots(shard, ref, slots)) this.found.push(shard, start, keyBytes);
  };
}
