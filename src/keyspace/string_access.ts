// Write access to strings (`c.string`).
import { INTEGER_BYTES_MAX, writeInteger } from "../bytes/number_format.ts";
import { createFastCopyBytes } from "../bytes/shared_copy.ts";
import { COMPRESS_BYTES_MIN, WORD_PADDING_BYTES } from "../limits.ts";
import {
  type Block,
  type ChangeEvent,
  copyPinnedPages,
  diskReferences,
  entries,
  INLINE_VALUE_BYTES_MAX,
  type KeyRange,
  LONG_VALUE_BYTES_MAX,
  type PinnedBlock,
  PLAIN_VALUE_BYTES_MAX,
  record,
  type Shard,
  TYPE_STRING,
  type ValueRange,
} from "../store/store.ts";
import { VALUE_CORRUPT } from "../protocol/error_replies.ts";
import type { KeyAccess } from "./key_access.ts";
import { EMPTY_VIEW } from "./key_reader.ts";
import { keyOnDisk } from "../disk_cache/reference_eviction.ts";
import { clearPieces, copyPieces } from "../bytes/piecewise_bytes.ts";

const { overwriteString } = entries;

/** A partial change to a value below this size is logged as the whole value. */
const RANGE_VALUE_BYTES_MIN = 512;
/**
 * Extra memory to request for a value stored in parts. It may need a new page for its last part,
 * and another page for its record.
 */
const SIZE_CLASS_MARGIN_BYTES = 131_072;

/** The thread's buffer for computed values. Its pages are committed only when they are used. */
let scratch: { bytes: Uint8Array; view: DataView } | null = null;

function createScratch() {
  const bytes = createFastCopyBytes(LONG_VALUE_BYTES_MAX + WORD_PADDING_BYTES);
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
}

export class StringAccess {
  readonly #value: ValueRange = { bytes: new Uint8Array(0), view: EMPTY_VIEW, start: 0, end: 0 };
  /** Whether `openString()` found or created the key, until its first change is logged. */
  #opened: "old" | "new" | "logged" = "old";
  readonly #digits = new Uint8Array(INTEGER_BYTES_MAX + 12);
  readonly #digitsView = new DataView(this.#digits.buffer);

  constructor(readonly c: KeyAccess) {}

  /**
   * Stages a block for the key at argument `index`, from a command's `prepare()`. The pins are
   * released with the block.
   */
  stageBlock(index: number, lengthBytes: number, pins: readonly PinnedBlock[]): Block | null {
    const { c } = this;
    const shard = c.store.shardOf(c.key(index).hash);
    return c.staging.stageComputed(shard, index, lengthBytes, pins, c.nowMs);
  }

  /** Stores argument `valueIndex` as a string. */
  put(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    event: ChangeEvent = "set",
  ): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    const { argStart, argEnd, argHash, argSlot, view } = c.batch;
    const keyAt = c.first + keyIndex, valueAt = c.first + valueIndex;
    const shard = c.store.shardOf(argHash[keyAt]);
    const isOverwritten = c.batch.stagedArg !== valueAt && overwriteString(
      shard,
      argHash[keyAt],
      c.session.database,
      view,
      argStart[keyAt],
      argEnd[keyAt],
      argSlot[keyAt],
      view,
      argStart[valueAt],
      argEnd[valueAt],
      expiresAtMs,
      c.accessClock,
    );
    if (!isOverwritten) {
      if (!this.#putAllocated(keyIndex, valueIndex, expiresAtMs)) return false;
    } else if (c.effects !== null) {
      this.#logString(keyIndex, expiresAtMs, view, argStart[valueAt], argEnd[valueAt]);
    }
    c.store.endUnloggedChange();
    if (
      c.onChange !== null ||
      c.store.isObserved(shard) && c.store.hasInterestIn(shard, argHash[keyAt])
    ) {
      c.notify(event, keyIndex);
    }
    return true;
  }

  /** Like `put()`, with a soft TTL. */
  putSoft(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    softEndsAtMs: number,
  ): boolean {
    if (!this.#putAllocated(keyIndex, valueIndex, expiresAtMs, softEndsAtMs)) return false;
    this.c.notify("set", keyIndex);
    return true;
  }

  #logString(
    keyIndex: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    const { c } = this;
    const { argStart, argEnd, argHash, view } = c.batch, keyAt = c.first + keyIndex;
    // Avoid `putString()` in a transaction or under a cache rule. It may publish the WAL record
    // immediately, but the transaction or rule still has effects to add to that record.
    if (c.isInTransaction || c.onChange !== null) {
      const { number } = c.store.shardOf(argHash[keyAt]);
      c.effects!.put(number, c.key(keyIndex));
      return;
    }
    c.effects!.putString(
      c.session.database,
      view,
      argStart[keyAt],
      argEnd[keyAt],
      expiresAtMs,
      valueView,
      valueStart,
      valueEnd,
    );
  }

  #putAllocated(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    softEndsAtMs = 0,
  ): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    const key = c.key(keyIndex);
    const shard = c.store.shardOf(key.hash);
    if (c.staging.isStaged(c.batch, c.first + valueIndex)) {
      return this.#putStaged(keyIndex, valueIndex, expiresAtMs, softEndsAtMs);
    }
    const value = this.#value, batch = c.batch, at = c.first + valueIndex;
    value.bytes = batch.bytes;
    value.view = batch.view;
    value.start = batch.argStart[at];
    value.end = batch.argEnd[at];
    if (!entries.putString(shard, key, value, expiresAtMs, c.accessClock, softEndsAtMs)) {
      return this.#requestMemory(value.end - value.start);
    }
    if (softEndsAtMs !== 0) this.#logText(shard, key, TYPE_STRING);
    else if (c.effects !== null) {
      this.#logString(keyIndex, expiresAtMs, value.view, value.start, value.end);
    }
    c.store.endUnloggedChange();
    if (value.end - value.start >= COMPRESS_BYTES_MIN) this.#queueCompression(keyIndex, valueIndex);
    return true;
  }

  /** Sets the type of a value that was stored as a string, and logs it. */
  #logText(shard: Shard, key: KeyRange, type: number): void {
    const { c } = this;
    if (type !== TYPE_STRING) entries.setTextType(shard, key, type);
    if (c.effects !== null) c.effects.put(shard.number, key);
    c.store.endUnloggedChange();
  }

  /** Queues the stored argument for compression. */
  #queueCompression(keyIndex: number, valueIndex: number): void {
    const { c } = this;
    c.compressor.enqueue(c.key(keyIndex), c.argLength(valueIndex));
  }

  /**
   * Returns whether the value that `findForWrite()` found can be modified directly. If it is
   * compressed or has a disk reference, this requests a retry with a plain value, and returns false.
   */
  isPlain(keyIndex: number): boolean {
    const { c } = this;
    const isCorrupt = c.compressor.isCorrupt;
    c.compressor.isCorrupt = false;
    if (c.ref === 0) return true;
    if (record.isBacked(c.shard, c.ref)) {
      const found = keyOnDisk(c.store, c.shard, c.ref);
      return c.retry.after(() => c.diskValues.actions!.detach(found));
    }
    if (!record.isEncoded(c.shard, c.ref)) return true;
    if (c.isOnDisk) {
      const copy = c.diskCopy(), key = c.store.copyKey(c.shard, c.ref);
      return copy !== null && c.retry.after(() => c.diskValues.actions!.promote(copy, key));
    }
    if (isCorrupt) return c.fail(VALUE_CORRUPT, false);
    return c.retry.after(() => c.compressor.decompress(c.key(keyIndex), c.staging, c.nowMs));
  }

  /** Stores an integer in the key that `findForWrite()` looked up. */
  putInteger(keyIndex: number, number: number, expiresAtMs: number): boolean {
    return this.#putDigits(keyIndex, writeInteger(this.#digits, 0, number), expiresAtMs);
  }

  /** Like `putInteger()`, for a 64-bit integer that is already formatted as digits. */
  putFormattedInteger(keyIndex: number, bytes: Uint8Array, expiresAtMs: number): boolean {
    this.#digits.set(bytes);
    return this.#putDigits(keyIndex, bytes.length, expiresAtMs);
  }

  /** Appends argument `valueIndex` to the value that `findForWrite()` found. */
  append(keyIndex: number, valueIndex: number): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    if (!this.isPlain(keyIndex)) return false;
    const value = this.#value, at = c.first + valueIndex;
    value.bytes = c.batch.bytes;
    value.view = c.batch.view;
    value.start = c.batch.argStart[at];
    value.end = c.batch.argEnd[at];
    const from = c.valueBytes;
    const to = from + value.end - value.start;
    if (to > LONG_VALUE_BYTES_MAX && !record.isBlock(c.shard, c.ref)) {
      if (!this.#growIntoBlock(keyIndex, from, to, c.argBytes(valueIndex))) return false;
    } else if (!entries.appendString(c.shard, c.key(keyIndex), c.ref, value, null)) {
      return this.#requestGrowth(from, to);
    }
    if (c.effects !== null) this.#logRange(keyIndex, to, from, to);
    c.store.endUnloggedChange();
    c.notify("append", keyIndex);
    return true;
  }

  /**
   * Opens bytes `[from, to)` of the string that `findForWrite()` found for modification in place
   * through `cursor()`. The string is created or padded with zeros to at least `to`, which is
   * positive. Call `changed()` afterwards.
   */
  openString(keyIndex: number, from: number, to: number): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    if (!this.isPlain(keyIndex) || !this.openRange(from, to)) return false;
    const { shard, ref } = c;
    const oldBytes = ref === 0 ? 0 : c.valueBytes;
    this.#opened = ref === 0 ? "new" : "old";
    if (to <= oldBytes) return true;
    if (ref !== 0 && record.isBlock(shard, ref)) {
      if (!entries.growBlockString(shard, ref, to)) return this.#requestGrowth(oldBytes, to);
      clearPieces(c.value, oldBytes, to);
    } else if (to > LONG_VALUE_BYTES_MAX) {
      if (!this.#growIntoBlock(keyIndex, oldBytes, to, null)) return false;
    } else {
      const key = c.key(keyIndex);
      const added = this.#zeros(to - oldBytes);
      const isGrown = ref === 0
        ? entries.putString(shard, key, added, c.defaultExpiry(keyIndex), c.accessClock)
        : entries.appendString(shard, key, ref, added, null);
      if (!isGrown) return this.#requestMemory(to);
    }
    c.findForWrite(keyIndex);
    return true;
  }

  /** Opens a further range for modification. Call it before `openString()`, which may grow the value. */
  openRange(from: number, to: number): boolean {
    const { shard, ref, retry } = this.c;
    return ref === 0 || copyPinnedPages(shard, ref, from, to) || retry.forMemory();
  }

  /**
   * Returns a block for the key's new value, which the handler fills and stores with `putFresh()`.
   * The first call returns null and requests a retry, because blocks are allocated without the
   * lock.
   */
  freshBlock(keyIndex: number, lengthBytes: number): Block | null {
    const { c } = this;
    const staged = c.staging.of(keyIndex);
    if (staged !== null && staged.block.lengthBytes === lengthBytes) return staged.block;
    this.#retryStaged(
      keyIndex,
      (shard) => c.staging.stageFresh(shard, keyIndex, lengthBytes, c.nowMs),
    );
    return null;
  }

  /** Stores the block from `freshBlock()`. The handler raises the event. */
  putFresh(
    keyIndex: number,
    expiresAtMs: number,
    type: number = TYPE_STRING,
    softEndsAtMs = 0,
  ): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const { block } = c.staging.of(keyIndex)!;
    if (isCopiedToLog(block.lengthBytes) && !c.hasLogSpace(block.lengthBytes)) return false;
    const allocated = entries.prepareStaged(shard, key, block, expiresAtMs, softEndsAtMs);
    if (allocated === 0) return this.#requestMemory(block.lengthBytes);
    entries.linkPrepared(shard, key, allocated, block, c.accessClock);
    this.#logText(shard, key, type);
    c.compressor.enqueue(key, block.lengthBytes);
    return true;
  }

  /**
   * Logs a change to bytes `[from, to)` of the value that `openString()` opened. The handler raises
   * the event.
   */
  changed(keyIndex: number, from: number, to: number): void {
    const { c } = this;
    if (c.effects !== null) {
      if (this.#opened === "logged") c.effects.range(c.shard.number, c.key(keyIndex), from, to);
      else if (this.#opened === "old") this.#logRange(keyIndex, c.valueBytes, from, to);
      else if (c.valueBytes <= INLINE_VALUE_BYTES_MAX) {
        c.effects.put(c.shard.number, c.key(keyIndex));
      } else c.effects.putEnd(c.shard.number, c.key(keyIndex), from, to);
    }
    this.#opened = "logged";
    c.store.endUnloggedChange();
  }

  /**
   * Logs a change to bytes `[from, to)` of the value. `valueBytes` is the new length of the whole
   * value.
   */
  #logRange(keyIndex: number, valueBytes: number, from: number, to: number): void {
    const { c } = this;
    const effects = c.effects!, key = c.key(keyIndex);
    // If the value is short or mostly changed, logging all of it costs no more than logging the
    // range. A long value is logged as a range, because no WAL space was reserved for all of it.
    const isPart = valueBytes >= RANGE_VALUE_BYTES_MIN && (to - from) * 2 < valueBytes;
    if (isPart || isCopiedToLog(valueBytes)) effects.range(c.shard.number, key, from, to);
    else effects.put(c.shard.number, key);
  }

  /** Stores a computed value of at most LONG_VALUE_BYTES_MAX. The handler raises the event. */
  putBytes(
    keyIndex: number,
    bytes: Uint8Array,
    expiresAtMs: number,
    type: number = TYPE_STRING,
    softEndsAtMs = 0,
  ): boolean {
    this.#paddedValue(bytes.length).set(bytes);
    return this.#putValue(keyIndex, this.#value, expiresAtMs, type, softEndsAtMs);
  }

  /** Returns a buffer of at most LONG_VALUE_BYTES_MAX, which is not zeroed, for `putComputed()`. */
  computed(length: number): ValueRange {
    this.#paddedValue(length);
    return this.#value;
  }

  /** Like `putBytes()`, for the buffer that `computed()` has just returned. */
  putComputed(keyIndex: number, expiresAtMs: number): boolean {
    return this.#putValue(keyIndex, this.#value, expiresAtMs, TYPE_STRING, 0);
  }

  /** Points `#value` at a buffer for `length` bytes, which is padded for copies by words. */
  #paddedValue(length: number): Uint8Array {
    const value = this.#value, { bytes, view } = scratch ??= createScratch();
    value.view = view;
    value.start = 0;
    value.end = length;
    return value.bytes = bytes;
  }

  #putValue(
    keyIndex: number,
    value: ValueRange,
    expiresAtMs: number,
    type: number,
    softEndsAtMs: number,
  ): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const length = value.end - value.start;
    if (isCopiedToLog(length) && !c.hasLogSpace(length)) return false;
    if (!entries.putString(shard, key, value, expiresAtMs, c.accessClock, softEndsAtMs)) {
      return this.#requestMemory(length);
    }
    this.#logText(shard, key, type);
    if (length >= COMPRESS_BYTES_MIN) c.compressor.enqueue(key, length);
    return true;
  }

  /**
   * Stores all key-value pairs in arguments `[from, end)`, or none: no record is linked until all
   * are allocated. If `expiries` is null, the default TTLs apply.
   */
  putPairs(
    from: number,
    end: number = this.c.argCount,
    expiries: readonly number[] | null = null,
  ): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    const allocated: number[] = [];
    for (let index = from; index < end; index += 2) {
      const expiresAtMs = expiries === null ? c.defaultExpiry(index) : expiries[allocated.length];
      const ref = this.#prepare(index, expiresAtMs);
      if (ref === 0) {
        allocated.forEach((each, i) => {
          entries.discardPrepared(c.store.shardOf(c.key(from + i * 2).hash), each);
        });
        return this.#requestMemoryForPairs(from, end);
      }
      allocated.push(ref);
    }
    for (let i = 0; i < allocated.length; i++) {
      const index = from + i * 2, key = c.key(index);
      const shard = c.store.shardOf(key.hash), staged = c.staging.of(index + 1);
      entries.linkPrepared(shard, key, allocated[i], staged?.block ?? null, c.accessClock);
      if (c.effects !== null) c.effects.put(shard.number, key);
      if (c.argLength(index + 1) >= COMPRESS_BYTES_MIN) this.#queueCompression(index, index + 1);
      c.notify("set", index);
    }
    c.store.endUnloggedChange();
    return true;
  }

  /**
   * Copies the value that `findForWrite()` found for argument `fromIndex` to the key at `toIndex`.
   * The handler raises the event. A value in a block is first copied without the lock.
   */
  putCopy(fromIndex: number, toIndex: number, expiresAtMs: number): boolean {
    const { c } = this;
    if (c.isOnDisk && c.diskValues.actions!.mayShareReference(toIndex)) {
      return this.#putReference(toIndex, expiresAtMs);
    }
    if (!record.isBacked(c.shard, c.ref) && !this.isPlain(fromIndex)) return false;
    const type = c.type, softEndsAtMs = record.softEndsAtMsOf(c.shard, c.ref);
    if (!record.isBlock(c.shard, c.ref)) {
      return this.#putValue(toIndex, this.#foundValue(), expiresAtMs, type, softEndsAtMs);
    }
    if (c.staging.of(toIndex)?.pins?.[0].isValueOf(c.shard, c.ref) === true) {
      return this.putFresh(toIndex, expiresAtMs, type, softEndsAtMs);
    }
    return this.#retryStaged(
      toIndex,
      (shard) => c.staging.stageCopy(c.key(fromIndex), shard, toIndex, c.nowMs),
    );
  }

  /** Returns the plain string that was found last, in place. It must not be a block. */
  #foundValue(): ValueRange {
    const { shard, ref, valueBytes } = this.c, start = record.valueStartOf(shard, ref);
    const parts = record.isLong(shard, ref) ? this.c.value : undefined;
    return { bytes: shard.u8, view: shard.view, start, end: start + valueBytes, parts };
  }

  /** Stores the disk reference of the key found last in the key at `toIndex`. */
  #putReference(toIndex: number, expiresAtMs: number): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    const start = record.valueStartOf(c.shard, c.ref), length = diskReferences.DISK_REFERENCE_BYTES;
    this.#paddedValue(length).set(c.shard.u8.subarray(start, start + length));
    const softEndsAtMs = record.softEndsAtMsOf(c.shard, c.ref);
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    if (!entries.putString(shard, key, this.#value, expiresAtMs, c.accessClock, softEndsAtMs)) {
      return c.retry.forMemory();
    }
    diskReferences.markOnDisk(shard, entries.findKey(shard, key));
    this.#logText(shard, key, TYPE_STRING);
    return true;
  }

  #putDigits(keyIndex: number, count: number, expiresAtMs: number): boolean {
    const { c } = this;
    c.store.beginUnloggedChange();
    if (!this.#putNumber(keyIndex, count, expiresAtMs)) return false;
    c.store.endUnloggedChange();
    c.notify("incrby", keyIndex);
    return true;
  }

  /** Overwrites or creates the key that `findForWrite()` looked up. */
  #putNumber(keyIndex: number, count: number, expiresAtMs: number): boolean {
    const { c } = this;
    const softEndsAtMs = c.ref === 0 ? 0 : record.softEndsAtMsOf(c.shard, c.ref);
    const isOverwritten = c.ref !== 0 && c.targetIndex === 0 && entries.overwriteFound(
      c.shard,
      c.ref,
      this.#digitsView,
      0,
      count,
      expiresAtMs,
      c.accessClock,
    );
    if (isOverwritten) {
      if (c.effects === null) return true;
      if (softEndsAtMs === 0) {
        this.#logString(keyIndex, expiresAtMs, this.#digitsView, 0, count);
      } else c.effects.put(c.shard.number, c.key(keyIndex));
      return true;
    }
    const key = c.key(keyIndex), value = this.#value;
    value.bytes = this.#digits;
    value.view = this.#digitsView;
    value.start = 0;
    value.end = count;
    const shard = c.store.shardOf(key.hash);
    if (!entries.putString(shard, key, value, expiresAtMs, c.accessClock, softEndsAtMs)) {
      return c.retry.forMemory();
    }
    if (c.effects !== null) c.effects.put(shard.number, key);
    return true;
  }

  #putStaged(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    softEndsAtMs: number,
  ): boolean {
    const { c } = this;
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const staged = c.staging.of(valueIndex);
    if (staged === null) {
      return this.#retryStaged(
        keyIndex,
        (shard) =>
          c.staging.stageArgument(c.batch, valueIndex, c.first + valueIndex, shard, c.nowMs),
      );
    }
    const allocated = entries.prepareStaged(shard, key, staged.block, expiresAtMs, softEndsAtMs);
    if (allocated === 0) return this.#requestMemory(staged.block.lengthBytes);
    entries.linkPrepared(shard, key, allocated, staged.block, c.accessClock);
    this.#logText(shard, key, TYPE_STRING);
    c.compressor.enqueue(key, staged.block.lengthBytes);
    return true;
  }

  #requestMemory(valueBytes: number): false {
    if (valueBytes > LONG_VALUE_BYTES_MAX) return this.c.retry.forMemory();
    const marginBytes = valueBytes > PLAIN_VALUE_BYTES_MAX ? SIZE_CLASS_MARGIN_BYTES : 0;
    return this.c.retry.forMemory(valueBytes, marginBytes);
  }

  #requestMemoryForPairs(from: number, end: number): false {
    const { c } = this;
    let bytes = 0, long = 0;
    for (let index = from + 1; index < end; index += 2) {
      const valueBytes = c.argLength(index);
      if (valueBytes > LONG_VALUE_BYTES_MAX) continue;
      bytes += valueBytes;
      if (valueBytes > PLAIN_VALUE_BYTES_MAX) long++;
    }
    return c.retry.forMemory(
      bytes,
      Math.min(long, c.store.shards.length) * SIZE_CLASS_MARGIN_BYTES,
    );
  }

  /**
   * Requests a retry after `stage` has built a block in the shard of the key at argument
   * `keyIndex`.
   */
  #retryStaged(keyIndex: number, stage: (shard: Shard) => boolean): false {
    const { c } = this;
    return c.retry.after(() => {
      c.staging.discard();
      return stage(c.store.shardOf(c.key(keyIndex).hash));
    });
  }

  /** Turns a shorter or missing string into a block that continues with `added`, or with zeros. */
  #growIntoBlock(
    keyIndex: number,
    oldBytes: number,
    newBytes: number,
    added: Uint8Array | null,
  ): boolean {
    const { c } = this;
    const { shard, ref, staging } = c;
    const staged = staging.of(keyIndex);
    if (staged === null || staged.oldBytes !== oldBytes) {
      return this.#retryStaged(
        keyIndex,
        (target) => staging.stageGrown(target, keyIndex, oldBytes, newBytes, added, c.nowMs),
      );
    }
    const key = c.key(keyIndex);
    if (ref !== 0) {
      copyPieces(c.value, staged.block, oldBytes);
      return entries.appendString(shard, key, ref, this.#zeros(0), staged.block) ||
        c.retry.forMemory();
    }
    const allocated = entries.prepareStaged(shard, key, staged.block, c.defaultExpiry(keyIndex));
    if (allocated === 0) return c.retry.forMemory();
    entries.linkPrepared(shard, key, allocated, staged.block, c.accessClock);
    return true;
  }

  /** Requests memory for a growing string. A block is never evicted for its own growth. */
  #requestGrowth(oldBytes: number, newBytes: number): false {
    if (newBytes <= LONG_VALUE_BYTES_MAX) return this.#requestMemory(newBytes);
    const { retry, store, staging, nowMs } = this.c;
    const bytes = newBytes - oldBytes;
    // The index and the record need memory too, and eviction frees more than it is asked for.
    const canFit = newBytes + 2 * SIZE_CLASS_MARGIN_BYTES <= store.account.limitBytes;
    return retry.after(() => canFit && staging.reclaim(nowMs, bytes, true, bytes, true));
  }

  #zeros(count: number): ValueRange {
    const value = this.#value;
    if (zeros.length < count + 8) zeros = new Uint8Array(count + 8);
    value.bytes = zeros;
    value.view = new DataView(zeros.buffer);
    value.start = 0;
    value.end = count;
    return value;
  }

  #prepare(index: number, expiresAtMs: number): number {
    const { c } = this;
    const key = c.key(index), shard = c.store.shardOf(key.hash);
    const staged = c.staging.of(index + 1), value = this.#value, at = c.first + index + 1;
    if (staged !== null) return entries.prepareStaged(shard, key, staged.block, expiresAtMs);
    value.bytes = c.batch.bytes;
    value.view = c.batch.view;
    value.start = c.batch.argStart[at];
    value.end = c.batch.argEnd[at];
    return entries.prepareString(shard, key, value, expiresAtMs);
  }
}

/**
 * Whether a value of this size is copied into the WAL and exceeds the space that every command
 * reserves.
 */
function isCopiedToLog(valueBytes: number): boolean {
  return valueBytes > INLINE_VALUE_BYTES_MAX && valueBytes <= LONG_VALUE_BYTES_MAX;
}

let zeros = new Uint8Array(INLINE_VALUE_BYTES_MAX + 8);
