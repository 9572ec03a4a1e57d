// Writes to the segments of a hash or set, field by field. The caller logs them and notifies listeners.
//
// A thread reuses one `Hash` object for all hashes. Every change requires the shard's write lock,
// and either completes or, if memory runs out, changes nothing.
import { fillPieces } from "../../bytes/piecewise_bytes.ts";
import { CLASS_UNITS, classOfUnits, freeSlot, slotUnits } from "../memory/arena.ts";
import { linkBlock, type StagedBlock } from "../memory/block.ts";
import { slotOfRef } from "../buckets/bucket_index.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import { hashKey } from "../key_hash.ts";
import * as L from "../layout.ts";
import { assertKeyLocked, assertWriteLocked } from "../lock_checks.ts";
import { endGrant } from "../memory/page.ts";
import { grant, grantAmply, segmentBytes } from "../memory/reservation.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { compactSegment } from "./segment_compaction.ts";
import * as D from "./directory.ts";
import { lowerBounds } from "./expiry_tree.ts";
import { reapLarge, reapNumbered, reapSmall } from "./field_expiry.ts";
import * as O from "./field_order.ts";
import { prepareCopy } from "./hash_copy.ts";
import { convertToLarge, convertToSmall } from "./hash_forms.ts";
import { HashReader } from "./hash_reader.ts";
import * as large from "./large_hash.ts";
import { hasFreeParts, PART_WORDS_MAX } from "../memory/part.ts";
import {
  allocateValue,
  fitsInPlace,
  freeValue,
  valueAt,
  valueUnits,
} from "../memory/outside_value.ts";
import { isOutsideName, storeName } from "../memory/outside_name.ts";
import { dropField } from "./outside_fields.ts";
import * as S from "./segment.ts";
import { isSparsePart, shrinkParts, smallerRecord } from "./shrinking.ts";

/**
 * The limits of a small hash or set, which is one segment in its record. The counts are Redis's. A
 * hash has the higher one because its fields are usually read in order, which needs no search.
 */
const SMALL_FIELDS_MAX = 512;
const SMALL_MEMBERS_MAX = 128;
const { SMALL_WORDS_MAX } = S;
/** The limit with outside values, because a small hash is read, scanned and freed in one step. */
const SMALL_LONG_FIELDS_MAX = 128;
/** Below both of these limits, a large hash is converted back to a small one. */
const TO_SMALL_FIELDS = 48;
const TO_SMALL_WORDS = 768;
/** The due parts from which `reapBriefly()` deletes fields: about 10 µs. */
const BRIEF_REAP_PARTS = 4;
/** A segment shrinks when less than a quarter of it is used, unless it is small anyway. */
const SHRINK_SHIFT = 2;
const SHRINK_WORDS_MIN = 64;
/** Extra free slots that `reserve()` requires if no pages are available. */
const RESERVE_EXTRA_SLOTS = 8;
/** Up to this length, copying by words is faster than `set()`. */
const WORD_COPY_BYTES_MAX = 320;
/** An `expiresAtMs` argument that keeps the field's current expiry time. */
export const KEEP_EXPIRY = -1;

export class Hash extends HashReader {
  /** `type` is the type of the records it creates. A set is a hash whose fields have no values. */
  constructor(k0: number, k1: number, readonly type: number = L.TYPE_HASH) {
    super(k0, k1);
    this.#smallCountMax = type === L.TYPE_HASH ? SMALL_FIELDS_MAX : SMALL_MEMBERS_MAX;
  }

  readonly #smallCountMax: number;
  /** The index slot that refers to the record, or 0 if the record is not linked. */
  slot = 0;
  /** The key's hash. Valid only while the hash is open for writing. */
  protected ownerHash = 0;
  /** The expected size of a bulk load, in words. If 0, new parts are only as large as needed. */
  #expectedWords = 0;
  /** Set from `reserve()` to `endReservation()`. The reservation may cover only the small form. */
  #isReserved = false;
  /** Whether a value of a small hash has become shorter, or was deleted, since `settle()`. */
  #hasShortened = false;
  /** In a large hash: the hashes of the names whose parts such values have left sparse. */
  readonly #sparseNames: number[] = [];

  // ---- opening ----------------------------------------------------------------------------------

  /** Opens a hash for writing. `slot` is its index slot, and `ownerHash` its key's hash. */
  openForWrite(shard: Shard, ref: number, slot: number, ownerHash: number, nowMs: number): void {
    assertKeyLocked(shard, ownerHash);
    this.slot = slot;
    this.#expectedWords = 0;
    this.#isReserved = false;
    this.#hasShortened = false;
    if (this.#sparseNames.length > 0) this.#sparseNames.length = 0;
    this.ownerHash = ownerHash;
    this.open(shard, ref, nowMs);
  }

  /**
   * Creates an empty hash with capacity for `words` of entries, and opens it for writing. It is
   * invisible until `link()`. Returns false if out of memory. `fields` is the number of distinct
   * fields to come, if known, so that the hash can start in its final form.
   */
  prepare(
    shard: Shard,
    key: KeyRange,
    words: number,
    expiresAtMs: number,
    nowMs: number,
    fields = 0,
  ): boolean {
    if (fields > this.#smallCountMax || fields > 1 && words > SMALL_WORDS_MAX) {
      return this.#prepareLarge(shard, key, words, expiresAtMs, nowMs, fields);
    }
    const bytes = (Math.min(words, SMALL_WORDS_MAX) + S.HEADER_WORDS) * 4;
    const created = entries.prepareRecord(shard, key, this.type, bytes, expiresAtMs);
    if (created === 0) return false;
    S.clearSegment(shard.i32, valueStartOf(shard, created) >>> 2);
    this.openForWrite(shard, created, 0, key.hash, nowMs);
    return true;
  }

  #prepareLarge(
    shard: Shard,
    key: KeyRange,
    words: number,
    expiresAtMs: number,
    nowMs: number,
    fields: number,
  ): boolean {
    const segments = large.segmentsFor(fields, words), kind = this.type | L.FLAG_PARTS;
    const isOrdered = this.type === L.TYPE_HASH && O.fitsOrder(fields, words);
    const bytes = isOrdered ? O.orderedDirectoryBytes(fields) : D.directoryBytes(segments);
    const created = entries.prepareRecord(shard, key, kind, bytes, expiresAtMs);
    if (created === 0) return false;
    if (!D.initDirectory(shard, created, key.hash, segments)) {
      entries.discardPrepared(shard, created);
      return false;
    }
    this.openForWrite(shard, created, 0, key.hash, nowMs);
    if (isOrdered) O.beginOrder(shard, this.header);
    this.#expectedWords = words;
    return true;
  }

  /** Like `prepare()`, but copies the hash `ref` of shard `from`, which may be the same shard. */
  prepareCopy(
    from: Shard,
    ref: number,
    shard: Shard,
    key: KeyRange,
    expiresAtMs: number,
    nowMs: number,
  ): boolean {
    const created = prepareCopy(from, ref, shard, key, expiresAtMs);
    if (created !== 0) this.openForWrite(shard, created, 0, key.hash, nowMs);
    return created !== 0;
  }

  /** Stores the prepared hash under the key, replacing any old value. */
  link(key: KeyRange, stamp: number): void {
    const { shard, ref } = this, earliestMs = this.earliestMs;
    entries.linkPrepared(shard, key, ref, null, stamp);
    this.slot = slotOfRef(shard, key.hash >>> shard.addressShift, ref);
    if (earliestMs !== 0) entries.noteExpiry(shard, key.hash, earliestMs);
  }

  /** Frees a prepared hash that was not linked. */
  discard(): void {
    entries.discardPrepared(this.shard, this.ref);
  }

  /** Whether the index refers to this hash. */
  get isLinked(): boolean {
    return this.slot !== 0;
  }

  // ---- bulk loading of a prepared hash ----------------------------------------------------------

  hashOfName(view: DataView, start: number, end: number): number {
    return hashKey(view, start, end - start, this.k0, this.k1, 0);
  }

  segmentOf(nameHash: number): number {
    return D.segmentNumber(nameHash, this.segmentCount);
  }

  /** Allocates an empty segment for `words` of fields, and moves to it. Returns false if out of memory. */
  beginSegment(number: number, words: number): boolean {
    const least = Math.min(words, PART_WORDS_MAX - S.HEADER_WORDS - S.EXPIRY_WORDS);
    this.enter(
      number,
      large.prependPart(this.shard, this.header, this.ownerHash, number, least, false),
    );
    return this.part !== 0;
  }

  /**
   * The fast path of `set()` for a new, short field without a TTL. Returns false and changes nothing
   * if it does not apply. In a large hash, only such calls may have followed `beginSegment()`.
   */
  appendShort(
    view: DataView,
    start: number,
    end: number,
    valueStart: number,
    valueEnd: number,
  ): boolean {
    const { bank: { i32 }, name, location } = this;
    assertWriteLocked(this.shard);
    if (isOutsideName(end - start)) return false;
    name.set(view, start, end);
    if (S.findSlot(i32, this.base, this.capacity, name, this.capacity) >= 0) return false;
    if (!this.#addShort(valueEnd - valueStart)) return false;
    let word = location.valueWord;
    for (let at = valueStart; at < valueEnd; at += 4) i32[word++] = view.getInt32(at, true);
    if (this.isInParts) {
      this.shard.i32[this.header + D.FIELDS]++;
      this.shard.i32[this.header + D.WORDS] += location.entryWords + 1;
    }
    return true;
  }

  // ---- writing; requires the write lock ---------------------------------------------------------

  /**
   * Sets a field's value and expiry time (0 for none, or KEEP_EXPIRY). Returns 1 if the field is
   * new, 0 if it existed, and −1 if out of memory, with nothing changed. An expired field of that
   * name must have been deleted by `reap()` or `reapField()`.
   *
   * Views must be readable for 3 bytes past the end, and `bytes` and `valueView` cover the same
   * buffer. `created` is the value's memory from `allocateValue()`, or a block that holds the
   * value. The caller owns it until the call succeeds.
   */
  set(
    view: DataView,
    start: number,
    end: number,
    bytes: Uint8Array,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
    expiresAtMs: number,
    created: number | StagedBlock = 0,
  ): number {
    assertWriteLocked(this.shard);
    const { location } = this, valueBytes = valueEnd - valueStart;
    this.name.set(view, start, end);
    const exists = this.locate();
    if (expiresAtMs === KEEP_EXPIRY) expiresAtMs = exists ? location.expiresAtMs : 0;
    const oldWord = exists && location.isOutside ? location.valueWord : 0;
    if (oldWord !== 0 || S.isOutside(end - start, valueBytes)) {
      const value = bytes.subarray(valueStart, valueEnd);
      if (!this.#setOutside(exists, oldWord, value, expiresAtMs, created)) return -1;
    } else {
      if (!this.#createOrResizeEntry(exists, valueBytes, expiresAtMs)) return -1;
      const { i32, u8 } = this.bank;
      let word = location.valueWord;
      if (valueBytes > WORD_COPY_BYTES_MAX) {
        u8.set(bytes.subarray(valueStart, valueEnd), word * 4);
      } else {
        for (let at = valueStart; at < valueEnd; at += 4) {
          i32[word++] = valueView.getInt32(at, true);
        }
      }
    }
    if (expiresAtMs !== 0) this.#noteExpiry(expiresAtMs);
    if (this.isInParts) this.#splitWhileCrowded();
    else if (valueBytes > S.VALUE_BYTES_MAX && !this.#isReserved) this.#convertIfLong();
    return exists ? 0 : 1;
  }

  /** Makes a small hash large if it exceeds SMALL_LONG_FIELDS_MAX and memory allows it. */
  #convertIfLong(): boolean {
    return this.fieldCount > SMALL_LONG_FIELDS_MAX && S.hasOutside(this.shard.i32, this.base) &&
      this.#convertToLarge();
  }

  /** Adds a field without a value or TTL, such as a set member. Returns the same as `set()`. */
  setName(view: DataView, start: number, end: number): number {
    assertWriteLocked(this.shard);
    this.name.set(view, start, end);
    if (this.seek()) {
      if (S.isShortSlot(this.bank.i32, this.base, this.index)) return 0;
      return this.set(view, start, end, NO_VALUE, view, 0, 0, 0);
    }
    if (!this.#createOrResizeEntry(false, 0, 0)) return -1;
    if (this.isInParts) this.#splitWhileCrowded();
    return 1;
  }

  /**
   * Creates or resizes the current field's entry for a value of `valueBytes`. Returns false and
   * changes nothing if out of memory.
   */
  #createOrResizeEntry(exists: boolean, valueBytes: number, expiresAtMs: number): boolean {
    const { shard, bank, location } = this, i32 = shard.i32;
    const oldMs = exists ? location.expiresAtMs : 0;
    if (exists) {
      const before = location.entryWords;
      if (!S.rewriteInPlace(bank.i32, this.base, this.index, valueBytes, expiresAtMs, location)) {
        if (!this.#replace(valueBytes, expiresAtMs)) return false;
      }
      if (this.isInParts) i32[this.header + D.WORDS] += location.entryWords - before;
      if (location.entryWords < before) this.#noteShortened();
    } else {
      if (this.isInParts && large.isCrowded(shard, this.header, large.OVERCROWDED_FACTOR)) {
        // The last splits have lacked memory. In a full cache a field always finds some small slot, so
        // nothing would be evicted, and the segments would grow until they rejected all fields.
        const isSplit = this.#splitWhileCrowded();
        this.seek();
        if (!isSplit) return false;
      }
      const isAdded = isOutsideName(this.name.bytes)
        ? this.#addOutsideName(valueBytes, expiresAtMs)
        : expiresAtMs === 0 && this.#addShort(valueBytes) || this.#add(valueBytes, expiresAtMs);
      if (!isAdded) return false;
      if (this.isInParts) {
        i32[this.header + D.FIELDS]++;
        i32[this.header + D.WORDS] += location.entryWords + 1;
        if (i32[this.header + D.ORDER_END] !== 0) this.#addToOrder();
      }
    }
    this.#countExpiry(oldMs, expiresAtMs);
    return true;
  }

  #noteShortened(): void {
    if (!this.isInParts) this.#hasShortened = true;
    else if (isSparsePart(this.bank.i32, this.base, this.capacity)) {
      this.#sparseNames.push(this.name.hash);
    }
  }

  /**
   * Ends a command or an effect on a linked hash, and frees the space of values that it has shortened.
   * Until then, its later pairs may need that space. The record may move.
   */
  settle(): void {
    const { shard } = this;
    const count = this.#sparseNames.length;
    if (this.#hasShortened && !this.isInParts) {
      const created = smallerRecord(shard, this.ref, this.#usedWords() * 4);
      if (created !== 0) this.#moveTo(created, -1);
    } else if (count > 0 && this.isInParts) {
      for (const nameHash of this.#sparseNames.splice(0)) {
        shrinkParts(shard, this.header, this.ownerHash, this.segmentOf(nameHash));
      }
      this.shrink(count);
    }
    this.#hasShortened = false;
  }

  /**
   * Appends the field just added to the order list. If there is no memory for that, the hash stops
   * keeping its order.
   */
  #addToOrder(): void {
    const { shard } = this, fields = this.fieldCount, bytes = valueBytesOf(shard, this.ref);
    if (fields > O.ORDERED_FIELDS_MAX) return this.#dropOrder();
    if (O.isOrderFull(shard, this.header, bytes)) {
      const wanted = O.orderedDirectoryBytes(fields);
      if (wanted > bytes && !this.#resizeDirectory(wanted)) return this.#dropOrder();
      // `compactOrder()` may already add the new field. Appending it again below does no harm.
      O.compactOrder(shard, this.header, this.k0, this.k1);
    }
    O.appendToOrder(shard, this.header, this.name.hash);
  }

  #dropOrder(): void {
    const { i32 } = this.shard;
    i32[this.header + D.ORDER_END] = 0;
    this.#resizeDirectory(D.directoryBytes(i32[this.header + D.SEGMENTS]));
  }

  /**
   * Stores a value when the old or the new one is outside the segment. `oldWord` locates the old
   * value's reference, or is 0 if that value is not outside.
   */
  #setOutside(
    exists: boolean,
    oldWord: number,
    value: Uint8Array,
    expiresAtMs: number,
    preallocated: number | StagedBlock,
  ): boolean {
    const { shard, name, location } = this, { i32 } = this.bank, lengthBytes = value.length;
    const oldBytes = oldWord === 0 ? 0 : i32[oldWord], old = oldWord === 0 ? 0 : i32[oldWord + 1];
    const isOutside = S.isOutside(name.bytes, lengthBytes);
    const isInPlace = isOutside && old !== 0 && preallocated === 0 &&
      fitsInPlace(oldBytes, lengthBytes);
    let created = 0;
    if (typeof preallocated !== "number") created = preallocated.firstPage + 1;
    else if (isOutside) {
      created = isInPlace
        ? old
        : preallocated !== 0
        ? preallocated
        : this.#allocateValue(lengthBytes);
    }
    if (isOutside && created === 0) return false;
    if (!this.#createOrResizeEntry(exists, lengthBytes, expiresAtMs)) {
      if (isOutside && !isInPlace && preallocated === 0) freeValue(shard, lengthBytes, created);
      return false;
    }
    const { bank } = this, word = location.valueWord;
    if (!isOutside) bank.u8.set(value, word * 4);
    else {
      bank.i32[word] = lengthBytes;
      bank.i32[word + 1] = created;
      if (typeof preallocated !== "number") linkBlock(this.shard, preallocated);
      else fillPieces(valueAt(bank, word), 0, value);
    }
    if (old !== 0 && !isInPlace) freeValue(shard, oldBytes, old);
    this.#addOutsideUnits(
      (isOutside ? valueUnits(lengthBytes) : 0) - (old !== 0 ? valueUnits(oldBytes) : 0),
    );
    return true;
  }

  #allocateValue(lengthBytes: number): number {
    const { name } = this, hash = hashKey(name.view, name.start, name.bytes, this.k0, this.k1, 0);
    return allocateValue(this.shard, this.ownerHash, hash, lengthBytes);
  }

  #addOutsideUnits(units: number): void {
    if (this.isInParts) this.shard.i32[this.header + D.OUTSIDE] += units;
  }

  /**
   * Preallocates the outside memory for a field's new value, to be passed to `set()`. Returns 0 if
   * the value is inline or can overwrite the old one, and −1 if out of memory.
   */
  allocateValue(view: DataView, start: number, end: number, lengthBytes: number): number {
    if (!S.isOutside(end - start, lengthBytes)) return 0;
    if (this.find(view, start, end) && this.location.isOutside) {
      if (fitsInPlace(this.lengthBytes, lengthBytes)) return 0;
    }
    this.name.set(view, start, end);
    const created = this.#allocateValue(lengthBytes);
    return created === 0 ? -1 : created;
  }

  /** Returns whether a value of this length is stored outside its segment. */
  isLong(nameBytes: number, lengthBytes: number): boolean {
    return S.isOutside(nameBytes, lengthBytes);
  }

  /** Frees a result of `allocateValue()` that `set()` did not use. */
  freeValue(lengthBytes: number, created: number): void {
    freeValue(this.shard, lengthBytes, created);
  }

  /** Returns whether a value of this length can overwrite the one that `findPredicted()` found. */
  fitsCurrent(valueBytes: number): boolean {
    return (valueBytes + 3) >>> 2 === (this.location.valueBytes + 3) >>> 2 &&
      valueBytes <= S.SHORT_VALUE_MAX;
  }

  /**
   * Overwrites the value that `findPredicted()` found. `fitsCurrent()` must have returned true, and
   * `view` must be readable for 3 bytes past `end`.
   */
  overwriteCurrent(view: DataView, start: number, end: number): void {
    assertWriteLocked(this.shard);
    const i32 = this.shard.i32, at = this.base + S.HEADER_WORDS + this.predicted - 1;
    i32[at] = S.withValueBytes(i32[at], end - start);
    let word = this.location.valueWord;
    for (let from = start; from < end; from += 4) i32[word++] = view.getInt32(from, true);
  }

  /**
   * Sets a field's expiry time, or 0 for none. Returns 1 on success, 0 if the field is missing, and
   * −1 if out of memory, with nothing changed.
   */
  setExpiry(view: DataView, start: number, end: number, expiresAtMs: number): number {
    return this.find(view, start, end) ? this.setFoundExpiry(expiresAtMs) : 0;
  }

  /** Like `setExpiry()`, for the field that `find()` found. */
  setFoundExpiry(expiresAtMs: number): number {
    assertWriteLocked(this.shard);
    const { bank, location, name: { view, start, end } } = this,
      { valueWord, valueBytes } = location;
    if (expiresAtMs === 0 && location.expiresAtMs === 0) return 1;
    if (location.isOutside) return this.#setOutsideExpiry(expiresAtMs);
    if (location.hasExpiry) {
      this.#countExpiry(location.expiresAtMs, expiresAtMs);
      S.rewriteInPlace(bank.i32, this.base, this.index, valueBytes, expiresAtMs, location);
      if (expiresAtMs !== 0) this.#noteExpiry(expiresAtMs);
      return 1;
    }
    // The entry has no space for an expiry time, so it is rewritten.
    scratchValue.set(bank.u8.subarray(valueWord * 4, valueWord * 4 + valueBytes));
    const result = this.set(
      view,
      start,
      end,
      scratchValue,
      scratchView,
      0,
      valueBytes,
      expiresAtMs,
    );
    return result < 0 ? -1 : 1;
  }

  #setOutsideExpiry(expiresAtMs: number): number {
    const { bank: { i32 }, location } = this, lengthBytes = i32[location.valueWord];
    const value = i32[location.valueWord + 1];
    if (!this.#createOrResizeEntry(true, lengthBytes, expiresAtMs)) return -1;
    this.bank.i32[location.valueWord] = lengthBytes;
    this.bank.i32[location.valueWord + 1] = value;
    if (expiresAtMs !== 0) this.#noteExpiry(expiresAtMs);
    if (this.isInParts) this.#splitWhileCrowded();
    return 1;
  }

  /** Deletes a field, or returns false if it is missing. The caller deletes an emptied hash. */
  remove(view: DataView, start: number, end: number): boolean {
    assertWriteLocked(this.shard);
    if (!this.find(view, start, end)) return false;
    const { shard, bank, location } = this, i32 = shard.i32;
    if (location.isLong) {
      this.#countExpiry(location.expiresAtMs, 0);
      this.#addOutsideUnits(-dropField(bank, location));
    }
    S.removeField(bank.i32, this.base, this.capacity, this.index, location);
    if (this.isInParts) {
      i32[this.header + D.FIELDS]--;
      i32[this.header + D.WORDS] -= location.entryWords + 1;
      if (S.countOf(bank.i32, this.base) === 0) {
        D.replacePart(shard, this.header, this.number, this.part, 0);
      }
    } else this.#hasShortened = true;
    this.predicted = this.index;
    this.shrink();
    return true;
  }

  /** Deletes the expired fields, in at most `partsMax` parts of a large hash. Returns how many. */
  reap(partsMax: number = Infinity): number {
    if (!this.isDue) return 0;
    const { shard } = this;
    const removed = this.isInParts
      ? reapLarge(shard, this.header, this.nowMs, partsMax)
      : reapSmall(shard, this.ref, this.nowMs);
    return this.#endReap(removed);
  }

  /** Like `reap()`, but a hash of more than one leaf leaves a backlog to active expiry. */
  reapBriefly(): number {
    const isLong = this.isInParts && D.leafCount(this.shard, this.header) > 1;
    return this.reap(isLong ? BRIEF_REAP_PARTS : Infinity);
  }

  /** Deletes the expired fields of the segment that a name belongs to. Returns how many. */
  reapField(view: DataView, start: number, end: number): number {
    if (!this.isInParts) return this.reap();
    const nameHash = hashKey(view, start, end - start, this.k0, this.k1, 0);
    const number = D.segmentNumber(nameHash, this.segmentCount);
    return this.#endReap(reapNumbered(this.shard, this.header, number, this.nowMs));
  }

  #endReap(removed: number): number {
    if (removed > 0) this.shrink(removed);
    this.openRecord();
    return removed;
  }

  /** Counts all remaining fields as expired. The caller deletes the key next. */
  countAllExpired(): void {
    this.shard.counts[L.EXPIRED_FIELDS] += this.fieldCount;
  }

  /** Returns the most words that a field of these lengths takes in its segment, with its slot. */
  wordsFor(nameBytes: number, valueBytes: number, expires: boolean): number {
    return S.entryWordsFor(nameBytes, valueBytes, expires) + 1;
  }

  /** Returns how many additional words it would take to set a field to a value of `valueBytes`. */
  wordsToSet(
    view: DataView,
    start: number,
    end: number,
    valueBytes: number,
    expires: boolean,
  ): number {
    const words = this.wordsFor(end - start, valueBytes, expires);
    if (!this.find(view, start, end)) return words;
    const growth = words - 1 - this.location.entryWords;
    if (growth <= 0) return 0;
    // The new entry reuses the space of the old one. A small hash gets room for both, because
    // `#trim()` might not get out of a slot that is only slightly too large.
    return this.isInParts ? growth : words - 1;
  }

  /** Returns the outside memory that is freed if a field is set to a value of `valueBytes`. */
  bytesToFree(view: DataView, start: number, end: number, valueBytes: number): number {
    if (!this.find(view, start, end) || !this.location.isOutside) return 0;
    const isInPlace = S.isOutside(end - start, valueBytes) &&
      fitsInPlace(this.lengthBytes, valueBytes);
    return isInPlace ? 0 : valueUnits(this.lengthBytes) * 8;
  }

  /** Returns whether this is a small hash with `words` of free space. */
  hasSpace(words: number): boolean {
    return !this.isInParts &&
      S.freeWords(this.shard.i32, this.base, this.capacity) >= words + 2;
  }

  /**
   * Reserves memory for `fields` fields that are new or grow. `words` is the size that they add, and
   * `wordsEach` the size of the largest entry. `outsideBytes` is the memory for names that are
   * stored outside their segment. Returns false if out of memory.
   *
   * For a large hash it reserves pages, or else checks that the shard has a free slot for every
   * field. `endReservation()` releases the unused pages.
   */
  reserve(words: number, wordsEach: number, fields: number, outsideBytes = 0): boolean {
    this.#isReserved = true;
    const { shard } = this, i32 = shard.i32;
    if (!this.isInParts && outsideBytes === 0) {
      const need = words + S.EXPIRY_WORDS, free = S.freeWords(i32, this.base, this.capacity);
      if (free + S.deadWords(i32, this.base) >= need) return true;
      const wanted = this.#usedWords() + need;
      if (this.fieldCount + fields <= this.#smallCountMax && wanted <= SMALL_WORDS_MAX) {
        return this.#resize(wanted, -1);
      }
    }
    if (grant(shard, segmentBytes(words * 4, fields) + outsideBytes)) return true;
    if (outsideBytes > 0) return false;
    const slots = fields + (fields >>> 2) + RESERVE_EXTRA_SLOTS;
    return hasFreeParts(shard, wordsEach + S.HEADER_WORDS + S.EXPIRY_WORDS, slots);
  }

  /** Like `reserve()`, but only for a large hash, and only if memory is plentiful. */
  reserveAmply(words: number, fields: number): boolean {
    return this.isInParts && grantAmply(this.shard, segmentBytes(words * 4, fields));
  }

  /** Releases what is left of the reservation of `reserve()`. */
  endReservation(): void {
    this.#isReserved = false;
    if (this.type === L.TYPE_HASH && !this.isInParts && !this.#convertIfLong()) this.#trim();
    endGrant(this.shard);
  }

  /**
   * Moves a small hash to a smaller slot if it fits there. `reserve()` allows for the old and the
   * new entry of each field that grows, and a rewritten hash would keep that space.
   */
  #trim(): void {
    const { shard, ref } = this, used = this.#usedWords();
    const units = (this.base + used + 1 >>> 1) - ref;
    if (CLASS_UNITS[classOfUnits(units)] >= slotUnits(shard, ref)) return;
    const created = entries.reallocateRecord(shard, ref, 0, used * 4);
    if (created === 0) return;
    // The allocator may offer a larger slot instead of taking a page.
    if (slotUnits(shard, created) < slotUnits(shard, ref)) this.#moveTo(created, -1);
    else freeSlot(shard, created);
  }

  /** Shrinks the hash after `removed` fields were deleted, if possible. */
  shrink(removed: number = 1): void {
    const { shard } = this, i32 = shard.i32;
    if (!this.isInParts) {
      const used = this.#usedWords();
      if (this.capacity > SHRINK_WORDS_MIN && used < this.capacity >>> SHRINK_SHIFT) {
        this.#resize(used + (used >>> 2), -1);
      }
      return;
    }
    const header = this.header;
    large.mergeWhileSparse(shard, header, this.ownerHash, removed);
    if (i32[header + D.FIELDS] < TO_SMALL_FIELDS && i32[header + D.WORDS] < TO_SMALL_WORDS) {
      this.#convertToSmall();
    }
  }

  /** Like `#add()`, for a long name, which it first stores outside the segment. */
  #addOutsideName(valueBytes: number, expiresAtMs: number): boolean {
    const { shard, name } = this;
    name.reference = storeName(shard, this.ownerHash, name.hash, name.view, name.start, name.end);
    if (name.reference === 0) return false;
    if (!this.#add(valueBytes, expiresAtMs)) {
      freeValue(shard, name.bytes, name.reference);
      return false;
    }
    this.#addOutsideUnits(valueUnits(name.bytes));
    return true;
  }

  /** The fast path of `#add()`, for a short entry that fits in the current segment as it is. */
  #addShort(valueBytes: number): boolean {
    const { bank: { i32 }, base } = this, count = S.countOf(i32, base);
    if (this.isInParts ? this.part === 0 : count >= this.#smallCountMax) return false;
    if (!S.addShortField(i32, base, this.capacity, this.name, valueBytes, this.location)) {
      return false;
    }
    this.index = count;
    this.predicted = count + 1;
    return true;
  }

  /** Adds the entry for a new field, after `seek()` has failed to find it. */
  #add(valueBytes: number, expiresAtMs: number): boolean {
    const { name, location, isInParts } = this, { i32 } = this.bank, expires = expiresAtMs !== 0;
    const words = S.entryWordsFor(name.bytes, valueBytes, expires) + 1;
    if (!this.isInParts) {
      const need = words + S.extraHeaderWords(i32, this.base, expires);
      if (S.countOf(i32, this.base) >= this.#smallCountMax) {
        if (!this.#convertToLarge()) return false;
      } else if (!this.#ensureSmallSpace(need, -1)) return false;
    }
    if (!this.isInParts) {
      if (expires) S.addExpiryWords(i32, this.base);
    } else if (!isInParts) {
      name.hash = hashKey(name.view, name.start, name.bytes, this.k0, this.k1, 0);
      if (!this.#enterPartWithSpace(words, expires)) return false;
    } else if (this.part === 0 || expires || S.freeWords(i32, this.base, this.capacity) < words) {
      if (!this.#enterPartWithSpace(words, expires)) return false;
    }
    S.addField(this.bank.i32, this.base, this.capacity, name, valueBytes, expiresAtMs, location);
    this.index = S.countOf(this.bank.i32, this.base) - 1;
    this.predicted = this.index + 1;
    return true;
  }

  /** Moves to a part of the name's segment with `words` free. Returns false if out of memory. */
  #enterPartWithSpace(words: number, expires: boolean): boolean {
    const { shard, header, segmentCount } = this,
      number = D.segmentNumber(this.name.hash, segmentCount);
    const firstWords = D.segmentShare(this.#expectedWords, number, segmentCount);
    const part = large.partWithSpace(
      shard,
      header,
      this.ownerHash,
      number,
      words,
      expires,
      firstWords,
    );
    this.enter(number, part);
    return part !== 0;
  }

  /** Replaces the current field's entry with a new one. */
  #replace(valueBytes: number, expiresAtMs: number): boolean {
    const { name, location } = this, { i32 } = this.bank, expires = expiresAtMs !== 0;
    const words = S.entryWordsFor(name.bytes, valueBytes, expires);
    const need = words + S.extraHeaderWords(i32, this.base, expires);
    if (S.freeWords(i32, this.base, this.capacity) >= need) {
      S.dropEntry(i32, this.base, location);
    } else if (!this.isInParts) {
      if (!this.#ensureSmallSpace(need, this.index)) return false;
      // The hash has become large, so the field has moved.
      if (this.isInParts) return this.locate() && this.#replace(valueBytes, expiresAtMs);
    } else if (!this.#ensurePartSpace(words, need, expires)) {
      return this.#moveToNewPart(valueBytes, expiresAtMs);
    }
    if (expires) S.addExpiryWords(this.bank.i32, this.base);
    S.writeEntry(
      this.bank.i32,
      this.base,
      this.capacity,
      this.index,
      name,
      valueBytes,
      expiresAtMs,
      location,
    );
    return true;
  }

  /**
   * Drops the current field's entry, and compacts or grows its part to fit the new one. Returns
   * false and changes nothing if it cannot.
   */
  #ensurePartSpace(words: number, need: number, expires: boolean): boolean {
    const { shard, location } = this, { i32 } = this.bank;
    const free = S.freeWords(i32, this.base, this.capacity);
    if (free + S.deadWords(i32, this.base) + location.entryWords >= need) {
      compactSegment(i32, this.base, this.capacity, this.base, this.capacity, this.index);
      return true;
    }
    const created = large.growPart(
      shard,
      this.header,
      this.ownerHash,
      this.number,
      this.part,
      words,
      this.index,
      expires,
    );
    if (created === 0) return false;
    const index = this.index;
    this.enter(this.number, created);
    this.index = index;
    return true;
  }

  /** Moves the current field to a new part of its segment, because its own part is full. */
  #moveToNewPart(valueBytes: number, expiresAtMs: number): boolean {
    const { shard, name, location } = this, { i32 } = this.bank;
    const part = this.part, index = this.index, expires = expiresAtMs !== 0;
    const words = S.entryWordsFor(name.bytes, valueBytes, expires) + 1;
    const created = large.prependPart(
      shard,
      this.header,
      this.ownerHash,
      this.number,
      words,
      expires,
    );
    if (created === 0) return false;
    const base = this.base, capacity = this.capacity;
    S.removeField(i32, base, capacity, index, location);
    if (S.countOf(i32, base) === 0) D.replacePart(shard, this.header, this.number, part, 0);
    this.enter(this.number, created);
    S.addField(this.bank.i32, this.base, this.capacity, name, valueBytes, expiresAtMs, location);
    this.index = S.countOf(this.bank.i32, this.base) - 1;
    return true;
  }

  /**
   * Makes `need` words available in a small hash, which may turn it into a large one. The entry of
   * slot `omitSlot` (−1 for none) may be dropped. Returns false and changes nothing if out of
   * memory.
   */
  #ensureSmallSpace(need: number, omitSlot: number): boolean {
    const { shard, location } = this, i32 = shard.i32;
    const free = S.freeWords(i32, this.base, this.capacity);
    if (free >= need) return true;
    const droppedWords = omitSlot < 0 ? 0 : location.entryWords;
    if (free + S.deadWords(i32, this.base) + droppedWords >= need) {
      compactSegment(i32, this.base, this.capacity, this.base, this.capacity, omitSlot);
      return true;
    }
    const wanted = this.#usedWords() - droppedWords + need;
    const isOnlyField = S.countOf(i32, this.base) === (omitSlot < 0 ? 0 : 1);
    if (wanted > SMALL_WORDS_MAX && !isOnlyField) return this.#convertToLarge();
    return this.#resize(wanted, omitSlot);
  }

  /** Returns the number of words in use in a small hash. */
  #usedWords(): number {
    return S.usedWords(this.shard.i32, this.base);
  }

  #resize(words: number, omitSlot: number): boolean {
    const created = entries.reallocateRecord(this.shard, this.ref, 0, words * 4);
    if (created !== 0) this.#moveTo(created, omitSlot);
    return created !== 0;
  }

  /** Moves a small hash into the record `created`, without the entry of `omitSlot`. */
  #moveTo(created: number, omitSlot: number): void {
    const { shard, ref } = this, i32 = shard.i32;
    const to = valueStartOf(shard, created) >>> 2, capacity = valueBytesOf(shard, created) >>> 2;
    compactSegment(i32, this.base, this.capacity, to, capacity, omitSlot);
    entries.replaceRecord(shard, this.slot, ref, created);
    this.ref = created;
    this.base = this.header = to;
    this.capacity = capacity;
  }

  #convertToLarge(): boolean {
    return this.replaceRecord(
      convertToLarge(this.shard, this.ref, this.ownerHash, this.k0, this.k1),
    );
  }

  #convertToSmall(): boolean {
    const { shard, ref } = this, created = convertToSmall(shard, ref, this.k0, this.k1);
    if (created !== 0) D.dropSegments(shard, ref);
    return this.replaceRecord(created);
  }

  /**
   * Replaces the record with `created`, the same hash in another form. Returns false if `created`
   * is 0.
   */
  protected replaceRecord(created: number): boolean {
    if (created === 0) return false;
    entries.replaceRecord(this.shard, this.slot, this.ref, created);
    this.ref = created;
    this.openRecord();
    return true;
  }

  /** Splits segments while they are too full on average. Returns false if out of memory. */
  #splitWhileCrowded(): boolean {
    const { shard } = this, i32 = shard.i32;
    for (
      let left = large.RESIZE_STEPS_MAX;
      left > 0 && large.isCrowded(shard, this.header);
      left--
    ) {
      const isTooLong = !O.fitsOrder(0, i32[this.header + D.WORDS]);
      if (isTooLong && O.hasOrder(shard, this.header)) this.#dropOrder();
      const bytes = D.directoryBytes(i32[this.header + D.SEGMENTS] + 1);
      if (bytes > valueBytesOf(shard, this.ref) && !this.#resizeDirectory(bytes)) return false;
      if (!large.split(shard, this.header, this.ownerHash, this.k0, this.k1)) return false;
    }
    return true;
  }

  #resizeDirectory(bytes: number): boolean {
    const { shard, ref } = this, keptBytes = Math.min(bytes, valueBytesOf(shard, ref));
    const created = entries.reallocateRecord(shard, ref, L.FLAG_PARTS, bytes);
    if (created === 0) return false;
    const from = this.header, to = D.headerOf(shard, created);
    shard.i32.copyWithin(to, from, from + (keptBytes >>> 2));
    entries.replaceRecord(shard, this.slot, ref, created);
    this.ref = created;
    this.header = to;
    return true;
  }

  #countExpiry(oldMs: number, newMs: number): void {
    if (!this.isInParts || oldMs === newMs) return;
    D.countExpiry(this.shard, this.header, oldMs, newMs);
    D.advanceVersion(this.shard, this.header, this.number);
  }

  /** Lowers the expiry bounds of the segment, the hash and the shard for the field just written. */
  #noteExpiry(expiresAtMs: number): void {
    const { shard } = this;
    S.lowerEarliest(this.bank.i32, this.base, expiresAtMs);
    if (this.isInParts) lowerBounds(shard, this.header, this.number, expiresAtMs);
    if (this.isLinked) entries.noteExpiry(shard, this.ownerHash, expiresAtMs);
  }
}

const NO_VALUE = new Uint8Array(0);
const scratchValue = new Uint8Array(S.VALUE_BYTES_MAX + 8);
const scratchView = new DataView(scratchValue.buffer);
