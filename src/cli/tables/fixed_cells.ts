// Copies a column's values of fixed width into the cells of consecutive rows.
import { copyExactly } from "../../bytes/short_copy.ts";
import {
  type Cell,
  NAN_DOUBLE,
  NAN_SINGLE,
  NULL_DOUBLE,
  NULL_SINGLE,
} from "../../table_format/row_layout.ts";
import type { WordViews } from "../../table_format/word_buffer.ts";
import { NULL_INDEX } from "../parquet/cells.ts";
import type { Page } from "../parquet/column.ts";

/** Where the cells of the first row start, and the distance between rows, in words. */
export interface CellRows {
  readonly words: WordViews;
  readonly first: number;
  readonly stride: number;
}

/** Writes the values `[start, end)` to rows that are zero, and returns the number of nulls. */
export function writeCells(
  rows: CellRows,
  cell: Cell,
  page: Page,
  start: number,
  end: number,
): number {
  const { name } = cell.column.type;
  if (name === "float32") return writeSingles(rows, cell, page, start, end);
  if (name === "float64") return writeDoubles(rows, cell, page, start, end);
  const { cells, indexes } = page;
  const { words: { view, u8 }, first, stride } = rows;
  let nullCount = 0;
  for (let i = start; i < end; i++) {
    const index = indexes === null ? i : indexes[i];
    const at = 4 * (first + (i - start) * stride);
    if (index === NULL_INDEX || name === "null") {
      setNullBit(u8, at, cell);
      nullCount++;
    } else copyExactly(cells.view, cells.startOf(index), cell.bytes, view, at + cell.at);
  }
  return nullCount;
}

/** `at` is the offset of the row's first cell. */
export function setNullBit(u8: Uint8Array, at: number, { nullBit }: Cell): void {
  u8[at + (nullBit >> 3)] |= 1 << (nullBit & 7);
}

function writeSingles(rows: CellRows, cell: Cell, page: Page, start: number, end: number): number {
  const { cells, indexes } = page;
  const { words: { i32 }, stride } = rows;
  const { buffer, byteOffset } = cells.bytes;
  const values = new Int32Array(buffer, byteOffset, cells.length >> 2);
  let to = rows.first + cell.at / 4 | 0;
  let nullCount = 0;
  if (indexes === null) {
    for (let i = start; i < end; i++) {
      i32[to] = values[i] === NULL_SINGLE ? NAN_SINGLE : values[i];
      to = to + stride | 0;
    }
    return 0;
  }
  for (let i = start; i < end; i++) {
    const index = indexes === null ? i : indexes[i];
    if (index === NULL_INDEX) {
      i32[to] = NULL_SINGLE;
      nullCount++;
    } else {
      const bits = values[index];
      i32[to] = bits === NULL_SINGLE ? NAN_SINGLE : bits;
    }
    to += stride;
  }
  return nullCount;
}

function writeDoubles(rows: CellRows, cell: Cell, page: Page, start: number, end: number): number {
  const { cells, indexes } = page;
  const { words: { i32 }, stride } = rows;
  const { view } = cells;
  let to = rows.first + cell.at / 4 | 0;
  let nullCount = 0;
  for (let i = start; i < end; i++) {
    const index = indexes === null ? i : indexes[i];
    if (index === NULL_INDEX) {
      i32[to + 1] = NULL_DOUBLE;
      nullCount++;
    } else {
      const at = cells.startOf(index);
      const high = view.getInt32(at + 4, true);
      i32[to] = view.getInt32(at, true);
      i32[to + 1] = high === NULL_DOUBLE ? NAN_DOUBLE : high;
    }
    to += stride;
  }
  return nullCount;
}
