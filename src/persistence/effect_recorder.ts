// Writes the effects of commands into the WAL's ring, reading the result of each change from the store.
//
// Effects are collected in the worker's buffer, and `publish()` appends them as one record before the locks are
// released. Blocks are not copied: they are pinned, and the WAL writer reads them in place. Ring credit is taken
// beforehand, for many commands at a time. The file is long because it has one method for each kind of effect.
import { CREDIT_LOOK_MS, RECORDER_CREDIT_BYTES, UNSYNCED_MS_MAX } from "../limits.ts";
import { SET_ELEMENTS } from "../wal/effect_kinds.ts";
import type { EffectDeadlines, EffectKey, EffectLog } from "../wal/effects.ts";
import { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES, FIELD_OVERHEAD_BYTES } from "../wal/record.ts";
import {
  SHORT_BYTES_END,
  stringEffectBytes,
  writeStringEffect,
} from "../wal/encoding/string_effect.ts";
import { FSYNC_INTERVAL } from "../wal/wal_state.ts";
import { type Ring, type RingPart, unitsOf } from "../wal/ring.ts";
import {
  INLINE_VALUE_BYTES_MAX,
  record,
  type Shard,
  type Store,
  stringValue,
} from "../store/store.ts";
import { GroupCarrier } from "./group_carrier.ts";
import { ListEffects } from "./list_effects.ts";
import { writeShared } from "./shared_bytes.ts";
import { encodeParts, PART_BYTES, PARTS_HEAD_BYTES } from "./ring_parts.ts";
import type { BlockSink } from "./pinned_element.ts";
import { createEncoders } from "./value_codecs.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";

const BUFFER_BYTES = 65_536;
const BUFFER_BYTES_KEPT_MAX = 4 * 1024 * 1024;
const CREDIT_UNITS_KEPT_MAX = unitsOf(RECORDER_CREDIT_BYTES);

export class EffectRecorder implements EffectLog {
  /** The number of records published. */
  published = 0;

  readonly #store: Store;
  readonly #ring: Ring;
  readonly #encoders;
  readonly #lists: ListEffects;
  #writer = new EffectWriter(BUFFER_BYTES);
  #parts: RingPart[] = [];
  #creditUnits = 0;
  /** `published` when the WAL writer was last woken. */
  #settledGroups = 0;
  /** The disk space reserved for the running command, in addition to its credit. */
  #reservedBytes = 0;
  /** Whether the disk had space for the current credit and reservation, so that it need not be checked again. */
  #hasSpace = false;
  /** Holds a record that does not fit the ring. */
  readonly #carrier: GroupCarrier;
  /** Whether a transaction or script is adding to the open record. */
  #isAtomic = false;
  /** What the transaction's remaining commands will add to the record, and what the running one has requested. */
  #keptBytes = 0;
  #askedBytes = 0;
  readonly #partsBytes: number;
  readonly #isWrittenInPlace: () => boolean;

  /** `isWrittenInPlace`: whether workers write the WAL themselves, so that its thread need not be woken. */
  constructor(store: Store, ring: Ring, isWrittenInPlace: () => boolean = () => false) {
    this.#store = store;
    this.#ring = ring;
    this.#isWrittenInPlace = isWrittenInPlace;
    this.#encoders = createEncoders(store);
    this.#lists = new ListEffects(store.createList());
    this.#carrier = new GroupCarrier(store);
    this.#partsBytes = ring.capacityBytes / 4;
  }

  /**
   * Reserves space for a record of at most `boundBytes`. If that fails, wait for `whenRoom()` without holding a lock.
   */
  admit(boundBytes: number, nowMs: number, referredBytes = 0): boolean {
    // Whatever the write evicts or replaces may stay in memory until the WAL has written it.
    if (this.#store.account.isLogBehind) return false;
    const beyond = referredBytes + Math.max(0, boundBytes - this.#partsBytes);
    if (beyond !== this.#reservedBytes) this.#reserve(beyond);
    if (!this.#admit(boundBytes, nowMs)) return false;
    return this.#hasSpace || this.#findSpace(boundBytes, referredBytes);
  }

  /** Whether the disk has space for the reservations of all threads. */
  #findSpace(boundBytes: number, referredBytes: number): boolean {
    const ring = this.#ring, writerBytes = this.#writer.length;
    this.#hasSpace = ring.hasSpace;
    if (this.#hasSpace) return true;
    // Credit that is kept for later commands may be what exceeds the space.
    this.#keepCredit(unitsOf(Math.min(boundBytes, this.#partsBytes) + writerBytes));
    if (ring.hasSpace) return true;
    ring.missSpace(boundBytes + referredBytes);
    this.#carrier.discard();
    this.#reserve(0);
    // Other threads must not wait for credit that this one holds.
    this.#keepCredit(writerBytes === 0 ? 0 : unitsOf(writerBytes));
    return false;
  }

  #keepCredit(units: number): void {
    const beyond = this.#creditUnits - units;
    if (beyond <= 0) return;
    this.#creditUnits -= beyond;
    this.#ring.giveCredit(beyond);
  }

  /** Reserves disk space for the next command, in addition to its credit. */
  #reserve(bytes: number): void {
    this.#hasSpace &&= bytes === 0;
    this.#ring.addReferred(-this.#reservedBytes);
    this.#ring.addReferred(bytes);
    this.#reservedBytes = bytes;
  }

  #admit(boundBytes: number, nowMs: number): boolean {
    if (this.#isLate(nowMs)) return false;
    const wanted = Math.min(boundBytes, this.#partsBytes);
    // The caller checks `isTooLong()` and rejects the command.
    if (this.isTooLong(boundBytes) && !this.#carrier.stage(boundBytes + this.#writer.length)) {
      return true;
    }
    // In addition to the unpublished effects.
    const units = unitsOf(wanted + this.#writer.length);
    if (this.#takeUnits(units)) return true;
    this.#carrier.discard();
    return false;
  }

  hasRoomFor(boundBytes: number): boolean {
    if (this.#store.isHolding) return this.#admitsGroup(boundBytes);
    const together = this.#writer.length + EFFECT_OVERHEAD_BYTES + boundBytes;
    if (together > this.#partsBytes) return this.#carrier.holds(together);
    // Taking credit never waits, so it is allowed under a lock.
    return this.#takeUnits(unitsOf(together));
  }

  admitBeside(keptBytes: number, boundBytes: number, nowMs: number): boolean {
    if (this.#isLate(nowMs)) return false;
    const together = this.#writer.length + boundBytes;
    // A record that has spilled has memory only for itself.
    if (together > this.#partsBytes) return false;
    const kept = keptBytes > this.#partsBytes ? PARTS_HEAD_BYTES + PART_BYTES : keptBytes;
    return this.#takeUnits(unitsOf(kept) + unitsOf(together));
  }

  admitHeld(boundBytes: number): boolean {
    this.#askedBytes = boundBytes;
    return this.#admitsGroup(0);
  }

  /**
   * Makes sure that the open record, with what its commands will add and `boundBytes` more, can be published. Its shards
   * are held, so nothing can be awaited: without credit in the ring it spills into a block of the store. This fails only
   * if the reserved memory is exhausted.
   */
  #admitsGroup(boundBytes: number): boolean {
    const together = this.#openBytes + boundBytes;
    if (!this.#carrier.holds(together)) {
      if (this.#fitsRing(together)) return true;
      // Twice the size, so that a growing record is seldom moved.
      if (!this.#carrier.stage(together * 2) && !this.#carrier.stage(together)) return false;
    }
    return this.#takeUnits(unitsOf(PARTS_HEAD_BYTES + (this.#parts.length + 2) * PART_BYTES));
  }

  /** An upper bound on the open record, as far as it is known. */
  get #openBytes(): number {
    return this.#writer.length + EFFECT_OVERHEAD_BYTES + this.#keptBytes + this.#askedBytes +
      PARTS_HEAD_BYTES + (this.#parts.length + 2) * PART_BYTES;
  }

  gather(keptBytes: number): void {
    this.#isAtomic = true;
    this.#keptBytes = keptBytes;
    this.#askedBytes = 0;
  }

  admitEviction(keptBytes: number, boundBytes: number, nowMs: number): boolean {
    return this.#isAtomic
      ? this.#admitsGroup(boundBytes)
      : this.admitBeside(keptBytes, boundBytes, nowMs);
  }

  /** Takes credit for a record of this size, if the ring can hold it now. */
  #fitsRing(bytes: number): boolean {
    return bytes <= this.#partsBytes && this.#takeUnits(unitsOf(bytes));
  }

  #takeUnits(units: number): boolean {
    if (this.#creditUnits >= units) return true;
    const missing = Math.max(units - this.#creditUnits, RECORDER_CREDIT_BYTES / 8);
    if (!this.#ring.takeCredit(missing)) return false;
    this.#creditUnits += missing;
    this.#hasSpace = false;
    return true;
  }

  whenRoom(): Promise<void> {
    const { account } = this.#store;
    if (!account.isLogBehind) return awaitInRuntime(this.#ring.creditChanged(CREDIT_LOOK_MS));
    // The writer may not have been woken yet for this batch's records.
    this.#ring.wake();
    return awaitInRuntime(account.logCaughtUp(CREDIT_LOOK_MS));
  }

  admitBlocking(boundBytes: number, nowMs: number): void {
    while (!this.#admit(boundBytes, nowMs)) this.#ring.waitForCredit(CREDIT_LOOK_MS);
  }

  /** A plain load, because every write asks. */
  refusal(): string | null {
    return this.#ring.rejectsWrites ? this.#ring.reason : null;
  }

  /** Whether a record of this size is too long for the ring, and no memory was found for it. */
  isTooLong(boundBytes: number): boolean {
    return boundBytes > this.#partsBytes &&
      !this.#carrier.holds(boundBytes + this.#writer.length);
  }

  put(shardNumber: number, key: EffectKey): void {
    const shard = this.#store.shards[shardNumber], writer = this.#writer;
    const ref = this.#find(shard, key), type = record.typeOf(shard, ref);
    const encoder = this.#encoders[type];
    if (encoder !== undefined) {
      encoder.put(writer, shard, ref, 0, this.#referPinned);
      return;
    }
    // A value is logged right after it is stored, and compressed only later.
    if (record.isCompressed(shard, ref)) throw new Error("a compressed value was to be logged");
    const valueBytes = record.valueBytesOf(shard, ref);
    this.#putHead(shard, ref, valueBytes);
    if (record.isBlock(shard, ref)) this.#refer(shard, ref, 0, valueBytes);
    else if (record.isLong(shard, ref)) this.#copy(shard, ref, 0, valueBytes);
    else writer.words(shard.i32, record.valueStartOf(shard, ref) >>> 2, valueBytes);
  }

  putEnd(shardNumber: number, key: EffectKey, from: number, to: number): void {
    const shard = this.#store.shards[shardNumber];
    // Applied to an empty string, the range pads it with zeros.
    this.#putHead(shard, this.#find(shard, key), 0);
    this.range(shardNumber, key, from, to);
  }

  /** Writes a put effect up to its value. */
  #putHead(shard: Shard, ref: number, valueBytes: number): void {
    const writer = this.#writer, keyBytes = record.keyBytesOf(shard, ref);
    const isBlock = record.isBlock(shard, ref);
    writer.reserve(EFFECT_OVERHEAD_BYTES + keyBytes + (isBlock ? 0 : valueBytes));
    writer.put(
      record.databaseOf(shard, ref),
      shard.i32,
      record.keyStartOf(shard, ref) >>> 2,
      keyBytes,
      record.typeOf(shard, ref),
      record.expiresAtMsOf(shard, ref),
      valueBytes,
      record.softEndsAtMsOf(shard, ref),
    );
  }

  /** Copies bytes `[from, to)` of a string. The buffer must have space for them. */
  #copy(shard: Shard, ref: number, from: number, to: number): void {
    writeShared(this.#writer, stringValue(shard, ref), from, to);
  }

  putString(
    database: number,
    keyView: DataView,
    keyStart: number,
    keyEnd: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    const writer = this.#writer, ring = this.#ring;
    const keyBytes = keyEnd - keyStart, valueBytes = valueEnd - valueStart;
    // Earlier effects must be published first.
    const isShort = writer.length === 0 && keyBytes < SHORT_BYTES_END &&
      valueBytes < SHORT_BYTES_END;
    const lengthBytes = stringEffectBytes(keyBytes, expiresAtMs, valueBytes);
    const units = unitsOf(lengthBytes), isReserved = isShort && units <= this.#creditUnits;
    let start = 0;
    if (isReserved) {
      start = ring.reserve(units);
      const at = ring.placeOf(start, units);
      this.#creditUnits -= units;
      this.published++;
      if (at >= 0) {
        writeStringEffect(
          ring.view,
          at,
          at + units * 8 - 8,
          database,
          keyView,
          keyStart,
          keyEnd,
          expiresAtMs,
          valueView,
          valueStart,
          valueEnd,
        );
        ring.publish(start, lengthBytes);
        return;
      }
    }
    writer.reserve(EFFECT_OVERHEAD_BYTES + lengthBytes);
    writer.putString(
      database,
      keyView,
      keyStart,
      keyEnd,
      expiresAtMs,
      valueView,
      valueStart,
      valueEnd,
    );
    if (!isReserved) return;
    // The record wraps around the end of the ring.
    ring.fill(start, writer.bytes, writer.view, writer.length, false);
    writer.length = 0;
  }

  range(shardNumber: number, key: EffectKey, from: number, to: number): void {
    const shard = this.#store.shards[shardNumber], writer = this.#writer, count = to - from;
    const ref = this.#find(shard, key), isBlock = record.isBlock(shard, ref);
    const isReferred = isBlock && count > INLINE_VALUE_BYTES_MAX;
    writer.reserve(EFFECT_OVERHEAD_BYTES + key.end - key.start + (isReferred ? 0 : count));
    writer.range(key, from, count);
    if (isReferred) this.#refer(shard, ref, from, count);
    else this.#copy(shard, ref, from, to);
  }

  remove(_shardNumber: number, key: EffectKey): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES + key.end - key.start);
    this.#writer.remove(key);
  }

  expire(_shardNumber: number, key: EffectKey, expiresAtMs: number): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES + key.end - key.start);
    this.#writer.expire(key, expiresAtMs);
  }

  deadlines(_shardNumber: number, key: EffectKey, deadlines: EffectDeadlines): void {
    this.#writer.deadlines(key, deadlines);
  }

  elements(kind: number, key: EffectKey, count: number): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES + key.end - key.start);
    this.#writer.elements(kind, key, count);
  }

  field(
    nameView: DataView,
    nameStart: number,
    nameEnd: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    const writer = this.#writer;
    writer.reserve(FIELD_OVERHEAD_BYTES + nameEnd - nameStart + valueEnd - valueStart);
    writer.bin(nameView, nameStart, nameEnd);
    writer.moment(expiresAtMs);
    writer.bin(valueView, valueStart, valueEnd);
  }

  fieldInBlock(
    nameView: DataView,
    nameStart: number,
    nameEnd: number,
    expiresAtMs: number,
    shardNumber: number,
    firstPage: number,
    lengthBytes: number,
  ): void {
    const writer = this.#writer;
    writer.reserve(FIELD_OVERHEAD_BYTES + nameEnd - nameStart);
    writer.bin(nameView, nameStart, nameEnd);
    writer.moment(expiresAtMs);
    writer.binHead(lengthBytes);
    this.#referPinned(shardNumber, firstPage, lengthBytes);
  }

  fieldName(view: DataView, start: number, end: number): void {
    this.#writer.reserve(FIELD_OVERHEAD_BYTES + end - start);
    this.#writer.bin(view, start, end);
  }

  numberRange(first: number, last: number): void {
    this.#writer.reserve(FIELD_OVERHEAD_BYTES);
    this.#writer.number(first, NaN);
    this.#writer.number(last, first);
  }

  listElements(shardNumber: number, key: EffectKey, from: number, count: number): void {
    const shard = this.#store.shards[shardNumber], lists = this.#lists, writer = this.#writer;
    lists.open(shard, this.#find(shard, key));
    writer.reserve(EFFECT_OVERHEAD_BYTES + key.end - key.start);
    writer.elements(SET_ELEMENTS, key, count);
    lists.elements(writer, from, count, this.#referPinned);
  }

  memberScore(view: DataView, start: number, end: number, score: number): void {
    this.#writer.reserve(FIELD_OVERHEAD_BYTES + end - start);
    this.#writer.bin(view, start, end);
    this.#writer.score(score);
  }

  streamRow(name: string, bytes: Uint8Array, end: number): void {
    this.#writer.streamRow(name, bytes, end);
  }

  namedRow(name: Uint8Array, nameEnd: number, bytes: Uint8Array, end: number): void {
    this.#writer.namedRow(name, nameEnd, bytes, end);
  }

  fieldExpiry(view: DataView, start: number, end: number, expiresAtMs: number): void {
    this.#writer.reserve(FIELD_OVERHEAD_BYTES + end - start);
    this.#writer.bin(view, start, end);
    this.#writer.moment(expiresAtMs);
  }

  flush(database: number): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES);
    this.#writer.flush(database);
  }

  databases(table: Uint8Array): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES + table.length);
    this.#writer.databases(table);
  }

  library(name: Uint8Array, code: Uint8Array): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES + name.length + code.length);
    this.#writer.library(name, code);
  }

  searchIndex(database: number, name: Uint8Array, definition: Uint8Array): void {
    this.#writer.reserve(EFFECT_OVERHEAD_BYTES + name.length + definition.length);
    this.#writer.searchIndex(database, name, definition);
  }

  /** Appends all effects since the last call as one record. Their shards must still be locked. */
  publish(): void {
    const writer = this.#writer;
    this.#isAtomic = false;
    this.#keptBytes = this.#askedBytes = 0;
    if (writer.length === 0) return;
    this.published++;
    if (this.#parts.length === 0 && this.#fitsRing(writer.length)) {
      this.#append(writer, false);
      writer.length = 0;
      return;
    }
    this.#publishParts();
  }

  /** After a batch: wakes the WAL writer if necessary, and releases unused reservations. */
  settle(): void {
    this.#carrier.discard();
    if (this.#reservedBytes !== 0) this.#reserve(0);
    // An idle worker keeps no more credit than this.
    this.#keepCredit(CREDIT_UNITS_KEPT_MAX);
    // A batch of reads wakes no thread, which would double its cost.
    if (this.#settledGroups === this.published) return;
    this.#settledGroups = this.published;
    if (!this.#isWrittenInPlace()) this.#ring.wake();
  }

  /** Returns all credit when the worker exits. */
  close(): void {
    this.#keepCredit(0);
  }

  /** With `interval`, writes wait while the sync is far behind, because a crash would lose more than is promised. */
  #isLate(nowMs: number): boolean {
    const ring = this.#ring;
    if (ring.fsync !== FSYNC_INTERVAL) return false;
    const sinceMs = ring.number("unsyncedSinceMs");
    return sinceMs !== 0 && nowMs - sinceMs > UNSYNCED_MS_MAX + ring.intervalMs;
  }

  #append(writer: EffectWriter, isWithParts: boolean): void {
    const units = unitsOf(writer.length);
    if (units > this.#creditUnits) {
      throw new Error(`a group of ${units} units with credit for ${this.#creditUnits}`);
    }
    this.#creditUnits -= this.#ring.append(writer.bytes, writer.view, writer.length, isWithParts);
  }

  #publishParts(): void {
    const writer = this.#writer, parts = this.#parts;
    this.#ring.addReferred(parts.reduce((bytes, part) => bytes + part.lengthBytes, writer.length));
    let carrier: RingPart | null = null;
    if (!this.#fitsRing(writer.length + PARTS_HEAD_BYTES + parts.length * PART_BYTES)) {
      carrier = this.#carrier.carry(writer.bytes.subarray(0, writer.length));
    }
    const head = new EffectWriter(
      PARTS_HEAD_BYTES + (parts.length + 1) * PART_BYTES + (carrier === null ? writer.length : 0),
    );
    encodeParts(head, carrier, parts);
    if (carrier === null) head.raw(writer.bytes.subarray(0, writer.length));
    this.#append(head, true);
    this.#parts = [];
    writer.length = 0;
    if (writer.bytes.length > BUFFER_BYTES_KEPT_MAX) this.#writer = new EffectWriter(BUFFER_BYTES);
  }

  #find(shard: Shard, key: EffectKey): number {
    const { hash, database, view, start, end } = key;
    const ref = record.findHinted(shard, hash, database, view, start, end, shard.slot);
    if (ref === 0) throw new Error(`a change of a key that shard ${shard.number} does not hold`);
    return ref;
  }

  /** Refers to a block that is already pinned for the WAL. */
  readonly #referPinned: BlockSink = (shardNumber, firstPage, lengthBytes) => {
    const at = this.#writer.length;
    this.#parts.push({ at, shardNumber, firstPage, offsetBytes: 0, lengthBytes });
  };

  #refer(shard: Shard, ref: number, offsetBytes: number, lengthBytes: number): void {
    const firstPage = this.#store.pinForLog(shard, ref);
    this.#parts.push({
      at: this.#writer.length,
      shardNumber: shard.number,
      firstPage,
      offsetBytes,
      lengthBytes,
    });
  }
}
