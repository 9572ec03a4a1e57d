// Compression of stored values. A value is compressed after its batch has released its locks, and
// decompressed again before it is modified.
//
// A value is stored and logged uncompressed. It is then compressed with no lock held, and replaces
// the original if that is unchanged. Only the representation changes, so nothing is logged and no
// event is raised.
import { COMPRESS_BYTES_MAX, COMPRESS_BYTES_MIN, WORD_PADDING_BYTES } from "../limits.ts";
import { joinPieces, startsWith } from "../bytes/piecewise_bytes.ts";
import type { Settings } from "../config/settings.ts";
import { isTableKey } from "../config/table_prefix.ts";
import {
  compressed,
  entries,
  INLINE_VALUE_BYTES_MAX,
  type KeyRange,
  record,
  type Shard,
  slotValue,
  type Store,
} from "../store/store.ts";
import { compressValue, decompressValue } from "../bytes/value_codec.ts";
import type { Staging } from "./staging.ts";

/** Values queued for compression after a batch. Further values stay uncompressed. */
const COMPRESS_QUEUE_MAX = 16_384;
/** The total key bytes of the values queued for compression. */
const COMPRESS_QUEUE_BYTES_MAX = 4_194_304;

/**
 * The most attempts to store a decompressed value. Several are needed, because other threads may
 * take the memory freed for a retry.
 */
const DECOMPRESS_TRIES_MAX = 8;

export class Compressor {
  readonly #store: Store;
  readonly #settings: Settings;
  readonly #keys: KeyRange[] = [];
  #keyBytes = 0;
  /** Set by `decompress()` if the stored value is corrupt. */
  isCorrupt = false;

  constructor(store: Store, settings: Settings) {
    this.#store = store;
    this.#settings = settings;
  }

  /** The number of keys queued for `run()`. */
  get count(): number {
    return this.#keys.length;
  }

  /** Queues a newly stored value for compression if it is long enough. */
  enqueue(key: KeyRange, valueBytes: number): void {
    const bytesMin = this.#settings.compressMinBytes;
    if (bytesMin === 0 || valueBytes < bytesMin || valueBytes > COMPRESS_BYTES_MAX) return;
    const keyBytes = key.end - key.start;
    if (this.#keys.length === COMPRESS_QUEUE_MAX) return;
    if (this.#keyBytes + keyBytes > COMPRESS_QUEUE_BYTES_MAX) return;
    const name = new Uint8Array(key.view.buffer, key.view.byteOffset + key.start, keyBytes);
    if (isTableKey(name, 0, keyBytes)) return;
    this.#keyBytes += keyBytes;
    const bytes = new Uint8Array(keyBytes + WORD_PADDING_BYTES);
    bytes.set(name);
    const view = new DataView(bytes.buffer);
    this.#keys.push({ hash: key.hash, database: key.database, view, start: 0, end: keyBytes });
  }

  /** Compresses the queued values. A lock is held only to read a value and to replace it. */
  run(): void {
    for (const key of this.#keys) this.#compress(key);
    this.#keys.length = 0;
    this.#keyBytes = 0;
  }

  #compress(key: KeyRange): void {
    const store = this.#store, shard = store.shardOf(key.hash);
    store.lockRead(shard);
    const ref = findPlain(shard, key), changes = store.changeCountOf(shard);
    const plain = ref === 0
      ? null
      : joinPieces(slotValue(shard, ref), 0, record.valueBytesOf(shard, ref));
    store.unlockRead(shard);
    if (plain === null) return;
    const stored = compressValue(plain, INLINE_VALUE_BYTES_MAX);
    if (stored === null) return;
    store.lockWrite(shard);
    const current = findPlain(shard, key);
    const isSame = store.changeCountOf(shard) === changes ||
      current !== 0 && record.valueBytesOf(shard, current) === plain.length &&
        startsWith(slotValue(shard, current), plain);
    if (isSame) entries.reencodeString(shard, current, stored, true);
    store.unlockWrite(shard);
  }

  /**
   * Decompresses the key's value in the store. No lock may be held except a transaction's. Returns
   * false if out of memory.
   */
  decompress(key: KeyRange, staging: Staging, nowMs: number): boolean {
    const isPlain = this.#decompress(key, staging, nowMs);
    this.#store.account.endReserve();
    return isPlain;
  }

  #decompress(key: KeyRange, staging: Staging, nowMs: number): boolean {
    for (let tries = 0; tries < DECOMPRESS_TRIES_MAX; tries++) {
      const store = this.#store, shard = store.shardOf(key.hash);
      store.lockRead(shard);
      const ref = entries.findKey(shard, key);
      const stored = ref !== 0 && record.isCompressed(shard, ref)
        ? compressed.storedCopy(shard, ref)
        : null;
      store.unlockRead(shard);
      if (stored === null) return true;
      const plain = decompressValue(stored);
      this.isCorrupt = plain === null;
      if (plain === null) return true;
      if (this.#putPlain(shard, key, stored, plain)) return true;
      // The freed memory is reserved for this thread, so that the next attempt can use it.
      if (!staging.reclaim(nowMs, plain.length, true)) return false;
    }
    return false;
  }

  #putPlain(shard: Shard, key: KeyRange, stored: Uint8Array, plain: Uint8Array): boolean {
    const store = this.#store;
    store.enterWrite(shard);
    const ref = entries.findKey(shard, key);
    // If the value has changed meanwhile, report success. The command checks the value again when
    // it is retried.
    const isSame = ref !== 0 && record.isCompressed(shard, ref) &&
      compressed.storedEquals(shard, ref, stored);
    const isPut = !isSame || entries.reencodeString(shard, ref, plain, false);
    store.leaveWrite(shard);
    return isPut;
  }
}

/**
 * Returns the key's record if it holds an uncompressed string or JSON value of a compressible
 * length, otherwise 0. The shard must be locked.
 */
function findPlain(shard: Shard, key: KeyRange): number {
  const ref = entries.findKey(shard, key);
  if (ref === 0 || !record.isText(shard, ref)) return 0;
  if (record.isEncoded(shard, ref) || record.isBacked(shard, ref)) return 0;
  const valueBytes = record.valueBytesOf(shard, ref);
  return valueBytes < COMPRESS_BYTES_MIN || valueBytes > COMPRESS_BYTES_MAX ? 0 : ref;
}
