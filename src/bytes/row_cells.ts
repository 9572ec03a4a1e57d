// The cells of a packed row, which has one byte for each name and then the values. Memory and the
// blocks in files have the same encoding.
//
// A cell is the length of a text, or a *mark*. In a plain row the only mark is ABSENT, so a text has up
// to 254 bytes. A *typed* row has three more marks, and stores a text from 252 bytes on as LONG_TEXT.
// A row's `firstMark` tells the two apart.
import { copyExactly } from "./short_copy.ts";

export const ABSENT = 255;
/** Four and eight bytes of a little-endian float, which reads as its text. */
export const FLOAT32 = 254;
export const FLOAT64 = 253;
/** A text that follows its length, a little-endian uint16. */
export const LONG_TEXT = 252;
/** The `firstMark` of a plain row and of a typed row. */
export const PLAIN_ROW = ABSENT;
export const TYPED_ROW = LONG_TEXT;
export const LENGTH_BYTES = 2;

/** The limits of a row. With its header, cells and trailer, the largest fits in a record. */
export const NAMES_MAX = 512;
export const NAME_BYTES_MAX = 255;
/** All names, each padded to whole words. Redis keeps as many names of 64 bytes in a listpack. */
export const NAME_WORDS_MAX = NAMES_MAX * 16;
export const TEXT_BYTES_MAX = 4096;
export const ROW_VALUE_BYTES_MAX = 12_288;
/** The number of distinct expiry times of a row's fields. */
export const TIMES_MAX = 0xff;
/** Keeps a torn length near its row. */
const LENGTH_MASK = 2 * TEXT_BYTES_MAX - 1;

export function isFloat(cell: number, firstMark: number): boolean {
  return cell >= firstMark && (cell === FLOAT32 || cell === FLOAT64);
}

/** Returns the bytes that a cell's value, which is at `at`, takes in its row. */
export function storedBytes(cell: number, firstMark: number, view: DataView, at: number): number {
  if (cell < firstMark) return cell;
  return cell === LONG_TEXT
    ? LENGTH_BYTES + (view.getUint16(at, true) & LENGTH_MASK)
    : (ABSENT - cell) * 4;
}

/** Returns the bytes that precede a cell's text or float. */
export function prefixBytes(cell: number, firstMark: number): number {
  return cell === LONG_TEXT && firstMark === TYPED_ROW ? LENGTH_BYTES : 0;
}

/** Returns the cell for a value of `bytes`. A float has four or eight. */
export function cellFor(bytes: number, isFloat: boolean, firstMark: number): number {
  if (isFloat) return ABSENT - (bytes >> 2);
  return bytes < firstMark ? bytes : LONG_TEXT;
}

/** Returns the bytes that a text or float of `bytes` takes in a row. */
export function storedBytesFor(bytes: number, firstMark: number): number {
  return bytes < firstMark ? bytes : LENGTH_BYTES + bytes;
}

/** Stores a text or float at `at`. Returns the offset after it. */
export function storeValue(
  from: DataView,
  start: number,
  bytes: number,
  firstMark: number,
  to: DataView,
  at: number,
): number {
  const end = at + storedBytesFor(bytes, firstMark);
  if (bytes >= firstMark) to.setUint16(at, bytes, true);
  copyExactly(from, start, bytes, to, end - bytes);
  return end;
}

/** A row on its way between a command, the store and a block. Its names are listed elsewhere. */
export class CellRow {
  /** Has the cells and the values. It must be readable for 3 bytes past them. */
  view: DataView = new DataView(new ArrayBuffer(0));
  firstMark: number = PLAIN_ROW;
  cellsStart = 0;
  /** The number of cells, and of those that are not ABSENT. */
  width = 0;
  count = 0;
  valuesStart = 0;
  valueBytes = 0;
  /** Whether the fields were added in another order than that of the cells: the one in `order`. */
  hasOrder = false;
  readonly order: Uint16Array = new Uint16Array(NAMES_MAX);
  /** The distinct expiry times are at the indexes from 1 to `timeCount`. Index 0 has 0. */
  timeCount = 0;
  readonly times: Float64Array = new Float64Array(TIMES_MAX + 1);
  /** If there are times: each cell's index in `times`. */
  readonly timeCodes: Uint8Array = new Uint8Array(NAMES_MAX);

  cellAt(position: number): number {
    return this.view.getUint8(this.cellsStart + position);
  }

  expiresAtMs(position: number): number {
    return this.timeCount === 0 ? 0 : this.times[this.timeCodes[position]];
  }

  /** Drops the absent cells after the last field. */
  trim(): void {
    while (this.width > 0 && this.cellAt(this.width - 1) === ABSENT) this.width--;
  }
}
