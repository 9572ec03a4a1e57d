// Changes of entries: index, record, block and counts together, so that they always agree.
//
// The caller holds the shard's lock for changes in every function here. Key bytes are given as a view with
// offsets (readable to 3 bytes past the end); nothing of them is kept.
// Longer than most files, because each way to change an entry ends in the same few steps, which stay private to it.
import { noteAccess } from "./policy/access.ts";
import {
  allocateSlot,
  classOfUnits,
  evacuate,
  freeSlot,
  reuseSlot,
  slotUnits,
} from "./memory/arena.ts";
import { copyPieces, fillPieces } from "../bytes/piecewise_bytes.ts";
import { copyIn } from "../bytes/shared_copy.ts";
import { copyShort } from "../bytes/short_copy.ts";
import { appendToBlock, linkBlock, type StagedBlock } from "./memory/block.ts";
import {
  bucketNumber,
  chargeIndex,
  insertEntry,
  nextCursor,
  removeEntry,
  slotOfRef,
  visitCursor,
} from "./buckets/bucket_index.ts";
import { countCompressed } from "./string/compressed.ts";
import { cursorWith, forgetDatabase, noteDatabase } from "./buckets/database_groups.ts";
import { lowerBound } from "./buckets/expiry_index.ts";
import { hashKeyWords } from "./key_hash.ts";
import * as L from "./layout.ts";
import { dropLong, growLong, longBytes, makeLong } from "./memory/long_value.ts";
import { relinkPart } from "./memory/part_owner.ts";
import {
  blockPageOf,
  databaseOf,
  deadlineBytesOf,
  expiresAtMsOf,
  findHinted,
  hasExpiry,
  hintedRecord,
  insideBytesOf,
  isBlock,
  isLong,
  keyBytesOf,
  keyStartOf,
  longPartOf,
  mayHaveParts,
  recordUnits,
  softEndBytesOf,
  softEndsAtMsOf,
  typeOf,
  valueBytesOf,
  valueStartOf,
} from "./record.ts";
import type { Shard } from "./shard.ts";
import { stringValue } from "./string/string_value.ts";
import { dropOutside, freeRemnants } from "./memory/value_memory.ts";
import { valueTypeOf } from "./value_types.ts";
import { KEY_BYTES_BOUND } from "../config/flags.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { FLAGS_ELSEWHERE, FLAGS_MARKED, TYPE_MASK, TYPE_STRING } = L;

/** Below this, copying word by word is faster than a call of set() (measured: 3 times at 64 bytes). */
const WORD_COPY_BYTES_MAX = 320;
/** Slots that are freed in the time of one move. */
const FREED_PER_MOVE = 4;
/** A change that is no access. */
const NO_STAMP = -1;

/** A key as it lies in a request, with its hash. */
export interface KeyRange {
  hash: number;
  database: number;
  view: DataView;
  start: number;
  end: number;
  /** Where look-ahead saw an entry with this hash, 0 or absent if nowhere; it may have moved since. */
  slotHint?: number;
}

/** Makes a value's bytes a record's; `bytes` and `view` see the same buffer, with 3 bytes of slack. */
export interface ValueRange {
  bytes: Uint8Array;
  view: DataView;
  start: number;
  end: number;
}

/**
 * Stores a string of at most LONG_VALUE_BYTES_MAX under the key, in place if the size class stays; `softEndsAtMs`: from when on
 * it is stale, 0 for never. False, and nothing changed, if there is no memory.
 */
export function putString(
  shard: Shard,
  key: KeyRange,
  value: ValueRange,
  expiresAtMs: number,
  stamp: number,
  softEndsAtMs = 0,
): boolean {
  const ref = findKey(shard, key);
  const valueBytes = value.end - value.start;
  if (ref !== 0 && isInPlace(shard, ref, expiresAtMs, valueBytes, softEndsAtMs !== 0)) {
    shard.i32[ref * 2] = (shard.i32[ref * 2] & ~L.TYPE_MASK) | L.TYPE_STRING;
    shard.i32[ref * 2 + 1] = valueBytes;
    setExpiry(shard, ref, expiresAtMs);
    if (softEndsAtMs !== 0) writeSoftEnd(shard, ref, softEndsAtMs);
    fill(shard, ref, value);
    noteAccess(shard, shard.slot, stamp);
    return true;
  }
  const made = prepareString(shard, key, value, expiresAtMs, softEndsAtMs);
  if (made === 0) return false;
  link(shard, key, ref, made, stamp);
  return true;
}

/** The string that the key has is of this type of text instead; all of them are stored in the same forms. */
export function setTextType(shard: Shard, key: KeyRange, type: number): void {
  const ref = findKey(shard, key);
  shard.i32[ref * 2] = (shard.i32[ref * 2] & ~L.TYPE_MASK) | type;
}

/**
 * `putString()` over the string that look-ahead saw at `slotHint`, where the size class stays: most of all writes of
 * a cache that is warm. The value is `valueView[valueStart..valueEnd)`, readable to 3 bytes past its end. False, and
 * nothing changed, if it is not so.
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
  const ref = hintedRecord(shard, hash, database, view, keyStart, keyEnd, slotHint, TYPE_STRING);
  if (ref === 0) return false;
  shard.slot = slotHint;
  return overwriteFound(shard, ref, valueView, valueStart, valueEnd, expiresAtMs, stamp);
}

/** The same over the record `ref` that the last look-up found; for short values. A soft end stays as it is. */
export function overwriteFound(
  shard: Shard,
  ref: number,
  valueView: DataView,
  valueStart: number,
  valueEnd: number,
  expiresAtMs: number,
  stamp: number,
): boolean {
  const kind = shard.i32[ref * 2] & (TYPE_MASK | FLAGS_ELSEWHERE);
  if (kind !== TYPE_STRING) return false;
  const i32 = shard.i32, oldBytes = i32[ref * 2 + 1], valueBytes = valueEnd - valueStart;
  if (oldBytes !== valueBytes) {
    const isSoft = softEndBytesOf(shard, ref) !== 0;
    if (!isInPlace(shard, ref, expiresAtMs, valueBytes, isSoft)) return false;
    i32[ref * 2 + 1] = valueBytes;
  }
  if (hasExpiry(shard, ref)) setMoment(shard, ref, expiresAtMs);
  else if (expiresAtMs !== 0) return false;
  copyShort(valueView, valueStart, valueEnd, shard.view, valueStartOf(shard, ref));
  noteAccess(shard, shard.slot, stamp);
  return true;
}

/** Writes the record of `putString()` without making it visible; 0 if there is no memory. */
export function prepareString(
  shard: Shard,
  key: KeyRange,
  value: ValueRange,
  expiresAtMs: number,
  softEndsAtMs = 0,
): number {
  const ref = makeString(shard, key, value.end - value.start, expiresAtMs, softEndsAtMs);
  if (ref !== 0) fill(shard, ref, value);
  return ref;
}

/** The record of a string of at most LONG_VALUE_BYTES_MAX, whose bytes are the caller's to fill; 0 if there is no memory. */
function makeString(
  shard: Shard,
  key: KeyRange,
  valueBytes: number,
  expiresAtMs: number,
  softEndsAtMs: number,
): number {
  const keyBytes = key.end - key.start, expires = expiresAtMs !== 0;
  const softEndBytes = softEndsAtMs === 0 ? 0 : L.SOFT_END_BYTES;
  if (valueBytes <= L.PLAIN_VALUE_BYTES_MAX) {
    const ref = allocateSlot(shard, recordUnits(keyBytes, softEndBytes + valueBytes, expires));
    if (ref !== 0) writeHeader(shard, ref, key, 0, valueBytes, expiresAtMs, softEndsAtMs);
    return ref;
  }
  const part = makeLong(shard, key.hash, 0, valueBytes);
  if (part === 0) return 0;
  const units = recordUnits(keyBytes, softEndBytes + L.REFERENCE_BYTES, expires);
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
 * `prepareString()` for a value in a staged block. The record refers to the block if that is longer than
 * LONG_VALUE_BYTES_MAX. Else it has a copy, and the block, which may be of any shard, stays with its owner.
 */
export function prepareStaged(
  shard: Shard,
  key: KeyRange,
  block: StagedBlock,
  expiresAtMs: number,
  softEndsAtMs = 0,
): number {
  if (block.lengthBytes <= L.LONG_VALUE_BYTES_MAX) {
    const made = makeString(shard, key, block.lengthBytes, expiresAtMs, softEndsAtMs);
    if (made !== 0) copyPieces(block, stringValue(shard, made), 0, block.lengthBytes);
    return made;
  }
  demandOwnBlock(shard, block);
  const insideBytes = L.REFERENCE_BYTES + (softEndsAtMs === 0 ? 0 : L.SOFT_END_BYTES);
  const units = recordUnits(key.end - key.start, insideBytes, expiresAtMs !== 0);
  const ref = allocateSlot(shard, units);
  if (ref === 0) return 0;
  writeHeader(shard, ref, key, L.FLAG_BLOCK, block.lengthBytes, expiresAtMs, softEndsAtMs);
  shard.i32[valueStartOf(shard, ref) >>> 2] = block.firstPage + 1;
  return ref;
}

/**
 * A record says nothing of its block's shard: with the pages of another one it would free what is not its. And a block
 * that is still its client's would be counted nowhere.
 */
function demandOwnBlock(shard: Shard, { shard: { number }, firstPage }: StagedBlock): void {
  if (number !== shard.number) {
    throw new Error(`a block of shard ${number} for a record of shard ${shard.number}`);
  }
  const state = shard.pages[firstPage * L.PAGE_WORDS + L.PAGE_SLOTS];
  if (state !== L.BLOCK_STAGED) throw new Error(`a block in state ${state} for a record`);
}

/**
 * Makes a record of another type, whose value takes the whole of its slot and at least `valueBytes`: that is the caller's
 * to fill, and to link. `kind`: type and flags. 0 if there is no memory.
 */
export function prepareRecord(
  shard: Shard,
  key: KeyRange,
  kind: number,
  valueBytes: number,
  expiresAtMs: number,
): number {
  const units = recordUnits(key.end - key.start, valueBytes, expiresAtMs !== 0);
  const ref = allocateRoomy(shard, units);
  if (ref === 0) return 0;
  writeHeader(shard, ref, key, kind & ~L.TYPE_MASK, valueBytes, expiresAtMs, 0);
  shard.i32[ref * 2] = (shard.i32[ref * 2] & ~L.TYPE_MASK) | (kind & L.TYPE_MASK);
  takeWholeSlot(shard, ref);
  return ref;
}

/**
 * The same as a copy of a record but for its value, which is the caller's to fill; flags are those of `flags`. 0 if there
 * is no memory.
 */
export function remakeRecord(shard: Shard, ref: number, flags: number, valueBytes: number): number {
  const i32 = shard.i32, headBytes = valueStartOf(shard, ref) - ref * 8;
  const units = (headBytes + valueBytes + 7) >>> 3, made = allocateRoomy(shard, units);
  if (made === 0) return 0;
  i32.copyWithin(made * 2, ref * 2, valueStartOf(shard, ref) >>> 2);
  i32[made * 2] = (i32[made * 2] & ~L.FLAGS_ELSEWHERE) | flags;
  takeWholeSlot(shard, made);
  return made;
}

/** A slot of at least so many units; where no page is to be had for it, one that is free and not twice as long. */
function allocateRoomy(shard: Shard, units: number): number {
  const ref = allocateSlot(shard, units);
  if (ref !== 0) return ref;
  return reuseSlot(shard, units, units, Math.min(units * 2, L.INLINE_VALUE_BYTES_MAX >>> 3));
}

function takeWholeSlot(shard: Shard, ref: number): void {
  const slotEnd = (ref + slotUnits(shard, ref)) * 8;
  const valueBytes = Math.min(slotEnd - valueStartOf(shard, ref), L.INLINE_VALUE_BYTES_MAX);
  shard.i32[ref * 2 + 1] = valueBytes;
}

/** Puts a record that `remakeRecord()` made in the place of `old`, to which `slot` refers (0: none); its parts go along. */
export function replaceRecord(shard: Shard, slot: number, old: number, made: number): void {
  if (slot !== 0) shard.buckets[slot + L.BUCKET_REFS] = made;
  freeSlot(shard, old);
}

/** `findHinted()` for a key in one piece. */
export function findKey(shard: Shard, key: KeyRange): number {
  const { hash, database, view, start, end } = key;
  return findHinted(shard, hash, database, view, start, end, key.slotHint ?? 0);
}

/** Makes a prepared record the key's, replacing what was there; `block` is the one it was prepared with, if any. */
export function linkPrepared(
  shard: Shard,
  key: KeyRange,
  made: number,
  block: StagedBlock | null,
  stamp: number,
): void {
  const ref = findKey(shard, key);
  if (block !== null && isBlock(shard, made)) linkBlock(block);
  link(shard, key, ref, made, stamp);
}

/** Frees a prepared record that was not linked; its block, if any, stays with its owner. */
export function discardPrepared(shard: Shard, made: number): void {
  if (mayHaveParts(shard, made)) valueTypeOf(shard, made).dropParts(shard, made);
  freeSlot(shard, made);
}

/**
 * Appends bytes to the value of `ref`, which the last `findRecord()` found. What becomes a block by that has to be staged:
 * `block` then holds the whole result. False, and nothing changed, if there is no memory.
 */
export function appendString(
  shard: Shard,
  key: KeyRange,
  ref: number,
  value: ValueRange,
  block: StagedBlock | null,
): boolean {
  const oldBytes = valueBytesOf(shard, ref), addedBytes = value.end - value.start;
  const softEndsAtMs = softEndsAtMsOf(shard, ref);
  if (block !== null) {
    const made = prepareStaged(shard, key, block, expiresAtMsOf(shard, ref), softEndsAtMs);
    if (made === 0) return false;
    if (isBlock(shard, made)) linkBlock(block);
    link(shard, key, ref, made, NO_STAMP);
    return true;
  }
  const newBytes = oldBytes + addedBytes, added = value.bytes.subarray(value.start, value.end);
  if (isBlock(shard, ref)) {
    if (!appendToBlock(shard, blockPageOf(shard, ref), oldBytes, added)) return false;
    shard.i32[ref * 2 + 1] = newBytes;
    return true;
  }
  if (isLong(shard, ref)) {
    const part = growLong(shard, longPartOf(shard, ref), oldBytes, newBytes);
    if (part === 0) return false;
    shard.i32[valueStartOf(shard, ref) >>> 2] = part;
    shard.i32[ref * 2 + 1] = newBytes;
    fillPieces(stringValue(shard, ref), oldBytes, added);
    return true;
  }
  const expiresAtMs = expiresAtMsOf(shard, ref);
  if (isInPlace(shard, ref, expiresAtMs, newBytes, softEndsAtMs !== 0)) {
    shard.i32[ref * 2 + 1] = newBytes;
    shard.u8.set(added, valueStartOf(shard, ref) + oldBytes);
    return true;
  }
  const made = makeString(shard, key, newBytes, expiresAtMs, softEndsAtMs);
  if (made === 0) return false;
  const to = stringValue(shard, made);
  copyPieces(stringValue(shard, ref), to, 0, oldBytes);
  fillPieces(to, oldBytes, added);
  link(shard, key, ref, made, NO_STAMP);
  return true;
}

/** Removes the entry that the last `findRecord()` found. */
export function removeFound(shard: Shard, ref: number): void {
  removeAt(shard, shard.slot, ref);
}

/**
 * Sets when the record that the last look-up found expires, in ms since 1970, 0 for never. Gives the record, which
 * may lie elsewhere then; 0, and nothing changed, if the shard's region has no room for the moment.
 */
export function setExpiry(shard: Shard, ref: number, expiresAtMs: number): number {
  if (!hasExpiry(shard, ref)) {
    if (expiresAtMs === 0) return ref;
    ref = makeExpiring(shard, ref);
    if (ref === 0) return 0;
  }
  setMoment(shard, ref, expiresAtMs);
  return ref;
}

/** Gives the record that the last look-up found room for a moment at which it expires; 0 if the region is full. */
function makeExpiring(shard: Shard, ref: number): number {
  const head = shard.i32[ref * 2], keyBytes = keyBytesOf(shard, ref);
  const inlineBytes = insideBytesOf(shard, ref),
    restBytes = deadlineBytesOf(shard, ref) + inlineBytes;
  const units = recordUnits(keyBytes, restBytes, true);
  const isSameClass = classOfUnits(units) === classOfUnits(recordUnits(keyBytes, restBytes, false));
  // Whatever is full: with a moment to expire at, the entry gives more back than it takes now.
  const made = isSameClass ? ref : allocateSlot(shard, units, true);
  if (made === 0) return 0;
  const from = keyStartOf(shard, ref), contentBytes = valueStartOf(shard, ref) - from + inlineBytes;
  shard.i32[made * 2 + 1] = shard.i32[ref * 2 + 1];
  shard.u8.copyWithin(
    made * 8 + L.RECORD_HEADER_BYTES + L.EXPIRY_BYTES,
    from,
    from + contentBytes,
  );
  shard.i32[made * 2] = head | L.FLAG_EXPIRY;
  shard.f64[made + 1] = 0;
  if (made !== ref) {
    shard.buckets[shard.slot + L.BUCKET_REFS] = made;
    freeSlot(shard, ref);
  }
  return made;
}

/** Sets the moment of a record that has room for it. */
function setMoment(shard: Shard, ref: number, expiresAtMs: number): void {
  const before = shard.f64[ref + 1];
  if ((before !== 0) !== (expiresAtMs !== 0)) {
    shard.words[L.DB_EXPIRING + databaseOf(shard, ref)] += expiresAtMs !== 0 ? 1 : -1;
  }
  shard.f64[ref + 1] = expiresAtMs;
  if (expiresAtMs !== 0) noteExpiry(shard, shard.buckets[shard.slot], expiresAtMs);
}

/**
 * Something in the entry with this hash expires then: its bucket's bound is to be no later. Most of all it is early
 * enough already: then this is one load.
 */
export function noteExpiry(shard: Shard, hash: number, expiresAtMs: number): void {
  const bucket = bucketNumber(shard, hash >>> shard.addressShift), bound = shard.bounds[bucket];
  if (bound === 0 || bound > expiresAtMs) lowerBoundAndCharge(shard, bucket, expiresAtMs);
}

function lowerBoundAndCharge(shard: Shard, bucket: number, expiresAtMs: number): void {
  const isFirst = shard.words[L.BOUNDS_USED] === 0;
  lowerBound(shard, bucket, expiresAtMs);
  if (isFirst) chargeIndex(shard);
}

/** Removes all entries of a database, which shares the shard with others: bucket by bucket, while the index shrinks. */
export function removeDatabase(shard: Shard, database: number): void {
  const { buckets, words, addressShift } = shard, found: number[] = [];
  for (let cursor = 0; words[L.DB_ENTRIES + database] > 0; cursor = nextCursor(shard, cursor)) {
    cursor = cursorWith(shard, cursor, database);
    if (cursor < 0) throw new Error(`shard ${shard.number}: database ${database} is not all there`);
    visitCursor(shard, cursor, (slot) => {
      const ref = buckets[slot + L.BUCKET_REFS];
      if (databaseOf(shard, ref) === database) found.push(buckets[slot], ref);
    });
    while (found.length > 0) {
      const ref = found.pop()!, hash = found.pop()!;
      removeAt(shard, slotOfRef(shard, hash >>> addressShift, ref), ref);
    }
  }
  forgetDatabase(shard, database);
}

/**
 * Moves a few records out of a sparse page, if one is being emptied, or frees as many parts that removed values have left: as
 * long as there are any, nothing is moved. Gives the number of slots looked at.
 */
export function moveRecords(shard: Shard, k0: number, k1: number, movesMax: number): number {
  if (shard.words[L.REMNANTS] !== 0) return freeRemnants(shard, movesMax * FREED_PER_MOVE);
  return evacuate(shard, movesMax, (of, from, to) => {
    if (typeOf(of, to) === L.TYPE_PART) return relinkPart(of, from, to);
    const database = databaseOf(of, to);
    const hash = hashKeyWords(
      of.i32,
      keyStartOf(of, to) >>> 2,
      keyBytesOf(of, to),
      k0,
      k1,
      database,
    );
    const slot = slotOfRef(of, hash >>> of.addressShift, from);
    if (slot === 0) throw new Error(`shard ${of.number}: no entry refers to record ${from}`);
    of.buckets[slot + L.BUCKET_REFS] = to;
  });
}

/** Removes the entry at `slot`, which refers to `ref`. */
export function removeAt(shard: Shard, slot: number, ref: number): void {
  const words = shard.words, database = databaseOf(shard, ref);
  words[L.DB_ENTRIES + database]--;
  if (expiresAtMsOf(shard, ref) !== 0) words[L.DB_EXPIRING + database]--;
  removeEntry(shard, slot);
  freeRecord(shard, ref);
}

/** Puts `made` in the place of `old` (0: none), which the last `findRecord()` found. */
function link(shard: Shard, key: KeyRange, old: number, made: number, stamp: number): void {
  const words = shard.words, expiresAtMs = expiresAtMsOf(shard, made);
  if (expiresAtMs !== 0) words[L.DB_EXPIRING + key.database]++;
  if (old === 0) {
    words[L.DB_ENTRIES + key.database]++;
    noteDatabase(shard, key.hash >>> shard.addressShift, key.database);
    insertEntry(shard, key.hash, made, stamp);
    if (expiresAtMs !== 0) noteExpiry(shard, key.hash, expiresAtMs);
    if (words[L.LISTENERS] !== 0) {
      shard.listeners.added(key.database, key.view, key.start, key.end);
    }
    return;
  }
  if (expiresAtMsOf(shard, old) !== 0) words[L.DB_EXPIRING + key.database]--;
  shard.buckets[shard.slot + L.BUCKET_REFS] = made;
  noteAccess(shard, shard.slot, stamp);
  if (expiresAtMs !== 0) noteExpiry(shard, key.hash, expiresAtMs);
  freeRecord(shard, old);
}

function freeRecord(shard: Shard, ref: number): void {
  dropOutside(shard, ref);
  freeSlot(shard, ref);
}

/**
 * Gives the string that the last look-up found its value in another form, all else as it is, and nobody is told: `bytes`,
 * at most COMPRESS_BYTES_MAX, compressed or not. False, and nothing changed, if there is no memory.
 */
export function reformString(
  shard: Shard,
  ref: number,
  bytes: Uint8Array,
  isCompressed: boolean,
): boolean {
  const i32 = shard.i32, headWords = (valueStartOf(shard, ref) >>> 2) - ref * 2;
  const isInParts = !isCompressed && bytes.length > L.PLAIN_VALUE_BYTES_MAX;
  const part = isInParts ? makeLong(shard, shard.buckets[shard.slot], 0, bytes.length) : 0;
  if (isInParts && part === 0) return false;
  const insideBytes = isInParts ? L.REFERENCE_BYTES : bytes.length;
  const made = allocateSlot(shard, (headWords * 4 + insideBytes + 7) >>> 3);
  if (made === 0) {
    if (part !== 0) dropLong(shard, part);
    return false;
  }
  i32.copyWithin(made * 2, ref * 2, ref * 2 + headWords);
  i32[made * 2] &= ~L.FLAGS_ELSEWHERE;
  i32[made * 2 + 1] = bytes.length;
  if (isInParts) {
    i32[made * 2] |= L.FLAG_PARTS;
    i32[made * 2 + headWords] = part;
  }
  fillPieces(stringValue(shard, made), 0, bytes);
  if (isCompressed) {
    i32[made * 2] |= L.FLAG_COMPRESSED;
    countCompressed(shard, made, 1);
  }
  shard.buckets[shard.slot + L.BUCKET_REFS] = made;
  freeRecord(shard, ref);
  return true;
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
  const whole = key.end - 3;
  for (; at < whole; at += 4) i32[word++] = view.getInt32(at, true);
  if (at < key.end) i32[word] = view.getInt32(at, true) & ((1 << ((key.end - at) << 3)) - 1);
  if (softEndsAtMs === 0) return;
  i32[ref * 2] |= L.FLAG_SOFT_END;
  writeSoftEnd(shard, ref, softEndsAtMs);
}

function writeSoftEnd(shard: Shard, ref: number, softEndsAtMs: number): void {
  shard.view.setFloat64(valueStartOf(shard, ref) - L.SOFT_END_BYTES, softEndsAtMs, true);
}

/** Whether a string of that length, with those ends, takes the slots that the entry has, in the way it has them. */
function isInPlace(
  shard: Shard,
  ref: number,
  expiresAtMs: number,
  valueBytes: number,
  hasSoftEnd: boolean,
): boolean {
  const softEndBytes = softEndBytesOf(shard, ref);
  if (hasSoftEnd !== (softEndBytes !== 0) || (shard.i32[ref * 2] & FLAGS_MARKED) !== 0) {
    return false;
  }
  const expires = hasExpiry(shard, ref), oldBytes = valueBytesOf(shard, ref);
  if (!expires && expiresAtMs !== 0) return false;
  if (valueBytes > L.PLAIN_VALUE_BYTES_MAX) {
    return isLong(shard, ref) && longBytes(valueBytes) === longBytes(oldBytes);
  }
  if ((shard.i32[ref * 2] & L.FLAGS_ELSEWHERE) !== 0) return false;
  const keyBytes = keyBytesOf(shard, ref);
  return valueBytes === oldBytes ||
    classOfUnits(recordUnits(keyBytes, softEndBytes + valueBytes, expires)) ===
      classOfUnits(recordUnits(keyBytes, softEndBytes + oldBytes, expires));
}

/** Copies the value of a new length into the record, or its parts; a short one's last word whole, into the slot's own padding. */
function fill(shard: Shard, ref: number, value: ValueRange): void {
  const count = value.end - value.start, to = valueStartOf(shard, ref);
  if (count > WORD_COPY_BYTES_MAX) {
    if (!isLong(shard, ref)) copyIn(value.bytes, value.start, count, shard.u8, to);
    else fillPieces(stringValue(shard, ref), 0, value.bytes.subarray(value.start, value.end));
    return;
  }
  const i32 = shard.i32, view = value.view, end = value.end;
  let word = to >>> 2;
  for (let at = value.start; at < end; at += 4) i32[word++] = view.getInt32(at, true);
}
