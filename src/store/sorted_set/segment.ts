// The sorted set segment: members and scores in order. It is a whole small set, or one leaf of a
// large set.
//
//   word 0       members (8 bits) | score width (2) | heap words (11) | dead heap words (11)
//   slots        one per member: offset in words from the end (11) | length (5), and the score
//   free space
//   heap         the members, padded with zeros to whole words, growing downwards from the end
//
// With width 0, a score is an int16 in the slot's word. With width 1 it is an int32 in the next
// word, and with width 2 a float64 in the next two.
//
// A length of 31 (LONG) means that the member's first word holds its length. If the offset is also
// 0, the member is alone in its segment, and directly follows its slot. An outside member (see
// `outside_name.ts`) is always alone, and its length is the first word of its stub.
//
// An 8-byte member with a score below 32,768 takes 12 bytes, as in Redis's listpack. Lock-free
// readers may see torn words, so counts, lengths and offsets are clamped to the view.
import { moveWords } from "../../bytes/shared_copy.ts";
import { INLINE_NAME_BYTES_MAX } from "../../limits.ts";
import { STUB_WORDS, writeStub } from "../memory/outside_name.ts";
import { copyWords as copyWordRange } from "../memory/word_ranges.ts";
import type { Member } from "./member.ts";
import type { ShardBank } from "../shard.ts";

/** The most members in one segment. */
export const MEMBERS_MAX = 128;
const HEAP_WORDS_MAX = 2047;
export const HEADER_WORDS = 1;
const COUNT_MASK = 0xff;
const WIDTH_SHIFT = 8;
const HEAP_SHIFT = 10;
const DEAD_SHIFT = 21;
const HEAP_MASK = 0x7ff;

export const OFFSET_MASK = 0x7ff;
const LENGTH_SHIFT = 11;
const LENGTH_MASK = 31;
const LONG = 31;
/** The longest member, in words, that shares a segment with others. A longer one gets its own. */
const SHARED_MEMBER_WORDS_MAX = 1024;
/** The largest segment, and thus the size of the scratch space. */
const SEGMENT_WORDS_MAX = 4096;

const INT16_WIDTH = 0;
const INT32_WIDTH = 1;
export const FLOAT_WIDTH = 2;

/** Splits a float64 into its two words. */
const float = new Float64Array(1);
const floatWords = new Int32Array(float.buffer);

/** Distinct members, sorted by score and then by their bytes. */
export interface OrderedMembers {
  readonly count: number;
  /** Returns the view that holds the member, with 3 bytes of slack. Valid until the next call. */
  viewOf(index: number): DataView;
  startOf(index: number): number;
  endOf(index: number): number;
  scoreOf(index: number): number;
}

/** Returns a member's score with −0 turned into 0, as when a single member is added. */
export function storedScoreOf(members: OrderedMembers, index: number): number {
  return members.scoreOf(index) + 0;
}

/** Returns the narrowest width that holds a score. */
export function widthFor(score: number): number {
  const integer = score | 0;
  if (integer !== score || (integer === 0 && 1 / score < 0)) return FLOAT_WIDTH;
  return integer << 16 >> 16 === integer ? INT16_WIDTH : INT32_WIDTH;
}

export function countOf(i32: Int32Array, base: number): number {
  return i32[base] & COUNT_MASK;
}

export function widthOf(i32: Int32Array, base: number): number {
  return (i32[base] >>> WIDTH_SHIFT) & 3;
}

function heapWords(i32: Int32Array, base: number): number {
  return (i32[base] >>> HEAP_SHIFT) & HEAP_MASK;
}

function deadWords(i32: Int32Array, base: number): number {
  return i32[base] >>> DEAD_SHIFT;
}

function headerOf(count: number, width: number, heap: number, dead: number): number {
  return count | (width << WIDTH_SHIFT) | (heap << HEAP_SHIFT) | (dead << DEAD_SHIFT);
}

/** Initializes an empty segment. */
export function clearSegment(i32: Int32Array, base: number): void {
  i32[base] = 0;
}

/** Initializes an empty segment for scores of this width. */
export function beginSegment(i32: Int32Array, base: number, width: number): void {
  i32[base] = headerOf(0, width, 0, 0);
}

/** Returns the words that a member takes in the heap. */
export function heapWordsFor(memberBytes: number): number {
  if (memberBytes > INLINE_NAME_BYTES_MAX) return STUB_WORDS;
  return ((memberBytes + 3) >>> 2) + (memberBytes >= LONG ? 1 : 0);
}

/** Returns whether a member of this length needs a segment of its own. */
export function needsOwnSegment(memberBytes: number): boolean {
  return memberBytes > SHARED_MEMBER_WORDS_MAX * 4;
}

/** Returns the size of a segment with only this member. */
export function wordsForOne(memberBytes: number, width: number): number {
  return HEADER_WORDS + width + 1 + heapWordsFor(memberBytes);
}

/** Returns the size of a segment without its free and dead words. */
export function usedWords(i32: Int32Array, base: number): number {
  const count = countOf(i32, base), width = widthOf(i32, base);
  if (holdsOversized(i32, base)) {
    return HEADER_WORDS + width + 1 + heapWordsFor(i32[base + HEADER_WORDS + width + 1]);
  }
  return HEADER_WORDS + count * (width + 1) + heapWords(i32, base) - deadWords(i32, base);
}

/** Returns whether the segment holds one member that needs a segment of its own. */
export function holdsOversized(i32: Int32Array, base: number): boolean {
  return countOf(i32, base) === 1 && (i32[base + HEADER_WORDS] & 0xffff) === LONG << LENGTH_SHIFT;
}

/** Returns the word index of the stub if the segment holds an outside member, and otherwise 0. */
export function stubOf(i32: Int32Array, base: number): number {
  const word = base + HEADER_WORDS + widthOf(i32, base) + 1;
  return holdsOversized(i32, base) && i32[word] > INLINE_NAME_BYTES_MAX ? word : 0;
}

/** Returns what `usedWords()` would be if the scores had at least this width. */
export function usedWordsAtWidth(i32: Int32Array, base: number, width: number): number {
  const wider = Math.max(0, width - widthOf(i32, base));
  return usedWords(i32, base) + countOf(i32, base) * wider;
}

/** Returns whether the format allows another member of this length, given a large enough part. */
export function canTake(i32: Int32Array, base: number, memberBytes: number): boolean {
  return countOf(i32, base) < MEMBERS_MAX && !needsOwnSegment(memberBytes) &&
    !holdsOversized(i32, base) &&
    heapWords(i32, base) - deadWords(i32, base) + heapWordsFor(memberBytes) <= HEAP_WORDS_MAX;
}

/** Returns whether the segment has space for another member without being repacked. */
export function hasRoom(
  i32: Int32Array,
  base: number,
  capacity: number,
  memberBytes: number,
  width: number,
): boolean {
  const own = widthOf(i32, base), count = countOf(i32, base), heap = heapWords(i32, base);
  const words = heapWordsFor(memberBytes);
  return width <= own && memberBytes <= INLINE_NAME_BYTES_MAX && heap + words <= HEAP_WORDS_MAX &&
    HEADER_WORDS + (count + 1) * (own + 1) + heap + words <= capacity;
}

// ---- reading ------------------------------------------------------------------------------------

export function scoreAt({ i32, view }: ShardBank, base: number, index: number): number {
  const width = widthOf(i32, base), word = base + HEADER_WORDS + index * (width + 1);
  if (width === INT16_WIDTH) return i32[word] >> 16;
  if (width === INT32_WIDTH) return i32[word + 1];
  return view.getFloat64((word + 1) * 4, true);
}

/** A member's location, as filled in by `readMember()`. */
export class MemberLocation {
  /**
   * The index of the member's first word; `bytes` is its length. For a member stored outside the
   * segment, this is the index of its stub.
   */
  word = 0;
  bytes = 0;
}

export function readMember(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  place: MemberLocation,
): void {
  const width = widthOf(i32, base), slot = i32[base + HEADER_WORDS + index * (width + 1)];
  const word = entryWord(base, capacity, width, slot);
  const bytes = (slot >>> LENGTH_SHIFT) & LENGTH_MASK;
  if (bytes !== LONG) {
    place.word = word;
    place.bytes = bytes;
    return;
  }
  const long = i32[word] & 0x7fffffff;
  place.word = long > INLINE_NAME_BYTES_MAX ? word : word + 1;
  place.bytes = long;
}

function entryWord(base: number, capacity: number, width: number, slot: number): number {
  const place = slot & OFFSET_MASK;
  // A torn offset may point before the start of the segment.
  if (place !== 0) return base + (place < capacity ? capacity - place : 0);
  const isLong = ((slot >>> LENGTH_SHIFT) & LENGTH_MASK) === LONG;
  return isLong ? base + HEADER_WORDS + width + 1 : base;
}

/** Compares the member at `index` with `member`. Negative if the stored one sorts first. */
export function compareMember(
  bank: ShardBank,
  base: number,
  capacity: number,
  index: number,
  member: Member,
): number {
  const { i32 } = bank;
  const width = widthOf(i32, base), slot = i32[base + HEADER_WORDS + index * (width + 1)];
  let word = entryWord(base, capacity, width, slot);
  let bytes = (slot >>> LENGTH_SHIFT) & LENGTH_MASK;
  if (bytes === LONG) {
    bytes = i32[word];
    if (bytes > INLINE_NAME_BYTES_MAX) return member.compareStub(bank, word);
    word++;
  }
  const { words } = member, shorter = bytes < member.bytes ? bytes : member.bytes;
  for (let i = 0; i < shorter; i += 4, word++) {
    const own = i32[word], other = words[i >>> 2];
    if (own !== other) return toBigEndian(own) < toBigEndian(other) ? -1 : 1;
  }
  return bytes - member.bytes;
}

/** Converts a word to big-endian, so that numeric order is byte order. */
function toBigEndian(word: number): number {
  return ((word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24)) >>> 0;
}

/**
 * Returns how many members sort before (`score`, `member`). In place of a member, pass −1 to count
 * none of the members with that score, or 1 to count all of them.
 */
export function rankOf(
  bank: ShardBank,
  base: number,
  capacity: number,
  score: number,
  member: Member | -1 | 1,
): number {
  const { i32 } = bank;
  let low = 0, high = Math.min(countOf(i32, base), MEMBERS_MAX);
  while (low < high) {
    const middle = (low + high) >>> 1, each = scoreAt(bank, base, middle);
    let isBefore = each < score;
    if (each === score) {
      const order = typeof member === "number"
        ? -member
        : compareMember(bank, base, capacity, middle, member);
      if (order === 0) return middle;
      isBefore = order < 0;
    }
    if (isBefore) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns whether `rankOf()` is `index`. Always false after a member with the same score. */
export function isRank(
  bank: ShardBank,
  base: number,
  capacity: number,
  index: number,
  score: number,
  member: Member,
): boolean {
  const { i32 } = bank;
  const count = countOf(i32, base);
  if (index > count || index > 0 && scoreAt(bank, base, index - 1) >= score) return false;
  if (index === count) return true;
  const next = scoreAt(bank, base, index);
  return next > score || next === score && compareMember(bank, base, capacity, index, member) >= 0;
}

/** Returns how many members sort before `member`, or equal it if `isInclusive`, ignoring scores. */
export function rankByName(
  bank: ShardBank,
  base: number,
  capacity: number,
  member: Member,
  isInclusive: boolean,
): number {
  const bound = isInclusive ? 1 : 0;
  let low = 0, high = Math.min(countOf(bank.i32, base), MEMBERS_MAX);
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareMember(bank, base, capacity, middle, member) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the index of a member by linear search, or −1. */
export function indexOf(
  bank: ShardBank,
  base: number,
  capacity: number,
  member: Member,
): number {
  const { i32 } = bank;
  const { words, bytes } = member, width = widthOf(i32, base), step = width + 1;
  const count = Math.min(countOf(i32, base), MEMBERS_MAX), first = words[0];
  if (bytes >= LONG || bytes === 0) {
    for (let index = 0; index < count; index++) {
      if (compareMember(bank, base, capacity, index, member) === 0) return index;
    }
    return -1;
  }
  const length = bytes << LENGTH_SHIFT, end = base + HEADER_WORDS + count * step;
  for (let at = base + HEADER_WORDS, index = 0; at < end; at += step, index++) {
    const slot = i32[at];
    if ((slot & (LENGTH_MASK << LENGTH_SHIFT)) !== length) continue;
    const place = slot & OFFSET_MASK;
    let word = base + (place < capacity ? capacity - place : 0);
    if (i32[word] !== first) continue;
    let i = 4;
    while (i < bytes && i32[++word] === words[i >>> 2]) i += 4;
    if (i >= bytes) return index;
  }
  return -1;
}

// ---- writing ------------------------------------------------------------------------------------

function writeScore(i32: Int32Array, word: number, width: number, slot: number, score: number) {
  if (width === INT16_WIDTH) {
    i32[word] = slot | (score << 16);
    return;
  }
  i32[word] = slot;
  if (width === INT32_WIDTH) i32[word + 1] = score;
  else {
    float[0] = score;
    i32[word + 1] = floatWords[0];
    i32[word + 2] = floatWords[1];
  }
}

/** Inserts a member at `index`. `hasRoom()` must be true. */
export function insertAt(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  member: Member,
  score: number,
): void {
  const header = i32[base],
    count = header & COUNT_MASK,
    width = widthOf(i32, base),
    step = width + 1;
  const words = heapWordsFor(member.bytes), heap = heapWords(i32, base) + words;
  const at = base + HEADER_WORDS + index * step;
  moveWords(i32, at + step, at, base + HEADER_WORDS + count * step);
  i32[base] = headerOf(count + 1, width, heap, deadWords(i32, base));
  writeMember(i32, base + capacity - heap, member);
  writeScore(i32, at, width, heap | (Math.min(member.bytes, LONG) << LENGTH_SHIFT), score);
}

function writeMember(i32: Int32Array, word: number, member: Member): void {
  const { words, bytes } = member;
  if (bytes > INLINE_NAME_BYTES_MAX) {
    return writeStub(i32, word, bytes, member.reference, member.hash);
  }
  if (bytes >= LONG) i32[word++] = bytes;
  for (let i = 0; i < bytes; i += 4) i32[word++] = words[i >>> 2];
}

/** Initializes a segment with one member of any length. It needs `wordsForOne()` words. */
export function writeOne(
  i32: Int32Array,
  base: number,
  capacity: number,
  member: Member,
  score: number,
): void {
  const width = widthFor(score);
  i32[base] = headerOf(0, width, 0, 0);
  if (!needsOwnSegment(member.bytes)) return insertAt(i32, base, capacity, 0, member, score);
  i32[base] = headerOf(1, width, 0, 0);
  writeScore(i32, base + HEADER_WORDS, width, LONG << LENGTH_SHIFT, score);
  writeMember(i32, base + HEADER_WORDS + width + 1, member);
}

/** Returns the size of a segment with only the members `[from, end)`. */
export function rangeWords(
  i32: Int32Array,
  base: number,
  capacity: number,
  from: number,
  end: number,
): number {
  const step = widthOf(i32, base) + 1;
  return HEADER_WORDS + (end - from) * step + heapWordsOf(i32, base, capacity, from, end);
}

function heapWordsOf(
  i32: Int32Array,
  base: number,
  capacity: number,
  from: number,
  end: number,
): number {
  const width = widthOf(i32, base);
  let words = 0;
  for (let index = from; index < end; index++) {
    const slot = i32[base + HEADER_WORDS + index * (width + 1)];
    const length = (slot >>> LENGTH_SHIFT) & LENGTH_MASK;
    words += heapWordsFor(length === LONG ? i32[entryWord(base, capacity, width, slot)] : length);
  }
  return words;
}

/** Removes the members `[from, to)`. */
export function removeRange(
  i32: Int32Array,
  base: number,
  capacity: number,
  from: number,
  to: number,
): void {
  const count = countOf(i32, base), width = widthOf(i32, base), step = width + 1;
  const at = base + HEADER_WORDS, words = heapWordsOf(i32, base, capacity, from, to);
  let heap = heapWords(i32, base), dead = deadWords(i32, base);
  if (count === to - from) heap = dead = 0;
  // The newest member borders the free space, so it leaves no dead words.
  else if (to - from === 1 && (i32[at + from * step] & OFFSET_MASK) === heap) heap -= words;
  else dead += words;
  moveWords(i32, at + from * step, at + to * step, at + count * step);
  i32[base] = headerOf(count - (to - from), width, heap, dead);
}

/**
 * Changes the score of the member at index `from`, and moves it to index `to`. The score must fit
 * the segment's width.
 */
export function moveMember(
  i32: Int32Array,
  base: number,
  from: number,
  to: number,
  score: number,
): void {
  const width = widthOf(i32, base), step = width + 1, first = base + HEADER_WORDS;
  const slot = i32[first + from * step] & 0xffff;
  if (from < to) {
    moveWords(i32, first + from * step, first + (from + 1) * step, first + (to + 1) * step);
  } else if (from > to) {
    moveWords(i32, first + (to + 1) * step, first + to * step, first + from * step);
  }
  writeScore(i32, first + to * step, width, slot, score);
}

const scratch = new Int32Array(SEGMENT_WORDS_MAX);

/**
 * Packs the members `[from, end)` into a segment at `to`, which must be large enough and may be the
 * same one. Scores get the narrowest width that holds them all, but at least `widthMin`.
 */
export function copyMembers(
  bank: ShardBank,
  base: number,
  capacity: number,
  from: number,
  end: number,
  target: ShardBank,
  to: number,
  toCapacity: number,
  widthMin: number,
): void {
  const { i32 } = bank, into = target.i32;
  const width = widthOf(i32, base), step = width + 1;
  let newWidth = widthMin;
  for (let index = from; index < end && newWidth < width; index++) {
    newWidth = Math.max(newWidth, widthFor(scoreAt(bank, base, index)));
  }
  if (holdsOversized(i32, base)) return copyOversized(bank, base, into, to, newWidth);
  const toStep = newWidth + 1, count = end - from;
  const isPacked = newWidth === width && count === countOf(i32, base) && deadWords(i32, base) === 0;
  if (isPacked && copyWords(bank, base, capacity, target, to, toCapacity)) return;
  let heap = 0;
  for (let index = from; index < end; index++) {
    const slot = i32[base + HEADER_WORDS + index * step], length = (slot >>> LENGTH_SHIFT) & 31;
    const word = entryWord(base, capacity, width, slot);
    const words = heapWordsFor(length === LONG ? i32[word] : length);
    heap += words;
    for (let i = 0, at = SEGMENT_WORDS_MAX - heap; i < words; i++) scratch[at + i] = i32[word + i];
    const score = scoreAt(bank, base, index), at = HEADER_WORDS + (index - from) * toStep;
    writeScore(scratch, at, newWidth, heap | (length << LENGTH_SHIFT), score);
  }
  const slots = count * toStep, shift = to + toCapacity - SEGMENT_WORDS_MAX;
  for (let i = HEADER_WORDS; i < HEADER_WORDS + slots; i++) into[to + i] = scratch[i];
  for (let i = SEGMENT_WORDS_MAX - heap; i < SEGMENT_WORDS_MAX; i++) into[shift + i] = scratch[i];
  into[to] = headerOf(count, newWidth, heap, 0);
}

/**
 * Copies a segment verbatim, with its dead words. This is ten times as fast as `copyMembers()`.
 * Returns false and does nothing if it does not fit, or if its member needs a segment of its own.
 */
export function copyWords(
  bank: ShardBank,
  base: number,
  capacity: number,
  target: ShardBank,
  to: number,
  toCapacity: number,
): boolean {
  const { i32 } = bank, into = target.i32;
  const front = HEADER_WORDS + countOf(i32, base) * (widthOf(i32, base) + 1);
  const heap = heapWords(i32, base);
  if (front + heap > toCapacity || holdsOversized(i32, base)) return false;
  const heapEnd = base + capacity, toHeap = to + toCapacity - heap;
  if (into !== i32) {
    copyWordRange(bank, base, front, target, to);
    copyWordRange(bank, heapEnd - heap, heap, target, toHeap);
  } else if (to !== base || toCapacity !== capacity) {
    moveWords(i32, to, base, base + front);
    moveWords(i32, toHeap, heapEnd - heap, heapEnd);
  }
  return true;
}

function copyOversized(
  bank: ShardBank,
  base: number,
  into: Int32Array,
  to: number,
  width: number,
): void {
  const { i32 } = bank;
  const score = scoreAt(bank, base, 0), from = base + HEADER_WORDS + widthOf(i32, base) + 1;
  const words = heapWordsFor(i32[from]);
  for (let i = 0; i < words; i++) scratch[i] = i32[from + i];
  into[to] = headerOf(1, width, 0, 0);
  writeScore(into, to + HEADER_WORDS, width, LONG << LENGTH_SHIFT, score);
  for (let i = 0; i < words; i++) into[to + HEADER_WORDS + width + 1 + i] = scratch[i];
}
