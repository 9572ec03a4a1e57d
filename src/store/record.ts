// Records as they lie in the arena: finding one by its key, and reading what its header says.
//
// Everything here may run without the lock. What it reads may then be torn, so each length and reference is
// copied once and masked into the view before it is used; the caller checks the sequence afterwards.
import { bucketWord, CHAIN_READ_MAX, nextBucketWord } from "./buckets/bucket_index.ts";
import * as L from "./layout.ts";
import type { Shard } from "./shard.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const {
  BUCKET_REFS,
  BUCKET_SLOTS,
  DATABASE_SHIFT,
  EXPIRY_BYTES,
  EXPIRY_TO_BYTES,
  EXPIRY_TO_WORDS,
  FLAG_EXPIRY,
  FLAG_MAX_AGE,
  FLAG_SOFT_END,
  MAX_AGE_TO_BYTES,
  KEY_NAME_MASK,
  KEY_SHIFT,
  RECORD_HEADER_BYTES,
  RECORD_HEADER_WORDS,
  SOFT_END_TO_BYTES,
} = L;

/** Types whose values are stored as strings are, as bits. */
const TEXT_TYPES = (1 << L.TYPE_STRING) | (1 << L.TYPE_JSON);

/**
 * The reference of the record with this key, 0 if there is none, expired or not. Sets `shard.slot` (and, when
 * nothing was found, `shard.lastBucket`). `view` is readable to 3 bytes past `end`.
 */
function findRecord(
  shard: Shard,
  hash: number,
  database: number,
  view: DataView,
  start: number,
  end: number,
): number {
  const buckets = shard.buckets;
  const name = ((end - start) << KEY_SHIFT) | (database << DATABASE_SHIFT);
  let base = bucketWord(shard, hash >>> shard.addressShift);
  for (let length = 0; length < CHAIN_READ_MAX; length++) {
    for (let slot = base; slot < base + BUCKET_SLOTS; slot++) {
      const ref = buckets[slot + BUCKET_REFS];
      if (ref === 0) {
        shard.slot = slot;
        shard.lastBucket = base;
        return 0;
      }
      if (buckets[slot] === hash && isNamed(shard, ref, name, view, start, end)) {
        shard.slot = slot;
        return ref & shard.unitMask;
      }
    }
    const next = nextBucketWord(shard, base);
    if (next === 0) break;
    base = next;
  }
  shard.slot = 0;
  shard.lastBucket = base;
  return 0;
}

/**
 * `findRecord()` that first looks where look-ahead saw an entry with this hash (0: nowhere); it may have moved
 * since. Slots that entries have left are zero, so an entry with the key's name found there is the key's.
 */
export function findHinted(
  shard: Shard,
  hash: number,
  database: number,
  view: DataView,
  start: number,
  end: number,
  slotHint: number,
): number {
  if (slotHint !== 0 && shard.buckets[slotHint] === hash) {
    const ref = shard.buckets[slotHint + BUCKET_REFS] & shard.unitMask;
    const name = ((end - start) << KEY_SHIFT) | (database << DATABASE_SHIFT);
    if (ref !== 0 && isNamed(shard, ref, name, view, start, end)) {
      shard.slot = slotHint;
      return ref;
    }
  }
  return findRecord(shard, hash, database, view, start, end);
}

/**
 * The reference of the record with this key if look-ahead saw it at `slotHint` and it holds a value of that type which
 * lies in it, expired or not: nearly always. Sets `shard.valueStart` to the value's first byte. 0 if it has to be
 * searched. One loop and no call, because GET and SET are hardly more than this (80 and 60 of 400 ns).
 */
export function hintedRecord(
  shard: Shard,
  hash: number,
  database: number,
  view: DataView,
  start: number,
  end: number,
  slotHint: number,
  type: number,
): number {
  const buckets = shard.buckets;
  if (slotHint === 0 || buckets[slotHint] !== hash) return 0;
  const i32 = shard.i32, ref = buckets[slotHint + BUCKET_REFS] & shard.unitMask;
  let word = ref * 2;
  // With another name, another type or a flag it is another head.
  const head = ((end - start) << KEY_SHIFT) | (database << DATABASE_SHIFT) | type;
  const found = i32[word];
  if (found !== head) {
    if (found !== (head | FLAG_EXPIRY)) return 0;
    word += EXPIRY_BYTES / 4;
  }
  word += RECORD_HEADER_WORDS;
  const whole = end - 3;
  // With `| 0` sums are not checked for what does not fit.
  for (; start < whole; start = (start + 4) | 0, word = (word + 1) | 0) {
    if (i32[word] !== view.getInt32(start, true)) return 0;
  }
  if (start !== end) {
    if (i32[word] !== (view.getInt32(start, true) & ((1 << ((end - start) << 3)) - 1))) return 0;
    word++;
  }
  shard.valueStart = word * 4;
  return ref;
}

/** Whether the record has this name (length and database as in its first word) and these key bytes. */
function isNamed(
  shard: Shard,
  ref: number,
  name: number,
  view: DataView,
  start: number,
  end: number,
): boolean {
  const i32 = shard.i32;
  let word = (ref & shard.unitMask) * 2;
  const head = i32[word];
  if ((head & KEY_NAME_MASK) !== name) return false;
  word += RECORD_HEADER_WORDS + expiryWords(head);
  const whole = end - 3;
  for (; start < whole; start += 4, word++) {
    if (i32[word] !== view.getInt32(start, true)) return false;
  }
  if (start === end) return true;
  return i32[word] === (view.getInt32(start, true) & ((1 << ((end - start) << 3)) - 1));
}

/** The record whose key has this hash and which `isIt` accepts, since keys may share a hash; 0: none. Under the lock. */
export function recordOfHash(shard: Shard, hash: number, isIt: (ref: number) => boolean): number {
  const buckets = shard.buckets;
  let base = bucketWord(shard, hash >>> shard.addressShift);
  for (; base !== 0; base = nextBucketWord(shard, base)) {
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      const ref = buckets[slot + L.BUCKET_REFS];
      if (ref === 0) return 0;
      if (buckets[slot] === hash && isIt(ref)) return ref;
    }
  }
  return 0;
}

/** Type of the record (0: it is a free slot, so what led here was torn). */
export function typeOf(shard: Shard, ref: number): number {
  return shard.i32[ref * 2] & L.TYPE_MASK;
}

export function isBlock(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_BLOCK) !== 0;
}

/** Whether its value lies compressed in it (see `compressed.ts`). */
export function isCompressed(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_COMPRESSED) !== 0;
}

/** Whether its value has parts outside the record, which its type knows (see `value_types.ts`). */
export function hasParts(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_PARTS) !== 0;
}

/**
 * Whether to ask its type for parts: a small hash or set notes in its segment whether names or values are outside, so
 * that its record is found as quickly as one without.
 */
export function mayHaveParts(shard: Shard, ref: number): boolean {
  const head = shard.i32[ref * 2], type = head & L.TYPE_MASK;
  return (head & L.FLAG_PARTS) !== 0 || type === L.TYPE_HASH || type === L.TYPE_SET;
}

/** Whether it holds bytes as a whole, in one of the forms of strings. */
export function isText(shard: Shard, ref: number): boolean {
  return (TEXT_TYPES >>> (shard.i32[ref * 2] & L.TYPE_MASK) & 1) !== 0;
}

/** Whether it holds such bytes that are stored in parts (see `long_value.ts`). */
export function isLong(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_PARTS) !== 0 && isText(shard, ref);
}

/** Whether the value is anything but bytes that lie in the record. */
export function isElsewhere(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAGS_ELSEWHERE) !== 0;
}

/** The moment it expires, in ms since 1970; 0 for never. */
export function expiresAtMsOf(shard: Shard, ref: number): number {
  return hasExpiry(shard, ref) ? shard.f64[ref + 1] : 0;
}

/** Whether it has room for a moment at which it expires; that may be 0. */
export function hasExpiry(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & FLAG_EXPIRY) !== 0;
}

export function isExpired(shard: Shard, ref: number, nowMs: number): boolean {
  if (!hasExpiry(shard, ref)) return false;
  const expiresAtMs = shard.f64[ref + 1];
  return expiresAtMs <= nowMs && expiresAtMs !== 0;
}

/** Words by which a key lies further back, by the record's first word. */
function expiryWords(head: number): number {
  return (head & FLAG_EXPIRY) >> EXPIRY_TO_WORDS;
}

/** Bytes before the key. */
function headerBytesOf(shard: Shard, ref: number): number {
  return L.RECORD_HEADER_BYTES + ((shard.i32[ref * 2] & L.FLAG_EXPIRY) >> L.EXPIRY_TO_BYTES);
}

/** Length of the value in bytes, wherever they are; never negative. */
export function valueBytesOf(shard: Shard, ref: number): number {
  return shard.i32[ref * 2 + 1] & 0x7fffffff;
}

/** First byte of the value that lies in the record: a multiple of 4. */
export function valueStartOf(shard: Shard, ref: number): number {
  const head = shard.i32[ref * 2], keyBytes = head >>> KEY_SHIFT;
  return ref * 8 + RECORD_HEADER_BYTES + ((head & FLAG_EXPIRY) >> EXPIRY_TO_BYTES) +
    ((keyBytes + 3) & ~3) + ((head & FLAG_SOFT_END) >> SOFT_END_TO_BYTES) +
    ((head & FLAG_MAX_AGE) >> MAX_AGE_TO_BYTES);
}

/** The moment from which on the value is stale, in ms since 1970; 0 for never. */
export function softEndsAtMsOf(shard: Shard, ref: number): number {
  if ((shard.i32[ref * 2] & L.FLAG_SOFT_END) === 0) return 0;
  return shard.view.getFloat64(valueStartOf(shard, ref) - L.SOFT_END_BYTES, true);
}

/** Bytes that a record has for that moment. */
export function softEndBytesOf(shard: Shard, ref: number): number {
  return (shard.i32[ref * 2] & FLAG_SOFT_END) >> SOFT_END_TO_BYTES;
}

/** Bytes between the key and the value. */
export function deadlineBytesOf(shard: Shard, ref: number): number {
  return softEndBytesOf(shard, ref) + ((shard.i32[ref * 2] & FLAG_MAX_AGE) >> MAX_AGE_TO_BYTES);
}

/** Absolute times. 0 means none. */
export interface Deadlines {
  readonly expiresAtMs: number;
  /** The value is stale from then on. */
  readonly softEndsAtMs: number;
  /** No TTL extends beyond it. */
  readonly ageEndsAtMs: number;
}

export function deadlinesOf(shard: Shard, ref: number): Deadlines {
  const hasAge = (shard.i32[ref * 2] & FLAG_MAX_AGE) !== 0;
  const ageStart = valueStartOf(shard, ref) - deadlineBytesOf(shard, ref);
  return {
    expiresAtMs: expiresAtMsOf(shard, ref),
    softEndsAtMs: softEndsAtMsOf(shard, ref),
    ageEndsAtMs: hasAge ? shard.view.getFloat64(ageStart, true) : 0,
  };
}

/** Whether it has deadlines that a put effect cannot express. */
export function needsDeadlines(shard: Shard, ref: number): boolean {
  const head = shard.i32[ref * 2];
  return (head & FLAG_MAX_AGE) !== 0 || (head & FLAG_SOFT_END) !== 0 && !isText(shard, ref);
}

export function isTransient(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_TRANSIENT) !== 0;
}

/** Whether it is transient or has a maximum age. */
export function isMarked(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAGS_MARKED) !== 0;
}

/** First byte and length of the key. */
export function keyStartOf(shard: Shard, ref: number): number {
  return ref * 8 + headerBytesOf(shard, ref);
}

export function keyBytesOf(shard: Shard, ref: number): number {
  return shard.i32[ref * 2] >>> L.KEY_SHIFT;
}

export function databaseOf(shard: Shard, ref: number): number {
  return (shard.i32[ref * 2] >>> L.DATABASE_SHIFT) & 15;
}

/** First page of a block's chain. */
export function blockPageOf(shard: Shard, ref: number): number {
  return (shard.i32[valueStartOf(shard, ref) >>> 2] - 1) & shard.pageMask;
}

/** First part of a long string. */
export function longPartOf(shard: Shard, ref: number): number {
  return shard.i32[valueStartOf(shard, ref) >>> 2] & shard.unitMask;
}

/** Bytes that the record itself has of its value: of a string that is stored elsewhere, one word that refers to it. */
export function insideBytesOf(shard: Shard, ref: number): number {
  return isBlock(shard, ref) || isLong(shard, ref) ? L.REFERENCE_BYTES : valueBytesOf(shard, ref);
}

/** Units that a record takes whose value of `valueBytes` lies in it, with room for its expiry or without. */
export function recordUnits(keyBytes: number, valueBytes: number, expires: boolean): number {
  const headerBytes = expires ? L.RECORD_HEADER_BYTES + L.EXPIRY_BYTES : L.RECORD_HEADER_BYTES;
  return (headerBytes + ((keyBytes + 3) & ~3) + valueBytes + 7) >>> 3;
}
