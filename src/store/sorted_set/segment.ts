// Members of a sorted set in order, with their scores: the whole of a small set, or a leaf of a large one.
//
//   word 0      members (8) | width of the scores (2) | words of the heap (11) | dead ones among them (11)
//   then of each member 1, 2 or 3 words: place (11) and length (5), and the score
//                width 0: in the same word, a whole number of 16 bits; 1: of 32 bits, in the next word; 2: a float64
//   free words
//   heap, from the end on: members, padded with zeros to whole words
// A place counts words from the end. Length 31 is that of a longer member, whose first word has its length; if it is also
// at place 0, it is alone in its segment, and begins where the heap could begin at most. A member that is stored outside
// (see `outside_name.ts`) is always alone, and its length is the first word of its stub.
// With members of 8 bytes and scores below 32,768 a member takes 12 bytes, as in Redis's listpack.
// Readers without lock see torn words: counts, lengths and places are cut to what lies in the view.
import { INLINE_NAME_BYTES_MAX } from "../../limits.ts";
import { STUB_WORDS, writeStub } from "../memory/outside_name.ts";
import type { Member } from "./member.ts";

/** Members of a segment. */
export const MEMBERS_MAX = 128;
const HEAP_WORDS_MAX = 2047;
export const HEAD_WORDS = 1;
const COUNT_MASK = 0xff;
const WIDTH_SHIFT = 8;
const HEAP_SHIFT = 10;
const DEAD_SHIFT = 21;
const HEAP_MASK = 0x7ff;

export const PLACE_MASK = 0x7ff;
const LENGTH_SHIFT = 11;
const LENGTH_MASK = 31;
const LONG = 31;
/** Longer entries are alone in a segment. */
const SHARED_WORDS_MAX = 1024;
/** A local copy is compiled as a constant; an import is loaded at each use. */
const INLINE_BYTES_MAX = INLINE_NAME_BYTES_MAX;
/** The widest a segment may be: all entries in scratch. */
const SEGMENT_WORDS_MAX = 4096;

const INT16_WIDTH = 0;
const INT32_WIDTH = 1;
export const FLOAT_WIDTH = 2;

/** A float64 and its two words. */
const float = new Float64Array(1);
const halves = new Int32Array(float.buffer);

/** Members by score, then by their bytes, all different. */
export interface OrderedMembers {
  readonly count: number;
  /** Holds the member, and is readable to 3 bytes past it. Valid until the next call. */
  viewOf(index: number): DataView;
  startOf(index: number): number;
  endOf(index: number): number;
  scoreOf(index: number): number;
}

/** Turns −0 into 0, as adding a single member does. */
export function storedScoreOf(members: OrderedMembers, index: number): number {
  return members.scoreOf(index) + 0;
}

/** Narrowest width that holds a score. */
export function widthFor(score: number): number {
  const whole = score | 0;
  if (whole !== score || (whole === 0 && 1 / score < 0)) return FLOAT_WIDTH;
  return whole << 16 >> 16 === whole ? INT16_WIDTH : INT32_WIDTH;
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

function headOf(count: number, width: number, heap: number, dead: number): number {
  return count | (width << WIDTH_SHIFT) | (heap << HEAP_SHIFT) | (dead << DEAD_SHIFT);
}

/** Makes a segment without members. */
export function clearSegment(i32: Int32Array, base: number): void {
  i32[base] = 0;
}

/** Makes one whose scores have that width. */
export function beginSegment(i32: Int32Array, base: number, width: number): void {
  i32[base] = headOf(0, width, 0, 0);
}

/** Words of a member in the heap. */
export function heapWordsFor(memberBytes: number): number {
  if (memberBytes > INLINE_BYTES_MAX) return STUB_WORDS;
  return ((memberBytes + 3) >>> 2) + (memberBytes >= LONG ? 1 : 0);
}

/** Whether such a member has to be alone in its segment. */
export function isAlone(memberBytes: number): boolean {
  return memberBytes > SHARED_WORDS_MAX * 4;
}

/** Words of a segment with one member. */
export function wordsForOne(memberBytes: number, width: number): number {
  return HEAD_WORDS + width + 1 + heapWordsFor(memberBytes);
}

/** Words that are in use and not dead. */
export function usedWords(i32: Int32Array, base: number): number {
  const count = countOf(i32, base), width = widthOf(i32, base);
  if (holdsLong(i32, base)) {
    return HEAD_WORDS + width + 1 + heapWordsFor(i32[base + HEAD_WORDS + width + 1]);
  }
  return HEAD_WORDS + count * (width + 1) + heapWords(i32, base) - deadWords(i32, base);
}

/** Whether its only member is a very long one. */
export function holdsLong(i32: Int32Array, base: number): boolean {
  return countOf(i32, base) === 1 && (i32[base + HEAD_WORDS] & 0xffff) === LONG << LENGTH_SHIFT;
}

/** The stub of the segment's member if that is stored outside, else 0. */
export function stubOf(i32: Int32Array, base: number): number {
  const word = base + HEAD_WORDS + widthOf(i32, base) + 1;
  return holdsLong(i32, base) && i32[word] > INLINE_BYTES_MAX ? word : 0;
}

/** Words that the members of a segment take once scores have at least such a width. */
export function wordsAt(i32: Int32Array, base: number, width: number): number {
  const wider = Math.max(0, width - widthOf(i32, base));
  return usedWords(i32, base) + countOf(i32, base) * wider;
}

/** Whether a segment can have one more member of that length, however long its part is. */
export function canTake(i32: Int32Array, base: number, memberBytes: number): boolean {
  return countOf(i32, base) < MEMBERS_MAX && !isAlone(memberBytes) && !holdsLong(i32, base) &&
    heapWords(i32, base) - deadWords(i32, base) + heapWordsFor(memberBytes) <= HEAP_WORDS_MAX;
}

/** Whether it has room for that now, as it is. */
export function hasRoom(
  i32: Int32Array,
  base: number,
  capacity: number,
  memberBytes: number,
  width: number,
): boolean {
  const own = widthOf(i32, base), count = countOf(i32, base), heap = heapWords(i32, base);
  const words = heapWordsFor(memberBytes);
  return width <= own && memberBytes <= INLINE_BYTES_MAX && heap + words <= HEAP_WORDS_MAX &&
    HEAD_WORDS + (count + 1) * (own + 1) + heap + words <= capacity;
}

// ---- reading ----------------------------------------------------------------------------------------

export function scoreAt(i32: Int32Array, base: number, index: number): number {
  const width = widthOf(i32, base), word = base + HEAD_WORDS + index * (width + 1);
  if (width === INT16_WIDTH) return i32[word] >> 16;
  if (width === INT32_WIDTH) return i32[word + 1];
  halves[0] = i32[word + 1];
  halves[1] = i32[word + 2];
  return float[0];
}

/** What `readMember()` fills. */
export class MemberPlace {
  /** First word and length. If `isOutsideName(bytes)`, `word` is the stub. */
  word = 0;
  bytes = 0;
}

export function readMember(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  place: MemberPlace,
): void {
  const width = widthOf(i32, base), slot = i32[base + HEAD_WORDS + index * (width + 1)];
  const word = entryWord(base, capacity, width, slot);
  const bytes = (slot >>> LENGTH_SHIFT) & LENGTH_MASK;
  if (bytes !== LONG) {
    place.word = word;
    place.bytes = bytes;
    return;
  }
  const long = i32[word] & 0x7fffffff;
  place.word = long > INLINE_BYTES_MAX ? word : word + 1;
  place.bytes = long;
}

function entryWord(base: number, capacity: number, width: number, slot: number): number {
  const place = slot & PLACE_MASK;
  // Torn places may be beyond the segment's beginning.
  if (place !== 0) return base + (place < capacity ? capacity - place : 0);
  const isLong = ((slot >>> LENGTH_SHIFT) & LENGTH_MASK) === LONG;
  return isLong ? base + HEAD_WORDS + width + 1 : base;
}

/** Below 0: the member at `index` is before this one, 0: it is the same, above 0: after it. */
export function compareMember(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  member: Member,
): number {
  const width = widthOf(i32, base), slot = i32[base + HEAD_WORDS + index * (width + 1)];
  let word = entryWord(base, capacity, width, slot);
  let bytes = (slot >>> LENGTH_SHIFT) & LENGTH_MASK;
  if (bytes === LONG) {
    bytes = i32[word];
    if (bytes > INLINE_BYTES_MAX) return member.compareStub(word);
    word++;
  }
  const { words } = member, shorter = bytes < member.bytes ? bytes : member.bytes;
  for (let i = 0; i < shorter; i += 4, word++) {
    const own = i32[word], other = words[i >>> 2];
    if (own !== other) return inOrder(own) < inOrder(other) ? -1 : 1;
  }
  return bytes - member.bytes;
}

/** The bytes of a word as a number that has their order. */
function inOrder(word: number): number {
  return ((word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24)) >>> 0;
}

/** Number of the members before this one with this score; −1 as `member`: before all with the score, +1: behind them. */
export function placeOf(
  i32: Int32Array,
  base: number,
  capacity: number,
  score: number,
  member: Member | -1 | 1,
): number {
  let low = 0, high = Math.min(countOf(i32, base), MEMBERS_MAX);
  while (low < high) {
    const middle = (low + high) >>> 1, each = scoreAt(i32, base, middle);
    let isBefore = each < score;
    if (each === score) {
      isBefore = typeof member === "number"
        ? member > 0
        : compareMember(i32, base, capacity, middle, member) < 0;
    }
    if (isBefore) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The same by members alone, whatever their scores are. */
export function placeByName(
  i32: Int32Array,
  base: number,
  capacity: number,
  member: Member,
  isWithin: boolean,
): number {
  const bound = isWithin ? 1 : 0;
  let low = 0, high = Math.min(countOf(i32, base), MEMBERS_MAX);
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareMember(i32, base, capacity, middle, member) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Number of a member, whatever its score; −1 if it is not there. */
export function indexOf(
  i32: Int32Array,
  base: number,
  capacity: number,
  member: Member,
): number {
  const { words, bytes } = member, width = widthOf(i32, base), step = width + 1;
  const count = Math.min(countOf(i32, base), MEMBERS_MAX), first = words[0];
  if (bytes >= LONG || bytes === 0) {
    for (let index = 0; index < count; index++) {
      if (compareMember(i32, base, capacity, index, member) === 0) return index;
    }
    return -1;
  }
  const length = bytes << LENGTH_SHIFT, end = base + HEAD_WORDS + count * step;
  for (let at = base + HEAD_WORDS, index = 0; at < end; at += step, index++) {
    const slot = i32[at];
    if ((slot & (LENGTH_MASK << LENGTH_SHIFT)) !== length) continue;
    const place = slot & PLACE_MASK;
    let word = base + (place < capacity ? capacity - place : 0);
    if (i32[word] !== first) continue;
    let i = 4;
    while (i < bytes && i32[++word] === words[i >>> 2]) i += 4;
    if (i >= bytes) return index;
  }
  return -1;
}

// ---- changing ---------------------------------------------------------------------------------------

function writeScore(i32: Int32Array, word: number, width: number, slot: number, score: number) {
  if (width === INT16_WIDTH) {
    i32[word] = slot | (score << 16);
    return;
  }
  i32[word] = slot;
  if (width === INT32_WIDTH) i32[word + 1] = score;
  else {
    float[0] = score;
    i32[word + 1] = halves[0];
    i32[word + 2] = halves[1];
  }
}

/** Moves words to another place of the same array, where they may overlap; most of all they are few. */
function moveWords(i32: Int32Array, to: number, from: number, end: number): void {
  if (to > from) { for (let i = end - 1; i >= from; i--) i32[i + to - from] = i32[i]; }
  else for (let i = from; i < end; i++) i32[i + to - from] = i32[i];
}

/** Puts a member at `index`; it has room, see `hasRoom()`. */
export function insertAt(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  member: Member,
  score: number,
): void {
  const head = i32[base], count = head & COUNT_MASK, width = widthOf(i32, base), step = width + 1;
  const words = heapWordsFor(member.bytes), heap = heapWords(i32, base) + words;
  const at = base + HEAD_WORDS + index * step;
  moveWords(i32, at + step, at, base + HEAD_WORDS + count * step);
  i32[base] = headOf(count + 1, width, heap, deadWords(i32, base));
  writeMember(i32, base + capacity - heap, member);
  writeScore(i32, at, width, heap | (Math.min(member.bytes, LONG) << LENGTH_SHIFT), score);
}

function writeMember(i32: Int32Array, word: number, member: Member): void {
  const { words, bytes } = member;
  if (bytes > INLINE_BYTES_MAX) return writeStub(i32, word, bytes, member.reference, member.hash);
  if (bytes >= LONG) i32[word++] = bytes;
  for (let i = 0; i < bytes; i += 4) i32[word++] = words[i >>> 2];
}

/** Makes a segment of one member, however long; the part has `wordsForOne()`. */
export function writeOne(
  i32: Int32Array,
  base: number,
  capacity: number,
  member: Member,
  score: number,
): void {
  const width = widthFor(score);
  i32[base] = headOf(0, width, 0, 0);
  if (!isAlone(member.bytes)) return insertAt(i32, base, capacity, 0, member, score);
  i32[base] = headOf(1, width, 0, 0);
  writeScore(i32, base + HEAD_WORDS, width, LONG << LENGTH_SHIFT, score);
  writeMember(i32, base + HEAD_WORDS + width + 1, member);
}

/** Words that a segment of the members `[from, end)` alone takes. */
export function rangeWords(
  i32: Int32Array,
  base: number,
  capacity: number,
  from: number,
  end: number,
): number {
  const step = widthOf(i32, base) + 1;
  return HEAD_WORDS + (end - from) * step + heapWordsOf(i32, base, capacity, from, end);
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
    const slot = i32[base + HEAD_WORDS + index * (width + 1)];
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
  let heap = heapWords(i32, base);
  let dead = deadWords(i32, base) + heapWordsOf(i32, base, capacity, from, to);
  if (count === to - from) heap = dead = 0;
  const at = base + HEAD_WORDS;
  moveWords(i32, at + from * step, at + to * step, at + count * step);
  i32[base] = headOf(count - (to - from), width, heap, dead);
}

/**
 * Gives the member at `from` another score, with which it is at `to` once it is gone from its old place. The segment's width
 * holds the score.
 */
export function moveMember(
  i32: Int32Array,
  base: number,
  from: number,
  to: number,
  score: number,
): void {
  const width = widthOf(i32, base), step = width + 1, first = base + HEAD_WORDS;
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
 * Makes a segment at `to` of the members `[from, end)` of another, which may be in the same place, with scores of the least
 * width that holds them all and is at least `widthMin`. There has to be room.
 */
export function copyMembers(
  i32: Int32Array,
  base: number,
  capacity: number,
  from: number,
  end: number,
  into: Int32Array,
  to: number,
  toCapacity: number,
  widthMin: number,
): void {
  const width = widthOf(i32, base), step = width + 1;
  let wide = widthMin;
  for (let index = from; index < end && wide < width; index++) {
    wide = Math.max(wide, widthFor(scoreAt(i32, base, index)));
  }
  if (holdsLong(i32, base)) return copyLong(i32, base, into, to, wide);
  const toStep = wide + 1, count = end - from;
  let heap = 0;
  for (let index = from; index < end; index++) {
    const slot = i32[base + HEAD_WORDS + index * step], length = (slot >>> LENGTH_SHIFT) & 31;
    const word = entryWord(base, capacity, width, slot);
    const words = heapWordsFor(length === LONG ? i32[word] : length);
    heap += words;
    for (let i = 0, at = SEGMENT_WORDS_MAX - heap; i < words; i++) scratch[at + i] = i32[word + i];
    const score = scoreAt(i32, base, index), at = HEAD_WORDS + (index - from) * toStep;
    writeScore(scratch, at, wide, heap | (length << LENGTH_SHIFT), score);
  }
  const slots = count * toStep, shift = to + toCapacity - SEGMENT_WORDS_MAX;
  for (let i = HEAD_WORDS; i < HEAD_WORDS + slots; i++) into[to + i] = scratch[i];
  for (let i = SEGMENT_WORDS_MAX - heap; i < SEGMENT_WORDS_MAX; i++) into[shift + i] = scratch[i];
  into[to] = headOf(count, wide, heap, 0);
}

/**
 * Copies a segment as it is, holes included, to one with room for that; false, and nothing is done, if it has none. Ten times
 * as fast as `copyMembers()`.
 */
export function copyWords(
  i32: Int32Array,
  base: number,
  capacity: number,
  into: Int32Array,
  to: number,
  toCapacity: number,
): boolean {
  const front = HEAD_WORDS + countOf(i32, base) * (widthOf(i32, base) + 1);
  const heap = heapWords(i32, base);
  if (front + heap > toCapacity || holdsLong(i32, base)) return false;
  into.set(i32.subarray(base, base + front), to);
  into.set(i32.subarray(base + capacity - heap, base + capacity), to + toCapacity - heap);
  return true;
}

function copyLong(
  i32: Int32Array,
  base: number,
  into: Int32Array,
  to: number,
  width: number,
): void {
  const score = scoreAt(i32, base, 0), from = base + HEAD_WORDS + widthOf(i32, base) + 1;
  const words = heapWordsFor(i32[from]);
  for (let i = 0; i < words; i++) scratch[i] = i32[from + i];
  into[to] = headOf(1, width, 0, 0);
  writeScore(into, to + HEAD_WORDS, width, LONG << LENGTH_SHIFT, score);
  for (let i = 0; i < words; i++) into[to + HEAD_WORDS + width + 1 + i] = scratch[i];
}
