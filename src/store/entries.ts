// All changes to keys: creating, overwriting, moving and deleting them.
//
// A key consists of an index entry, a record in the arena, and for a large value some parts or a
// block. These functions update all of them together with the shard's counters and expiry index, so
// that they always agree. A write first prepares a new record, which can fail for lack of memory
// and changes nothing visible. It then links the record, which cannot fail, and frees the old one.
// A value whose size class stays the same is overwritten in place.
//
// The caller holds the shard's write lock. Functions that act on the record "found last" use
// `shard.slot`, so no other lookup in that shard may come in between. Keys are passed as ranges of
// a view that is readable for 3 bytes past the end, and are not retained.
import { noteAccess } from "./eviction/access.ts";
import { countEvictable } from "./eviction/evictable_keys.ts";
import {
  allocateSlot,
  classOfUnits,
  evacuate,
  freeSlot,
  reuseSlot,
  slotUnits,
} from "./memory/arena.ts";
import { copyPieces, fillPieces, FlatBytes } from "../bytes/piecewise_bytes.ts";
import { copyIn } from "../bytes/shared_copy.ts";
import { copyShort } from "../bytes/short_copy.ts";
import { growBlock, linkBlock, type StagedBlock } from "./memory/block.ts";
import {
  bucketNumber,
  chargeIndex,
  insertEntry,
  removeEntry,
  slotOfRef,
} from "./buckets/bucket_index.ts";
import { countCompressed } from "./string/compressed.ts";
import { setDatabaseBit } from "./buckets/database_groups.ts";
import { lowerBound } from "./buckets/expiry_index.ts";
import { stripeOf } from "./buckets/flush_stripes.ts";
import { freeStripe, hasFlushedKeys, uncountFlushed } from "./flushed_keys.ts";
import { hashKeyWords } from "./key_hash.ts";
import { shrinkSegment } from "./hash/segment_compaction.ts";
import * as L from "./layout.ts";
import { countIfManifest } from "./manifest_count.ts";
import { assertKeyLocked, assertWriteLocked } from "./lock_checks.ts";
import { allocateLong, dropLong, growLong, longBytes } from "./memory/long_value.ts";
import { relinkPart } from "./memory/part_owner.ts";
import {
  blockPageOf,
  databaseOf,
  deadlineBytesOf,
  expiresAtMsOf,
  findHinted,
  hasExpiry,
  hasParts,
  hintedRecord,
  inlineBytesOf,
  isBacked,
  isBlock,
  isFlushed,
  isLong,
  isOnDisk,
  keyBytesOf,
  keyStartOf,
  longPartOf,
  mayHaveParts,
  recordUnits,
  softEndsAtMsOf,
  softTtlBytesOf,
  typeOf,
  valueBytesOf,
  valueStartOf,
} from "./record.ts";
import type { Shard } from "./shard.ts";
import { countInSlot } from "./slot_counts.ts";
import {
  countOnDisk,
  DISK_REFERENCE_BYTES,
  type DiskReference,
  markOnDisk,
  readsOf,
  referenceOf,
  writeReference,
} from "./string/disk_reference.ts";
import { type StringValue, stringValue } from "./string/string_value.ts";
import { dropOutside, lazyFreeStep } from "./memory/value_memory.ts";
import { valueTypeOf } from "./value_types.ts";
import { KEY_BYTES_BOUND } from "../config/flags.ts";

/** Up to this length, copying by words is faster than `set()`: three times as fast at 64 bytes. */
const WORD_COPY_BYTES_MAX = 320;
/** The number of slots that can be freed in the time it takes to move one record. */
const SLOTS_FREED_PER_MOVE = 4;
/** The access stamp for a change that does not count as an access. */
const NO_STAMP = -1;

/** A key as a byte range in a request, with its hash. */
export interface KeyRange {
  hash: number;
  database: number;
  view: DataView;
  start: number;
  end: number;
  /** The index slot where the prefetch saw this hash, or 0. The entry may have moved since. */
  slotHint?: number;
}

/** A value as a byte range. `bytes` and `view` cover the same buffer, with 3 bytes of slack. */
export interface ValueRange {
  bytes: Uint8Array;
  view: DataView;
  start: number;
  end: number;
  /** Another key's string in parts, for `putString()`. Only the length of the range then applies. */
  parts?: StringValue | undefined;
}

/**
 * Stores a string of at most LONG_VALUE_BYTES_MAX, in place if its size class stays the same.
 * `softEndsAtMs` is when it becomes stale, or 0. Returns false and changes nothing if out of
 * memory.
 */
export function putString(
  shard: Shard,
  key: KeyRange,
  value: ValueRange,
  expiresAtMs: number,
  stamp: number,
  softEndsAtMs = 0,
): boolean {
  assertKeyLocked(shard, key.hash);
  const ref = findKey(shard, key);
  const valueBytes = value.end - value.start;
  if (ref !== 0 && fitsInPlace(shard, ref, expiresAtMs, valueBytes, softEndsAtMs !== 0)) {
    if (shard.words[L.LISTENERS] !== 0) reportTypeChange(shard, key, ref, L.TYPE_STRING);
    shard.i32[ref * 2] = (shard.i32[ref * 2] & ~L.TYPE_MASK) | L.TYPE_STRING;
    shard.i32[ref * 2 + 1] = valueBytes;
    setExpiry(shard, ref, expiresAtMs);
    if (softEndsAtMs !== 0) writeSoftTtl(shard, ref, softEndsAtMs);
    copyValueIn(shard, ref, value);
    noteAccess(shard, shard.slot, stamp);
    return true;
  }
  const created = prepareString(shard, key, value, expiresAtMs, softEndsAtMs);
  if (created === 0) return false;
  linkRecord(shard, key, ref, created, stamp);
  return true;
}

/** Sets the type of a key's value to string or JSON. Both are stored in the same way. */
export function setTextType(shard: Shard, key: KeyRange, type: number): void {
  assertKeyLocked(shard, key.hash);
  const ref = findKey(shard, key);
  shard.i32[ref * 2] = (shard.i32[ref * 2] & ~L.TYPE_MASK) | type;
}

/**
 * The fast path of `putString()`, which most writes to a warm cache take: overwrites the string at
 * `slotHint` in place. `valueView` must be readable for 3 bytes past `valueEnd`. Returns false and
 * changes nothing if the fast path does not apply.
 */
export function overwriteString(
  shard: Shard,
  hash: number,
  database: number,
  view: DataView,
  keyStart: number,
  keyEnd: number,
  slotHint: number,
  valueView: DataView,
  valueStart: number,
  valueEnd: number,
  expiresAtMs: number,
  stamp: number,
): boolean {
  if (valueEnd - valueStart > WORD_COPY_BYTES_MAX) return false;
  const ref = hintedRecord(shard, hash, database, view, keyStart, keyEnd, slotHint, L.TYPE_STRING);
  if (ref === 0) return false;
  shard.slot = slotHint;
  return overwriteFound(shard, ref, valueView, valueStart, valueEnd, expiresAtMs, stamp);
}

/** Like `overwriteString()`, for a short value and the record found last. Keeps its soft TTL. */
export function overwriteFound(
  shard: Shard,
  ref: number,
  valueView: DataView,
  valueStart: number,
  valueEnd: number,
  expiresAtMs: number,
  stamp: number,
): boolean {
  assertWriteLocked(shard);
  const kind = shard.i32[ref * 2] & (L.TYPE_MASK | L.FLAGS_INDIRECT);
  if (kind !== L.TYPE_STRING) return false;
  const i32 = shard.i32, oldBytes = i32[ref * 2 + 1], valueBytes = valueEnd - valueStart;
  if (oldBytes !== valueBytes) {
    const hasSoftTtl = softTtlBytesOf(shard, ref) !== 0;
    if (!fitsInPlace(shard, ref, expiresAtMs, valueBytes, hasSoftTtl)) return false;
    i32[ref * 2 + 1] = valueBytes;
  }
  if (hasExpiry(shard, ref)) writeExpiry(shard, ref, expiresAtMs);
  else if (expiresAtMs !== 0) return false;
  copyShort(valueView, valueStart, valueEnd, shard.view, valueStartOf(shard, ref));
  noteAccess(shard, shard.slot, stamp);
  return true;
}

/** Writes a string's record without linking it into the index. Returns 0 if out of memory. */
export function prepareString(
  shard: Shard,
  key: KeyRange,
  value: ValueRange,
  expiresAtMs: number,
  softEndsAtMs = 0,
): number {
  const ref = allocateString(shard, key, value.end - value.start, expiresAtMs, softEndsAtMs);
  if (ref !== 0) copyValueIn(shard, ref, value);
  return ref;
}

/**
 * Allocates the record for a string of at most LONG_VALUE_BYTES_MAX, whose bytes the caller fills
 * in. Returns 0 if out of memory.
 */
function allocateString(
  shard: Shard,
  key: KeyRange,
  valueBytes: number,
  expiresAtMs: number,
  softEndsAtMs: number,
): number {
  const keyBytes = key.end - key.start, expires = expiresAtMs !== 0;
  const softTtlBytes = softEndsAtMs === 0 ? 0 : L.SOFT_TTL_BYTES;
  if (valueBytes <= L.PLAIN_VALUE_BYTES_MAX) {
    const ref = allocateSlot(shard, recordUnits(keyBytes, softTtlBytes + valueBytes, expires));
    if (ref !== 0) writeHeader(shard, ref, key, 0, valueBytes, expiresAtMs, softEndsAtMs);
    return ref;
  }
  const part = allocateLong(shard, key.hash, 0, valueBytes);
  if (part === 0) return 0;
  const units = recordUnits(keyBytes, softTtlBytes + L.REFERENCE_BYTES, expires);
  const ref = allocateSlot(shard, units);
  if (ref === 0) {
    dropLong(shard, part);
    return 0;
  }
  writeHeader(shard, ref, key, L.FLAG_PARTS, valueBytes, expiresAtMs, softEndsAtMs);
  shard.i32[valueStartOf(shard, ref) >>> 2] = part;
  return ref;
}

/**
 * Like `prepareString()`, for a value in a staged block. If the value is longer than
 * LONG_VALUE_BYTES_MAX, the record refers to the block. Otherwise the value is copied, and the
 * caller keeps the block.
 */
export function prepareStaged(
  shard: Shard,
  key: KeyRange,
  block: StagedBlock,
  expiresAtMs: number,
  softEndsAtMs = 0,
): number {
  if (block.lengthBytes <= L.LONG_VALUE_BYTES_MAX) {
    const created = allocateString(shard, key, block.lengthBytes, expiresAtMs, softEndsAtMs);
    if (created !== 0) copyPieces(block, stringValue(shard, created), block.lengthBytes);
    return created;
  }
  assertCharged(block);
  const storedBytes = L.REFERENCE_BYTES + (softEndsAtMs === 0 ? 0 : L.SOFT_TTL_BYTES);
  const units = recordUnits(key.end - key.start, storedBytes, expiresAtMs !== 0);
  const ref = allocateSlot(shard, units);
  if (ref === 0) return 0;
  writeHeader(shard, ref, key, L.FLAG_BLOCK, block.lengthBytes, expiresAtMs, softEndsAtMs);
  shard.i32[valueStartOf(shard, ref) >>> 2] = block.firstPage + 1;
  return ref;
}

/** Throws unless the block is charged to the account, or it would never count towards `maxmemory`. */
function assertCharged({ shard, firstPage }: StagedBlock): void {
  const state = shard.pages[firstPage * L.PAGE_WORDS + L.PAGE_SLOTS];
  if (state !== L.BLOCK_STAGED) throw new Error(`a block in state ${state} for a record`);
}

/**
 * Allocates a collection's record, which the caller fills and links. The value gets all the
 * remaining space of the slot, which is at least `valueBytes`. `kind` is the type and flags.
 * Returns 0 if out of memory.
 */
export function prepareRecord(
  shard: Shard,
  key: KeyRange,
  kind: number,
  valueBytes: number,
  expiresAtMs: number,
): number {
  const units = recordUnits(key.end - key.start, valueBytes, expiresAtMs !== 0);
  const ref = allocateOrReuse(shard, units);
  if (ref === 0) return 0;
  writeHeader(shard, ref, key, kind & ~L.TYPE_MASK, valueBytes, expiresAtMs, 0);
  shard.i32[ref * 2] = (shard.i32[ref * 2] & ~L.TYPE_MASK) | (kind & L.TYPE_MASK);
  takeWholeSlot(shard, ref);
  return ref;
}

/**
 * Allocates a record with the header and key of `ref`, new `flags`, and at least `valueBytes` for
 * the caller to fill. Returns 0 if out of memory.
 */
export function reallocateRecord(
  shard: Shard,
  ref: number,
  flags: number,
  valueBytes: number,
): number {
  const i32 = shard.i32, headerBytes = valueStartOf(shard, ref) - ref * 8;
  const units = (headerBytes + valueBytes + 7) >>> 3, created = allocateOrReuse(shard, units);
  if (created === 0) return 0;
  i32.copyWithin(created * 2, ref * 2, valueStartOf(shard, ref) >>> 2);
  i32[created * 2] = (i32[created * 2] & ~L.FLAGS_INDIRECT) | flags;
  takeWholeSlot(shard, created);
  return created;
}

/** Allocates a slot. If no page is available, reuses a free slot of up to twice the size. */
function allocateOrReuse(shard: Shard, units: number): number {
  const ref = allocateSlot(shard, units);
  if (ref !== 0) return ref;
  return reuseSlot(shard, units, units, Math.min(units * 2, L.INLINE_VALUE_BYTES_MAX >>> 3));
}

/** Gives a collection's value all the remaining space of its slot. */
export function takeWholeSlot(shard: Shard, ref: number): void {
  const slotEnd = (ref + slotUnits(shard, ref)) * 8;
  const valueBytes = Math.min(slotEnd - valueStartOf(shard, ref), L.INLINE_VALUE_BYTES_MAX);
  shard.i32[ref * 2 + 1] = valueBytes;
}

/**
 * Replaces the record `old` with `created`, a result of `reallocateRecord()`, which takes over the
 * parts of `old`. `slot` is the index slot of `old`, or 0 if it is not in the index.
 */
export function replaceRecord(shard: Shard, slot: number, old: number, created: number): void {
  assertWriteLocked(shard);
  if (slot !== 0) shard.buckets[slot + L.BUCKET_REFS] = created;
  // If a whole table changes its size class, the old slots must be compacted before keys are evicted.
  const isSmallHash = typeOf(shard, created) === L.TYPE_HASH && !hasParts(shard, created);
  if (slot !== 0 && isSmallHash) shard.words[L.COMPACTION_DUE] = 1;
  freeSlot(shard, old);
}

/** Calls `findHinted()` with the fields of a `KeyRange`. */
export function findKey(shard: Shard, key: KeyRange): number {
  const { hash, database, view, start, end } = key;
  return findHinted(shard, hash, database, view, start, end, key.slotHint ?? 0);
}

/**
 * Inserts a prepared record into the index, replacing any old value. `block` is the block that was
 * passed to `prepareStaged()`, or null.
 */
export function linkPrepared(
  shard: Shard,
  key: KeyRange,
  created: number,
  block: StagedBlock | null,
  stamp: number,
): void {
  assertKeyLocked(shard, key.hash);
  const ref = findKey(shard, key);
  if (block !== null && isBlock(shard, created)) linkBlock(shard, block);
  linkRecord(shard, key, ref, created, stamp);
}

/** Frees a prepared record that was not linked. The caller keeps its block, if any. */
export function discardPrepared(shard: Shard, created: number): void {
  if (mayHaveParts(shard, created)) valueTypeOf(shard, created).dropParts(shard, created);
  freeSlot(shard, created);
}

/**
 * Appends to the string found last. If that turns it into a block, the caller must stage the whole
 * result in `block`. Returns false and changes nothing if out of memory.
 */
export function appendString(
  shard: Shard,
  key: KeyRange,
  ref: number,
  value: ValueRange,
  block: StagedBlock | null,
): boolean {
  assertKeyLocked(shard, key.hash);
  const oldBytes = valueBytesOf(shard, ref), addedBytes = value.end - value.start;
  const softEndsAtMs = softEndsAtMsOf(shard, ref);
  if (block !== null) {
    const created = prepareStaged(shard, key, block, expiresAtMsOf(shard, ref), softEndsAtMs);
    if (created === 0) return false;
    if (isBlock(shard, created)) linkBlock(shard, block);
    linkRecord(shard, key, ref, created, NO_STAMP);
    return true;
  }
  const newBytes = oldBytes + addedBytes, { bytes, start, end } = value;
  if (isBlock(shard, ref)) {
    if (!growBlockString(shard, ref, newBytes)) return false;
    fillPieces(stringValue(shard, ref), oldBytes, bytes, start, end);
    return true;
  }
  if (isLong(shard, ref)) {
    const part = growLong(shard, longPartOf(shard, ref), oldBytes, newBytes);
    if (part === 0) return false;
    shard.i32[valueStartOf(shard, ref) >>> 2] = part;
    shard.i32[ref * 2 + 1] = newBytes;
    fillPieces(stringValue(shard, ref), oldBytes, bytes, start, end);
    return true;
  }
  const expiresAtMs = expiresAtMsOf(shard, ref);
  if (fitsInPlace(shard, ref, expiresAtMs, newBytes, softEndsAtMs !== 0)) {
    shard.i32[ref * 2 + 1] = newBytes;
    copyIn(bytes, start, addedBytes, shard.u8, valueStartOf(shard, ref) + oldBytes);
    return true;
  }
  const created = allocateString(shard, key, newBytes, expiresAtMs, softEndsAtMs);
  if (created === 0) return false;
  const to = stringValue(shard, created);
  copyPieces(stringValue(shard, ref), to, oldBytes);
  fillPieces(to, oldBytes, bytes, start, end);
  linkRecord(shard, key, ref, created, NO_STAMP);
  return true;
}

/** Extends a string in a block, whose new bytes the caller fills. Returns false if out of memory. */
export function growBlockString(shard: Shard, ref: number, newBytes: number): boolean {
  assertWriteLocked(shard);
  if (!growBlock(shard, blockPageOf(shard, ref), newBytes)) return false;
  shard.i32[ref * 2 + 1] = newBytes;
  return true;
}

/**
 * Hides the key from lookups, or shows it again, by flipping one bit of its hash in the index. That
 * bit plays no part in selecting the bucket. Returns the key with the flipped hash, under which
 * lookups now find it. A hidden key must be shown or removed before the shard is unlocked.
 */
export function toggleHidden(shard: Shard, key: KeyRange): KeyRange {
  assertWriteLocked(shard);
  const hash = key.hash ^ (shard.addressShift > 0 ? 1 : 1 << 30);
  if (findKey(shard, key) !== 0) shard.buckets[shard.slot] = hash;
  return { ...key, hash, slotHint: 0 };
}

/** Deletes the key found last. */
export function removeFound(shard: Shard, ref: number): void {
  removeAt(shard, shard.slot, ref);
}

/**
 * Sets the expiry time of the record found last, in Unix ms, or 0 for none. Returns the record,
 * which may have moved. Returns 0 and changes nothing if the shard's address space is exhausted.
 */
export function setExpiry(shard: Shard, ref: number, expiresAtMs: number): number {
  assertWriteLocked(shard);
  if (!hasExpiry(shard, ref)) {
    if (expiresAtMs === 0) return ref;
    ref = addExpiryField(shard, ref);
    if (ref === 0) return 0;
  }
  writeExpiry(shard, ref, expiresAtMs);
  return ref;
}

/** Adds an expiry field to the record found last. Returns 0 if the address space is exhausted. */
function addExpiryField(shard: Shard, ref: number): number {
  // A small hash spans its whole slot, so the field would always move it to a larger size class.
  if ((shard.i32[ref * 2] & (L.TYPE_MASK | L.FLAG_PARTS)) === L.TYPE_HASH) {
    const base = valueStartOf(shard, ref) >>> 2, capacity = shard.i32[ref * 2 + 1] >>> 2;
    if (shrinkSegment(shard.i32, base, capacity, L.EXPIRY_BYTES / 4)) {
      shard.i32[ref * 2 + 1] -= L.EXPIRY_BYTES;
    }
  }
  const header = shard.i32[ref * 2], keyBytes = keyBytesOf(shard, ref);
  const inlineBytes = inlineBytesOf(shard, ref),
    restBytes = deadlineBytesOf(shard, ref) + inlineBytes;
  const units = recordUnits(keyBytes, restBytes, true);
  // Ignore `maxmemory`: when the key expires, it frees more memory than the expiry field takes.
  const created = units <= slotUnits(shard, ref) ? ref : allocateSlot(shard, units, true);
  if (created === 0) return 0;
  const from = keyStartOf(shard, ref), contentBytes = valueStartOf(shard, ref) - from + inlineBytes;
  shard.i32[created * 2 + 1] = shard.i32[ref * 2 + 1];
  shard.u8.copyWithin(
    created * 8 + L.RECORD_HEADER_BYTES + L.EXPIRY_BYTES,
    from,
    from + contentBytes,
  );
  shard.i32[created * 2] = header | L.FLAG_EXPIRY;
  shard.f64[created + 1] = 0;
  if (created !== ref) {
    shard.buckets[shard.slot + L.BUCKET_REFS] = created;
    freeSlot(shard, ref);
  }
  return created;
}

/** Sets the expiry time of a record that has an expiry field. */
function writeExpiry(shard: Shard, ref: number, expiresAtMs: number): void {
  const before = shard.f64[ref + 1];
  if ((before !== 0) !== (expiresAtMs !== 0)) {
    adjustKeyCounts(shard, shard.buckets[shard.slot], ref, 0, expiresAtMs !== 0 ? 1 : -1);
  }
  shard.f64[ref + 1] = expiresAtMs;
  if (expiresAtMs !== 0) noteExpiry(shard, shard.buckets[shard.slot], expiresAtMs);
}

/**
 * Records in the expiry index that the key with this hash, or one of its fields, expires at the
 * given time. Usually the bucket's earliest expiry time does not change, and the call costs one
 * load.
 */
export function noteExpiry(shard: Shard, hash: number, expiresAtMs: number): void {
  assertWriteLocked(shard);
  const bucket = bucketNumber(shard, hash >>> shard.addressShift), bound = shard.bounds[bucket];
  if (bound === 0 || bound > expiresAtMs) lowerBoundAndCharge(shard, bucket, expiresAtMs);
}

function lowerBoundAndCharge(shard: Shard, bucket: number, expiresAtMs: number): void {
  const isFirstExpiry = shard.words[L.BOUNDS_USED] === 0;
  lowerBound(shard, bucket, expiresAtMs);
  if (isFirstExpiry) chargeIndex(shard);
}

/**
 * Does a step of lazy freeing if any is pending, and otherwise moves records out of the page that
 * is being evacuated. Returns the number of slots examined.
 */
export function moveRecords(shard: Shard, k0: number, k1: number, movesMax: number): number {
  assertWriteLocked(shard);
  if (shard.words[L.LAZY_FREE_HEAD] !== 0) {
    return lazyFreeStep(shard, movesMax * SLOTS_FREED_PER_MOVE);
  }
  return evacuate(shard, movesMax, (owner, from, to) => {
    if (typeOf(owner, to) === L.TYPE_PART) return relinkPart(owner, from, to);
    const database = databaseOf(owner, to);
    const hash = hashKeyWords(
      owner.i32,
      keyStartOf(owner, to) >>> 2,
      keyBytesOf(owner, to),
      k0,
      k1,
      database,
    );
    const slot = slotOfRef(owner, hash >>> owner.addressShift, from);
    if (slot === 0) throw new Error(`shard ${owner.number}: no entry refers to record ${from}`);
    owner.buckets[slot + L.BUCKET_REFS] = to;
  });
}

/** Deletes the key at index `slot`, whose record is `ref`. */
export function removeAt(shard: Shard, slot: number, ref: number): void {
  const hash = shard.buckets[slot];
  if (isFlushed(shard, hash, ref)) uncountFlushed(shard, hash, ref);
  else adjustKeyCounts(shard, hash, ref, -1, expiresAtMsOf(shard, ref) !== 0 ? -1 : 0);
  removeEntry(shard, slot);
  freeRecord(shard, ref);
}

/**
 * Adds `keys` to the key count of the record's database, and `expiring` to its count of keys with a
 * TTL.
 */
export function adjustKeyCounts(
  shard: Shard,
  hash: number,
  ref: number,
  keys: number,
  expiring: number,
): void {
  assertWriteLocked(shard);
  const words = shard.words, database = databaseOf(shard, ref);
  words[L.DB_ENTRIES + database] += keys;
  if (expiring !== 0) words[L.DB_EXPIRING + database] += expiring;
  countEvictable(shard, hash, ref, keys, expiring);
  if (shard.slotCounts !== null) countInSlot(shard, ref, keys, expiring);
}

/** Links the record of a key that the last lookup has missed. Notifies no listener. */
export function insertRecord(shard: Shard, key: KeyRange, created: number, stamp: number): void {
  assertKeyLocked(shard, key.hash);
  const expiresAtMs = expiresAtMsOf(shard, created);
  if (hasFlushedKeys(shard)) prepareStripe(shard, key);
  adjustKeyCounts(shard, key.hash, created, 1, expiresAtMs !== 0 ? 1 : 0);
  countIfManifest(shard, created);
  setDatabaseBit(shard, key.hash >>> shard.addressShift, key.database);
  insertEntry(shard, key.hash, created, stamp);
  if (expiresAtMs !== 0) noteExpiry(shard, key.hash, expiresAtMs);
}

/** Links `created` in place of `old`, the result of the last lookup (0 if the key is new). */
function linkRecord(
  shard: Shard,
  key: KeyRange,
  old: number,
  created: number,
  stamp: number,
): void {
  const words = shard.words, expiresAtMs = expiresAtMsOf(shard, created);
  if (old === 0) {
    insertRecord(shard, key, created, stamp);
    if (words[L.LISTENERS] !== 0) {
      shard.listeners.added(key.database, key.view, key.start, key.end);
    }
    return;
  }
  if ((expiresAtMsOf(shard, old) !== 0) !== (expiresAtMs !== 0)) {
    adjustKeyCounts(shard, key.hash, created, 0, expiresAtMs !== 0 ? 1 : -1);
  }
  shard.buckets[shard.slot + L.BUCKET_REFS] = created;
  noteAccess(shard, shard.slot, stamp);
  if (expiresAtMs !== 0) noteExpiry(shard, key.hash, expiresAtMs);
  if (words[L.LISTENERS] !== 0) {
    reportTypeChange(shard, key, old, shard.i32[created * 2] & L.TYPE_MASK);
  }
  freeRecord(shard, old);
}

/** Frees the flushed keys of a new key's stripe, and looks up where the key goes. */
function prepareStripe(shard: Shard, key: KeyRange): void {
  freeStripe(shard, stripeOf(shard, key.hash), removeAt);
  findKey(shard, key);
}

function reportTypeChange(shard: Shard, key: KeyRange, old: number, type: number): void {
  if ((shard.i32[old * 2] & L.TYPE_MASK) === type) return;
  shard.listeners.retyped(key.database, key.view, key.start, key.end);
}

function freeRecord(shard: Shard, ref: number): void {
  dropOutside(shard, ref);
  freeSlot(shard, ref);
}

/**
 * Re-encodes the string found last as `bytes`, compressed or plain, of at most COMPRESS_BYTES_MAX.
 * The value stays logically the same, so no listener is notified. Returns false and changes nothing
 * if out of memory.
 */
export function reencodeString(
  shard: Shard,
  ref: number,
  bytes: Uint8Array,
  isCompressed: boolean,
): boolean {
  if (!isCompressed) return moveToMemory(shard, ref, new FlatBytes(bytes)) !== 0;
  const created = allocateLike(shard, ref, L.FLAG_ENCODED, bytes.length, bytes.length);
  if (created === 0) return false;
  copyIn(bytes, 0, bytes.length, shard.u8, valueStartOf(shard, created));
  countCompressed(shard, created, 1);
  replaceEncoding(shard, ref, created);
  return true;
}

/**
 * Replaces the value of the string found last with a reference to its copy on disk, and returns the
 * new record. The new record may overdraw `maxmemory`, because the move frees more memory than it
 * takes. Returns 0 if the address space is exhausted.
 */
export function moveToDisk(shard: Shard, ref: number, reference: DiskReference): number {
  assertWriteLocked(shard);
  const created = allocateLike(shard, ref, 0, DISK_REFERENCE_BYTES, DISK_REFERENCE_BYTES, true);
  if (created === 0) return 0;
  writeReference(shard, created, reference, isBacked(shard, ref) ? readsOf(shard, ref) : 0);
  markOnDisk(shard, created);
  return replaceEncoding(shard, ref, created);
}

/**
 * Replaces the encoded string found last with its plain value, which must be a staged block if it is
 * longer than LONG_VALUE_BYTES_MAX. A value from disk becomes backed. Returns the new record, or 0
 * if out of memory.
 */
export function moveToMemory(shard: Shard, ref: number, value: StringValue): number {
  const { lengthBytes } = value, isInBlock = lengthBytes > L.LONG_VALUE_BYTES_MAX;
  const isInParts = !isInBlock && lengthBytes > L.PLAIN_VALUE_BYTES_MAX;
  const part = isInParts ? allocateLong(shard, shard.buckets[shard.slot], 0, lengthBytes) : 0;
  if (isInParts && part === 0) return 0;
  const flags = isInBlock ? L.FLAG_BLOCK : isInParts ? L.FLAG_PARTS : 0;
  const storedBytes = flags === 0 ? lengthBytes : L.REFERENCE_BYTES;
  const created = isOnDisk(shard, ref)
    ? allocateLike(
      shard,
      ref,
      flags | L.FLAG_ON_DISK,
      lengthBytes,
      storedBytes + DISK_REFERENCE_BYTES,
    )
    : allocateLike(shard, ref, flags, lengthBytes, storedBytes);
  if (created === 0) {
    if (part !== 0) dropLong(shard, part);
    return 0;
  }
  const word = valueStartOf(shard, created) >>> 2;
  if (isInBlock) {
    const block = value as StagedBlock;
    assertCharged(block);
    shard.i32[word] = block.firstPage + 1;
    linkBlock(shard, block);
  } else {
    if (isInParts) shard.i32[word] = part;
    copyPieces(value, stringValue(shard, created), lengthBytes);
  }
  if (isBacked(shard, created)) {
    writeReference(shard, created, referenceOf(shard, ref), readsOf(shard, ref));
    countOnDisk(shard, created, 1);
  }
  return replaceEncoding(shard, ref, created);
}

/** Removes the disk reference of the backed string found last. Returns its record, which may move. */
export function detachFromDisk(shard: Shard, ref: number): number {
  assertWriteLocked(shard);
  countOnDisk(shard, ref, -1);
  shard.i32[ref * 2] &= ~L.FLAG_ON_DISK;
  const end = valueStartOf(shard, ref) + inlineBytesOf(shard, ref),
    units = (end - ref * 8 + 7) >>> 3;
  if (classOfUnits(units) === classOfUnits(slotUnits(shard, ref))) return ref;
  const created = allocateSlot(shard, units, true);
  if (created === 0) return ref;
  shard.u8.copyWithin(created * 8, ref * 8, end);
  replaceRecord(shard, shard.slot, ref, created);
  return created;
}

/**
 * Allocates a record with the key and deadlines of `ref`, to hold the same value in another
 * encoding. Returns 0 if out of memory.
 */
export function allocateLike(
  shard: Shard,
  ref: number,
  flags: number,
  valueBytes: number,
  storedBytes: number,
  isForced = false,
): number {
  const i32 = shard.i32, headerWords = (valueStartOf(shard, ref) >>> 2) - ref * 2;
  const created = allocateSlot(shard, (headerWords * 4 + storedBytes + 7) >>> 3, isForced);
  if (created === 0) return 0;
  i32.copyWithin(created * 2, ref * 2, ref * 2 + headerWords);
  i32[created * 2] = (i32[created * 2] & ~L.FLAGS_INDIRECT) | flags;
  i32[created * 2 + 1] = valueBytes;
  return created;
}

function replaceEncoding(shard: Shard, old: number, created: number): number {
  shard.buckets[shard.slot + L.BUCKET_REFS] = created;
  freeRecord(shard, old);
  return created;
}

function writeHeader(
  shard: Shard,
  ref: number,
  key: KeyRange,
  flags: number,
  valueBytes: number,
  expiresAtMs: number,
  softEndsAtMs: number,
): void {
  const i32 = shard.i32, view = key.view;
  const keyBytes = key.end - key.start;
  if (keyBytes > KEY_BYTES_BOUND) {
    throw new RangeError(`Cannot store a key: ${keyBytes} bytes, at most ${KEY_BYTES_BOUND}`);
  }
  let word = ref * 2;
  i32[word] = (keyBytes << L.KEY_SHIFT) | flags | (key.database << L.DATABASE_SHIFT) |
    L.TYPE_STRING;
  i32[word + 1] = valueBytes;
  word += L.RECORD_HEADER_WORDS;
  if (expiresAtMs !== 0) {
    i32[ref * 2] |= L.FLAG_EXPIRY;
    shard.f64[ref + 1] = expiresAtMs;
    word += L.EXPIRY_BYTES / 4;
  }
  let at = key.start;
  const wholeWordsEnd = key.end - 3;
  for (; at < wholeWordsEnd; at += 4) i32[word++] = view.getInt32(at, true);
  if (at < key.end) i32[word] = view.getInt32(at, true) & ((1 << ((key.end - at) << 3)) - 1);
  if (softEndsAtMs === 0) return;
  i32[ref * 2] |= L.FLAG_SOFT_TTL;
  writeSoftTtl(shard, ref, softEndsAtMs);
}

function writeSoftTtl(shard: Shard, ref: number, softEndsAtMs: number): void {
  shard.view.setFloat64(valueStartOf(shard, ref) - L.SOFT_TTL_BYTES, softEndsAtMs, true);
}

/** Returns whether a string with this length and these deadlines can overwrite `ref` in place. */
function fitsInPlace(
  shard: Shard,
  ref: number,
  expiresAtMs: number,
  valueBytes: number,
  hasSoftTtl: boolean,
): boolean {
  const softTtlBytes = softTtlBytesOf(shard, ref);
  if (hasSoftTtl !== (softTtlBytes !== 0) || (shard.i32[ref * 2] & L.FLAGS_CACHE_RULE) !== 0) {
    return false;
  }
  const expires = hasExpiry(shard, ref), oldBytes = valueBytesOf(shard, ref);
  if (!expires && expiresAtMs !== 0) return false;
  if (valueBytes > L.PLAIN_VALUE_BYTES_MAX) {
    return isLong(shard, ref) && !isBacked(shard, ref) &&
      longBytes(valueBytes) === longBytes(oldBytes);
  }
  // Even a small hash or set may have a schema, or long names and values, to free.
  if ((shard.i32[ref * 2] & L.FLAGS_INDIRECT) !== 0 || mayHaveParts(shard, ref)) return false;
  const keyBytes = keyBytesOf(shard, ref);
  return valueBytes === oldBytes ||
    classOfUnits(recordUnits(keyBytes, softTtlBytes + valueBytes, expires)) ===
      classOfUnits(recordUnits(keyBytes, softTtlBytes + oldBytes, expires));
}

/**
 * Copies a value into its record or parts. A short value is copied in whole words, which may run
 * into the slot's padding.
 */
function copyValueIn(shard: Shard, ref: number, value: ValueRange): void {
  const count = value.end - value.start, to = valueStartOf(shard, ref);
  if (count > WORD_COPY_BYTES_MAX) {
    if (value.parts !== undefined) copyPieces(value.parts, stringValue(shard, ref), count);
    else if (!isLong(shard, ref)) copyIn(value.bytes, value.start, count, shard.u8, to);
    else fillPieces(stringValue(shard, ref), 0, value.bytes, value.start, value.end);
  } else copyShort(value.view, value.start, value.end, shard.view, to);
}
