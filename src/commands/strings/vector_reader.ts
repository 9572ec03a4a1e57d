// Incremental read of the vectors of many numbered keys into one buffer.
import { writeBigInteger } from "../../bytes/number_format.ts";
import type { ValueReader } from "../../disk_cache/value_reader.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import {
  copyString,
  type DiskReference,
  entries,
  type KeyPrefetcher,
  type KeyRange,
  record,
  type Store,
  stringLength,
  TYPE_STRING,
} from "../../store/store.ts";
import { FOUND, type MatrixReply, MISSING, UNREADABLE } from "../context/matrix_reply.ts";

export const ID_BYTES = 8;
/** Keys are looked up in groups of this size, so that their cache misses overlap. */
const GROUP_KEYS = 64;
const GROUP_INDEXES = Int32Array.from({ length: GROUP_KEYS }, (_, i) => i);
/** The maximum length of an int64 in decimal. */
const DIGITS_MAX = 20;
const READ_TRIES_MAX = 4;

export class VectorReader {
  /** A missing vector stays all zeros, and one of another length is UNREADABLE. */
  readonly matrix: MatrixReply;
  readonly prefix: Uint8Array;
  hits = 0;
  /** The vectors on disk that `step()` has found, and marked as missing for now. */
  readonly onDisk: { readonly index: number; readonly reference: DiskReference }[] = [];

  readonly #store: Store;
  readonly #prefetcher: KeyPrefetcher;
  readonly #ids: DataView;
  readonly #vectorBytes: number;
  readonly #nowMs: number;
  readonly #stamp: number;
  readonly #count: number;
  #next = 0;
  /** The keys of the current group, `#keyStride` bytes apart. The prefixes are written once. */
  readonly #keys: Uint8Array<ArrayBuffer>;
  readonly #keyStride: number;
  readonly #ends = new Int32Array(GROUP_KEYS);
  readonly #hashes = new Int32Array(GROUP_KEYS);
  readonly #slots = new Int32Array(GROUP_KEYS);
  readonly #key: KeyRange;

  /**
   * Each key is `prefix` followed by an ID in decimal. `ids` holds little-endian int64 values. Both
   * arrays are copied.
   */
  constructor(
    store: Store,
    prefix: Uint8Array,
    ids: Uint8Array,
    matrix: MatrixReply,
    nowMs: number,
    stamp: number,
  ) {
    this.#store = store;
    this.#prefetcher = store.createPrefetcher(GROUP_KEYS);
    this.#ids = new DataView(ids.slice().buffer);
    this.matrix = matrix;
    this.#vectorBytes = matrix.rowBytes;
    this.#nowMs = nowMs;
    this.#stamp = stamp;
    this.#count = ids.length / ID_BYTES;
    this.#keyStride = prefix.length + DIGITS_MAX + WORD_PADDING_BYTES;
    this.#keys = new Uint8Array(this.#keyStride * GROUP_KEYS);
    for (let i = 0; i < GROUP_KEYS; i++) this.#keys.set(prefix, i * this.#keyStride);
    this.prefix = this.#keys.subarray(0, prefix.length);
    const view = new DataView(this.#keys.buffer);
    this.#key = { hash: 0, database: 0, view, start: prefix.length, end: 0, slotHint: 0 };
  }

  /** Starts at the first key, and discards the vectors that have been read. */
  start(database: number): void {
    this.matrix.rows.fill(0, 0, this.#next * this.#vectorBytes);
    this.#next = 0;
    this.hits = 0;
    this.#key.database = database;
  }

  /** Reads the next group of keys. Returns true once all have been read. */
  step(): boolean {
    const count = Math.min(GROUP_KEYS, this.#count - this.#next),
      key = this.#key,
      keys = this.#keys;
    const step = this.#keyStride, prefixBytes = step - DIGITS_MAX - WORD_PADDING_BYTES;
    for (let i = 0; i < count; i++) {
      const id = this.#ids.getBigInt64((this.#next + i) * ID_BYTES, true), start = i * step;
      const end = this.#ends[i] = writeBigInteger(keys, start + prefixBytes, id);
      this.#hashes[i] = this.#store.hash(key.view, start, end, key.database);
    }
    this.#prefetcher.prefetchRecords(this.#hashes, this.#slots, GROUP_INDEXES, count);
    for (let i = 0; i < count; i++) {
      key.hash = this.#hashes[i];
      key.slotHint = this.#slots[i];
      key.start = i * step;
      key.end = this.#ends[i];
      const state = this.#read(this.#next + i);
      this.matrix.statuses[this.#next + i] = state;
      if (state !== MISSING) this.hits++;
    }
    this.#next += count;
    return this.#next === this.#count;
  }

  /**
   * Reads the vectors listed in `onDisk` from the disk cache, concurrently if `mayWait` is set.
   * Returns false if one is missing only because the disk has stalled.
   */
  *readFromDisk(diskReader: ValueReader, mayWait: boolean): WaitingWork<boolean> {
    const reads = this.onDisk.splice(0).map(({ index, reference }) => {
      const vector = this.matrix.rows.subarray(
        index * this.#vectorBytes,
        (index + 1) * this.#vectorBytes,
      );
      return { index, vector, reading: diskReader.readForWork(reference, vector, mayWait) };
    });
    let isComplete = true;
    for (const { index, vector, reading } of reads) {
      const failure = yield* reading;
      if (failure === null) {
        this.matrix.statuses[index] = FOUND;
        this.hits++;
      } else {
        vector.fill(0);
        isComplete &&= failure.isLost;
      }
    }
    return isComplete;
  }

  /**
   * Copies the current key's value to vector `index` and returns its state. The read is lock-free if
   * the value is inline, uncompressed and not being written.
   */
  #read(index: number): number {
    const to = index * this.#vectorBytes;
    const { version } = this.#store.placements;
    const store = this.#store,
      shard = store.shardOf(this.#key.hash),
      vectorBytes = this.#vectorBytes;
    for (let tries = 0; tries < READ_TRIES_MAX; tries++) {
      const begun = store.beginRead(shard);
      if ((begun & 1) !== 0) continue;
      const ref = store.find(shard, this.#key, this.#nowMs, this.#stamp);
      let state = MISSING;
      if (ref !== 0 && record.typeOf(shard, ref) === TYPE_STRING) {
        if (record.isIndirect(shard, ref)) break;
        const hasVectorLength = record.valueBytesOf(shard, ref) === vectorBytes;
        state = hasVectorLength ? FOUND : UNREADABLE;
        if (hasVectorLength) {
          const start = record.valueStartOf(shard, ref);
          this.matrix.rows.set(shard.u8.subarray(start, start + vectorBytes), to);
        }
      }
      if (store.validateKeyRead(shard, begun, version)) return state;
      this.matrix.rows.fill(0, to, to + vectorBytes);
    }
    return this.#readLocked(index);
  }

  /** Reads a vector in any storage form. One that is on disk is added to `onDisk`. */
  #readLocked(index: number): number {
    const store = this.#store, vectorBytes = this.#vectorBytes;
    const shard = store.lockKeyRead(this.#key.hash);
    const ref = entries.findKey(shard, this.#key);
    const isString = ref !== 0 && !record.isExpired(shard, ref, this.#nowMs) &&
      record.typeOf(shard, ref) === TYPE_STRING;
    const copy = isString && stringLength(shard, ref) === vectorBytes
      ? copyString(shard, ref)
      : null;
    store.unlockRead(shard);
    if (copy === null) return isString ? UNREADABLE : MISSING;
    if (copy.diskReference !== null) {
      this.onDisk.push({ index, reference: copy.diskReference });
      return MISSING;
    }
    const bytes = copy.decode();
    if (bytes === null) return UNREADABLE;
    this.matrix.rows.set(bytes, index * vectorBytes);
    return FOUND;
  }
}
