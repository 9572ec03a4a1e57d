// Key lookup, and read access to string values.
//
// A read without a lock may see torn data. The engine then discards the reply and runs the handler
// again.
import { copyShort, SHORT_COPY_BYTES_MAX } from "../bytes/short_copy.ts";
import {
  DISK_UNAVAILABLE,
  OUT_OF_MEMORY,
  VALUE_CORRUPT,
  WRONG_TYPE,
} from "../protocol/error_replies.ts";
import { INTEGER_BYTES_MAX, parseInteger } from "../bytes/number_format.ts";
import {
  FlatBytes,
  joinPieces,
  locatorOf,
  type PieceLocator,
  startsWith,
} from "../bytes/piecewise_bytes.ts";
import { pooledCopy } from "../bytes/pooled_arrays.ts";
import { COPIED_RANGE_BYTES_MAX } from "../limits.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { Session } from "../session.ts";
import {
  compressed,
  entries,
  INLINE_VALUE_BYTES_MAX,
  type KeyRange,
  NOT_NOTED,
  type PinnedBlock,
  record,
  type Shard,
  slotValue,
  type Store,
  type StringValue,
  stringValue,
  TYPE_STRING,
} from "../store/store.ts";
import { CommandArguments } from "./arguments.ts";
import { DecompressedValues } from "./decompressed_values.ts";
import type { DiskCopy } from "../disk_cache/disk_copy.ts";
import { DiskValues } from "./disk_values.ts";
import { Retry } from "./retry.ts";

const { hintedRecord, isExpired, valueBytesOf } = record;

/** Up to this length, a loop over a value is faster than creating a view of it. */
const LOOP_BYTES_MAX = 64;

const EMPTY = new FlatBytes(new Uint8Array(0));
export const EMPTY_VIEW = new DataView(new ArrayBuffer(8));

export class KeyReader extends CommandArguments {
  session!: Session;
  reply!: ReplyWriter;
  /** The time at which the command runs. */
  nowMs = 0;
  /** The access stamp that a read records for its key, or −1 to record nothing. */
  readClock = 0;

  /** The record that the last lookup found, and its shard. */
  ref = 0;
  shard!: Shard;
  hits = 0;
  misses = 0;

  /** True while the shards of the command's keys are locked. */
  isLocked = false;
  /** Set by a read that needs the lock. The engine then runs it again under the lock. */
  needsLock = false;
  readonly retry = new Retry();
  /** The decompressed values that the command reads. */
  readonly decompressedValues = new DecompressedValues();
  readonly diskValues: DiskValues;
  /**
   * Redirects one key argument to another database, as MOVE and COPY need. While `targetIndex` is
   * not 0, that argument index refers to the key named by argument `targetFrom`, in
   * `targetDatabase`. A command's `prepare()` sets it with `setTarget()`.
   */
  targetIndex = 0;
  targetFrom = 0;
  targetDatabase = 0;
  targetHash = 0;
  /** True in EXEC and scripts, which hold all their shard locks and write one WAL record. */
  isInTransaction = false;

  /** Pins held by handlers, each with the index of its command's first argument in the batch. */
  readonly #pins: { readonly block: PinnedBlock; readonly first: number }[] = [];
  readonly #key: KeyRange = {
    hash: 0,
    database: 0,
    view: EMPTY_VIEW,
    start: 0,
    end: 0,
    slotHint: 0,
  };

  constructor(readonly store: Store) {
    super();
    this.diskValues = new DiskValues(store);
  }

  /** Replies with an error and returns `result`, by which the caller reports that it has failed. */
  fail<Result>(error: string, result: Result): Result {
    this.reply.error(error);
    return result;
  }

  /**
   * Looks up the key at argument `index` and counts a hit or a miss. Returns 0 if it is missing or
   * expired.
   */
  find(index: number): number {
    // Pass the key's fields directly. This is the hottest path, and filling a KeyRange would cost
    // as much as the lookup.
    const batch = this.batch, at = this.first + index, hash = batch.argHash[at];
    const shard = this.store.shardOf(hash);
    const found = this.findHinted(shard, at);
    const ref = this.store.touchFound(shard, found, this.nowMs, this.readClock);
    this.shard = shard;
    this.ref = ref;
    if (ref === 0) this.misses++;
    else this.hits++;
    return ref;
  }

  /**
   * Returns the record of the key at batch index `at`, even if it has expired, or 0. Tries the
   * prefetched slot first, and sets `shard.slot`.
   */
  protected findHinted(shard: Shard, at: number): number {
    const { argHash, argStart, argEnd, argSlot, view } = this.batch;
    const hash = argHash[at], start = argStart[at], end = argEnd[at], slot = argSlot[at];
    return record.findHinted(shard, hash, this.session.database, view, start, end, slot);
  }

  /** Like `find()`, but records neither an access nor a hit. */
  peek(index: number): number {
    const key = this.key(index);
    this.shard = this.store.shardOf(key.hash);
    const ref = entries.findKey(this.shard, key);
    this.ref = ref !== 0 && record.isExpired(this.shard, ref, this.nowMs) ? 0 : ref;
    return this.ref;
  }

  /**
   * Calls `peek()` and then `whileLocked()` under a read lock. For commands that the engine does
   * not lock.
   */
  peekLocked(index: number, whileLocked: () => void): void {
    this.setTarget(index, index, this.session.database);
    const shard = this.store.lockKeyRead(this.targetHash);
    this.peek(index);
    whileLocked();
    this.store.unlockRead(shard);
    this.targetIndex = 0;
  }

  /**
   * Makes argument `index` refer to the key named by argument `from` in `database`, for the rest of
   * the command.
   */
  setTarget(index: number, from: number, database: number): void {
    const batch = this.batch, at = this.first + from;
    this.targetIndex = index;
    this.targetFrom = from;
    this.targetDatabase = database;
    this.targetHash = this.store.hash(batch.view, batch.argStart[at], batch.argEnd[at], database);
  }

  /** Replies WRONGTYPE and returns false unless the key found is a string. */
  requireString(): boolean {
    if (record.typeOf(this.shard, this.ref) === TYPE_STRING) return true;
    return this.fail(WRONG_TYPE, false);
  }

  get type(): number {
    return record.typeOf(this.shard, this.ref);
  }

  /** The length of the value found. */
  get valueBytes(): number {
    if (record.isEncoded(this.shard, this.ref)) {
      return compressed.plainBytesOf(this.shard, this.ref);
    }
    return record.valueBytesOf(this.shard, this.ref);
  }

  /** Whether a long reply sends the value found from the store, without copying it. */
  get isSentInPlace(): boolean {
    return !record.isEncoded(this.shard, this.ref) && record.isBlock(this.shard, this.ref);
  }

  get isOnDisk(): boolean {
    return record.isOnDisk(this.shard, this.ref);
  }

  /**
   * Returns the command's copy of the value on disk. On null the handler must return, because a retry
   * was requested or an error was sent.
   */
  diskCopy(): DiskCopy | null {
    const { diskValues, shard, ref } = this, copy = diskValues.copyOf(this.session, shard, ref);
    if (copy?.value != null) return copy;
    if (copy?.refusal != null) return this.fail(copy.refusal, null);
    diskValues.request(shard, ref);
    if (!this.isLocked) this.needsLock = true;
    if (this.isInTransaction) this.retry.after(() => diskValues.actions!.loadRequested());
    else this.retry.forDisk();
    return null;
  }

  /**
   * Whether a plain read should report the value found as a miss, because the disk has stalled. A
   * transaction, a script or the proxy gets an error instead, since it could act on the miss.
   */
  get isValueLate(): boolean {
    return this.isOnDisk && !this.isInTransaction && this.session.proxyVerb === undefined &&
      this.diskValues.copyOf(this.session, this.shard, this.ref)?.refusal === DISK_UNAVAILABLE;
  }

  /** Like `diskCopy()`, and counts the read. */
  #readCopy(): DiskCopy | null {
    const copy = this.diskCopy();
    if (copy === null) return null;
    copy.isUsed = true;
    copy.mayPromote = this.readClock !== NOT_NOTED;
    return copy;
  }

  /**
   * Returns the plain bytes of a value that is compressed or on disk. On null the handler must
   * return, because a retry was requested or an error was sent.
   */
  #decoded(): StringValue | null {
    if (this.isOnDisk) return this.#readCopy()?.value ?? null;
    const plain = this.#decompressed();
    return plain === null ? null : new FlatBytes(plain);
  }

  /** Replies with bytes `[from, to)` of a value that is compressed or on disk. */
  #replyDecoded(from: number, to: number): void {
    const copy = this.isOnDisk ? this.#readCopy() : undefined;
    const value = copy === undefined ? this.#decoded() : copy?.value;
    if (value == null) return;
    // A value that is shorter than expected indicates a torn read.
    if (to > value.lengthBytes) this.needsLock = true;
    else if (copy?.isLong) this.reply.bulkSource(copy.source(from, to));
    else this.reply.bulk((value as FlatBytes).bytes, from, to);
  }

  #decompressed(): Uint8Array | null {
    const values = this.decompressedValues;
    if (this.isInTransaction) values.isImmediate = true;
    else if (values.isImmediate && !this.isLocked) {
      // Retry under the lock, because bytes read without it may be torn, and would not decompress.
      this.needsLock = true;
      return null;
    }
    const found = values.of(this.shard, this.ref);
    if (typeof found === "string") {
      return this.fail(found === "damaged" ? VALUE_CORRUPT : OUT_OF_MEMORY, null);
    }
    if (found !== null) return found;
    if (!this.isLocked) this.needsLock = true;
    this.retry.after(() => {
      values.decompress();
      return true;
    });
    return null;
  }

  /** The expiry time of the key found. 0 means never. */
  get expiresAtMs(): number {
    return record.expiresAtMsOf(this.shard, this.ref);
  }

  /**
   * Fast path: replies with the string if it is still in the slot where the prefetch found it.
   * Otherwise returns false, and the key must be looked up.
   */
  replyHinted(index: number): boolean {
    const batch = this.batch, at = this.first + index, hash = batch.argHash[at];
    const shard = this.store.shardOf(hash);
    const start = batch.argStart[at], end = batch.argEnd[at], slot = batch.argSlot[at];
    const ref = hintedRecord(
      shard,
      hash,
      this.session.database,
      batch.view,
      start,
      end,
      slot,
      TYPE_STRING,
    );
    if (ref === 0 || isExpired(shard, ref, this.nowMs)) return false;
    this.store.noteAccess(shard, slot, this.readClock);
    this.hits++;
    const bytes = Math.min(valueBytesOf(shard, ref), INLINE_VALUE_BYTES_MAX);
    this.reply.bulkWords(shard.i32, shard.u8, shard.valueStart, bytes, shard.view);
    return true;
  }

  /**
   * Like `replyHinted()`, but only finds the string, so that the command can write something before
   * it calls `replyHintedString()`. Also returns false for a string with a soft TTL.
   */
  findHintedString(index: number): boolean {
    const { argHash, argStart, argEnd, argSlot, view } = this.batch, at = this.first + index;
    const hash = argHash[at], slot = argSlot[at], start = argStart[at], end = argEnd[at];
    const shard = this.shard = this.store.shardOf(hash), { database } = this.session;
    const ref = record.hintedRecord(shard, hash, database, view, start, end, slot, TYPE_STRING);
    if (ref === 0 || record.isExpired(shard, ref, this.nowMs)) return false;
    this.store.noteAccess(shard, slot, this.readClock);
    this.ref = ref;
    this.hits++;
    return true;
  }

  replyHintedString(): void {
    const { shard, ref } = this;
    const bytes = Math.min(record.valueBytesOf(shard, ref), INLINE_VALUE_BYTES_MAX);
    this.reply.bulkWords(shard.i32, shard.u8, shard.valueStart, bytes, shard.view);
  }

  /** Replies with the value found. */
  replyValue(): void {
    const { shard, ref } = this;
    if (record.isIndirect(shard, ref)) {
      if (record.isEncoded(shard, ref)) return this.#replyDecoded(0, this.valueBytes);
      if (record.isBlock(shard, ref)) {
        return this.#replyBlock(0, record.valueBytesOf(shard, ref));
      }
      if (record.isLong(shard, ref)) {
        const value = slotValue(shard, ref);
        return this.reply.bulkPieces(value, 0, value.lengthBytes);
      }
    }
    // A torn length is clamped to stay within the view. The engine then discards the reply.
    const bytes = Math.min(record.valueBytesOf(shard, ref), INLINE_VALUE_BYTES_MAX);
    this.reply.bulkWords(shard.i32, shard.u8, record.valueStartOf(shard, ref), bytes, shard.view);
  }

  /**
   * Replies with bytes `[from, to)` of a block. Short ranges are copied, because a separate write
   * costs more. Long ones are pinned and sent in place, which needs the lock.
   */
  #replyBlock(from: number, to: number): void {
    const { store, shard, ref, reply } = this, { out } = reply;
    if (to - from <= COPIED_RANGE_BYTES_MAX && out.segmentBytes < out.copiedBytesMax) {
      reply.bulkPieces(store.blockAt(shard, record.blockPageOf(shard, ref), to), from, to);
    } else if (this.isLocked) reply.bulkSource(store.pin(shard, ref, from, to));
    else this.needsLock = true;
  }

  /**
   * The value found, after `openRead()`. A lock-free read never follows a reference to a block,
   * because the reference may be torn.
   */
  get value(): StringValue {
    if (record.isEncoded(this.shard, this.ref)) return this.#decoded() ?? EMPTY;
    return this.isLocked ? stringValue(this.shard, this.ref) : slotValue(this.shard, this.ref);
  }

  /** Returns a short-lived copy of the value found. Needs the lock if it may be a block. */
  valueCopy(): Uint8Array<ArrayBuffer> {
    const { shard, ref } = this, lengthBytes = valueBytesOf(shard, ref);
    if (lengthBytes <= LOOP_BYTES_MAX && !record.isIndirect(shard, ref)) {
      const start = record.valueStartOf(shard, ref);
      return pooledCopy(shard.u8, start, start + lengthBytes);
    }
    const { value } = this;
    return joinPieces(value, 0, value.lengthBytes);
  }

  /**
   * Prepares the string found for `piece()`, and returns its length. Returns −1 if the value first
   * needs the lock, decompression or a read from disk. The handler must then return, and is run
   * again.
   */
  openRead(): number {
    const { shard, ref } = this;
    if (record.isEncoded(shard, ref)) return this.#decoded()?.lengthBytes ?? -1;
    if (!record.isIndirect(shard, ref)) {
      return Math.min(valueBytesOf(shard, ref), INLINE_VALUE_BYTES_MAX);
    }
    if (this.isLocked || !record.isBlock(shard, ref)) return this.value.lengthBytes;
    this.needsLock = true;
    return -1;
  }

  /**
   * Copies the string to the start of `to` if it is short and in its record, and returns whether it
   * did. `length` is the result of `openRead()`, and `to` needs 3 bytes of slack.
   */
  copyShortValue(length: number, to: DataView): boolean {
    const { shard, ref } = this;
    if (length > SHORT_COPY_BYTES_MAX) return false;
    if (record.isEncoded(shard, ref) || record.isIndirect(shard, ref)) return false;
    const start = record.valueStartOf(shard, ref);
    copyShort(shard.view, start, start + length, to, 0);
    return true;
  }

  /**
   * Like `openRead()`, but only for `cursor()` and `replyRange()`, which can read a block without
   * the lock.
   */
  openPart(): number {
    const { shard, ref } = this;
    return record.isBlock(shard, ref) ? record.valueBytesOf(shard, ref) : this.openRead();
  }

  /** Returns the longest contiguous piece of the value at `offset`, up to `bytesMax`. */
  piece(offset: number, bytesMax: number): Uint8Array {
    return this.value.piece(offset, bytesMax);
  }

  /**
   * Returns a cursor over the value found, after `openPart()`. After `openString()`, the bytes that
   * it locates may be changed.
   */
  cursor(): PieceLocator {
    const { shard, ref } = this;
    return locatorOf(record.isEncoded(shard, ref) ? this.value : stringValue(shard, ref));
  }

  /** Whether the value found equals argument `index`. Needs the lock. */
  valueEquals(index: number): boolean {
    return this.valueBytes === this.argLength(index) && startsWith(this, this.argBytes(index));
  }

  /** Pins the value found if it is a block and the lock is held. Otherwise returns null. */
  pinFound(): PinnedBlock | null {
    const isInBlock = this.isLocked && record.isBlock(this.shard, this.ref);
    if (!isInBlock) return null;
    const block = this.store.pin(this.shard, this.ref);
    this.#pins.push({ block, first: this.first });
    return block;
  }

  /**
   * Releases the pins that the running command took with `pinFound()`. Called after an exception.
   */
  releasePins(): void {
    for (const { block, first } of this.#pins.splice(0)) if (first === this.first) block.release();
  }

  /** Clears the list of pins, once the commands have released them or passed them on. */
  forgetPins(): void {
    if (this.#pins.length > 0) this.#pins.length = 0;
  }

  /**
   * Locks the key's shard for reading, looks the key up, and returns the shard. For use in a
   * command's `prepare()`.
   */
  lockRead(index: number): Shard {
    const shard = this.store.lockKeyRead(this.key(index).hash);
    this.isLocked = true;
    this.peek(index);
    return shard;
  }

  unlockRead(shard: Shard): void {
    this.isLocked = this.isInTransaction;
    this.store.unlockRead(shard);
  }

  /** Replies with bytes `[from, to)` of the value, after `openPart()`. */
  replyRange(from: number, to: number): void {
    const shard = this.shard;
    if (record.isBlock(shard, this.ref)) return this.#replyBlock(from, to);
    if (record.isEncoded(shard, this.ref)) return this.#replyDecoded(from, to);
    // A value that is shorter than expected indicates a torn read.
    if (record.isLong(shard, this.ref)) {
      const { value } = this;
      if (to <= value.lengthBytes) this.reply.bulkPieces(value, from, to);
      else this.needsLock = true;
    } else if (to <= INLINE_VALUE_BYTES_MAX) {
      const start = record.valueStartOf(shard, this.ref);
      this.reply.bulk(shard.u8, start + from, start + to);
    } else this.needsLock = true;
  }

  /** Parses the value found as an integer. Returns NaN unless it is a safe integer. */
  valueInteger(): number {
    const count = this.valueBytes;
    if (count === 0 || count > INTEGER_BYTES_MAX) return NaN;
    const start = record.valueStartOf(this.shard, this.ref);
    return parseInteger(this.shard.u8, start, start + count);
  }

  /** Returns the key at argument `index`. The object is reused by the next call. */
  key(index: number): KeyRange {
    const key = this.#key, batch = this.batch;
    let at = this.first + index;
    if (this.targetIndex !== 0 && index === this.targetIndex) {
      at = this.first + this.targetFrom;
      key.hash = this.targetHash;
      key.database = this.targetDatabase;
      key.view = batch.view;
      key.start = batch.argStart[at];
      key.end = batch.argEnd[at];
      key.slotHint = 0;
      return key;
    }
    key.hash = batch.argHash[at];
    key.database = this.session.database;
    key.view = batch.view;
    key.start = batch.argStart[at];
    key.end = batch.argEnd[at];
    key.slotHint = batch.argSlot[at];
    return key;
  }
}
