// Write access to hashes (`c.hash`). `commit()` logs all changes of one command together.
import { BAD_FORMAT } from "../protocol/error_replies.ts";
import {
  type ChangeEvent,
  DECLINED,
  DRAINING_OVERDRAFT,
  entries,
  FieldPairs,
  isOutsideName,
  KEEP_EXPIRY,
  mutating,
  NO_MEMORY,
  NO_OVERDRAFT,
  OutsideReservation,
  segmentBytes,
  segmentBytesMin,
  type Shard,
  TYPE_HASH,
} from "../store/store.ts";
import type { KeyAccess } from "./key_access.ts";
import type { HashFields } from "../rdb/hash.ts";
import { discardStaged, isStaged, unstagedBytes } from "./large_arguments.ts";
import { hasLogSpaceForNames } from "./long_names.ts";
import type { Staging } from "./staging.ts";
import { COMPUTED, DELETED, EXPIRES, HashChanges, SET } from "./hash_changes.ts";
import { HashReader, LOG_BYTES_PER_FIELD } from "./hash_reader.ts";
import { PaddedBytes } from "./padded_bytes.ts";
import { findRepeats, mayEvictMuch, REPEATED } from "./repeated_names.ts";
import { restoredRow } from "./restored_row.ts";

export { KEEP_EXPIRY };

/** The distance from one value argument to the next, in a list of field-value pairs. */
const PAIR_STEP = 2;
/** The first argument that can name a field. */
const FIELD_INDEX = 2;
/** The due parts that a write frees when it first lacks memory: a few milliseconds. */
const RETRY_REAP_PARTS = 1024;
/** An upper bound on the memory that a TTL adds to a field, with the unused space of its segment. */
const TTL_BYTES_MAX = 32;

/** Changes the fields of one hash at a time. The shard must be locked for writing. */
export class HashAccess extends HashReader {
  readonly #changes: HashChanges;
  /** Whether `commit()` has to release a memory reservation. */
  #hasReservation = false;
  /** Whether `findForWrite()` may have left expired fields in the hash. */
  #hasBacklog = false;
  /** The due parts to free in this attempt of the command, and in the next. 0 means only a few. */
  #reapParts = 0;
  #nextReapParts = 0;
  /** The buffer into which a handler writes a value for `setComputed()`. */
  readonly computed: PaddedBytes = new PaddedBytes();
  /** Preallocated long values, as triples of argument index, length and reference. */
  readonly #preallocated: number[] = [];
  readonly #names = new OutsideReservation();
  /** The size of the entries for which a new hash was created. */
  #createdWords = 0;
  /** The result of `findRepeats()`, if `#reservePairs()` has reserved only for each field's last value. */
  #repeats: Int32Array | null = null;
  /** The size of the pairs that `#reservePairs()` has counted. */
  #pairBytes = 0;
  readonly #pairs = new FieldPairs(0);

  /** Without `mayStage`, the longest values too are allocated and copied under the lock. */
  constructor(c: KeyAccess, readonly staging: Staging, readonly mayStage: boolean = true) {
    super(c);
    this.#changes = new HashChanges(c);
  }

  /**
   * Like `find()`, but deletes expired keys and fields, and counts no hit or miss. A missing hash
   * is created by the first `set()`. Pass `hasValues` if field-value pairs precede argument
   * `pairsEnd`. Otherwise the command may set only the field at argument 2.
   */
  findForWrite(keyIndex: number, hasValues = false, pairsEnd: number = this.c.argCount): number {
    const c = this.c, hash = this.hash;
    this.exists = false;
    this.isNew = false;
    this.#hasBacklog = false;
    this.#repeats = null;
    this.#reapParts = this.#nextReapParts;
    this.#nextReapParts = 0;
    this.#changes.clear();
    const ref = c.findOfTypeForWrite(keyIndex, TYPE_HASH);
    this.#names.clear();
    if (ref < 0 || !hasLogSpaceForNames(c, hasValues)) return -1;
    if (ref === 0) return 0;
    const { hash: keyHash } = c.key(keyIndex);
    hash.openForWrite(c.shard, ref, c.shard.slot, keyHash, c.nowMs);
    const lastField = hasValues ? pairsEnd - PAIR_STEP : FIELD_INDEX;
    if (hash.isDue && !this.#expireFields(keyIndex, lastField)) return 0;
    this.exists = true;
    return c.ref;
  }

  /** Makes the next write create a new hash, which replaces the one that was found. */
  beginReplacement(): void {
    this.exists = false;
    this.#hasBacklog = false;
  }

  #isStaged(valueIndex: number): boolean {
    return !this.mayStage || isStaged(this.c, this.staging, valueIndex, PAIR_STEP);
  }

  /** Deletes expired fields. If no others exist, deletes the key and returns false. */
  #expireFields(keyIndex: number, lastField: number): boolean {
    const { c, hash } = this;
    const removed = mutating(() => {
      const reaped = this.#reapParts === 0 ? hash.reapBriefly() : hash.reap(this.#reapParts);
      return reaped + this.#reapArguments(lastField);
    });
    const isLive = hash.hasLiveField();
    this.#hasBacklog = isLive && hash.isDue;
    c.ref = hash.ref;
    if (removed > 0 || !isLive) c.notify("hexpired", keyIndex);
    if (isLive) return true;
    hash.countAllExpired();
    // Readers already saw the key as expired, so the deletion is not logged. Subscribers get `del`
    // without the names of the remaining fields.
    mutating(() => entries.removeAt(c.shard, hash.slot, hash.ref));
    c.notify("del", keyIndex);
    c.ref = 0;
    return false;
  }

  /**
   * Deletes the expired fields named by argument `lastField` and every second one before it, and
   * returns how many were deleted. Taking an option for a name does no harm.
   */
  #reapArguments(lastField: number): number {
    const { c: { batch: { view, argStart, argEnd }, first }, hash } = this;
    let removed = 0;
    for (let i = lastField; i >= FIELD_INDEX && hash.isDue; i -= PAIR_STEP) {
      removed += hash.reapField(view, argStart[first + i], argEnd[first + i]);
    }
    return removed;
  }

  /**
   * Requests a retry with more memory. The hash's expired fields are used first, some and then all,
   * because the alternative is to reject the write or to evict keys, perhaps this one.
   */
  #requestMemory(bytes: number): false {
    if (!this.#hasBacklog) {
      if (this.#repeats === null) return this.c.requestMemory(bytes);
      return this.c.retry.forTotalMemory(Math.max(bytes, this.#pairBytes));
    }
    const parts = this.#reapParts === 0 ? RETRY_REAP_PARTS : Infinity;
    return this.c.retry.after(() => {
      this.#nextReapParts = parts;
      return true;
    });
  }

  /**
   * Sets `count` field-value pairs, starting at argument `from`, with one expiry time as in `set()`.
   * Returns the number of new fields, or −1 on failure. The handler must call `commit()` in either case.
   */
  setPairs(keyIndex: number, from: number, count: number, expiresAtMs: number): number {
    if (count === 1) return this.set(keyIndex, from, from + 1, expiresAtMs);
    const result = this.#setAtOnce(keyIndex, from, count, expiresAtMs);
    if (result !== DECLINED) return result;
    const setsNoTtl = expiresAtMs <= 0 && this.c.fieldExpiresAtMs === 0;
    if (setsNoTtl && this.#overwritePairs(from, count)) return 0;
    // Reserve memory for all pairs first, so that the command cannot fail halfway.
    if (!this.#reservePairs(keyIndex, from, count, expiresAtMs > 0)) return -1;
    let created = 0;
    for (let i = from; i < from + count * PAIR_STEP; i += PAIR_STEP) {
      const index = this.#repeats === null ? i : this.#repeats[i];
      const added = index === REPEATED ? 0 : this.set(keyIndex, index, index + 1, expiresAtMs);
      if (added < 0) return -1;
      created += added;
    }
    return created;
  }

  /** Offers all pairs to the store. Returns the same as `setPairs()`, or DECLINED. */
  #setAtOnce(keyIndex: number, from: number, count: number, expiresAtMs: number): number {
    const { c, hash } = this;
    const { view, argStart, argEnd } = c.batch;
    const pairs = this.#pairs;
    c.store.beginUnloggedChange();
    pairs.refer(view, argStart, argEnd, c.first + from, count);
    const keepsTtls = expiresAtMs === KEEP_EXPIRY;
    const newAtMs = expiresAtMs > 0 ? expiresAtMs : c.fieldExpiresAtMs;
    pairs.expireAt(keepsTtls ? KEEP_EXPIRY : newAtMs, newAtMs);
    let result: number;
    if (this.exists) result = hash.setAll(pairs);
    else {
      const key = c.key(keyIndex);
      result = hash.prepareAll(
        c.store.shardOf(key.hash),
        key,
        pairs,
        c.defaultExpiry(keyIndex),
        c.nowMs,
      );
      this.isNew = result >= 0;
    }
    if (result === NO_MEMORY) this.#requestMemory(0);
    if (result < 0) return result;
    for (let i = from; i < from + count * PAIR_STEP; i += PAIR_STEP) {
      const atMs = keepsTtls && this.findField(i) ? this.fieldExpiresAtMs : newAtMs;
      this.#changes.add(SET, i, i + 1, atMs);
    }
    return result;
  }

  /**
   * Reserves memory for `count` field-value pairs, starting at argument `from`, so that the command
   * cannot fail midway. Call it after `findForWrite()`.
   *
   * For a large hash the memory is preallocated, and `commit()` frees what is unused. A write that
   * outgrows its reservation cannot restore the values that it has replaced, so it uses the overdraft.
   */
  #reservePairs(keyIndex: number, from: number, count: number, expires: boolean): boolean {
    this.c.store.beginUnloggedChange();
    if (this.exists && !this.#expand()) return false;
    const isAdmitted = this.#admitPairs(
      keyIndex,
      from,
      count,
      expires || this.c.fieldExpiresAtMs !== 0,
    );
    if (isAdmitted) return true;
    this.#freePreallocated();
    this.#discard();
    return false;
  }

  #admitPairs(keyIndex: number, from: number, count: number, expires: boolean): boolean {
    const c = this.c, { argStart, argEnd, view } = c.batch, hash = this.hash;
    const first = c.first + from, end = first + count * 2;
    if (this.exists) this.#advanceReplaced(first, end);
    let words = 0, wordsEach = 0, hasLong = false;
    let longBytes = 0;
    for (let pair = first; pair < end; pair += 2) {
      const at = this.#pairToStore(pair);
      if (at === REPEATED) continue;
      const nameBytes = argEnd[at] - argStart[at], valueBytes = argEnd[at + 1] - argStart[at + 1];
      if (!this.#isStaged(at + 1 - c.first)) return false;
      const each = hash.wordsFor(nameBytes, valueBytes, expires);
      words += each;
      if (each > wordsEach) wordsEach = each;
      if (hash.isLong(nameBytes, valueBytes)) {
        hasLong = true;
        longBytes += valueBytes;
      }
      if (isOutsideName(nameBytes) && !this.findField(at - c.first)) {
        this.#names.addName(nameBytes);
        hasLong = true;
      }
    }
    this.#pairBytes = words * 4 + longBytes;
    if (this.#repeats === null && this.#hasCostlyRepeats(from, count)) {
      this.#names.clear();
      return this.#admitPairs(keyIndex, from, count, expires);
    }
    if (!this.exists) {
      if (!this.#create(keyIndex, words)) return false;
      // A new hash that does not fit is discarded, but that would also free its staged blocks.
      if (this.staging.isEmpty) return true;
    }
    if (hash.hasSpace(words) && !hasLong) return true;
    // If there is memory for all pairs, they need not be looked up to see which are new.
    if (!hasLong && !mayEvictMuch(c, this.#pairBytes) && hash.reserveAmply(words, count)) {
      this.#hasReservation = true;
      return true;
    }
    words = 0;
    let fields = 0;
    for (let pair = first; pair < end; pair += 2) {
      const at = this.#pairToStore(pair);
      if (at === REPEATED) continue;
      const valueBytes = argEnd[at + 1] - argStart[at + 1];
      if (!this.#preallocate(at, valueBytes)) return false;
      const each = hash.wordsToSet(view, argStart[at], argEnd[at], valueBytes, expires);
      words += each;
      if (each > 0) fields++;
    }
    return this.#admit(words, wordsEach, fields);
  }

  /**
   * Lets a long write borrow the memory of the outside values that it replaces, which are freed only
   * after the new ones have been allocated. The pairs are the batch's arguments `[first, end)`.
   */
  #advanceReplaced(first: number, end: number): void {
    const { batch: { argStart, argEnd, view }, store } = this.c;
    if (!mayEvictMuch(this.c, argEnd[end - 1] - argStart[first])) return;
    let bytes = 0;
    for (let at = first; at < end; at += PAIR_STEP) {
      const valueBytes = argEnd[at + 1] - argStart[at + 1];
      bytes += this.hash.bytesToFree(view, argStart[at], argEnd[at], valueBytes);
    }
    store.account.advanceUpTo(bytes);
  }

  /** Sets `#repeats` if the pairs may cause evictions. Staged values have their memory. */
  #hasCostlyRepeats(from: number, count: number): boolean {
    if (!mayEvictMuch(this.c, this.#pairBytes) || !this.staging.isEmpty) return false;
    this.#repeats = findRepeats(this.c, from, from + count * PAIR_STEP, PAIR_STEP);
    return this.#repeats !== null;
  }

  /** Returns the batch index of the pair to store instead of the one at `at`, or REPEATED for none. */
  #pairToStore(at: number): number {
    if (this.#repeats === null) return at;
    const index = this.#repeats[at - this.c.first];
    return index === REPEATED ? REPEATED : this.c.first + index;
  }

  /**
   * Like `#reservePairs()`, for the expiry times of `count` fields. They may use the overdraft, so
   * nothing is reserved until that runs short.
   */
  admitFields(from: number, count: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.exists) return true;
    const { store } = this.c;
    if (this.hash.isPacked) {
      // TTLs could move a whole table to larger slots, which is too much for the overdraft. A
      // transaction or script keeps it, so that no value loses the TTL that follows it.
      if (store.account.isOverdrawn && !store.isHolding) store.account.overdraft = NO_OVERDRAFT;
      if (this.hash.takesTtl || !this.#hasAnyField(from, count)) return true;
      if (!this.#expand()) return false;
    }
    const mayOverdraw = store.account.overdraft !== NO_OVERDRAFT;
    if (mayOverdraw && store.account.hasHeadroom(count * TTL_BYTES_MAX)) return true;
    const c = this.c, { argStart, argEnd, view } = c.batch, hash = this.hash;
    let words = 0;
    let wordsEach = 0;
    let fields = 0;
    for (let at = c.first + from; at < c.first + from + count; at++) {
      if (!hash.find(view, argStart[at], argEnd[at])) continue;
      if (hash.location.hasExpiry) continue;
      // The entry is rewritten, but keeps its slot.
      const each = hash.wordsFor(argEnd[at] - argStart[at], hash.lengthBytes, true) - 1;
      words += each - hash.location.entryWords;
      if (each > wordsEach) wordsEach = each;
      fields++;
    }
    return this.#admit(words, wordsEach, fields);
  }

  #hasAnyField(from: number, count: number): boolean {
    for (let i = from; i < from + count; i++) if (this.findField(i)) return true;
    return false;
  }

  #expand(): boolean {
    if (!this.hash.expand()) return this.#requestMemory(this.hash.expansionBytes);
    this.c.ref = this.hash.ref;
    return true;
  }

  #admit(words: number, wordsEach: number, fields: number): boolean {
    if (words === 0) return true;
    this.#hasReservation = this.hash.reserve(words, wordsEach, fields, this.#names.bytes);
    if (this.#hasReservation) return true;
    if (this.#hasBacklog) return this.#requestMemory(0);
    // The retry allocates the long values again.
    const preallocated = this.#preallocated;
    for (let i = 0; i < preallocated.length; i += 3) this.#names.addValue(preallocated[i + 1]);
    return this.c.retry.forTotalMemory(segmentBytes(words * 4, fields) + this.#names.bytes);
  }

  /** Creates a hash for `commit()` to link. Returns false if out of memory. */
  #create(keyIndex: number, words: number): boolean {
    const c = this.c, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!this.hash.prepare(shard, key, words, c.defaultExpiry(keyIndex), c.nowMs)) {
      return this.#requestMemory(segmentBytesMin(words * 4));
    }
    this.#createdWords = words;
    this.isNew = true;
    return true;
  }

  /**
   * Preallocates the value after the field name at `at`, if it is long. Returns false if out of
   * memory.
   */
  #preallocate(at: number, valueBytes: number): boolean {
    const { batch: { view, argStart, argEnd }, first } = this.c, index = at + 1 - first;
    if (!this.hash.isLong(argEnd[at] - argStart[at], valueBytes)) return true;
    if (this.staging.of(index) !== null) return true;
    const allocated = this.hash.allocateValue(view, argStart[at], argEnd[at], valueBytes);
    if (allocated > 0) this.#preallocated.push(index, valueBytes, allocated);
    return allocated >= 0 || this.#requestMemory(valueBytes);
  }

  /**
   * Hands the memory preallocated for argument `valueIndex` to the caller. Returns 0 if there is
   * none.
   */
  #takePreallocated(valueIndex: number): number {
    const preallocated = this.#preallocated;
    for (let i = 0; i < preallocated.length; i += 3) {
      if (preallocated[i] === valueIndex) return preallocated.splice(i, 3)[2];
    }
    return 0;
  }

  #freePreallocated(): void {
    const preallocated = this.#preallocated;
    for (let i = 0; i < preallocated.length; i += 3) {
      this.hash.freeValue(preallocated[i + 1], preallocated[i + 2]);
    }
    preallocated.length = 0;
  }

  /**
   * Overwrites the values of `count` field-value pairs in place, three times faster than
   * `#reservePairs()` and `set()`. This works only if the hash has these fields in this order and no
   * value changes its size in words. Otherwise does nothing and returns false.
   */
  #overwritePairs(from: number, count: number): boolean {
    if (!this.exists) return false;
    const { batch: { argStart, argEnd, view }, first } = this.c, hash = this.hash;
    const begin = first + from, end = begin + count * 2;
    hash.resetPrediction();
    for (let at = begin; at < end; at += 2) {
      if (
        !hash.findPredicted(view, argStart[at], argEnd[at]) ||
        !hash.fitsCurrent(argEnd[at + 1] - argStart[at + 1])
      ) {
        hash.resetPrediction();
        return false;
      }
    }
    hash.resetPrediction();
    for (let at = begin; at < end; at += 2) {
      hash.findPredicted(view, argStart[at], argEnd[at]);
      hash.overwriteCurrent(view, argStart[at + 1], argEnd[at + 1]);
      this.#changes.add(SET, at - first, at + 1 - first, 0);
    }
    return true;
  }

  /**
   * Sets a field and its expiry time, which may be 0 for none or KEEP_EXPIRY. Returns 1 if the
   * field is new, 0 if it existed, and −1 on failure. The handler must call `commit()` even after a
   * failure.
   */
  set(keyIndex: number, fieldIndex: number, valueIndex: number, expiresAtMs: number): number {
    const c = this.c, { bytes, view, argStart } = c.batch, at = c.first + valueIndex;
    const valueBytes = c.argLength(valueIndex);
    return this.#set(
      keyIndex,
      fieldIndex,
      valueIndex,
      bytes,
      view,
      argStart[at],
      argStart[at] + valueBytes,
      expiresAtMs,
    );
  }

  /** Like `set()` with KEEP_EXPIRY, for the first `lengthBytes` of `computed`. */
  setComputed(keyIndex: number, fieldIndex: number, lengthBytes: number): number {
    const { bytes, view } = this.computed;
    return this.#set(keyIndex, fieldIndex, COMPUTED, bytes, view, 0, lengthBytes, KEEP_EXPIRY);
  }

  #set(
    keyIndex: number,
    fieldIndex: number,
    valueIndex: number,
    bytes: Uint8Array,
    view: DataView,
    valueStart: number,
    valueEnd: number,
    expiresAtMs: number,
  ): number {
    this.c.store.beginUnloggedChange();
    const c = this.c, { batch } = c, at = c.first + fieldIndex, hash = this.hash;
    const start = batch.argStart[at], end = batch.argEnd[at];
    const valueBytes = valueEnd - valueStart;
    if (valueIndex !== COMPUTED && !this.#isStaged(valueIndex)) return -1;
    if (c.fieldExpiresAtMs !== 0) {
      const hasNone = expiresAtMs === KEEP_EXPIRY ? !this.findField(fieldIndex) : expiresAtMs === 0;
      if (hasNone) expiresAtMs = c.fieldExpiresAtMs;
    }
    if (!this.isOpen) {
      const words = hash.wordsFor(end - start, valueBytes, expiresAtMs > 0);
      if (!this.#create(keyIndex, words)) return -1;
    }
    const allocated = valueIndex === COMPUTED
      ? 0
      : this.staging.of(valueIndex)?.block ?? this.#takePreallocated(valueIndex);
    const result = hash.set(
      batch.view,
      start,
      end,
      bytes,
      view,
      valueStart,
      valueEnd,
      expiresAtMs,
      allocated,
    );
    if (result < 0) {
      if (typeof allocated === "number" && allocated !== 0) hash.freeValue(valueBytes, allocated);
      if (this.#mayOverdraw) {
        return this.#setOverdrawn(keyIndex, fieldIndex, valueIndex, expiresAtMs);
      }
      const missingBytes = valueIndex === COMPUTED
        ? valueBytes
        : unstagedBytes(c, this.staging, valueIndex);
      this.#requestMemory(missingBytes + Math.max(end - start, this.#names.bytes));
      if (this.isNew) c.retry.bytes += segmentBytesMin(this.#createdWords * 4);
      this.#discard();
    } else this.#changes.add(SET, fieldIndex, valueIndex, hash.location.expiresAtMs);
    return result;
  }

  /** Whether a write that lacks memory is past the point where it can fail, and may yet get more. */
  get #mayOverdraw(): boolean {
    return !this.#changes.isEmpty && (!this.isNew || !this.staging.isEmpty) &&
      this.c.store.account.overdraft !== DRAINING_OVERDRAFT;
  }

  // The closure has its own method, so that the caller allocates no context for it.
  #setOverdrawn(
    keyIndex: number,
    fieldIndex: number,
    valueIndex: number,
    expiresAtMs: number,
  ): number {
    return this.c.store.account.withOverdraft(() =>
      this.set(keyIndex, fieldIndex, valueIndex, expiresAtMs)
    );
  }

  /** Deletes the field that argument `fieldIndex` names. Returns false if it does not exist. */
  remove(fieldIndex: number): boolean {
    this.c.store.beginUnloggedChange();
    if (!this.isOpen) return false;
    const { batch, first } = this.c, at = first + fieldIndex;
    if (!this.hash.remove(batch.view, batch.argStart[at], batch.argEnd[at])) return false;
    this.#changes.add(DELETED, fieldIndex, 0, 0);
    return true;
  }

  /**
   * Sets the expiry time of the field that `findField()` found; 0 means none. The handler must call
   * `commit()` even after a failure.
   */
  setFieldExpiry(fieldIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    if (this.hash.setFoundExpiry(expiresAtMs) < 0) {
      this.#requestMemory(0);
      this.#discard();
      return false;
    }
    this.#changes.add(EXPIRES, fieldIndex, 0, expiresAtMs);
    return true;
  }

  /**
   * Replaces the key's value with a hash of the unexpired fields, logged as one effect. The handler
   * raises the event.
   */
  putAll(keyIndex: number, fields: HashFields, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, hash = this.hash, { name, value } = fields;
    let words = 0, longBytes = 0;
    for (fields.rewind(); fields.next();) {
      words += hash.wordsFor(name.length, value.length, fields.expiresAtMs !== 0);
      if (hash.isLong(name.length, value.length)) longBytes += value.length;
      if (isOutsideName(name.length)) longBytes += name.length;
    }
    const bytes = words * 4 + longBytes;
    if (!c.hasLogSpace(bytes + fields.length * LOG_BYTES_PER_FIELD)) return false;
    const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    const row = c.store.sharesNames ? restoredRow(fields, c.nowMs) : null;
    // HSETROWS packs rows of any width, so a restored table needs the same.
    const packed = row === null
      ? DECLINED
      : hash.prepareAll(shard, key, row, expiresAtMs, c.nowMs, 1);
    if (packed === NO_MEMORY) return c.requestMemory(0);
    if (packed !== DECLINED) {
      this.#link(keyIndex);
      return true;
    }
    this.isNew = hash.prepare(shard, key, words, expiresAtMs, c.nowMs, fields.length);
    if (!this.isNew) return this.c.requestMemory(bytes);
    for (fields.rewind(); fields.next();) {
      const atMs = fields.expiresAtMs;
      if (atMs !== 0 && atMs <= c.nowMs) continue;
      const result = hash.set(
        name.view,
        name.start,
        name.end,
        value.bytes,
        value.view,
        value.start,
        value.end,
        atMs,
      );
      if (result > 0) continue;
      this.#discard();
      if (result < 0) return this.c.requestMemory(bytes);
      return c.fail(BAD_FORMAT, false);
    }
    this.#link(keyIndex);
    return true;
  }

  /** Copies the hash that `c.findForWrite()` found to the key at argument `toIndex`. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const c = this.c, from = c.shard, ref = c.ref, bytes = this.logBytes();
    if (!c.hasLogSpace(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    this.isNew = this.hash.prepareCopy(from, ref, shard, key, expiresAtMs, c.nowMs);
    if (!this.isNew) return this.c.requestMemory(bytes);
    this.#link(toIndex);
    return true;
  }

  /**
   * Logs the command's changes, raises `event`, and deletes the hash if it is empty. Call it once.
   * Returns whether anything changed. If a packed row lacks memory for its new TTLs, none is set,
   * and the command is retried.
   */
  commit(event: ChangeEvent, keyIndex: number): boolean {
    const c = this.c, hash = this.hash;
    this.#repeats = null;
    if (this.#preallocated.length > 0) this.#freePreallocated();
    if (!hash.storeTimes()) {
      this.#changes.clear();
      return this.#requestMemory(0);
    }
    if (!this.#changes.isEmpty && this.#wantsFields(hash.shard)) this.#changes.reportFields();
    this.#endReservation();
    if (this.isNew) {
      if (hash.fieldCount === 0) {
        this.#discard();
        return false;
      }
      this.#link(keyIndex);
      c.notify(event, keyIndex);
      return true;
    }
    if (this.#changes.isEmpty) return false;
    if (hash.fieldCount === 0 || this.#hasBacklog && !hash.hasLiveField()) {
      hash.countAllExpired();
      this.exists = false;
      this.#changes.clear();
      c.removeEmpty(keyIndex, hash.shard, hash.slot, hash.ref, event);
      return true;
    }
    hash.settle();
    c.noteChanged(hash.shard, hash.slot, hash.ref);
    if (c.effects !== null) this.#changes.log(keyIndex, hash);
    this.#changes.clear();
    c.store.endUnloggedChange();
    c.notify(event, keyIndex);
    return true;
  }

  /**
   * Attaches field names to the next keyspace event. They are every `step`th argument of
   * `[from, end)`.
   */
  reportFields(keyIndex: number, from: number, end: number, step: number): void {
    const { c } = this;
    if (!this.#wantsFields(c.store.shardOf(c.key(keyIndex).hash))) return;
    for (let i = from; i < end; i += step) c.store.listeners.subkeys.push(c.argBytes(i));
  }

  /** Raises an event for the fields in every `step`th argument of `[from, end)`. */
  notifyFields(
    event: ChangeEvent,
    keyIndex: number,
    from: number,
    end: number,
    step: number,
  ): void {
    this.reportFields(keyIndex, from, end, step);
    this.c.notify(event, keyIndex);
  }

  #wantsFields(shard: Shard): boolean {
    const { store } = this.c;
    return store.isObserved(shard) && store.listeners.wantsSubkeys();
  }

  /** Links the new hash to its key and logs it in full. */
  #link(keyIndex: number): void {
    const c = this.c, hash = this.hash, key = c.key(keyIndex);
    hash.link(key, c.accessClock);
    this.isNew = false;
    this.exists = true;
    this.#changes.clear();
    c.logCreated(keyIndex, hash.shard, hash.slot, hash.ref);
  }

  #endReservation(): void {
    if (!this.#hasReservation) return;
    this.#hasReservation = false;
    this.hash.endReservation();
  }

  /** Frees a new hash that will not be linked. */
  #discard(): void {
    if (!this.isNew) return;
    this.#endReservation();
    if (!this.#changes.isEmpty) discardStaged(this.c, this.staging, this.hash.shard);
    this.hash.discard();
    this.#changes.clear();
    this.isNew = false;
  }
}
