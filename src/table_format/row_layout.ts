// Where a row of a table has its key and its cells. All numbers are little-endian.
//
//   length   the row's words, only if a key or a column has values of varying length
//   key      for each key column an int64, or a text and a zero byte. A date is its days, a timestamp
//            its ticks, and bytes are hex digits in lower case
//   cells    the fixed values, widest first, and then the null bits
//   tail     the values of varying length; the cell of each is a uint32 with its end in the tail
//
// Each part is padded with zeros to a word. A null float32 or float64 is a reserved NaN, so that rows of
// them need no null bits, and a matrix is a plain copy.
import type { Schema, TableColumn } from "./schema.ts";
import { timeText } from "./value_text.ts";
import { type ValueType, VARIABLE, widthOf } from "./value_type.ts";
import type { WordViews } from "./word_buffer.ts";

/** A null float32, and the high word of a null float64. A NaN with these bits becomes the usual one. */
export const NULL_SINGLE = 0x7fc00001;
export const NULL_DOUBLE = 0x7ff80001;
export const NAN_SINGLE = 0x7fc00000;
export const NAN_DOUBLE = 0x7ff80000;
export const INTEGER_KEY_BYTES = 8;
/** No UTF-8 has this byte, so an ID with it in place of a zero byte is unknown. */
export const NO_TEXT = 0xff;
/** A position that a cell does not have. */
export const NONE = -1;
const HEX_DIGITS = "0123456789abcdef";

/** The stored form of a key's column. */
export type KeyKind = "int64" | "uint64" | "string";

export interface Cell {
  readonly column: TableColumn;
  readonly isInTail: boolean;
  /** The cell's length, and its offset from the first cell. */
  readonly bytes: number;
  at: number;
  /** Its null bit, counted from the first cell, or NONE. */
  nullBit: number;
  /** For a value in the tail: the offset of the cell that has its start, or NONE for the first. */
  startAt: number;
}

export class RowLayout {
  readonly keyTypes: readonly ValueType[];
  readonly keyKinds: readonly KeyKind[];
  /** In the order of the schema's columns. */
  readonly cells: readonly Cell[];
  readonly cellWords: number;
  /** The words of every row, or 0 if each starts with its length. */
  readonly rowWords: number;
  /** The words before a row's key. */
  readonly headWords: number;

  constructor({ keys, columns }: Pick<Schema, "keys" | "columns">) {
    this.keyTypes = keys.map(({ type }) => type);
    this.keyKinds = this.keyTypes.map(keyKindOf);
    this.cells = columns.map((column) => {
      const isInTail = isVariable(column);
      const bytes = isInTail ? 4 : widthOf(column.type);
      return { column, isInTail, bytes, at: 0, nullBit: NONE, startAt: NONE };
    });
    let at = 0;
    let lastEndAt = NONE;
    for (const cell of this.cells.toSorted((a, b) => Math.min(b.bytes, 4) - Math.min(a.bytes, 4))) {
      cell.at = at;
      at += cell.bytes;
      if (!cell.isInTail) continue;
      cell.startAt = lastEndAt;
      lastEndAt = cell.at;
    }
    let bit = 8 * at;
    for (const cell of this.cells) if (!hasNullMark(cell.column.type)) cell.nullBit = bit++;
    this.cellWords = Math.ceil(bit / 32);
    const varies = lastEndAt !== NONE || this.keyKinds.includes("string");
    this.rowWords = varies ? 0 : keys.length * INTEGER_KEY_BYTES / 4 + this.cellWords;
    this.headWords = varies ? 1 : 0;
  }

  /** Returns the end of each key column's value, in bytes, for the key at `word`. */
  keyEnds({ u8 }: WordViews, word: number): number[] {
    let at = 4 * word;
    return this.keyKinds.map((kind) => {
      at = keyPartEnd(kind, u8, at);
      return at;
    });
  }

  keyWordsAt({ u8 }: WordViews, word: number): number {
    const { keyKinds } = this;
    let at = 4 * word;
    for (let i = 0; i < keyKinds.length; i++) at = keyPartEnd(keyKinds[i], u8, at);
    return Math.ceil(at / 4) - word;
  }

  /** Returns the word at which the row at `start` has its cells. */
  firstCellOf(memory: WordViews, start: number): number {
    if (this.rowWords !== 0) return start + this.rowWords - this.cellWords;
    return start + this.headWords + this.keyWordsAt(memory, start + this.headWords);
  }

  /** Returns the offset in bytes of a value in the row whose cells start at the word `first`. */
  valueStartOf({ i32 }: WordViews, first: number, { isInTail, at, startAt }: Cell): number {
    if (!isInTail) return 4 * first + at;
    return 4 * (first + this.cellWords) + (startAt === NONE ? 0 : i32[first + (startAt >> 2)]);
  }

  valueEndOf({ i32 }: WordViews, first: number, { isInTail, at, bytes }: Cell): number {
    return isInTail
      ? 4 * (first + this.cellWords) + i32[first + (at >> 2)]
      : 4 * first + at + bytes;
  }

  /** Returns the key at `word` for a message. */
  keyText(memory: WordViews, word: number): string {
    const ends = this.keyEnds(memory, word);
    return this.keyKinds.map((kind, i) => {
      const start = ends[i - 1] ?? 4 * word;
      const type = this.keyTypes[i];
      if (isTimeKey(type)) return timeText(type, memory.view.getBigInt64(start, true));
      if (kind === "int64") return memory.view.getBigInt64(start, true);
      if (kind === "uint64") return memory.view.getBigUint64(start, true);
      return new TextDecoder().decode(memory.u8.subarray(start, ends[i] - 1));
    }).join(", ");
  }
}

function keyPartEnd(kind: KeyKind, u8: Uint8Array, at: number): number {
  return kind === "string" ? u8.indexOf(0, at) + 1 : at + INTEGER_KEY_BYTES;
}

export function keyKindOf({ name }: ValueType): KeyKind {
  if (name === "string" || name === "bytes") return "string";
  return name === "uint64" ? name : "int64";
}

export function isTimeKey({ name }: ValueType): boolean {
  return name === "date32" || name === "timestamp";
}

/** Writes the stored form of the bytes `[start, end)` in a key, and returns its end. */
export function writeHexKey(
  bytes: Uint8Array,
  start: number,
  end: number,
  to: Uint8Array,
  at: number,
): number {
  for (let i = start; i < end; i++) {
    to[at++] = HEX_DIGITS.charCodeAt(bytes[i] >> 4);
    to[at++] = HEX_DIGITS.charCodeAt(bytes[i] & 15);
  }
  to[at] = 0;
  return at + 1;
}

export function isVariable({ type }: TableColumn): boolean {
  return widthOf(type) === VARIABLE;
}

export function hasNullMark({ name }: ValueType): boolean {
  return name === "float32" || name === "float64";
}

/** A cell is null if the `mask` of this word, counted from the first cell, has the `mark`. */
export function nullMarkOf(
  { column: { type }, at, nullBit }: Cell,
): { word: number; mask: number; mark: number } {
  if (type.name === "float32") return { word: at >> 2, mask: -1, mark: NULL_SINGLE };
  if (type.name === "float64") return { word: (at >> 2) + 1, mask: -1, mark: NULL_DOUBLE };
  return { word: nullBit >> 5, mask: 1 << nullBit, mark: 1 << nullBit };
}

/** Whether a cell is null in the row whose cells start at the word `first`. */
export function isNullCell(
  { u8, i32 }: WordViews,
  first: number,
  { column, at, nullBit }: Cell,
): boolean {
  if (column.type.name === "float32") return i32[first + (at >> 2)] === NULL_SINGLE;
  if (column.type.name === "float64") return i32[first + (at >> 2) + 1] === NULL_DOUBLE;
  return (u8[4 * first + (nullBit >> 3)] & 1 << (nullBit & 7)) !== 0;
}
