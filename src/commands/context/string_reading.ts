// How a running command reads: it finds the strings of its keys, and replies with them; changes nothing.
//
// What it sees may be read without a lock, and torn: the engine then takes the reply back and runs the handler again.
import { OUT_OF_MEMORY, VALUE_DAMAGED, WRONG_TYPE } from "../error_replies.ts";
import { INTEGER_BYTES_MAX, parseInteger } from "../../bytes/number_format.ts";
import { joinPieces, startsWith } from "../../bytes/piecewise_bytes.ts";
import { COPIED_RANGE_BYTES_MAX } from "../../limits.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { Session } from "../../session.ts";
import {
  compressed,
  entries,
  INLINE_VALUE_BYTES_MAX,
  type KeyRange,
  type PinnedBlock,
  record,
  type Shard,
  slotValue,
  type Store,
  type StringValue,
  stringValue,
  TYPE_STRING,
} from "../../store/store.ts";
import { CommandArguments } from "./arguments.ts";
import { PinnedRange } from "./pinned_range.ts";
import { PlainValues } from "./plain_values.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { hintedRecord, isExpired, valueBytesOf } = record;
const STRING = TYPE_STRING, INLINE_BYTES_MAX = INLINE_VALUE_BYTES_MAX;

const EMPTY = new Uint8Array(0);
export const EMPTY_VIEW = new DataView(new ArrayBuffer(8));

export class StringReading extends CommandArguments {
  session!: Session;
  reply!: ReplyWriter;
  /** The command's moment; and the stamp that reads leave on entries, −1 if they are to leave no trace. */
  nowMs = 0;
  readClock = 0;

  /** The record that the last find gave, and its shard. */
  ref = 0;
  shard!: Shard;
  hits = 0;
  misses = 0;

  /** True while the shards of the command's keys are locked. */
  isLocked = false;
  /** Set when a reader met a value that may only be sent under the lock; the engine runs it again so. */
  needsLock = false;
  /** Set when a change found no memory; the handler returns at once, without a reply. */
  isOutOfMemory = false;
  /** Set, with `isOutOfMemory`, to what is done without lock before a change of several keys runs again; false: in vain. */
  prepare: (() => boolean) | null = null;
  /** Compressed values that the command reads. */
  readonly plainValues = new PlainValues();
  /**
   * A key that is named in another database, set by the row's `prepare()`: where functions ask for argument
   * `targetIndex` (0: none), the bytes are those of `targetFrom`, with this database and hash.
   */
  targetIndex = 0;
  targetFrom = 0;
  targetDatabase = 0;
  targetHash = 0;
  /** True within EXEC: all shards of its commands are held, and its effects are one group. */
  isInTransaction = false;

  /** Pins that handlers hold, each with the start of its command in the batch. */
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
  }

  /** Looks the key at argument `index` up; 0 if it is absent or has expired. Counts a hit or a miss. */
  find(index: number): number {
    // Without a KeyRange: this is the hottest path, and filling one costs as much as the rest.
    const batch = this.batch, at = this.first + index, hash = batch.argHash[at];
    const shard = this.store.shardOf(hash);
    const found = this.findHinted(shard, at);
    const ref = this.store.accessed(shard, found, this.nowMs, this.readClock);
    this.shard = shard;
    this.ref = ref;
    if (ref === 0) this.misses++;
    else this.hits++;
    return ref;
  }

  /** The record of the key at `at` in the batch, 0 if there is none, expired or not; sets `shard.slot`. */
  protected findHinted(shard: Shard, at: number): number {
    const { argHash, argStart, argEnd, argSlot, view } = this.batch;
    const hash = argHash[at], start = argStart[at], end = argEnd[at], slot = argSlot[at];
    const database = this.session.database;
    const ref = hintedRecord(shard, hash, database, view, start, end, slot, STRING);
    if (ref === 0) return record.findHinted(shard, hash, database, view, start, end, slot);
    shard.slot = slot;
    return ref;
  }

  /** As `find()`, without a trace: neither the access nor a hit is noted. */
  peek(index: number): number {
    const key = this.key(index);
    this.shard = this.store.shardOf(key.hash);
    const ref = entries.findKey(this.shard, key);
    this.ref = ref !== 0 && record.isExpired(this.shard, ref, this.nowMs) ? 0 : ref;
    return this.ref;
  }

  /** For commands without keys: `peek()` at argument `index`, with its shard held for reading meanwhile. */
  peekLocked(index: number, whileLocked: () => void): void {
    this.setTarget(index, index, this.session.database);
    const shard = this.store.shardOf(this.targetHash);
    this.store.lockReading(shard);
    this.peek(index);
    whileLocked();
    this.store.unlockReading(shard);
    this.targetIndex = 0;
  }

  /** Names the key at argument `from` in another database as argument `index`, for the rest of the command. */
  setTarget(index: number, from: number, database: number): void {
    const batch = this.batch, at = this.first + from;
    this.targetIndex = index;
    this.targetFrom = from;
    this.targetDatabase = database;
    this.targetHash = this.store.hash(batch.view, batch.argStart[at], batch.argEnd[at], database);
  }

  /** Whether what was found is a string; if not, the error is the reply. */
  requireString(): boolean {
    if (record.typeOf(this.shard, this.ref) === TYPE_STRING) return true;
    this.reply.error(WRONG_TYPE);
    return false;
  }

  get type(): number {
    return record.typeOf(this.shard, this.ref);
  }

  /** Length of the value found. */
  get valueBytes(): number {
    if (record.isCompressed(this.shard, this.ref)) {
      return compressed.plainBytesOf(this.shard, this.ref);
    }
    return record.valueBytesOf(this.shard, this.ref);
  }

  /**
   * The bytes of the compressed value found. Null: return without reply; the handler runs again when they are there, or
   * the error is the reply.
   */
  #plain(): Uint8Array | null {
    const values = this.plainValues;
    if (this.isInTransaction) values.isAtOnce = true;
    else if (values.isAtOnce && !this.isLocked) {
      // What was read without a lock may be torn.
      this.needsLock = true;
      return null;
    }
    const found = values.of(this.shard, this.ref);
    if (typeof found === "string") {
      this.reply.error(found === "damaged" ? VALUE_DAMAGED : OUT_OF_MEMORY);
      return null;
    }
    if (found !== null) return found;
    if (!this.isLocked) this.needsLock = true;
    // For changes.
    this.isOutOfMemory = true;
    this.prepare = () => {
      values.expand();
      return true;
    };
    return null;
  }

  /** The moment at which what was found expires, 0 for never. */
  get expiresAtMs(): number {
    return record.expiresAtMsOf(this.shard, this.ref);
  }

  /**
   * Replies with the string of the key at argument `index` if it lies where look-ahead saw it, and counts the hit;
   * else false, and the key has to be looked up.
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
      STRING,
    );
    if (ref === 0 || isExpired(shard, ref, this.nowMs)) return false;
    this.store.noteAccess(shard, slot, this.readClock);
    this.hits++;
    const bytes = Math.min(valueBytesOf(shard, ref), INLINE_BYTES_MAX);
    this.reply.bulkWords(shard.i32, shard.u8, shard.valueStart, bytes, shard.view);
    return true;
  }

  /**
   * As `replyHinted()`, for commands that reply something before the value: `replySeen()` follows. False also where the string
   * has a soft end.
   */
  seeHinted(index: number): boolean {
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

  replySeen(): void {
    const { shard, ref } = this;
    const bytes = Math.min(record.valueBytesOf(shard, ref), INLINE_VALUE_BYTES_MAX);
    this.reply.bulkWords(shard.i32, shard.u8, shard.valueStart, bytes, shard.view);
  }

  /** Replies with the value found. */
  replyValue(): void {
    const { shard, ref } = this;
    if (record.isElsewhere(shard, ref)) {
      if (record.isCompressed(shard, ref)) {
        const plain = this.#plain();
        if (plain !== null) this.reply.bulk(plain, 0, plain.length);
        return;
      }
      if (record.isBlock(shard, ref)) {
        return this.#replyBlock(0, record.valueBytesOf(shard, ref));
      }
      if (record.isLong(shard, ref)) {
        const value = slotValue(shard, ref);
        return this.reply.bulkPieces(value, 0, value.lengthBytes);
      }
    }
    // Torn lengths are cut to what lies in the view; if so, the reply is taken back.
    const bytes = Math.min(record.valueBytesOf(shard, ref), INLINE_VALUE_BYTES_MAX);
    this.reply.bulkWords(shard.i32, shard.u8, record.valueStartOf(shard, ref), bytes, shard.view);
  }

  /**
   * Replies with the bytes `[from, to)` of the block found. Short parts are copied, with the lock or without: a write of
   * their own costs more. The rest is sent from where it lies, which only the lock lets it be pinned for.
   */
  #replyBlock(from: number, to: number): void {
    const { store, shard, ref, reply } = this, { out } = reply;
    if (to - from <= COPIED_RANGE_BYTES_MAX && out.segmentBytes < out.copiedBytesMax) {
      reply.bulkPieces(store.blockAt(shard, record.blockPageOf(shard, ref), to), from, to);
    } else if (this.isLocked) reply.bulkSource(new PinnedRange(store.pin(shard, ref), from, to));
    else this.needsLock = true;
  }

  /** The bytes of the value found, which is not compressed. Without the lock nothing is taken for a block: it is torn. */
  get value(): StringValue {
    return this.isLocked ? stringValue(this.shard, this.ref) : slotValue(this.shard, this.ref);
  }

  /** A copy of the value found; under the lock only if it may be a block. */
  valueCopy(): Uint8Array<ArrayBuffer> {
    if (record.isCompressed(this.shard, this.ref)) return new Uint8Array(this.#plain() ?? EMPTY);
    const { value } = this;
    return joinPieces(value, 0, value.lengthBytes);
  }

  /**
   * Length of the string found, to be read with `piece()`; −1 if that has to be under the lock, where the handler
   * runs again, or the value is compressed: return without reply. Torn lengths are cut to what lies in the view.
   */
  openRead(): number {
    const { shard, ref } = this;
    if (record.isCompressed(shard, ref)) return this.#plain()?.length ?? -1;
    if (this.isLocked || !record.isBlock(shard, ref)) return this.value.lengthBytes;
    this.needsLock = true;
    return -1;
  }

  /** As `openRead()`, for `byteAt()` and `replyRange()` alone: they need no lock for a block. */
  openPart(): number {
    const { shard, ref } = this;
    return record.isBlock(shard, ref) ? record.valueBytesOf(shard, ref) : this.openRead();
  }

  /** The longest contiguous piece of the value found, at `offset` below its length, at most `bytesMax` bytes. */
  piece(offset: number, bytesMax: number): Uint8Array {
    if (record.isCompressed(this.shard, this.ref)) {
      return (this.#plain() ?? EMPTY).subarray(offset, offset + bytesMax);
    }
    return this.value.piece(offset, bytesMax);
  }

  /** A byte of the value found, at `offset` below its length. */
  byteAt(offset: number): number {
    const { shard, ref } = this;
    if (record.isBlock(shard, ref)) {
      const page = record.blockPageOf(shard, ref);
      return this.store.blockAt(shard, page, offset + 1).piece(offset, 1)[0];
    }
    if (record.isElsewhere(shard, ref)) return this.piece(offset, 1)[0];
    // What was elsewhere a moment ago is torn.
    return shard.u8[record.valueStartOf(shard, ref) + Math.min(offset, INLINE_VALUE_BYTES_MAX)];
  }

  /** Whether the value found is argument `index`, byte for byte; under the lock. */
  valueEquals(index: number): boolean {
    return this.valueBytes === this.argLength(index) && startsWith(this, this.argBytes(index));
  }

  /** The value found, pinned, if it is a block and the lock is held; else null. */
  pinFound(): PinnedBlock | null {
    const isInBlock = this.isLocked && record.isBlock(this.shard, this.ref);
    if (!isInBlock) return null;
    const block = this.store.pin(this.shard, this.ref);
    this.#pins.push({ block, first: this.first });
    return block;
  }

  /** After an exception: releases what `pinFound()` gave to the running command. */
  releasePins(): void {
    for (const { block, first } of this.#pins.splice(0)) if (first === this.first) block.release();
  }

  /** The commands that ran have released their pins, or passed them on. */
  forgetPins(): void {
    if (this.#pins.length > 0) this.#pins.length = 0;
  }

  /** For `prepare`: finds the key at argument `index` with its shard held for reading. */
  lockReading(index: number): Shard {
    const shard = this.store.shardOf(this.key(index).hash);
    this.store.lockReading(shard);
    this.isLocked = true;
    this.peek(index);
    return shard;
  }

  unlockReading(shard: Shard): void {
    this.isLocked = this.isInTransaction;
    this.store.unlockReading(shard);
  }

  /** Replies with the bytes `[from, to)` of the value found, which `openPart()` has let through. */
  replyRange(from: number, to: number): void {
    const shard = this.shard;
    if (record.isBlock(shard, this.ref)) return this.#replyBlock(from, to);
    if (record.isCompressed(shard, this.ref)) {
      const plain = this.#plain();
      if (plain === null) return;
      if (to <= plain.length) this.reply.bulk(plain, from, to);
      else this.needsLock = true;
      return;
    }
    // What is shorter by now is torn.
    if (record.isLong(shard, this.ref)) {
      const { value } = this;
      if (to <= value.lengthBytes) this.reply.bulkPieces(value, from, to);
      else this.needsLock = true;
    } else if (to <= INLINE_VALUE_BYTES_MAX) {
      const start = record.valueStartOf(shard, this.ref);
      this.reply.bulk(shard.u8, start + from, start + to);
    } else this.needsLock = true;
  }

  /** The value found as a whole number within 2^53, NaN if it is none. */
  valueInteger(): number {
    const count = this.valueBytes;
    if (count === 0 || count > INTEGER_BYTES_MAX) return NaN;
    const start = record.valueStartOf(this.shard, this.ref);
    return parseInteger(this.shard.u8, start, start + count);
  }

  /** The key at argument `index`; valid until the next one is asked for. */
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
