// Records in the arena: lookup by key, and accessors for their header fields.
//
// These functions may run without the lock, and then see torn data. Each length and reference is
// therefore loaded once and masked into the view, and the caller validates the seqlock afterwards.
import { bucketWord, CHAIN_READ_MAX, nextBucketWord } from "./buckets/bucket_index.ts";
import { isStripeFlushed } from "./buckets/flush_stripes.ts";
import * as L from "./layout.ts";
import type { Shard } from "./shard.ts";

/** Bit set of the types that are stored like strings. */
const TEXT_TYPES = (1 << L.TYPE_STRING) | (1 << L.TYPE_JSON);

/**
 * Returns the key's record, even if it has expired, or 0. Sets `shard.slot`, and on a miss also
 * `shard.lastBucket`. `view` must be readable for 3 bytes past `end`.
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
  const name = ((end - start) << L.KEY_SHIFT) | (database << L.DATABASE_SHIFT);
  let base = bucketWord(shard, hash >>> shard.addressShift);
  for (let length = 0; length < CHAIN_READ_MAX; length++) {
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      const ref = buckets[slot + L.BUCKET_REFS];
      if (ref === 0) {
        shard.slot = slot;
        shard.lastBucket = base;
        return 0;
      }
      if (buckets[slot] === hash && hasKey(shard, ref, name, view, start, end)) {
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
 * Like `findRecord()`, but first tries `slotHint`, where the prefetch saw this hash (0 for no
 * hint). A stale hint is harmless, because vacated slots are zeroed. If the hinted slot holds this
 * key, it is therefore the key's current entry. A flushed key is a miss that sets no place to insert.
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
  if (isStripeFlushed(shard, hash, database)) return 0;
  if (slotHint !== 0 && shard.buckets[slotHint] === hash) {
    const ref = shard.buckets[slotHint + L.BUCKET_REFS] & shard.unitMask;
    const name = ((end - start) << L.KEY_SHIFT) | (database << L.DATABASE_SHIFT);
    if (ref !== 0 && hasKey(shard, ref, name, view, start, end)) {
      shard.slot = slotHint;
      return ref;
    }
  }
  return findRecord(shard, hash, database, view, start, end);
}

/**
 * The fast path of a lookup. Returns the key's record, even if expired, if it is at `slotHint` and
 * holds an inline value of `type`, and sets `shard.valueStart`. Returns 0 if a full lookup is
 * needed. It has one loop and no calls, because the lookup is much of the work of GET and SET (80
 * and 60 of 400 ns).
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
  if ((buckets[L.FLUSHED_DATABASES] & (1 << database)) !== 0) return 0;
  const i32 = shard.i32, ref = buckets[slotHint + L.BUCKET_REFS] & shard.unitMask;
  let word = ref * 2;
  // One comparison checks the key's length, database, type and flags.
  const header = ((end - start) << L.KEY_SHIFT) | (database << L.DATABASE_SHIFT) | type;
  const found = i32[word];
  if (found !== header) {
    if (found !== (header | L.FLAG_EXPIRY)) return 0;
    word += L.EXPIRY_BYTES / 4;
  }
  word += L.RECORD_HEADER_WORDS;
  const wholeWordsEnd = end - 3;
  // `| 0` removes the overflow checks from the additions.
  for (; start < wholeWordsEnd; start = (start + 4) | 0, word = (word + 1) | 0) {
    if (i32[word] !== view.getInt32(start, true)) return 0;
  }
  if (start !== end) {
    if (i32[word] !== (view.getInt32(start, true) & ((1 << ((end - start) << 3)) - 1))) return 0;
    word++;
  }
  shard.valueStart = word * 4;
  return ref;
}

/** Returns whether the record has this key. `name` is its length and database, as in word 0. */
function hasKey(
  shard: Shard,
  ref: number,
  name: number,
  view: DataView,
  start: number,
  end: number,
): boolean {
  const i32 = shard.i32;
  let word = (ref & shard.unitMask) * 2;
  const header = i32[word];
  if ((header & L.KEY_NAME_MASK) !== name) return false;
  word += L.RECORD_HEADER_WORDS + expiryWords(header);
  const wholeWordsEnd = end - 3;
  for (; start < wholeWordsEnd; start += 4, word++) {
    if (i32[word] !== view.getInt32(start, true)) return false;
  }
  if (start === end) return true;
  return i32[word] === (view.getInt32(start, true) & ((1 << ((end - start) << 3)) - 1));
}

/** Returns the record's type. 0 means a free slot, so the reference to it was torn. */
export function typeOf(shard: Shard, ref: number): number {
  return shard.i32[ref * 2] & L.TYPE_MASK;
}

export function isBlock(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_BLOCK) !== 0;
}

/** Returns whether the value is compressed or on disk. See `compressed.ts`. */
export function isEncoded(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_ENCODED) !== 0;
}

export function isCompressed(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & (L.FLAG_ENCODED | L.FLAG_ON_DISK)) === L.FLAG_ENCODED;
}

/** Returns whether the value is only in the disk cache. See `disk_reference.ts`. */
export function isOnDisk(shard: Shard, ref: number): boolean {
  return (~shard.i32[ref * 2] & (L.FLAG_ENCODED | L.FLAG_ON_DISK)) === 0;
}

/** Returns whether the value is in memory, and has an equal copy in the disk cache. */
export function isBacked(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & (L.FLAG_ENCODED | L.FLAG_ON_DISK)) === L.FLAG_ON_DISK;
}

/** Returns whether the value is on disk or backed. */
export function hasDiskReference(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_ON_DISK) !== 0;
}

/** Returns whether the value has parts outside its record. See `value_types.ts`. */
export function hasParts(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_PARTS) !== 0;
}

/**
 * Returns whether the value may have data outside its record. A small hash or set marks outside
 * names and values in its segment, not with FLAG_PARTS, so that its lookup stays on the fast path.
 */
export function mayHaveParts(shard: Shard, ref: number): boolean {
  const header = shard.i32[ref * 2], type = header & L.TYPE_MASK;
  return (header & L.FLAG_PARTS) !== 0 || type === L.TYPE_HASH || type === L.TYPE_SET;
}

/** Returns whether the value is a string or a JSON document. */
export function isText(shard: Shard, ref: number): boolean {
  return (TEXT_TYPES >>> (shard.i32[ref * 2] & L.TYPE_MASK) & 1) !== 0;
}

/** Returns whether the value is a string or document stored in parts. See `long_value.ts`. */
export function isLong(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_PARTS) !== 0 && isText(shard, ref);
}

/** Returns whether the value is in a block, in parts, compressed or on disk. */
export function isIndirect(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & (L.FLAGS_INDIRECT & ~L.FLAG_ON_DISK)) !== 0;
}

/** Returns the expiry time in Unix ms, or 0 for none. */
export function expiresAtMsOf(shard: Shard, ref: number): number {
  return hasExpiry(shard, ref) ? shard.f64[ref + 1] : 0;
}

/** Returns whether the record has an expiry field. The field may still be 0. */
export function hasExpiry(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_EXPIRY) !== 0;
}

export function isExpired(shard: Shard, ref: number, nowMs: number): boolean {
  if (!hasExpiry(shard, ref)) return false;
  const expiresAtMs = shard.f64[ref + 1];
  return expiresAtMs <= nowMs && expiresAtMs !== 0;
}

/** Returns the size of the expiry field in words, given the record's first word. */
function expiryWords(header: number): number {
  return (header & L.FLAG_EXPIRY) >> L.EXPIRY_TO_WORDS;
}

/** Returns the offset of the key in the record. */
function headerBytesOf(shard: Shard, ref: number): number {
  return L.RECORD_HEADER_BYTES + ((shard.i32[ref * 2] & L.FLAG_EXPIRY) >> L.EXPIRY_TO_BYTES);
}

/** Returns the value's length, wherever it is stored. Never negative, even if torn. */
export function valueBytesOf(shard: Shard, ref: number): number {
  return shard.i32[ref * 2 + 1] & 0x7fffffff;
}

/** Returns the arena offset of the inline value, in bytes. It is a multiple of 4. */
export function valueStartOf(shard: Shard, ref: number): number {
  const header = shard.i32[ref * 2], keyBytes = header >>> L.KEY_SHIFT;
  return ref * 8 + L.RECORD_HEADER_BYTES + ((header & L.FLAG_EXPIRY) >> L.EXPIRY_TO_BYTES) +
    ((keyBytes + 3) & ~3) + ((header & L.FLAG_SOFT_TTL) >> L.SOFT_TTL_TO_BYTES) +
    ((header & L.FLAG_MAX_AGE) >> L.MAX_AGE_TO_BYTES);
}

/** Returns the time at which the value becomes stale, in Unix ms, or 0 for none. */
export function softEndsAtMsOf(shard: Shard, ref: number): number {
  if ((shard.i32[ref * 2] & L.FLAG_SOFT_TTL) === 0) return 0;
  return shard.view.getFloat64(valueStartOf(shard, ref) - L.SOFT_TTL_BYTES, true);
}

/** Returns the size of the record's soft TTL field: 8 or 0. */
export function softTtlBytesOf(shard: Shard, ref: number): number {
  return (shard.i32[ref * 2] & L.FLAG_SOFT_TTL) >> L.SOFT_TTL_TO_BYTES;
}

/** Returns the size of the fields between the key and the value. */
export function deadlineBytesOf(shard: Shard, ref: number): number {
  return softTtlBytesOf(shard, ref) + ((shard.i32[ref * 2] & L.FLAG_MAX_AGE) >> L.MAX_AGE_TO_BYTES);
}

/** A key's deadlines as absolute times in ms. 0 means that the key has no such deadline. */
export interface Deadlines {
  readonly expiresAtMs: number;
  /** When the value becomes stale. */
  readonly softEndsAtMs: number;
  /** The end of the maximum age. No TTL extends beyond it. */
  readonly ageEndsAtMs: number;
}

export function deadlinesOf(shard: Shard, ref: number): Deadlines {
  const hasAge = (shard.i32[ref * 2] & L.FLAG_MAX_AGE) !== 0;
  const ageStart = valueStartOf(shard, ref) - deadlineBytesOf(shard, ref);
  return {
    expiresAtMs: expiresAtMsOf(shard, ref),
    softEndsAtMs: softEndsAtMsOf(shard, ref),
    ageEndsAtMs: hasAge ? shard.view.getFloat64(ageStart, true) : 0,
  };
}

/**
 * Returns whether the WAL needs a separate effect for the record's deadlines. A put effect cannot
 * hold a maximum age, or the soft TTL of a collection.
 */
export function needsDeadlines(shard: Shard, ref: number): boolean {
  const header = shard.i32[ref * 2];
  return (header & L.FLAG_MAX_AGE) !== 0 || (header & L.FLAG_SOFT_TTL) !== 0 && !isText(shard, ref);
}

export function isTransient(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAG_TRANSIENT) !== 0;
}

/** Returns whether the key is transient or has a maximum age. */
export function hasCacheRuleState(shard: Shard, ref: number): boolean {
  return (shard.i32[ref * 2] & L.FLAGS_CACHE_RULE) !== 0;
}

/** Returns the arena offset of the key, in bytes. */
export function keyStartOf(shard: Shard, ref: number): number {
  return ref * 8 + headerBytesOf(shard, ref);
}

export function keyBytesOf(shard: Shard, ref: number): number {
  return shard.i32[ref * 2] >>> L.KEY_SHIFT;
}

export function databaseOf(shard: Shard, ref: number): number {
  return (shard.i32[ref * 2] >>> L.DATABASE_SHIFT) & 15;
}

/** Returns whether a key was flushed, given its hash in the index. See `flush_stripes.ts`. */
export function isFlushed(shard: Shard, hash: number, ref: number): boolean {
  return shard.words[L.FLUSHED_DATABASES] !== 0 &&
    isStripeFlushed(shard, hash, databaseOf(shard, ref));
}

/** Returns the first page of the value's block. */
export function blockPageOf(shard: Shard, ref: number): number {
  return (shard.i32[valueStartOf(shard, ref) >>> 2] - 1) & shard.pageMask;
}

/** Returns the first part of a long string. */
export function longPartOf(shard: Shard, ref: number): number {
  return shard.i32[valueStartOf(shard, ref) >>> 2] & shard.unitMask;
}

/** Returns how many bytes the value takes in its record: one word if it is stored outside. */
export function inlineBytesOf(shard: Shard, ref: number): number {
  const bytes = isBlock(shard, ref) || isLong(shard, ref)
    ? L.REFERENCE_BYTES
    : valueBytesOf(shard, ref);
  return isBacked(shard, ref) ? bytes + L.DISK_REFERENCE_BYTES : bytes;
}

/** Returns the size in 8-byte units of a record with an inline value of `valueBytes`. */
export function recordUnits(keyBytes: number, valueBytes: number, expires: boolean): number {
  const headerBytes = expires ? L.RECORD_HEADER_BYTES + L.EXPIRY_BYTES : L.RECORD_HEADER_BYTES;
  return (headerBytes + ((keyBytes + 3) & ~3) + valueBytes + 7) >>> 3;
}
