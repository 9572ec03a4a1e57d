// The cursor for writes to hashes. It keeps a hash packed where it can, and otherwise passes the write
// on to the segments. Callers do not know which form a hash has. Sets are never packed, but use this
// class too, so that V8 sees one kind of object in the code of segments.
import { type KeyRange, noteExpiry } from "../entries.ts";
import { Hash, KEEP_EXPIRY } from "../hash/hash.ts";
import { hasOutside } from "../hash/segment.ts";
import { smallerRecord } from "../hash/shrinking.ts";
import { TYPE_HASH } from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import type { StagedBlock } from "../memory/block.ts";
import { valueBytesOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { FieldPairs } from "./field_pairs.ts";
import { NameList, NAMES_MAX } from "./name_list.ts";
import { widthOf } from "./packed_row.ts";
import { DECLINED, RowEditor } from "./row_editor.ts";
import { listScattered, listSegment, packWith } from "./row_forms.ts";
import { noteUnpacked, PACKED_FIELDS_MIN } from "./row_policy.ts";
import { removeField } from "./row_removal.ts";
import { countsOf, TIMES_MAX } from "./row_times.ts";
import { unpackedBytes, unpackRow } from "./row_unpacking.ts";
import { SchemaChoice } from "./schema_choice.ts";
import { TimeDraft } from "./time_draft.ts";

/** Packing reads all names, so it is tried only once for every so many of them that change. */
const FIELDS_PER_TRY = 16;

const names = new NameList();
const choice = new SchemaChoice();
const onePair = new FieldPairs(1);
const changedTimes = new TimeDraft();

export class PackingHash extends Hash {
  /** The fields that were set or deleted since the hash was opened, and how many it had then. */
  #changeCount = 0;
  #openedCount = 0;
  readonly #rowEditor = new RowEditor();
  /** Builds the hash that replaces a row. */
  #builder: PackingHash | null = null;
  /** The hash of the last key that `prepareAll()` has declined, so that `link()` need not try again. */
  #declinedKeyHash = 0;

  override openForWrite(
    shard: Shard,
    ref: number,
    slot: number,
    ownerHash: number,
    nowMs: number,
  ): void {
    super.openForWrite(shard, ref, slot, ownerHash, nowMs);
    this.#changeCount = 0;
    this.#openedCount = this.fieldCount;
  }

  /**
   * The fast path of `prepare()` and `set()`. Returns the number of fields, or NO_MEMORY, or
   * DECLINED if the caller must use those methods.
   */
  prepareAll(
    shard: Shard,
    key: KeyRange,
    pairs: FieldPairs,
    expiresAtMs: number,
    nowMs: number,
    fieldsMin: number = PACKED_FIELDS_MIN,
  ): number {
    if (pairs.count < fieldsMin || !shard.schemas.isOn) return DECLINED;
    const result = this.#rowEditor.create(shard, key, pairs, expiresAtMs);
    if (result === DECLINED) this.#declinedKeyHash = key.hash;
    if (result >= 0) this.openForWrite(shard, this.#rowEditor.row.ref, 0, key.hash, nowMs);
    return result;
  }

  /** Like `prepareAll()`, for the open hash. Returns the number of new fields. It sets all or none. */
  setAll(pairs: FieldPairs): number {
    if (this.schema === 0) return DECLINED;
    const result = this.#editor.set(pairs);
    this.#endEdit();
    if (result >= 0 && pairs.hasTtls) this.#noteRowExpiry();
    return result;
  }

  /** Whether the open row stays packed if some of its fields get the same new TTL. */
  get takesTtl(): boolean {
    return (countsOf(this.shard, this.ref, this.base) & TIMES_MAX) < TIMES_MAX;
  }

  /**
   * Must follow the calls of `setFoundExpiry()`, before any other change. A packed row takes their
   * times only now, so that renewing a TTL never needs space for the old one too. Returns false if
   * out of memory, and then the row keeps all its old times.
   */
  storeTimes(): boolean {
    if (this.pendingTimes === null) return true;
    const isStored = this.#editor.replaceTimes(changedTimes);
    this.#endEdit();
    this.#noteRowExpiry();
    return isStored;
  }

  get isPacked(): boolean {
    return this.schema !== 0;
  }

  /** The memory that `expand()` needs, or 0. */
  get expansionBytes(): number {
    return this.schema === 0 ? 0 : this.bytesBound(0);
  }

  /**
   * Gives the hash a form that can take any field. Call it before reserving memory for
   * several fields. Returns false if out of memory.
   */
  expand(): boolean {
    if (this.schema === 0) return true;
    this.#builder ??= new PackingHash(this.k0, this.k1);
    const created = unpackRow(this.shard, this.ref, this.ownerHash, this.#builder);
    if (!this.replaceRecord(created)) return false;
    if (!this.isInParts) noteUnpacked(this.shard, this.capacity * 4);
    return true;
  }

  override set(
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
    if (this.schema !== 0) {
      const result = this.#setInRow(view, start, end, valueView, valueStart, valueEnd, expiresAtMs);
      if (result !== DECLINED) return result;
      if (!this.expand()) return -1;
    }
    this.#changeCount++;
    return super.set(
      view,
      start,
      end,
      bytes,
      valueView,
      valueStart,
      valueEnd,
      expiresAtMs,
      created,
    );
  }

  /** A packed row takes such values through `setAll()`. */
  override fitsCurrent(valueBytes: number): boolean {
    return this.schema === 0 && super.fitsCurrent(valueBytes);
  }

  override setFoundExpiry(expiresAtMs: number): number {
    if (this.schema !== 0) {
      if (this.#draftExpiry(expiresAtMs)) return 1;
      // The name is copied, because its schema may be freed.
      const { nameWord, nameBytes } = this.location;
      names.clear();
      names.add(this.nameBank.view, nameWord * 4, nameWord * 4 + nameBytes);
      if (!this.storeTimes() || !this.expand()) return -1;
      this.find(names.view, 0, nameBytes);
    }
    return super.setFoundExpiry(expiresAtMs);
  }

  override remove(view: DataView, start: number, end: number): boolean {
    this.#changeCount++;
    if (this.schema === 0) return super.remove(view, start, end);
    if (!this.find(view, start, end)) return false;
    assertWriteLocked(this.shard);
    this.#assertTimesStored();
    removeField(this.shard, this.ref, this.base, this.index);
    this.openRecord();
    return true;
  }

  override shrink(removed: number = 1): void {
    if (this.schema === 0) super.shrink(removed);
  }

  override link(key: KeyRange, stamp: number): void {
    const wasDeclined = this.#declinedKeyHash === key.hash;
    this.#declinedKeyHash = 0;
    if (this.#mayPack && (wasDeclined || !this.#pack()) && !this.isInParts) {
      noteUnpacked(this.shard, this.capacity * 4);
    }
    super.link(key, stamp);
  }

  override settle(): void {
    if (this.schema !== 0) return this.#shrinkRow();
    super.settle();
    const count = this.fieldCount;
    if (!this.#mayPack || this.isInParts && count <= this.#openedCount) return;
    // Keys try at different sizes, so that some are nearly complete, whatever a table's width.
    const phase = this.ownerHash >>> 12;
    const isDue = this.#changeCount > 1
      ? this.#changeCount * FIELDS_PER_TRY >= count
      : count !== this.#openedCount &&
        (count === PACKED_FIELDS_MIN || (count + phase) % FIELDS_PER_TRY === 0);
    if (isDue) this.#pack();
  }

  get #mayPack(): boolean {
    return this.schema === 0 && this.type === TYPE_HASH && this.fieldCount <= NAMES_MAX;
  }

  get #editor(): RowEditor {
    assertWriteLocked(this.shard);
    this.#rowEditor.row.open(this.shard, this.ref, this.slot, this.ownerHash);
    return this.#rowEditor;
  }

  #setInRow(
    view: DataView,
    start: number,
    end: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
    expiresAtMs: number,
  ): number {
    const editor = this.#editor;
    const { location } = this;
    const bytes = valueEnd - valueStart;
    if (expiresAtMs <= 0 && editor.append(view, start, end, valueView, valueStart, bytes)) {
      this.#endEdit();
      location.expiresAtMs = 0;
      return 1;
    }
    // A command often writes the field that it has just read.
    if (this.index >= 0) this.predicted = this.index;
    const exists = this.find(view, start, end);
    const oldAtMs = exists ? location.expiresAtMs : 0;
    const newAtMs = expiresAtMs === KEEP_EXPIRY ? oldAtMs : expiresAtMs;
    location.expiresAtMs = newAtMs;
    if (
      exists && newAtMs === oldAtMs &&
      editor.replace(this.index, this.valueStart, valueView, valueStart, bytes)
    ) {
      if (bytes !== location.valueBytes) this.#endEdit();
      return 0;
    }
    onePair.begin(view, valueView);
    return onePair.add(start, end, valueStart, valueEnd, newAtMs) ? this.setAll(onePair) : DECLINED;
  }

  /** Notes the found field's new time for `storeTimes()`. Returns false if the row cannot take it. */
  #draftExpiry(expiresAtMs: number): boolean {
    const oldAtMs = this.location.expiresAtMs;
    if (expiresAtMs === oldAtMs) return true;
    if (this.pendingTimes === null) changedTimes.load(this.shard, this.ref, this.base);
    this.pendingTimes = changedTimes;
    return changedTimes.set(this.index, expiresAtMs);
  }

  #noteRowExpiry(): void {
    const { earliestMs } = this;
    if (this.isLinked && earliestMs !== 0) noteExpiry(this.shard, this.ownerHash, earliestMs);
  }

  #assertTimesStored(): void {
    if (this.pendingTimes !== null) {
      throw new Error(`Cannot change row ${this.ref}: its times are pending`);
    }
  }

  #endEdit(): void {
    this.ref = this.#rowEditor.row.ref;
    this.openRecord();
  }

  #pack(): boolean {
    const { shard, ref } = this;
    if (this.fieldCount < PACKED_FIELDS_MIN || !shard.schemas.isOn) return false;
    const isListed = this.isInParts || hasOutside(shard.i32, this.header)
      ? !this.isDue && listScattered(this, names)
      : listSegment(shard, ref, names);
    return isListed && this.replaceRecord(packWith(choice, shard, ref, names, this.ownerHash));
  }

  #shrinkRow(): void {
    this.#assertTimesStored();
    const { shard, ref, base } = this;
    const bytes = valueBytesOf(shard, ref);
    const isMostlyAbsent = widthOf(shard.i32, base) > this.fieldCount * FIELDS_PER_TRY;
    if (isMostlyAbsent && unpackedBytes(shard, ref) < bytes / 2 && this.expand()) return;
    const created = smallerRecord(shard, ref, bytes);
    if (created === 0) return;
    this.#editor.row.moveTo(created);
    this.#endEdit();
  }
}
