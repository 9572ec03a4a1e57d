// The tracking table for client-side caching: the keys that clients have cached, each with the
// numbers of those clients.
//
// It is a small store of its own in shared memory. A key is listed from its first read until it
// changes. As in Redis, a key name has one entry for all databases.
import {
  entries,
  type KeyRange,
  PLAIN_VALUE_BYTES_MAX,
  record,
  type Shard,
  Store,
  type StoreMemory,
} from "../store/store.ts";

/** The most clients that track one key. Their list is read in place, so it must fit in a record. */
export const CLIENTS_MAX = PLAIN_VALUE_BYTES_MAX / 4;
const NO_STAMP = -1;
const EMPTY = new ArrayBuffer(0);

/** One thread's view of the table. */
export class TrackedKeys {
  readonly #store: Store;
  readonly #key: KeyRange = { hash: 0, database: 0, view: new DataView(EMPTY), start: 0, end: 0 };
  /** A scratch buffer for a key's client numbers. */
  readonly #numbers = new Int32Array(CLIENTS_MAX + 1);
  readonly #bytes = new Uint8Array(this.#numbers.buffer);
  readonly #view = new DataView(this.#numbers.buffer);
  #cursor = 0;

  constructor(memory: StoreMemory) {
    this.#store = new Store(memory);
  }

  get size(): number {
    return this.#store.entryCounts(0).entries;
  }

  /**
   * Records that a client is about to read the key. `view` must be readable up to 3 bytes past
   * `end`. Returns a client that must stop caching the key for lack of space, or 0.
   *
   * Clients stay listed after they disconnect, so a full list drops its oldest client.
   */
  add(view: DataView, start: number, end: number, client: number): number {
    const store = this.#store, shard = this.#find(view, start, end), key = this.#key;
    store.lockWrite(shard);
    const ref = entries.findKey(shard, key), { i32 } = shard;
    const count = ref === 0 ? 0 : record.valueBytesOf(shard, ref) >>> 2;
    const first = ref === 0 ? 0 : record.valueStartOf(shard, ref) >>> 2;
    let isListed = false, dropped = 0;
    for (let at = first; at < first + count && !isListed; at++) isListed = i32[at] === client;
    if (!isListed) {
      const isFull = this.#read(shard, ref) === CLIENTS_MAX;
      this.#numbers[count] = client;
      const value = {
        bytes: this.#bytes,
        view: this.#view,
        start: isFull ? 4 : 0,
        end: (count + 1) * 4,
      };
      if (!entries.putString(shard, key, value, 0, NO_STAMP)) dropped = client;
      else if (isFull) dropped = this.#numbers[0];
    }
    store.unlockWrite(shard);
    return dropped;
  }

  /** Returns whether the key's next change will be reported to the client. */
  has(view: DataView, start: number, end: number, client: number): boolean {
    const shard = this.#find(view, start, end);
    this.#store.lockRead(shard);
    const count = this.#read(shard, entries.findKey(shard, this.#key));
    this.#store.unlockRead(shard);
    return this.#numbers.subarray(0, count).includes(client);
  }

  /**
   * Removes the key and returns its clients. Returns null if there are none, which is the common
   * case and takes no lock.
   */
  take(view: DataView, start: number, end: number): Int32Array | null {
    const store = this.#store, shard = this.#find(view, start, end);
    const begun = store.beginRead(shard), exists = entries.findKey(shard, this.#key) !== 0;
    if (!exists && store.validateRead(shard, begun)) return null;
    store.lockWrite(shard);
    const ref = entries.findKey(shard, this.#key), count = this.#read(shard, ref);
    if (ref !== 0) entries.removeFound(shard, ref);
    store.unlockWrite(shard);
    return count === 0 ? null : this.#numbers.slice(0, count);
  }

  /**
   * Returns some keys to evict from an overfull table. Each call continues where the last one
   * stopped.
   */
  sample(countMin: number): Uint8Array<ArrayBuffer>[] {
    const found: Uint8Array<ArrayBuffer>[] = [];
    this.#cursor = this.#store.scan(this.#cursor, countMin, 0, 0, (key) => found.push(key));
    return found;
  }

  clear(): void {
    this.#store.flush(-1);
  }

  #find(view: DataView, start: number, end: number): Shard {
    const key = this.#key;
    key.hash = this.#store.hash(view, start, end, 0);
    key.view = view;
    key.start = start;
    key.end = end;
    return this.#store.shardOf(key.hash);
  }

  /**
   * Copies a record's client numbers into `#numbers`, and returns their count. The lock must be
   * held.
   */
  #read(shard: Shard, ref: number): number {
    if (ref === 0) return 0;
    const first = record.valueStartOf(shard, ref) >>> 2;
    const count = record.valueBytesOf(shard, ref) >>> 2;
    this.#numbers.set(shard.i32.subarray(first, first + count));
    return count;
  }
}
