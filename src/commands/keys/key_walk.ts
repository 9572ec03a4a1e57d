// The walk of KEYS and SCAN over the keys of a database, in steps of which each locks one shard for a moment.
//
// A cursor is a shard's number and the index's own cursor within it: any worker can go on with it, and a key that is
// there from start to end is met at least once, whatever grows or shrinks meanwhile.
import { record, type Shard, type Store } from "../../store/store.ts";
import { globMatches } from "../../bytes/glob.ts";
import { NameList } from "../../keyspace/name_list.ts";

/** Chains of the index under one hold of a lock: about a thousand entries. */
const CHAINS_PER_STEP = 256;
/** Entries that a chain holds at least while the index neither grows nor shrinks; to stop soon after a count. */
const ENTRIES_PER_CHAIN = 4;

export interface KeyFilter {
  /** Null for all keys. */
  readonly pattern: Uint8Array | null;
  /** A type of records; 0 for all. */
  readonly type: number;
}

export class KeyWalk {
  readonly found: NameList;
  /** Entries that were looked at, those of other databases too. */
  looked = 0;
  /** Chains that were looked at: they may be empty. */
  chains = 0;
  isOver = false;

  readonly #store: Store;
  readonly #database: number;
  readonly #nowMs: number;
  readonly #filter: KeyFilter;
  #shard: number;
  #bucket: number;

  /** `cursor`: 0, or what a walk before gave. */
  constructor(store: Store, database: number, nowMs: number, filter: KeyFilter, cursor: number) {
    this.found = new NameList(store);
    this.#store = store;
    this.#database = database;
    this.#nowMs = nowMs;
    this.#filter = filter;
    this.#shard = cursor % store.shards.length;
    this.#bucket = Math.floor(cursor / store.shards.length) | 0;
  }

  /** Where another walk goes on; 0 at the end. Below 2^53. */
  get cursor(): number {
    if (this.isOver) return 0;
    return (this.#bucket >>> 0) * this.#store.shards.length + this.#shard;
  }

  /** Looks at about `entriesMax` entries, or fewer. */
  step(entriesMax: number): void {
    const { shards } = this.#store, shard = shards[this.#shard], database = this.#database;
    const chains = Math.min(CHAINS_PER_STEP, Math.ceil(entriesMax / ENTRIES_PER_CHAIN));
    this.#bucket = this.#store.walkDatabase(shard, this.#bucket, chains, database, this.#visit);
    this.chains += chains;
    if (this.#bucket !== 0) return;
    this.found.forget();
    this.isOver = ++this.#shard === shards.length;
  }

  readonly #visit = (shard: Shard, ref: number): void => {
    const { pattern, type } = this.#filter;
    this.looked++;
    if (record.databaseOf(shard, ref) !== this.#database) return;
    if (record.isExpired(shard, ref, this.#nowMs)) return;
    if (type !== 0 && record.typeOf(shard, ref) !== type) return;
    const start = record.keyStartOf(shard, ref), keyBytes = record.keyBytesOf(shard, ref);
    if (pattern !== null && !globMatches(pattern, shard.u8, false, start, start + keyBytes)) return;
    this.found.add(shard, start, keyBytes);
  };
}
