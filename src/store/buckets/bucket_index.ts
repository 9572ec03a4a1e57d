// A shard's index: a hash table from key hashes to record references, with buckets of one cache
// line.
//
// It uses linear hashing (Litwin, 1980). One bucket is split for every few insertions, and merged
// for every few deletions, so there is no second table and no pause. The entries of a chain are
// packed, so the first empty slot ends it. Primary buckets grow from the start of the region, and
// overflow buckets from its end. An address is a hash without the bits that select the shard.
import { grown } from "../../bytes/grown_array.ts";
import { ADDED_PER_REPORT } from "../eviction/access_clock.ts";
import { enterWindow } from "../eviction/admission_window.ts";
import { clearBounds, mergeBound, splitBound } from "./expiry_index.ts";
import { copyMarks, unmarkBucket } from "./bucket_marks.ts";
import { clearWords } from "../memory/word_ranges.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import type { Shard } from "../shard.ts";

/** The load factors at which the table grows and shrinks, in eighths of an entry per bucket. */
const GROW_LOAD_EIGHTHS = 36;
const SHRINK_LOAD_EIGHTHS = 16;
/** A lock-free reader gives up after this many buckets, because a torn chain may be a cycle. */
export const CHAIN_READ_MAX = 256;
/**
 * Chains of more buckets than this are counted in the statistics. With a keyed hash they do not
 * occur by chance.
 */
const LONG_CHAIN_BUCKETS = 64;
/** Index memory is accounted in steps of 256 buckets, which take four units of 4 KiB. */
const UNITS_PER_STEP = 4;
const BUCKETS_PER_STEP = 256;
/** The expiry index takes 8 bytes per bucket, plus 1/63 of that for its upper levels. */
const BOUND_UNITS_PER_STEP = 0.508;

/** Returns the word index of the primary bucket for an address. */
export function bucketWord(shard: Shard, address: number): number {
  const words = shard.words;
  const mask = words[L.HIGH_MASK];
  let bucket = address & mask;
  if (bucket >= words[L.BUCKETS]) bucket &= mask >>> 1;
  return L.BUCKET_BASE + (bucket & shard.bucketMask) * L.BUCKET_WORDS;
}

/** Returns the number of the primary bucket for an address. It is certain only under the lock. */
export function bucketNumber(shard: Shard, address: number): number {
  const words = shard.words, mask = words[L.HIGH_MASK], bucket = address & mask;
  return bucket < words[L.BUCKETS] ? bucket : bucket & (mask >>> 1);
}

/** Returns the word index of the next bucket in the chain, or 0 at its end. */
export function nextBucketWord(shard: Shard, base: number): number {
  const next = shard.buckets[base + L.BUCKET_OVERFLOW];
  return next === 0 ? 0 : L.BUCKET_BASE + (next & shard.bucketMask) * L.BUCKET_WORDS;
}

/**
 * Returns the 1-based position of a hash in a bucket, or 0. The result is unreliable if two slots
 * match. It avoids branches, because the matching slot is unpredictable.
 */
export function positionInBucket(buckets: Int32Array, base: number, hash: number): number {
  const a = buckets[base] ^ hash, b = buckets[base + 1] ^ hash, c = buckets[base + 2] ^ hash;
  const d = buckets[base + 3] ^ hash, e = buckets[base + 4] ^ hash, f = buckets[base + 5] ^ hash;
  return (1 & (((a - 1) & ~a) >> 31)) | (2 & (((b - 1) & ~b) >> 31)) |
    (3 & (((c - 1) & ~c) >> 31)) | (4 & (((d - 1) & ~d) >> 31)) |
    (5 & (((e - 1) & ~e) >> 31)) | (6 & (((f - 1) & ~f) >> 31));
}

/** Returns the index in `shard.clocks` for the entry at `slot`. */
export function clockOf(slot: number): number {
  const place = (slot - L.BUCKET_BASE) & (L.BUCKET_WORDS - 1);
  return slot * 2 - place + L.BUCKET_CLOCKS;
}

/**
 * Inserts an entry where the last lookup ended, and grows the table if needed. Requires the lock.
 */
export function insertEntry(
  shard: Shard,
  hash: number,
  ref: number,
  stamp: number,
): void {
  assertWriteLocked(shard);
  const slot = shard.slot !== 0 ? shard.slot : addOverflow(shard, shard.lastBucket);
  writeSlot(shard, slot, hash, ref, stamp);
  const words = shard.words;
  words[L.ENTRIES]++;
  if ((++words[L.ADDED] & words[L.ADDED_MASK]) === 0) noteAdded(shard, hash);
  if (words[L.ENTRIES] * 8 > words[L.BUCKETS] * GROW_LOAD_EIGHTHS) split(shard);
}

/**
 * Reports an insertion to the admission window, if admission is on. Also reports insertions to the
 * access clock, ADDED_PER_REPORT at a time.
 */
function noteAdded(shard: Shard, hash: number): void {
  const words = shard.words;
  if (words[L.ADDED_MASK] === 0) enterWindow(shard, hash, words[L.ENTRIES]);
  if ((words[L.ADDED] & (ADDED_PER_REPORT - 1)) === 0) {
    shard.accessClock.noteAdded(words[L.ENTRIES] << shard.addressShift);
  }
}

/** Removes the entry at `slot`, and shrinks the table if needed. Requires the lock. */
export function removeEntry(shard: Shard, slot: number): void {
  assertWriteLocked(shard);
  const buckets = shard.buckets;
  const first = bucketWord(shard, buckets[slot] >>> shard.addressShift);
  let before = 0, last = first;
  for (let next = nextBucketWord(shard, last); next !== 0; next = nextBucketWord(shard, last)) {
    before = last;
    last = next;
  }
  let end = last + L.BUCKET_SLOTS - 1;
  while (end > last && buckets[end + L.BUCKET_REFS] === 0) end--;
  if (end !== slot) {
    writeSlot(shard, slot, buckets[end], buckets[end + L.BUCKET_REFS], shard.clocks[clockOf(end)]);
  }
  buckets[end] = 0;
  buckets[end + L.BUCKET_REFS] = 0;
  if (end === last && before !== 0) {
    buckets[before + L.BUCKET_OVERFLOW] = 0;
    freeOverflow(shard, last);
  }
  const words = shard.words;
  words[L.ENTRIES]--;
  if (
    words[L.BUCKETS] > L.INITIAL_BUCKETS &&
    words[L.ENTRIES] * 8 < words[L.BUCKETS] * SHRINK_LOAD_EIGHTHS
  ) merge(shard);
}

/** Returns the slot of the entry that refers to `ref`, or 0. */
export function slotOfRef(shard: Shard, address: number, ref: number): number {
  for (let base = bucketWord(shard, address); base !== 0; base = nextBucketWord(shard, base)) {
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      if (shard.buckets[slot + L.BUCKET_REFS] === ref) return slot;
    }
  }
  return 0;
}

/** Returns the slot of the first entry with this hash, or 0. Requires the lock. */
export function slotOfHash(shard: Shard, hash: number): number {
  const buckets = shard.buckets;
  let base = bucketWord(shard, hash >>> shard.addressShift);
  for (; base !== 0; base = nextBucketWord(shard, base)) {
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      if (buckets[slot + L.BUCKET_REFS] === 0) return 0;
      if (buckets[slot] === hash) return slot;
    }
  }
  return 0;
}

/** Resets the index to its initial size. Its memory stays resident. */
export function clearIndex(shard: Shard): void {
  assertWriteLocked(shard);
  const words = shard.words, buckets = shard.buckets;
  clearBounds(shard);
  clearWords(shard.volatileMarks, 0, Math.ceil(words[L.BUCKETS] / 32));
  clearWords(shard.cacheMarks, 0, Math.ceil(words[L.BUCKETS] / 32));
  clearWords(buckets, L.BUCKET_BASE, L.BUCKET_BASE + words[L.BUCKETS] * L.BUCKET_WORDS);
  clearWords(buckets, L.BUCKET_BASE + words[L.OVERFLOW_LOW] * L.BUCKET_WORDS, buckets.length);
  words[L.BUCKETS] = L.INITIAL_BUCKETS;
  words[L.HIGH_MASK] = L.INITIAL_BUCKETS * 2 - 1;
  words[L.OVERFLOW_LOW] = shard.bucketMask + 1;
  words[L.OVERFLOW_FREE] = 0;
  words[L.OVERFLOW_USED] = 0;
  words[L.ENTRIES] = 0;
  chargeIndex(shard);
}

/** Sizes a new index for `keys`, so that loading them splits no bucket. */
export function presizeIndex(shard: Shard, keys: number): void {
  assertWriteLocked(shard);
  const { words } = shard;
  const count = Math.min(Math.floor(keys * 8 / GROW_LOAD_EIGHTHS), shard.bucketMask >>> 1);
  if (words[L.ENTRIES] !== 0 || words[L.BOUNDS_USED] !== 0 || count <= words[L.BUCKETS]) return;
  // Write first, because a page that is read first faults twice.
  for (let bucket = 0; bucket < count; bucket += BUCKETS_PER_STEP / UNITS_PER_STEP) {
    shard.buckets[L.BUCKET_BASE + bucket * L.BUCKET_WORDS] = 0;
  }
  words[L.BUCKETS] = count;
  words[L.HIGH_MASK] = -1 >>> Math.clz32(count);
  chargeIndex(shard);
}

/** Shrinks the index to the size that insertions alone would have given it. */
export function fitIndex(shard: Shard): void {
  assertWriteLocked(shard);
  const count = Math.ceil(shard.words[L.ENTRIES] * 8 / GROW_LOAD_EIGHTHS);
  while (shard.words[L.BUCKETS] > Math.max(count, L.INITIAL_BUCKETS)) merge(shard);
}

/** Updates the used memory with the index's current size, even if that exceeds `maxmemory`. */
export function chargeIndex(shard: Shard): void {
  const words = shard.words;
  const overflow = shard.bucketMask + 1 - words[L.OVERFLOW_LOW];
  const primarySteps = Math.ceil(words[L.BUCKETS] / BUCKETS_PER_STEP);
  const units = (primarySteps + Math.ceil(overflow / BUCKETS_PER_STEP)) * UNITS_PER_STEP +
    (words[L.BOUNDS_USED] === 0 ? 0 : Math.ceil(primarySteps * BOUND_UNITS_PER_STEP));
  const before = words[L.INDEX_UNITS], peak = words[L.INDEX_UNITS_PEAK];
  if (units === before) return;
  shard.account.force(units - before);
  words[L.INDEX_UNITS] = units;
  if (units > peak) words[L.INDEX_UNITS_PEAK] = units;
  shard.account.addIdle(Math.max(0, peak - units) - (peak - before));
}

// The cursor is reverse-binary, as in Redis's SCAN (Noordhuis): it is incremented from the highest
// bit of the mask downwards. A visited bucket is thus not revisited after a split, and none is
// missed.

/**
 * Returns the next cursor, or 0 at the end. A cursor ranges over the buckets that the table had
 * after its last complete doubling.
 */
export function nextCursor(shard: Shard, cursor: number): number {
  return cursorAfter(cursor, shard.words[L.HIGH_MASK] >>> 1);
}

/**
 * Like `nextCursor()`, for any linear hash table. `mask` + 1 is the greatest power of two that does
 * not exceed its number of buckets.
 */
export function cursorAfter(cursor: number, mask: number): number {
  const zeros = ~cursor & mask;
  if (zeros === 0) return 0;
  const highestZero = 1 << (31 - Math.clz32(zeros));
  return (cursor & (highestZero - 1)) | highestZero;
}

/**
 * Returns whether a scan that has reached `cursor` has passed `address`. The cursor's bucket holds
 * such addresses if the table has shrunk.
 */
export function hasPassed(cursor: number, address: number): boolean {
  const difference = cursor ^ address;
  return (cursor & difference & -difference) !== 0;
}

/** Returns whether `visitCursor()` would visit nothing. Requires the lock. */
export function isEmptyAt({ words, buckets }: Shard, cursor: number): boolean {
  const low = words[L.HIGH_MASK] >>> 1, bucket = cursor & low, upper = bucket + low + 1;
  const firstRef = L.BUCKET_BASE + L.BUCKET_REFS;
  return buckets[firstRef + bucket * L.BUCKET_WORDS] === 0 &&
    (upper >= words[L.BUCKETS] || buckets[firstRef + upper * L.BUCKET_WORDS] === 0);
}

/** Visits all slots of a chain, even those of flushed keys. Scans use `key_visits.ts` instead. */
export function visitChain(shard: Shard, bucket: number, visit: (slot: number) => void): void {
  let base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
  while (base !== 0) {
    const next = nextBucketWord(shard, base);
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      if (shard.buckets[slot + L.BUCKET_REFS] === 0) return;
      visit(slot);
    }
    base = next;
  }
}

function writeSlot(shard: Shard, slot: number, hash: number, ref: number, clock: number): void {
  shard.buckets[slot] = hash;
  shard.buckets[slot + L.BUCKET_REFS] = ref;
  shard.clocks[clockOf(slot)] = clock;
}

function split(shard: Shard): void {
  const words = shard.words;
  const added = words[L.BUCKETS];
  if (added + 1 >= words[L.OVERFLOW_LOW]) return; // The region is full, so chains grow instead.
  const from = added & (words[L.HIGH_MASK] >>> 1);
  const count = drainChain(shard, from);
  // Write to the bucket first. A page that is read first faults twice, and the second fault flushes
  // the TLBs of all cores, which took an eighth of the loading time.
  shard.buckets[L.BUCKET_BASE + added * L.BUCKET_WORDS] = 0;
  words[L.BUCKETS] = added + 1;
  if (added === words[L.HIGH_MASK]) words[L.HIGH_MASK] = added * 2 + 1;
  reinsertDrained(shard, count);
  splitBound(shard, from, added);
  copyMarks(shard, from, added);
  if (added % BUCKETS_PER_STEP === 0) chargeIndex(shard);
}

function merge(shard: Shard): void {
  const words = shard.words;
  const removed = words[L.BUCKETS] - 1;
  if (removed === words[L.HIGH_MASK] >>> 1) words[L.HIGH_MASK] = removed;
  const count = drainChain(shard, removed);
  words[L.BUCKETS] = removed;
  reinsertDrained(shard, count);
  const into = removed & (words[L.HIGH_MASK] >>> 1);
  mergeBound(shard, removed, into);
  copyMarks(shard, removed, into);
  unmarkBucket(shard.volatileMarks, removed);
  unmarkBucket(shard.cacheMarks, removed);
  if (removed % BUCKETS_PER_STEP === 0) chargeIndex(shard);
}

// Per-thread scratch space for entries that move between chains. It grows to the longest chain.
let movedHash = new Int32Array(64);
let movedRef = new Int32Array(64);
let movedClock = new Uint16Array(64);

/**
 * Moves a chain's entries to the scratch space and frees its overflow buckets. Returns the count.
 */
function drainChain(shard: Shard, bucket: number): number {
  const buckets = shard.buckets;
  const first = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
  let count = 0, length = 0;
  for (let base = first; base !== 0; length++) {
    const next = nextBucketWord(shard, base);
    if (count + L.BUCKET_SLOTS > movedHash.length) {
      movedHash = grown(movedHash), movedRef = grown(movedRef), movedClock = grown(movedClock);
    }
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      if (buckets[slot + L.BUCKET_REFS] === 0) break;
      movedHash[count] = buckets[slot];
      movedRef[count] = buckets[slot + L.BUCKET_REFS];
      movedClock[count] = shard.clocks[clockOf(slot)];
      count++;
    }
    clearWords(buckets, base, base + L.BUCKET_WORDS);
    if (base !== first) freeOverflow(shard, base);
    base = next;
  }
  if (length > LONG_CHAIN_BUCKETS) shard.counts[L.LONG_CHAINS]++;
  return count;
}

function reinsertDrained(shard: Shard, count: number): void {
  for (let i = 0; i < count; i++) {
    let base = bucketWord(shard, movedHash[i] >>> shard.addressShift);
    for (let next = nextBucketWord(shard, base); next !== 0; next = nextBucketWord(shard, base)) {
      base = next;
    }
    let slot = base;
    while (slot < base + L.BUCKET_SLOTS && shard.buckets[slot + L.BUCKET_REFS] !== 0) slot++;
    if (slot === base + L.BUCKET_SLOTS) slot = addOverflow(shard, base);
    writeSlot(shard, slot, movedHash[i], movedRef[i], movedClock[i]);
  }
}

/** Appends an overflow bucket to the one at `base`, and returns its first slot. */
function addOverflow(shard: Shard, base: number): number {
  const words = shard.words, buckets = shard.buckets;
  let bucket = words[L.OVERFLOW_FREE];
  if (bucket !== 0) {
    words[L.OVERFLOW_FREE] = buckets[L.BUCKET_BASE + bucket * L.BUCKET_WORDS + L.BUCKET_OVERFLOW];
  } else {
    bucket = words[L.OVERFLOW_LOW] - 1;
    if (bucket < words[L.BUCKETS]) {
      throw new Error(`index of shard ${shard.number} is full: ${words[L.ENTRIES]} entries`);
    }
    words[L.OVERFLOW_LOW] = bucket;
    if ((shard.bucketMask + 1 - bucket) % BUCKETS_PER_STEP === 1) chargeIndex(shard);
  }
  words[L.OVERFLOW_USED]++;
  const added = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
  buckets[added + L.BUCKET_OVERFLOW] = 0;
  buckets[base + L.BUCKET_OVERFLOW] = bucket;
  return added;
}

/** Adds an empty, unlinked bucket to the free list, which is linked through the overflow words. */
function freeOverflow(shard: Shard, base: number): void {
  const words = shard.words;
  shard.buckets[base + L.BUCKET_OVERFLOW] = words[L.OVERFLOW_FREE];
  words[L.OVERFLOW_FREE] = (base - L.BUCKET_BASE) / L.BUCKET_WORDS;
  words[L.OVERFLOW_USED]--;
}
