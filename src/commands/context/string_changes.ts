// How a running command changes strings. Long, because every way to do that shares one value that is filled anew, and
// one way to ask for what it lacks.
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";
import type { Settings } from "../../config/settings.ts";
import { APPEND_LOCKED_BYTES_MAX, COMPRESS_BYTES_MIN } from "../../limits.ts";
import {
  type Block,
  type ChangeEvent,
  entries,
  INLINE_VALUE_BYTES_MAX,
  type KeyRange,
  LONG_VALUE_BYTES_MAX,
  type PinnedBlock,
  PLAIN_VALUE_BYTES_MAX,
  record,
  type Shard,
  type Store,
  TYPE_STRING,
  type ValueRange,
} from "../../store/store.ts";
import type { EffectSink } from "../../wal/effects.ts";
import { VALUE_DAMAGED } from "../error_replies.ts";
import { Compressor } from "./compressor.ts";
import { EntryAccess } from "./entry_access.ts";
import { type Staged, Staging } from "./staging.ts";
import { EMPTY_VIEW } from "./string_reading.ts";
import type { TtlPolicy } from "./ttl_policy.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { overwriteString } = entries;

/** A change of a part of a value that is shorter is logged as the whole value. */
const RANGE_VALUE_BYTES_MIN = 512;
/** Beside its bytes, a value in parts may begin a page for its last part, and one for its record. */
const CLASSES_BYTES = 131_072;

export class StringChanges extends EntryAccess {
  /** Set, with `isOutOfMemory`, when the change can only be made with this argument staged in a block. */
  needsBlock = 0;
  /** Length that the value is to have at least in that block; −1: it is what `append()` makes. */
  needsBytes = -1;
  /** With `needsBytes`: the old value is of no use; or the value of this argument's key is to be copied. */
  needsFresh = false;
  needsCopyOf = 0;
  /** Values of this command that are in blocks already. */
  readonly staging: Staging;
  /** Values that the command has stored and that may be compressed afterwards. */
  readonly compressor: Compressor;
  readonly #value: ValueRange = { bytes: new Uint8Array(0), view: EMPTY_VIEW, start: 0, end: 0 };
  /** Whether what `openString()` opened was not there before. */
  #isNew = false;
  readonly #digits = new Uint8Array(INTEGER_BYTES_MAX + 12);
  readonly #digitsView = new DataView(this.#digits.buffer);

  constructor(store: Store, effects: EffectSink | null, ttl: TtlPolicy, settings: Settings) {
    super(store, effects, ttl);
    this.staging = new Staging(store);
    this.compressor = new Compressor(store, settings);
  }

  /** Forgets what the previous command asked for. */
  clearRetry(): void {
    this.isOutOfMemory = false;
    this.needsBlock = 0;
    this.prepare = null;
  }

  /** Changes a byte of the value that `openString()` opened. */
  setByte(offset: number, byte: number): void {
    const { shard, ref } = this;
    if (record.isElsewhere(shard, ref)) this.value.piece(offset, 1)[0] = byte;
    else shard.u8[record.valueStartOf(shard, ref) + offset] = byte;
  }

  /** For `prepare`: a block for the key at argument `index`, made of those pinned, which are let go with it. */
  stageBlock(index: number, lengthBytes: number, pins: readonly PinnedBlock[]): Block | null {
    const shard = this.store.shardOf(this.key(index).hash);
    return this.staging.stageMade(shard, index, lengthBytes, pins, this.nowMs);
  }

  /** Stores argument `valueIndex` as a string; false: no memory, return without reply. */
  put(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    event: ChangeEvent = "set",
  ): boolean {
    this.store.beginUnloggedChange();
    const { argStart, argEnd, argHash, argSlot, view } = this.batch;
    const keyAt = this.first + keyIndex, valueAt = this.first + valueIndex;
    const shard = this.store.shardOf(argHash[keyAt]);
    const isOverwritten = this.batch.stagedArg !== valueAt && overwriteString(
      shard,
      argHash[keyAt],
      this.session.database,
      view,
      argStart[keyAt],
      argEnd[keyAt],
      argSlot[keyAt],
      view,
      argStart[valueAt],
      argEnd[valueAt],
      expiresAtMs,
      this.accessClock,
    );
    if (!isOverwritten) {
      if (!this.#putElsewhere(keyIndex, valueIndex, expiresAtMs)) return false;
    } else if (this.effects !== null) {
      this.#tellString(keyIndex, expiresAtMs, view, argStart[valueAt], argEnd[valueAt]);
    }
    this.store.endUnloggedChange();
    if (this.store.isObserved(shard) && this.store.isWanted(shard, argHash[keyAt])) {
      this.tell(event, keyIndex);
    }
    return true;
  }

  /** `put()` of a string that is stale from `softEndsAtMs` on. */
  putSoft(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    softEndsAtMs: number,
  ): boolean {
    if (!this.#putElsewhere(keyIndex, valueIndex, expiresAtMs, TYPE_STRING, softEndsAtMs)) {
      return false;
    }
    this.tell("set", keyIndex);
    return true;
  }

  /** `put()` of another type of text than a string; the handler tells the event. */
  putText(keyIndex: number, valueIndex: number, expiresAtMs: number, type: number): boolean {
    return this.#putElsewhere(keyIndex, valueIndex, expiresAtMs, type);
  }

  /** The key has this string now. */
  #tellString(
    keyIndex: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    const { argStart, argEnd, argHash, view } = this.batch, keyAt = this.first + keyIndex;
    if (this.isInTransaction) {
      const { number } = this.store.shardOf(argHash[keyAt]);
      this.effects!.put(number, this.key(keyIndex));
      return;
    }
    this.effects!.putString(
      this.session.database,
      view,
      argStart[keyAt],
      argEnd[keyAt],
      expiresAtMs,
      valueView,
      valueStart,
      valueEnd,
    );
  }

  #putElsewhere(
    keyIndex: number,
    valueIndex: number,
    expiresAtMs: number,
    type: number = TYPE_STRING,
    softEndsAtMs = 0,
  ): boolean {
    this.store.beginUnloggedChange();
    const key = this.key(keyIndex);
    const shard = this.store.shardOf(key.hash);
    if (this.staging.isStaged(this.batch, this.first + valueIndex)) {
      return this.#putStaged(shard, key, valueIndex, expiresAtMs, type, softEndsAtMs);
    }
    const value = this.#value, batch = this.batch, at = this.first + valueIndex;
    value.bytes = batch.bytes;
    value.view = batch.view;
    value.start = batch.argStart[at];
    value.end = batch.argEnd[at];
    if (!entries.putString(shard, key, value, expiresAtMs, this.accessClock, softEndsAtMs)) {
      return this.#wantMemory(value.end - value.start);
    }
    if (type !== TYPE_STRING || softEndsAtMs !== 0) this.#tellText(shard, key, type);
    else if (this.effects !== null) {
      this.#tellString(keyIndex, expiresAtMs, value.view, value.start, value.end);
    }
    this.store.endUnloggedChange();
    if (value.end - value.start >= COMPRESS_BYTES_MIN) this.#noteStored(keyIndex, valueIndex);
    return true;
  }

  /** The key has a text of this type now, stored as a string: it becomes what it is, and is logged so. */
  #tellText(shard: Shard, key: KeyRange, type: number): void {
    if (type !== TYPE_STRING) entries.setTextType(shard, key, type);
    if (this.effects !== null) this.effects.put(shard.number, key);
    this.store.endUnloggedChange();
  }

  /** A string was stored, the argument `valueIndex`: it may be compressed once the locks are released. */
  #noteStored(keyIndex: number, valueIndex: number): void {
    this.compressor.note(this.key(keyIndex), this.argLength(valueIndex));
  }

  /** The value that `findForChange()` found for the key at `keyIndex` is compressed: false, after asking for it to be plain. */
  protected isPlain(keyIndex: number): boolean {
    const isDamaged = this.compressor.isDamaged;
    this.compressor.isDamaged = false;
    if (this.ref === 0 || !record.isCompressed(this.shard, this.ref)) return true;
    if (isDamaged) {
      this.reply.error(VALUE_DAMAGED);
      return false;
    }
    this.isOutOfMemory = true;
    this.prepare = () => this.compressor.expand(this.key(keyIndex), this.staging, this.nowMs);
    return false;
  }

  /** Stores a sum in decimal at the key that `findForChange()` was asked for; false: no memory, return without reply. */
  putInteger(keyIndex: number, number: number, expiresAtMs: number): boolean {
    return this.#putDigits(keyIndex, writeInteger(this.#digits, 0, number), expiresAtMs);
  }

  /** The same for the digits of a large number, at most 20. */
  putShort(keyIndex: number, bytes: Uint8Array, expiresAtMs: number): boolean {
    this.#digits.set(bytes);
    return this.#putDigits(keyIndex, bytes.length, expiresAtMs);
  }

  /** Appends argument `valueIndex` to what `findForChange()` found; false: no memory. */
  append(keyIndex: number, valueIndex: number): boolean {
    this.store.beginUnloggedChange();
    if (!this.isPlain(keyIndex)) return false;
    const key = this.key(keyIndex), value = this.#value, at = this.first + valueIndex;
    value.bytes = this.batch.bytes;
    value.view = this.batch.view;
    value.start = this.batch.argStart[at];
    value.end = this.batch.argEnd[at];
    const staged = this.staging.of(valueIndex);
    if (staged === null) {
      if (!this.staging.isAppendSmall(this.shard, this.ref, value.end - value.start)) {
        return this.#needBlock(valueIndex);
      }
    } else if (!this.staging.finishAppend(staged, this.shard, this.ref)) {
      return this.#needBlock(valueIndex);
    }
    const block = staged?.block ?? null,
      from = this.valueBytes,
      to = from + value.end - value.start;
    if (!entries.appendString(this.shard, key, this.ref, value, block)) return this.#wantMemory(to);
    if (this.effects !== null) this.#toldOfRange(keyIndex, to, from, to);
    this.store.endUnloggedChange();
    this.tell("append", keyIndex);
    return true;
  }

  /** Stages, without lock, what `append()` or `openString()` asked for, of the key at `keyIndex`. */
  stageResult(keyIndex: number): boolean {
    const bytesMin = this.needsBytes;
    this.needsBytes = -1;
    if (bytesMin >= 0) {
      const key = this.key(this.needsBlock), shard = this.store.shardOf(key.hash);
      const copyOf = this.needsCopyOf;
      this.needsCopyOf = 0;
      if (copyOf !== 0) {
        const from = this.key(copyOf);
        const at = this.store.shardOf(from.hash);
        return this.staging.stageCopy(at, from, shard, this.needsBlock, this.nowMs);
      }
      const isFresh = this.needsFresh;
      this.needsFresh = false;
      if (isFresh) return this.staging.stageFresh(shard, this.needsBlock, bytesMin, this.nowMs);
      return this.staging.stageOpen(shard, key, this.needsBlock, bytesMin, this.nowMs);
    }
    const key = this.key(keyIndex), shard = this.store.shardOf(key.hash);
    const added = this.argBytes(this.needsBlock);
    return this.staging.stageAppend(shard, key, this.needsBlock, added, this.nowMs);
  }

  /**
   * Makes the string at argument `keyIndex`, which `findForChange()` found, or nothing, at least `bytesMin` (above 0)
   * long, with zeros behind what it has, in memory that may be changed in place (`piece()`) until the command
   * ends. Call `changed()` afterwards. False: no memory, return without reply.
   */
  openString(keyIndex: number, bytesMin: number): boolean {
    this.store.beginUnloggedChange();
    if (!this.isPlain(keyIndex)) return false;
    this.#isNew = this.ref === 0;
    const shard = this.shard, oldBytes = this.ref === 0 ? 0 : this.valueBytes;
    const growth = Math.max(0, bytesMin - oldBytes);
    // Most of all: a bit or a field of a short value that is long enough.
    if (growth === 0 && !record.isBlock(shard, this.ref)) return true;
    const key = this.key(keyIndex), staged = this.staging.of(keyIndex);
    let isOpen = true;
    if (staged !== null) {
      if (!this.#isCurrent(staged)) return this.needOpened(keyIndex, bytesMin);
      isOpen = this.#linkOpened(shard, key, staged, keyIndex);
    } else if (this.ref !== 0 && record.isBlock(shard, this.ref)) {
      if (this.store.isPinned(shard, this.ref) || growth > APPEND_LOCKED_BYTES_MAX) {
        return this.needOpened(keyIndex, bytesMin);
      }
      if (growth > 0) isOpen = this.#grow(shard, key, growth);
    } else if (bytesMin > LONG_VALUE_BYTES_MAX) {
      return this.needOpened(keyIndex, bytesMin);
    } else if (this.ref === 0) {
      const expiresAtMs = this.openExpiry(keyIndex);
      isOpen = entries.putString(shard, key, this.#zeros(bytesMin), expiresAtMs, this.accessClock);
    } else if (growth > 0) isOpen = this.#grow(shard, key, growth);
    if (!isOpen) return this.#wantMemory(bytesMin);
    this.findForChange(keyIndex);
    return true;
  }

  /**
   * A block of `lengthBytes` for the whole value of the key at argument `keyIndex`, to be filled and then stored by
   * `putFresh()`; null: it has to be made outside the lock first, return without reply.
   */
  freshBlock(keyIndex: number, lengthBytes: number): Block | null {
    const staged = this.staging.of(keyIndex);
    if (staged !== null && staged.block.lengthBytes === lengthBytes) return staged.block;
    this.needsFresh = true;
    this.needOpened(keyIndex, lengthBytes);
    return null;
  }

  /** Stores what `freshBlock()` gave; the handler tells the event. False: no memory, return without reply. */
  putFresh(
    keyIndex: number,
    expiresAtMs: number,
    type: number = TYPE_STRING,
    softEndsAtMs = 0,
  ): boolean {
    this.store.beginUnloggedChange();
    const key = this.key(keyIndex), shard = this.store.shardOf(key.hash);
    const { block } = this.staging.of(keyIndex)!;
    if (isCopiedToLog(block.lengthBytes) && !this.hasLogRoom(block.lengthBytes)) return false;
    const made = entries.prepareStaged(shard, key, block, expiresAtMs, softEndsAtMs);
    if (made === 0) return this.#wantMemory(block.lengthBytes);
    entries.linkPrepared(shard, key, made, block, this.accessClock);
    this.#tellText(shard, key, type);
    this.compressor.note(key, block.lengthBytes);
    return true;
  }

  /**
   * Logs that bytes `[from, to)` of the value which `openString()` opened are as they shall be, the last one new; the handler
   * tells the event.
   */
  changed(keyIndex: number, from: number, to: number): void {
    if (this.effects !== null) {
      if (!this.#isNew) this.#toldOfRange(keyIndex, this.valueBytes, from, to);
      else if (!isCopiedToLog(to)) this.effects.put(this.shard.number, this.key(keyIndex));
      else this.effects.putEnd(this.shard.number, this.key(keyIndex), from, to);
    }
    this.store.endUnloggedChange();
  }

  /** A part of a value that is `valueBytes` long now was written. */
  #toldOfRange(keyIndex: number, valueBytes: number, from: number, to: number): void {
    const effects = this.effects!, key = this.key(keyIndex);
    // Of a short value, or most of one, the whole costs no more. What a long one takes was not asked for.
    const isPart = valueBytes >= RANGE_VALUE_BYTES_MIN && (to - from) * 2 < valueBytes;
    if (isPart || isCopiedToLog(valueBytes)) effects.range(this.shard.number, key, from, to);
    else effects.put(this.shard.number, key);
  }

  /**
   * Stores bytes that a handler made, at most LONG_VALUE_BYTES_MAX; the handler tells the event. False: no memory, return
   * without reply.
   */
  putBytes(
    keyIndex: number,
    bytes: Uint8Array,
    expiresAtMs: number,
    type: number = TYPE_STRING,
    softEndsAtMs = 0,
  ): boolean {
    this.store.beginUnloggedChange();
    const key = this.key(keyIndex), value = this.#value, shard = this.store.shardOf(key.hash);
    if (isCopiedToLog(bytes.length) && !this.hasLogRoom(bytes.length)) return false;
    // With the slack that copies of whole words need.
    value.bytes = new Uint8Array(bytes.length + 8);
    value.bytes.set(bytes);
    value.view = new DataView(value.bytes.buffer);
    value.start = 0;
    value.end = bytes.length;
    if (!entries.putString(shard, key, value, expiresAtMs, this.accessClock, softEndsAtMs)) {
      return this.#wantMemory(bytes.length);
    }
    this.#tellText(shard, key, type);
    if (bytes.length >= COMPRESS_BYTES_MIN) this.compressor.note(key, bytes.length);
    return true;
  }

  /**
   * Stores every pair from argument `from` to before `end`, all or none; false: no memory. Records are made first and
   * linked when all are there. `expiries`: when each expires; null: the command leaves that open.
   */
  putPairs(
    from: number,
    end: number = this.argCount,
    expiries: readonly number[] | null = null,
  ): boolean {
    this.store.beginUnloggedChange();
    const made: number[] = [];
    for (let index = from; index < end; index += 2) {
      const expiresAtMs = expiries === null ? this.openExpiry(index) : expiries[made.length];
      const ref = this.#prepare(index, expiresAtMs);
      if (ref === 0) {
        made.forEach((each, i) => {
          entries.discardPrepared(this.store.shardOf(this.key(from + i * 2).hash), each);
        });
        return this.#wantMemoryForPairs(from, end);
      }
      made.push(ref);
    }
    for (let i = 0; i < made.length; i++) {
      const index = from + i * 2, key = this.key(index);
      const shard = this.store.shardOf(key.hash), staged = this.staging.of(index + 1);
      entries.linkPrepared(shard, key, made[i], staged?.block ?? null, this.accessClock);
      if (this.effects !== null) this.effects.put(shard.number, key);
      if (this.argLength(index + 1) >= COMPRESS_BYTES_MIN) this.#noteStored(index, index + 1);
      this.tell("set", index);
    }
    this.store.endUnloggedChange();
    return true;
  }

  #putDigits(keyIndex: number, count: number, expiresAtMs: number): boolean {
    this.store.beginUnloggedChange();
    if (!this.#putNumber(keyIndex, count, expiresAtMs)) return false;
    this.store.endUnloggedChange();
    this.tell("incrby", keyIndex);
    return true;
  }

  /** Over what `findForChange()` found for that key, or new. */
  #putNumber(keyIndex: number, count: number, expiresAtMs: number): boolean {
    const softEndsAtMs = this.ref === 0 ? 0 : record.softEndsAtMsOf(this.shard, this.ref);
    const isOverwritten = this.ref !== 0 && this.targetIndex === 0 && entries.overwriteFound(
      this.shard,
      this.ref,
      this.#digitsView,
      0,
      count,
      expiresAtMs,
      this.accessClock,
    );
    if (isOverwritten) {
      if (this.effects === null) return true;
      if (softEndsAtMs === 0) {
        this.#tellString(keyIndex, expiresAtMs, this.#digitsView, 0, count);
      } else this.effects.put(this.shard.number, this.key(keyIndex));
      return true;
    }
    const key = this.key(keyIndex), value = this.#value;
    value.bytes = this.#digits;
    value.view = this.#digitsView;
    value.start = 0;
    value.end = count;
    const shard = this.store.shardOf(key.hash);
    if (!entries.putString(shard, key, value, expiresAtMs, this.accessClock, softEndsAtMs)) {
      this.isOutOfMemory = true;
      return false;
    }
    if (this.effects !== null) this.effects.put(shard.number, key);
    return true;
  }

  #putStaged(
    shard: Shard,
    key: KeyRange,
    valueIndex: number,
    expiresAtMs: number,
    type: number,
    softEndsAtMs: number,
  ): boolean {
    const staged = this.staging.of(valueIndex);
    if (staged === null || staged.oldBytes !== 0) return this.#needBlock(valueIndex);
    const made = entries.prepareStaged(shard, key, staged.block, expiresAtMs, softEndsAtMs);
    if (made === 0) return this.#wantMemory(staged.block.lengthBytes);
    entries.linkPrepared(shard, key, made, staged.block, this.accessClock);
    this.#tellText(shard, key, type);
    this.compressor.note(key, staged.block.lengthBytes);
    return true;
  }

  /** There is no memory for a value of so many bytes. */
  #wantMemory(valueBytes: number): false {
    this.isOutOfMemory = true;
    if (valueBytes <= LONG_VALUE_BYTES_MAX) {
      this.wantedBytes = valueBytes + (valueBytes > PLAIN_VALUE_BYTES_MAX ? CLASSES_BYTES : 0);
    }
    return false;
  }

  #wantMemoryForPairs(from: number, end: number): false {
    let bytes = 0, long = 0;
    for (let index = from + 1; index < end; index += 2) {
      const valueBytes = this.argLength(index);
      if (valueBytes > LONG_VALUE_BYTES_MAX) continue;
      bytes += valueBytes;
      if (valueBytes > PLAIN_VALUE_BYTES_MAX) long++;
    }
    this.isOutOfMemory = true;
    this.wantedBytes = bytes + Math.min(long, this.store.shards.length) * CLASSES_BYTES;
    return false;
  }

  #needBlock(argument: number): false {
    this.isOutOfMemory = true;
    this.needsBlock = argument;
    return false;
  }

  protected needOpened(keyIndex: number, bytesMin: number): false {
    this.needsBytes = bytesMin;
    return this.#needBlock(keyIndex);
  }

  /** Whether a staged copy is that of the value as it is now; completes it if so. */
  #isCurrent(staged: Staged): boolean {
    if (this.ref === 0) return staged.oldBytes === 0;
    return this.staging.finishAppend(staged, this.shard, this.ref);
  }

  /** Makes a staged copy the key's value; false: no memory. */
  #linkOpened(shard: Shard, key: KeyRange, staged: Staged, keyIndex: number): boolean {
    if (this.ref === 0) {
      const made = entries.prepareStaged(shard, key, staged.block, this.openExpiry(keyIndex));
      if (made === 0) return false;
      entries.linkPrepared(shard, key, made, staged.block, this.accessClock);
      return true;
    }
    return entries.appendString(shard, key, this.ref, this.#zeros(0), staged.block);
  }

  #grow(shard: Shard, key: KeyRange, bytes: number): boolean {
    return entries.appendString(shard, key, this.ref, this.#zeros(bytes), null);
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
    const key = this.key(index), shard = this.store.shardOf(key.hash);
    const staged = this.staging.of(index + 1), value = this.#value, at = this.first + index + 1;
    if (staged !== null) return entries.prepareStaged(shard, key, staged.block, expiresAtMs);
    value.bytes = this.batch.bytes;
    value.view = this.batch.view;
    value.start = this.batch.argStart[at];
    value.end = this.batch.argEnd[at];
    return entries.prepareString(shard, key, value, expiresAtMs);
  }
}

/** Whether such a value is copied into the log, and longer than what any command has reserved there. */
function isCopiedToLog(valueBytes: number): boolean {
  return valueBytes > INLINE_VALUE_BYTES_MAX && valueBytes <= LONG_VALUE_BYTES_MAX;
}

let zeros = new Uint8Array(INLINE_VALUE_BYTES_MAX + 8);
