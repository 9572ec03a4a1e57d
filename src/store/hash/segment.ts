// The hash segment: a slotted page of up to 16 KiB that holds some or all fields of a hash.
//
// Its layout, in 32-bit words from `base`:
//
//   word 0        number of fields (16 bits) | heap size in words, including dead ones (16)
//   word 1        dead words in the heap (16) | flags
//   words 2, 3    only with FLAG_EXPIRES: a lower bound of the fields' expiry times, or 0
//   slots         one per field, in insertion order:
//                 entry offset from the end (12) | tag (8) | name length (5) | value length (7)
//   free space
//   heap          the entries, growing downwards from the end
//
// A short entry is the name and then the value, each padded to whole words. A long entry has LONG
// as the name length in its slot, and starts with a header:
//
//   word 0        name length (14) | value length (14) | expires (1) | outside (1)
//   words 1, 2    only if it expires: the expiry time, or 0 if that has been removed
//
// A segment has FLAG_EXPIRES if any entry has those two words. A value that is too long for the
// segment is stored outside it, and represented by two words (see `outside_value.ts`). An outside
// name has OUTSIDE_NAME as its length and a three-word placeholder, its stub, as its bytes (see
// `outside_name.ts`). Only a segment with FLAG_OUTSIDE has either.
//
// A field with an 8-byte name and value takes 20 bytes, as in Redis's listpack before its
// allocation overhead. Lock-free readers may see torn words, so counts, lengths and offsets are
// clamped to the view.

import { moveWords } from "../../bytes/shared_copy.ts";
import { INLINE_NAME_BYTES_MAX } from "../../limits.ts";
import { STUB_WORDS, writeStub } from "../memory/outside_name.ts";
import { type FieldName, LONG, NAME_SHIFT, TAG_SHIFT } from "./field_name.ts";

export const SEGMENT_WORDS_MAX = 4096;
/** The most words of a small hash or set, which is one segment in its record. */
export const SMALL_WORDS_MAX = 2560;
export const HEADER_WORDS = 2;
export const EXPIRY_WORDS = 2;
export const COUNT_MASK = 0xffff;
export const HEAP_SHIFT = 16;
// Sets of integers and packed rows have further flags in the same word: bit 18, and bits 19 to 21.
// They must all differ, because expiry reads that word of every hash and set.
export const FLAG_EXPIRES = 1 << 16;
export const FLAG_OUTSIDE = 1 << 17;
/** Marks a small hash that is not a segment. See `packed_row.ts`. */
export const FLAG_PACKED = 1 << 23;

export const OFFSET_MASK = 0xfff;
export const NAME_MASK = 31;
export const VALUE_SHIFT = 25;
export const SHORT_VALUE_MAX = 127;
/** The bits of a slot that a lookup compares: the name's tag and length. */
export const PATTERN_MASK = 0x01fff000;
const TAG_MASK = 0x000ff000;

export const LENGTH_MASK = 0x3fff;
export const LONG_VALUE_SHIFT = 14;
const LONG_EXPIRES = 1 << 28;
const LONG_OUTSIDE = 1 << 29;
/** Longer values are stored outside the segment, as are those that do not fit with their name. */
export const VALUE_BYTES_MAX = 1024;
/** The size of the reference to an outside value. */
const OUTSIDE_BYTES = 8;
const OUTSIDE_NAME = 0x3fff;
const HIGH = 2 ** 32;

/** A decoded field entry, as filled in by `readEntry()`. */
export class FieldLocation {
  /** The word index of the name in the arena, or of its stub if `isOutsideName(nameBytes)`. */
  nameWord = 0;
  nameBytes = 0;
  /** The word index of the value in the arena. */
  valueWord = 0;
  valueBytes = 0;
  /** The field's expiry time in Unix ms, or 0 for none. */
  expiresAtMs = 0;
  /** The entry's first word, and its size in words. */
  entryWord = 0;
  entryWords = 0;
  isLong = false;
  /** Whether the entry has words for an expiry time. */
  hasExpiry = false;
  /** Whether the value is outside. `valueWord` and `valueBytes` then describe its reference. */
  isOutside = false;
}

export function countOf(i32: Int32Array, base: number): number {
  return i32[base] & COUNT_MASK;
}

/** Returns the word index of the first slot. */
export function slotsAt(i32: Int32Array, base: number): number {
  return base + HEADER_WORDS + ((i32[base + 1] & FLAG_EXPIRES) === 0 ? 0 : EXPIRY_WORDS);
}

/** Returns the size of the heap, including dead words. */
export function heapWords(i32: Int32Array, base: number): number {
  return i32[base] >>> HEAP_SHIFT;
}

export function liveWords(i32: Int32Array, base: number): number {
  return heapWords(i32, base) - deadWords(i32, base);
}

/** Returns the size of the header, the slots and the live entries. */
export function usedWords(i32: Int32Array, base: number): number {
  return slotsAt(i32, base) - base + countOf(i32, base) + liveWords(i32, base);
}

export function deadWords(i32: Int32Array, base: number): number {
  return i32[base + 1] & COUNT_MASK;
}

/** Returns the number of free words between the slots and the heap. */
export function freeWords(i32: Int32Array, base: number, capacity: number): number {
  const header = i32[base];
  return capacity - (slotsAt(i32, base) - base) - (header & COUNT_MASK) - (header >>> HEAP_SHIFT);
}

function hasExpiryWords(i32: Int32Array, base: number): boolean {
  return (i32[base + 1] & FLAG_EXPIRES) !== 0;
}

/** Returns a lower bound of the fields' expiry times, or 0 for none. */
export function earliestOf(i32: Int32Array, base: number): number {
  return hasExpiryWords(i32, base) ? readTime(i32, base + HEADER_WORDS) : 0;
}

/** Initializes an empty segment. */
export function clearSegment(i32: Int32Array, base: number): void {
  i32[base] = 0;
  i32[base + 1] = 0;
}

/** Returns whether a value of this length is stored outside the segment. */
export function isOutside(nameBytes: number, valueBytes: number): boolean {
  return valueBytes > VALUE_BYTES_MAX ||
    (nameBytes <= INLINE_NAME_BYTES_MAX && nameBytes + valueBytes > INLINE_NAME_BYTES_MAX);
}

/** Returns the words that a name, or its stub, takes in its entry. */
function nameWords(nameBytes: number): number {
  return nameBytes > INLINE_NAME_BYTES_MAX ? STUB_WORDS : (nameBytes + 3) >>> 2;
}

/** Decodes the name of a long entry, which starts at `word`. Returns the value's word index. */
export function readLongName(
  i32: Int32Array,
  header: number,
  word: number,
  location: FieldLocation,
): number {
  const bytes = header & LENGTH_MASK;
  location.nameWord = word;
  location.nameBytes = bytes > INLINE_NAME_BYTES_MAX ? i32[word] & 0x7fffffff : bytes;
  return word + nameWords(bytes);
}

/** Returns the size of an entry, with or without an expiry time. */
export function entryWordsFor(nameBytes: number, valueBytes: number, hasExpiry: boolean): number {
  if (isOutside(nameBytes, valueBytes)) {
    return nameWords(nameBytes) + 1 + OUTSIDE_BYTES / 4 + (hasExpiry ? EXPIRY_WORDS : 0);
  }
  const words = nameWords(nameBytes) + ((valueBytes + 3) >>> 2);
  if (hasExpiry) return words + 1 + EXPIRY_WORDS;
  return nameBytes >= LONG || valueBytes > SHORT_VALUE_MAX ? words + 1 : words;
}

/**
 * Returns the slot number of the field with this name, or −1. It tries `predicted` first, because
 * fields are usually read in the order in which they were written.
 */
export function findSlot(
  i32: Int32Array,
  base: number,
  capacity: number,
  name: FieldName,
  predicted: number,
): number {
  const slots = slotsAt(i32, base), pattern = name.pattern;
  let count = i32[base] & COUNT_MASK;
  if (count > capacity) count = capacity;
  if (predicted < count) {
    const slot = i32[slots + predicted];
    if ((slot & PATTERN_MASK) === pattern && hasName(i32, base, capacity, slot, name)) {
      return predicted;
    }
  }
  const end = slots + count, tag = name.longPattern & TAG_MASK;
  let at = nextSlotWithTag(i32, slots, end, tag);
  while (at < end && !hasName(i32, base, capacity, i32[at], name)) {
    at = nextSlotWithTag(i32, at + 1, end, tag);
  }
  return at < end ? at - slots : -1;
}

/** Returns the first slot from `at` on with this tag, or at least `end` if there is none. */
function nextSlotWithTag(i32: Int32Array, at: number, end: number, tag: number): number {
  // The loop's own checks cost more than a comparison, so it is unrolled. `| 0` removes the
  // overflow checks. A match past `end` is harmless, and those words are within the view.
  for (; at < end; at = (at + 8) | 0) {
    if ((i32[at] & TAG_MASK) === tag) return at;
    if ((i32[(at + 1) | 0] & TAG_MASK) === tag) return at + 1;
    if ((i32[(at + 2) | 0] & TAG_MASK) === tag) return at + 2;
    if ((i32[(at + 3) | 0] & TAG_MASK) === tag) return at + 3;
    if ((i32[(at + 4) | 0] & TAG_MASK) === tag) return at + 4;
    if ((i32[(at + 5) | 0] & TAG_MASK) === tag) return at + 5;
    if ((i32[(at + 6) | 0] & TAG_MASK) === tag) return at + 6;
    if ((i32[(at + 7) | 0] & TAG_MASK) === tag) return at + 7;
  }
  return end;
}

/** Returns the 8-bit tag of the name in slot `index`. */
export function tagAt(i32: Int32Array, base: number, index: number): number {
  return (i32[slotsAt(i32, base) + index] & TAG_MASK) >>> TAG_SHIFT;
}

/** Returns whether slot `index` has a short entry, which cannot have an expiry time. */
export function isShortSlot(i32: Int32Array, base: number, index: number): boolean {
  return ((i32[slotsAt(i32, base) + index] >>> NAME_SHIFT) & NAME_MASK) !== LONG;
}

/** Returns a short entry's slot with its value length replaced. */
export function withValueBytes(slot: number, valueBytes: number): number {
  return (slot & ((1 << VALUE_SHIFT) - 1)) | (valueBytes << VALUE_SHIFT);
}

/** Returns whether the entry of a slot has this name. The tag already matches. */
function hasName(
  i32: Int32Array,
  base: number,
  capacity: number,
  slot: number,
  name: FieldName,
): boolean {
  const nameBytes = (slot >>> NAME_SHIFT) & NAME_MASK;
  let word = base + ((capacity - (slot & OFFSET_MASK)) & OFFSET_MASK);
  if (nameBytes !== LONG) {
    if (nameBytes !== name.bytes) return false;
  } else {
    const header = i32[word];
    word += (header & LONG_EXPIRES) === 0 ? 1 : 1 + EXPIRY_WORDS;
    if (name.bytes > INLINE_NAME_BYTES_MAX) {
      return (header & LENGTH_MASK) === OUTSIDE_NAME && name.matchesStub(word);
    }
    if ((header & LENGTH_MASK) !== name.bytes) return false;
  }
  const view = name.view, end = name.end, wholeWordsEnd = end - 3;
  let at = name.start;
  for (; at < wholeWordsEnd; at += 4, word++) {
    if (i32[word] !== view.getInt32(at, true)) return false;
  }
  return at === end || i32[word] === (view.getInt32(at, true) & ((1 << ((end - at) << 3)) - 1));
}

/** Decodes the entry of slot `index` into `location`. */
export function readEntry(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  location: FieldLocation,
): void {
  const slot = i32[slotsAt(i32, base) + index];
  let word = base + ((capacity - (slot & OFFSET_MASK)) & OFFSET_MASK);
  const nameBytes = (slot >>> NAME_SHIFT) & NAME_MASK;
  let valueBytes = slot >>> VALUE_SHIFT;
  location.entryWord = word;
  location.expiresAtMs = 0;
  location.isLong = nameBytes === LONG;
  location.hasExpiry = false;
  location.isOutside = false;
  if (nameBytes === LONG) {
    const header = i32[word++];
    valueBytes = (header >>> LONG_VALUE_SHIFT) & LENGTH_MASK;
    location.isOutside = (header & LONG_OUTSIDE) !== 0;
    if ((header & LONG_EXPIRES) !== 0) {
      location.hasExpiry = true;
      location.expiresAtMs = readTime(i32, word);
      word += EXPIRY_WORDS;
    }
    word = readLongName(i32, header, word, location);
  } else {
    location.nameWord = word;
    location.nameBytes = nameBytes;
    word += (nameBytes + 3) >>> 2;
  }
  location.valueWord = word;
  location.valueBytes = valueBytes;
  location.entryWords = word + ((valueBytes + 3) >>> 2) - location.entryWord;
}

/** Returns a slot's expiry time, or 0. `end` is the word after the segment. Requires the lock. */
export function expiryOfSlot(i32: Int32Array, end: number, slot: number): number {
  if (((slot >>> NAME_SHIFT) & NAME_MASK) !== LONG) return 0;
  const word = end - (slot & OFFSET_MASK);
  return (i32[word] & LONG_EXPIRES) === 0 ? 0 : readTime(i32, word + 1);
}

/** Returns a slot without its entry offset, for `addCopy()`. */
export function slotBits(i32: Int32Array, base: number, index: number): number {
  return i32[slotsAt(i32, base) + index] & ~OFFSET_MASK;
}

/**
 * Appends a field and writes its name. The caller writes the value at `location.valueWord`. The
 * segment must have space; see `freeWords()` and `addExpiryWords()`.
 */
export function addField(
  i32: Int32Array,
  base: number,
  capacity: number,
  name: FieldName,
  valueBytes: number,
  expiresAtMs: number,
  location: FieldLocation,
): void {
  const index = i32[base] & COUNT_MASK;
  i32[base]++;
  writeEntry(i32, base, capacity, index, name, valueBytes, expiresAtMs, location);
}

/**
 * The fast path of `addField()` for a field without a TTL. Returns false and changes nothing unless
 * its entry is short and fits. Sets only `valueWord`, `entryWords` and `expiresAtMs` in `location`.
 */
export function addShortField(
  i32: Int32Array,
  base: number,
  capacity: number,
  name: FieldName,
  valueBytes: number,
  location: FieldLocation,
): boolean {
  if (name.bytes >= LONG || valueBytes > SHORT_VALUE_MAX) return false;
  const words = ((name.bytes + 3) >> 2) + ((valueBytes + 3) >> 2), count = countOf(i32, base);
  const heap = heapWords(i32, base) + words, slot = slotsAt(i32, base) + count;
  if (slot >= base + capacity - heap) return false;
  i32[base] = (count + 1) | (heap << HEAP_SHIFT);
  i32[slot] = heap | name.pattern | (valueBytes << VALUE_SHIFT);
  location.valueWord = writeName(i32, base + capacity - heap, name);
  location.entryWords = words;
  location.expiresAtMs = 0;
  return true;
}

/** Writes an inline name, padded with zeros, and returns the word after it. */
function writeName(i32: Int32Array, word: number, { view, start, end }: FieldName): number {
  let at = start;
  for (; at < end - 3; at += 4) i32[word++] = view.getInt32(at, true);
  if (at < end) i32[word++] = view.getInt32(at, true) & ((1 << ((end - at) << 3)) - 1);
  return word;
}

/** Like `addField()`, for the existing slot `index`, whose old entry has been dropped. */
export function writeEntry(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  name: FieldName,
  valueBytes: number,
  expiresAtMs: number,
  location: FieldLocation,
): void {
  const words = entryWordsFor(name.bytes, valueBytes, expiresAtMs !== 0);
  const heap = (i32[base] >>> HEAP_SHIFT) + words;
  i32[base] = (i32[base] & COUNT_MASK) | (heap << HEAP_SHIFT);
  const isLong = expiresAtMs !== 0 || name.bytes >= LONG || valueBytes > SHORT_VALUE_MAX;
  location.isOutside = isLong && isOutside(name.bytes, valueBytes);
  let word = base + capacity - heap;
  i32[slotsAt(i32, base) + index] = heap |
    (isLong ? name.longPattern : name.pattern | (valueBytes << VALUE_SHIFT));
  location.entryWord = word;
  location.entryWords = words;
  location.isLong = isLong;
  location.hasExpiry = expiresAtMs !== 0;
  location.expiresAtMs = expiresAtMs;
  if (isLong) {
    if (location.isOutside) {
      valueBytes = OUTSIDE_BYTES;
      i32[base + 1] |= FLAG_OUTSIDE;
    }
    i32[word++] = longHeader(name.bytes, valueBytes, expiresAtMs !== 0, location.isOutside);
    if (expiresAtMs !== 0) {
      writeTime(i32, word, expiresAtMs);
      word += EXPIRY_WORDS;
    }
  }
  location.nameWord = word;
  location.nameBytes = name.bytes;
  if (name.bytes > INLINE_NAME_BYTES_MAX) {
    writeStub(i32, word, name.bytes, name.reference, name.hash);
    word += STUB_WORDS;
    i32[base + 1] |= FLAG_OUTSIDE;
  } else word = writeName(i32, word, name);
  location.valueWord = word;
  location.valueBytes = valueBytes;
}

function longHeader(
  nameBytes: number,
  valueBytes: number,
  hasExpiry: boolean,
  isOutside: boolean,
): number {
  return (nameBytes > INLINE_NAME_BYTES_MAX ? OUTSIDE_NAME : nameBytes) |
    (valueBytes << LONG_VALUE_SHIFT) | (hasExpiry ? LONG_EXPIRES : 0) |
    (isOutside ? LONG_OUTSIDE : 0);
}

/**
 * Changes the value length and expiry time of the entry at `location`, which slot `index` refers
 * to. Returns false and changes nothing if the entry has no space for them.
 */
export function rewriteInPlace(
  i32: Int32Array,
  base: number,
  index: number,
  valueBytes: number,
  expiresAtMs: number,
  location: FieldLocation,
): boolean {
  if (expiresAtMs !== 0 && !location.hasExpiry) return false;
  if (!location.isLong && valueBytes > SHORT_VALUE_MAX) return false;
  const isValueOutside = location.isLong && isOutside(location.nameBytes, valueBytes);
  if (isValueOutside) {
    valueBytes = OUTSIDE_BYTES;
    i32[base + 1] |= FLAG_OUTSIDE;
  }
  const oldWords = (location.valueBytes + 3) >>> 2, words = (valueBytes + 3) >>> 2;
  if (words > oldWords) return false;
  if (location.isLong) {
    i32[location.entryWord] = longHeader(
      location.nameBytes,
      valueBytes,
      location.hasExpiry,
      isValueOutside,
    );
    if (location.hasExpiry) writeTime(i32, location.entryWord + 1, expiresAtMs);
  } else {
    const at = slotsAt(i32, base) + index;
    i32[at] = withValueBytes(i32[at], valueBytes);
  }
  location.valueBytes = valueBytes;
  location.isOutside = isValueOutside;
  location.expiresAtMs = expiresAtMs;
  location.entryWords -= oldWords - words;
  // The unused words at the entry's end are dead until the heap is compacted.
  i32[base + 1] += oldWords - words;
  return true;
}

/** Marks the entry at `location` as dead, and keeps its slot. */
export function dropEntry(i32: Int32Array, base: number, location: FieldLocation): void {
  i32[base + 1] += location.entryWords;
}

/** Removes the field at `index`, which `location` describes. The others keep their order. */
export function removeField(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  location: FieldLocation,
): void {
  const count = (i32[base] & COUNT_MASK) - 1, slots = slotsAt(i32, base);
  if (count === 0) {
    i32[base] = 0;
    i32[base + 1] &= ~COUNT_MASK;
    return;
  }
  if (index < count) moveWords(i32, slots + index, slots + index + 1, slots + count + 1);
  i32[base]--;
  const heap = i32[base] >>> HEAP_SHIFT;
  // The newest entry borders the free space, so it leaves no dead words.
  if (location.entryWord === base + capacity - heap) {
    i32[base] = (i32[base] & COUNT_MASK) | ((heap - location.entryWords) << HEAP_SHIFT);
  } else i32[base + 1] += location.entryWords;
}

/** Returns the words that the segment's header must grow by to take an entry with `hasExpiry`. */
export function extraHeaderWords(i32: Int32Array, base: number, hasExpiry: boolean): number {
  return hasExpiry && !hasExpiryWords(i32, base) ? EXPIRY_WORDS : 0;
}

/** Adds the expiry bound to the segment's header, if it is missing. Takes two free words. */
export function addExpiryWords(i32: Int32Array, base: number): void {
  if (hasExpiryWords(i32, base)) return;
  const slots = slotsAt(i32, base);
  moveWords(i32, slots + EXPIRY_WORDS, slots, slots + countOf(i32, base));
  i32[base + 1] |= FLAG_EXPIRES;
  writeTime(i32, slots, 0);
}

/** Lowers the segment's expiry bound to `expiresAtMs`. The segment must have FLAG_EXPIRES. */
export function lowerEarliest(i32: Int32Array, base: number, expiresAtMs: number): void {
  const earliestMs = readTime(i32, base + HEADER_WORDS);
  if (earliestMs === 0 || earliestMs > expiresAtMs) {
    writeTime(i32, base + HEADER_WORDS, expiresAtMs);
  }
}

export function setEarliest(i32: Int32Array, base: number, expiresAtMs: number): void {
  if (hasExpiryWords(i32, base)) writeTime(i32, base + HEADER_WORDS, expiresAtMs);
}

/** Appends a copy of the entry at `fromWord`, whose `slotBits()` are `bits`. It must fit. */
export function addCopy(
  i32: Int32Array,
  base: number,
  capacity: number,
  bits: number,
  from: Int32Array,
  fromWord: number,
  words: number,
): void {
  const header = i32[base], index = header & COUNT_MASK, heap = (header >>> HEAP_SHIFT) + words;
  i32[slotsAt(i32, base) + index] = bits | heap;
  i32[base] = (index + 1) | (heap << HEAP_SHIFT);
  const to = base + capacity - heap;
  for (let i = 0; i < words; i++) i32[to + i] = from[fromWord + i];
  if (((bits >>> NAME_SHIFT) & NAME_MASK) !== LONG) return;
  if ((i32[to] & LONG_OUTSIDE) !== 0 || (i32[to] & LENGTH_MASK) === OUTSIDE_NAME) {
    i32[base + 1] |= FLAG_OUTSIDE;
  }
}

/** Returns whether a long entry's header word marks an outside value. */
export function isOutsideHeader(header: number): boolean {
  return (header & LONG_OUTSIDE) !== 0;
}

/** Returns whether the segment may have outside names or values. Safe without a lock. */
export function hasOutside(i32: Int32Array, base: number): boolean {
  return (i32[base + 1] & FLAG_OUTSIDE) !== 0;
}

/** Returns whether the time in the two words at `word` is nonzero. */
export function hasTime(i32: Int32Array, word: number): boolean {
  return (i32[word] | i32[word + 1]) !== 0;
}

/** Reads a time that is stored in two words as an unsigned 64-bit integer. */
export function readTime(i32: Int32Array, word: number): number {
  return (i32[word + 1] >>> 0) * HIGH + (i32[word] >>> 0);
}

export function writeTime(i32: Int32Array, word: number, timeMs: number): void {
  i32[word] = timeMs | 0;
  i32[word + 1] = Math.floor(timeMs / HIGH) | 0;
}
