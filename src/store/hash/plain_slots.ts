// Segments none of whose fields has room for a moment, as most are, read by the words of their slots.
//
// Nothing is filled and nothing is found twice: this is what the commands of caches that are warm come to. Without lock
// too: what is torn is cut to what lies in the view, whatever number a slot is asked for by.
import { type FieldName, LONG, NAME_SHIFT } from "./field_name.ts";
import * as S from "./segment.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const {
  COUNT_MASK,
  FLAG_EXPIRES,
  HEAD_WORDS,
  LENGTH_MASK,
  LONG_VALUE_SHIFT,
  NAME_MASK,
  PATTERN_MASK,
  PLACE_MASK,
  VALUE_SHIFT,
} = S;

/** Fields of a segment none of which has room for a moment, 0 of any other; without lock too. */
export function plainCount(i32: Int32Array, base: number, capacity: number): number {
  const count = i32[base] & COUNT_MASK;
  return count > capacity || (i32[base + 1] & FLAG_EXPIRES) !== 0 ? 0 : count;
}

/**
 * Number of a slot of a segment without moments that by its tag and length is likely the one of the field with this
 * short name, −1 if there is none; the entry is not looked at. Slot `predicted` is tried first.
 */
export function likelySlot(
  i32: Int32Array,
  base: number,
  capacity: number,
  name: FieldName,
  predicted: number,
): number {
  const count = plainCount(i32, base, capacity), pattern = name.pattern;
  const slots = base + HEAD_WORDS;
  if (predicted < count && (i32[slots + predicted] & PATTERN_MASK) === pattern) return predicted;
  for (let index = 0; index < count; index++) {
    if ((i32[slots + index] & PATTERN_MASK) === pattern) return index;
  }
  return -1;
}

/** First word of the entry of slot number `index` of a segment without moments. */
export function entryWord(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
): number {
  return base + ((capacity - (i32[base + HEAD_WORDS + index] & PLACE_MASK)) & PLACE_MASK);
}

/**
 * First word of the value of the field in slot number `index`, if that is a short entry of this name in a segment without
 * moments; else 0. Without lock too, whatever the number is.
 */
export function plainValueWord(
  i32: Int32Array,
  base: number,
  capacity: number,
  index: number,
  view: DataView,
  start: number,
  end: number,
): number {
  if (index >>> 0 >= plainCount(i32, base, capacity)) return 0;
  const slot = i32[base + HEAD_WORDS + index], bytes = end - start;
  if (((slot >>> NAME_SHIFT) & NAME_MASK) !== bytes || bytes >= LONG) return 0;
  let word = base + ((capacity - (slot & PLACE_MASK)) & PLACE_MASK);
  for (const whole = end - 3; start < whole; start += 4, word++) {
    if (i32[word] !== view.getInt32(start, true)) return 0;
  }
  if (start === end) return word;
  const mask = (1 << ((end - start) << 3)) - 1;
  return i32[word] === (view.getInt32(start, true) & mask) ? word + 1 : 0;
}

/** Whether the entry of a slot is a long one: its lengths stand in its first word. */
export function isLong(slot: number): boolean {
  return ((slot >>> NAME_SHIFT) & NAME_MASK) === LONG;
}

/** Bytes of the name of a short entry, by its slot. */
export function shortNameBytes(slot: number): number {
  return (slot >>> NAME_SHIFT) & NAME_MASK;
}

/** Bytes of the value of a long entry, by its first word. */
export function longValueBytes(head: number): number {
  return (head >>> LONG_VALUE_SHIFT) & LENGTH_MASK;
}

/** Whether that is what stands for a value outside the segment. */
export function isOutside(head: number): boolean {
  return S.isOutsideHead(head);
}

/** Bytes of the value of a short entry, by its slot. */
export function shortValueBytes(slot: number): number {
  return slot >>> VALUE_SHIFT;
}
