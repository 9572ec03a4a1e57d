// A shared table of channel or pattern names, with a subscriber count per worker.
//
// It is a small store of its own, with one database per kind of name. Lookups are lock-free, and a
// name needs no JavaScript object.
import { paddedView } from "./padded_view.ts";
import { createWordMemory, type WordMemory } from "../bytes/word_memory.ts";
import {
  entries,
  type KeyRange,
  record,
  type Shard,
  Store,
  type StoreMemory,
} from "../store/store.ts";

/** The number of lock-free attempts before a lookup takes the lock. */
const READ_TRIES_MAX = 100;
/** The index chains scanned per lock hold: about 100 names. */
const CHAINS_PER_STEP = 25;
const NO_STAMP = -1;
const EMPTY = new ArrayBuffer(0);

/** A name, with its subscriber count per worker. */
export interface ListedName {
  readonly name: Uint8Array<ArrayBuffer>;
  readonly counts: Int32Array;
}

/** Receives a name in place, while its shard is locked. `start` is a multiple of 4. */
export type NameVisitor = (memory: WordMemory, start: number, nameBytes: number) => void;

/** One thread's view of a table. */
export class NameTable {
  /** The subscriber count per worker, as of the last `lookUp()`. */
  readonly counts: Int32Array;
  readonly #newCounts: WordMemory;
  readonly #store: Store;
  readonly #key: KeyRange = { hash: 0, database: 0, view: new DataView(EMPTY), start: 0, end: 0 };

  constructor(memory: StoreMemory, workerCount: number) {
    this.#store = new Store(memory);
    this.#newCounts = createWordMemory(workerCount + 1);
    this.counts = new Int32Array(workerCount);
  }

  /**
   * Returns the name's total subscriber count, and fills `counts`. `view` must be readable up to 3
   * bytes past `end`.
   */
  lookUp(kind: number, view: DataView, start: number, end: number): number {
    const store = this.#store, shard = this.#find(kind, view, start, end);
    for (let tries = 0; tries < READ_TRIES_MAX; tries++) {
      const begun = store.beginRead(shard), sum = this.#read(shard);
      if (store.validateRead(shard, begun)) return sum;
    }
    store.lockRead(shard);
    const sum = this.#read(shard);
    store.unlockRead(shard);
    return sum;
  }

  /**
   * Adds or removes one subscriber for a worker. Returns false, and changes nothing, if out of
   * memory.
   */
  change(kind: number, name: Uint8Array, workerIndex: number, by: 1 | -1): boolean {
    const store = this.#store, shard = this.#find(kind, paddedView(name), 0, name.length);
    store.lockWrite(shard);
    const isDone = this.#change(shard, workerIndex, by);
    store.unlockWrite(shard);
    return isDone;
  }

  /** Returns the number of names of this kind. */
  size(kind: number): number {
    return this.#store.entryCounts(kind).entries;
  }

  /** Visits the names of this kind. A name that exists throughout is visited exactly once. */
  forEach(kind: number, visit: NameVisitor): void {
    const visitRecord = (shard: Shard, ref: number) => {
      if (record.databaseOf(shard, ref) !== kind) return;
      visit(shard, record.keyStartOf(shard, ref), record.keyBytesOf(shard, ref));
    };
    for (const shard of this.#store.shards) {
      let cursor = 0;
      do {
        cursor = this.#store.scanDatabase(shard, cursor, CHAINS_PER_STEP, kind, visitRecord);
      } while (cursor !== 0);
    }
  }

  /** Returns copies of the names of this kind, with their subscriber counts. */
  list(kind: number): ListedName[] {
    const names: Uint8Array<ArrayBuffer>[] = [];
    this.forEach(kind, ({ u8 }, start, bytes) => names.push(u8.slice(start, start + bytes)));
    return names.flatMap((name) =>
      this.lookUp(kind, paddedView(name), 0, name.length) === 0
        ? []
        : { name, counts: this.counts.slice() }
    );
  }

  #find(kind: number, view: DataView, start: number, end: number): Shard {
    const key = this.#key, hash = this.#store.hash(view, start, end, kind);
    key.hash = hash;
    key.database = kind;
    key.view = view;
    key.start = start;
    key.end = end;
    return this.#store.shardOf(hash);
  }

  /**
   * Fills `counts` for the current key, and returns their sum. The data may be torn, so the caller
   * must validate the read.
   */
  #read(shard: Shard): number {
    const { counts } = this, ref = entries.findKey(shard, this.#key);
    if (ref === 0) {
      for (let i = 0; i < counts.length; i++) counts[i] = 0;
      return 0;
    }
    const first = record.valueStartOf(shard, ref) >>> 2, mask = shard.unitMask * 2 + 1;
    let sum = 0;
    for (let i = 0; i < counts.length; i++) sum += counts[i] = shard.i32[(first + i) & mask];
    return sum;
  }

  #change(shard: Shard, workerIndex: number, by: 1 | -1): boolean {
    const key = this.#key, ref = entries.findKey(shard, key), count = this.counts.length;
    if (ref === 0) {
      if (by < 0) throw new Error(`no client of worker ${workerIndex} wants the name`);
      const { i32, u8: bytes, view } = this.#newCounts;
      for (let i = 0; i < count; i++) i32[i] = i === workerIndex ? 1 : 0;
      return entries.putString(shard, key, { bytes, view, start: 0, end: count * 4 }, 0, NO_STAMP);
    }
    const first = record.valueStartOf(shard, ref) >>> 2;
    shard.i32[first + workerIndex] += by;
    for (let i = 0; i < count; i++) if (shard.i32[first + i] !== 0) return true;
    entries.removeFound(shard, ref);
    return true;
  }
}
