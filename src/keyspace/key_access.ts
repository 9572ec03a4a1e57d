// Write operations on keys of any type, and the steps that all collection types share. The shard
// must be locked.
//
// Throughout this folder, a method that cannot finish returns false (or −1, or null). It has then
// either written an error reply or requested a retry, and the handler must return without replying.
import type { Settings } from "../config/settings.ts";
import { collectionFull, OUT_OF_MEMORY, WRONG_TYPE } from "../protocol/error_replies.ts";
import type { EffectSink } from "../wal/effects.ts";
import {
  type ChangeEvent,
  entries,
  INLINE_VALUE_BYTES_MAX,
  LONG_VALUE_BYTES_MAX,
  record,
  type Shard,
  type Store,
} from "../store/store.ts";
import { Compressor } from "./compressor.ts";
import { KeyReader } from "./key_reader.ts";
import { Staging } from "./staging.ts";
import type { TtlPolicy } from "./ttl_policy.ts";

/** WAL space for the effects around a value, such as the deletion of a renamed key. */
const LOG_OVERHEAD_BYTES = 64;
/** The maximum number of elements iterated without a lock, where the element count may be torn. */
export const UNLOCKED_SCAN_MAX = 256;
/**
 * Extra memory to request for a large collection. A growing collection has parts of many sizes, and
 * each size class needs its own pages.
 */
const COLLECTION_MARGIN_BYTES = 1_048_576;

export class KeyAccess extends KeyReader {
  /** The access stamp that a write records for its key. */
  accessClock = 0;
  /**
   * Called for each event of the running write. This field and the next two are set only while a
   * cache rule applies to that write.
   */
  onChange: ((event: ChangeEvent, keyIndex: number) => void) | null = null;
  /** The expiry time of hash fields that are stored without one. */
  fieldExpiresAtMs = 0;
  /** WAL space for the effects that the cache rule adds. */
  extraLogBytes = 0;
  /** The command's large values, already copied into blocks. */
  readonly staging: Staging;
  /** Compresses the values that commands have stored, after the batch. */
  readonly compressor: Compressor;
  readonly #ttl: TtlPolicy;

  constructor(
    store: Store,
    /**
     * Receives the WAL effects. Null if persistence is off, and while a command writes only keys
     * with `persist=no`.
     */
    public effects: EffectSink | null,
    ttl: TtlPolicy,
    settings: Settings,
  ) {
    super(store);
    this.staging = new Staging(store);
    this.compressor = new Compressor(store, settings);
    this.#ttl = ttl;
  }

  // ---- changes; the shard is locked -------------------------------------------------------------

  /** Like `find()`, but deletes an expired key and counts no hit or miss. */
  findForWrite(index: number): number {
    if (index !== this.targetIndex) {
      const at = this.first + index, shard = this.store.shardOf(this.batch.argHash[at]);
      const ref = this.findHinted(shard, at);
      if (ref === 0 || !record.isExpired(shard, ref, this.nowMs)) {
        this.shard = shard;
        return this.ref = ref;
      }
    }
    const key = this.key(index);
    this.shard = this.store.shardOf(key.hash);
    this.ref = this.store.findForWrite(this.shard, key, this.nowMs);
    return this.ref;
  }

  /**
   * Returns the expiry time that `--default-ttl` and `--ttl-rule` assign to a key stored without a
   * TTL. 0 means never. Under CLIENT REPLAY, keys keep the expiry that they had on their source.
   */
  defaultExpiry(keyIndex: number): number {
    if (!this.#ttl.hasDefaults || this.session.replayAtMs) return 0;
    const at = this.first + keyIndex, { bytes, argStart, argEnd } = this.batch;
    return this.#ttl.expiresAtMs(bytes, argStart[at], argEnd[at], this.nowMs);
  }

  /** Applies `--ttl-jitter` to an expiry time that a command has specified. */
  jitteredExpiry(expiresAtMs: number): number {
    return this.#ttl.applyJitter(expiresAtMs, this.nowMs);
  }

  /**
   * Raises a keyspace event and invalidates watchers. Methods that change a key call this
   * themselves, unless their comment says that the handler raises the event.
   */
  notify(event: ChangeEvent, keyIndex: number): void {
    if (this.onChange !== null) this.onChange(event, keyIndex);
    const isTarget = this.targetIndex !== 0 && keyIndex === this.targetIndex;
    const hash = isTarget ? this.targetHash : this.batch.argHash[this.first + keyIndex];
    const shard = this.store.shardOf(hash);
    if (this.store.isObserved(shard)) this.store.notifyChange(shard, event, this.key(keyIndex));
  }

  /**
   * Checks that there is WAL space for a value that is not among the arguments. Call it before
   * changing anything.
   */
  hasLogSpace(bytes: number): boolean {
    if (this.fitsLog(bytes)) return true;
    // EXEC has reserved its space beforehand, and cannot wait for more.
    if (this.isInTransaction) this.reply.error(OUT_OF_MEMORY);
    else this.retry.forLogSpace(bytes + this.extraLogBytes);
    return false;
  }

  /** Like `hasLogSpace()`, but neither replies nor requests a retry. */
  fitsLog(bytes: number): boolean {
    if (this.effects === null) return true;
    bytes += this.extraLogBytes;
    // Add space for the keys. Argument 2 may be a second key, so it is counted too. If it is longer
    // than any key, it is a member, which `bytes` already includes.
    const secondBytes = this.argCount > 2 ? this.argLength(2) : 0;
    const second = secondBytes > LONG_VALUE_BYTES_MAX ? 0 : secondBytes;
    const keyBytes = this.argLength(1) + second + LOG_OVERHEAD_BYTES;
    return this.effects.hasSpaceFor(bytes + keyBytes);
  }

  /** Deletes the key that `findForWrite()` found. */
  remove(keyIndex: number, event: ChangeEvent = "del"): void {
    this.store.beginUnloggedChange();
    entries.removeFound(this.shard, this.ref);
    if (this.effects !== null) this.effects.remove(this.shard.number, this.key(keyIndex));
    this.notify(event, keyIndex);
    this.store.endUnloggedChange();
  }

  /** Sets the expiry time of the key that `findForWrite()` found. 0 means never. */
  setExpiry(keyIndex: number, expiresAtMs: number): boolean {
    this.store.beginUnloggedChange();
    const ref = entries.setExpiry(this.shard, this.ref, expiresAtMs);
    if (ref === 0) return this.retry.forMemory();
    this.ref = ref;
    if (this.effects !== null) {
      this.effects.expire(this.shard.number, this.key(keyIndex), expiresAtMs);
    }
    this.notify(expiresAtMs === 0 ? "persist" : "expire", keyIndex);
    this.store.endUnloggedChange();
    return true;
  }

  // ---- collections ------------------------------------------------------------------------------

  /** Like `find()`, but replies WRONGTYPE and returns −1 if the key has another type. */
  findOfType(index: number, type: number): number {
    const ref = this.find(index);
    return ref === 0 || this.type === type ? ref : this.fail(WRONG_TYPE, -1);
  }

  /** Like `findOfType()`, but based on `findForWrite()`. */
  findOfTypeForWrite(index: number, type: number): number {
    const ref = this.findForWrite(index);
    // Some changes raise no event, such as XACK and the removal of expired members.
    if (this.store.isObserved(this.shard)) this.store.changeMarks.mark(this.key(index).hash);
    return ref === 0 || this.type === type ? ref : this.fail(WRONG_TYPE, -1);
  }

  /** Returns whether the collection found last may grow. If not, it replies with an error. */
  mayGrow(): boolean {
    const { store, shard, ref } = this;
    return ref === 0 || !store.isCollectionFull(shard, ref) ||
      this.fail(collectionFull(`${store.collectionBytesMax} bytes`), false);
  }

  /**
   * Returns whether this many elements may be iterated now. If not, the handler is run again under
   * the lock.
   */
  mayIterate(elements: number): boolean {
    if (this.isLocked || elements <= UNLOCKED_SCAN_MAX) return true;
    this.needsLock = true;
    return false;
  }

  /** Requests a retry once about `bytes` of memory have been freed for a collection. */
  requestMemory(bytes: number): false {
    return this.retry.forMemory(
      bytes,
      bytes > INLINE_VALUE_BYTES_MAX ? COLLECTION_MARGIN_BYTES : 0,
    );
  }

  /** Records an access to a collection that has changed and still exists. */
  noteChanged(shard: Shard, slot: number, ref: number): void {
    this.ref = ref;
    shard.slot = slot;
    this.store.noteAccess(shard, slot, this.accessClock);
  }

  /** Logs a newly created collection in full. */
  logCreated(keyIndex: number, shard: Shard, slot: number, ref: number): void {
    this.shard = shard;
    this.ref = ref;
    shard.slot = slot;
    if (this.effects !== null) this.effects.put(shard.number, this.key(keyIndex));
    this.store.endUnloggedChange();
  }

  /**
   * Deletes a collection that has become empty, and raises `event` and "del". If `event` is null,
   * the handler raises the events.
   */
  removeEmpty(
    keyIndex: number,
    shard: Shard,
    slot: number,
    ref: number,
    event: ChangeEvent | null,
  ): void {
    this.store.beginUnloggedChange();
    entries.removeAt(shard, slot, ref);
    this.ref = 0;
    if (this.effects !== null) this.effects.remove(shard.number, this.key(keyIndex));
    this.store.endUnloggedChange();
    if (event === null) return;
    this.notify(event, keyIndex);
    this.notify("del", keyIndex);
  }
}
