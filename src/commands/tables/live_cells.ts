// Writes the cells of live columns into gathered rows: a field's value, the file's value, or a null.
import { isUtf8 } from "node:buffer";
import { readDecimalFeature } from "../../bytes/decimal_feature.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { parseBigInteger, parseInteger } from "../../bytes/number_format.ts";
import { copyOut } from "../../bytes/shared_copy.ts";
import { copyExactly, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { NUMBER_TEXT_BYTES_MAX } from "../../limits.ts";
import { COUNT_BYTES } from "../../table_format/list_value.ts";
import {
  NAN_DOUBLE,
  NAN_SINGLE,
  NONE,
  NULL_DOUBLE,
  NULL_SINGLE,
} from "../../table_format/row_layout.ts";
import type { WordViews } from "../../table_format/word_buffer.ts";
import { overflowsSingle } from "../rows/field_numbers.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { LiveCell } from "./selection.ts";

const TRUTHS: ReadonlyMap<string, number> = new Map([["true", 1], ["false", 0]]);
const ZERO = 48;

/** The float that `setFloat()` stores. */
export const NUMBER: Float64Array = new Float64Array(1);

export function setNull(rows: GatheredRows, row: number, { selected, kind }: LiveCell): void {
  const { i32 } = rows.cells;
  const first = row * rows.plan.words;
  const word = first + (selected.at >> 2);
  i32[word] = kind === "float32" ? NULL_SINGLE : 0;
  if (kind === "float32") return;
  i32[word + 1] = kind === "float64" ? NULL_DOUBLE : 0;
  if (kind !== "float64") i32[first + (selected.nullAt >> 2)] = selected.nullMask;
}

/** Takes the file's value, for a field that does not exist. */
export function setStored(rows: GatheredRows, row: number, cell: LiveCell): void {
  const { selected, stored, kind } = cell;
  if (stored === null || rows.isNull(row, stored)) return setNull(rows, row, cell);
  const { i32, u8 } = rows.cells;
  const first = row * rows.plan.words;
  const from = first + (stored.at >> 2);
  if (kind === "float32") i32[first + (selected.at >> 2)] = i32[from];
  else if (kind === "bool") setWords(rows, row, cell, u8[4 * first + stored.at], 0);
  else if (selected.startAt === NONE) setWords(rows, row, cell, i32[from], i32[from + 1]);
  else setWords(rows, row, cell, i32[from], rows.startOf(row, stored) - rows.bases[row]);
}

/** Returns false if `NUMBER` is too large for the column. */
export function setFloat(rows: GatheredRows, row: number, { selected, kind }: LiveCell): boolean {
  const { view } = rows.cells;
  const at = 4 * row * rows.plan.words + selected.at;
  const value = NUMBER[0];
  if (kind === "float32") {
    if (Number.isNaN(value)) view.setInt32(at, NAN_SINGLE, true);
    else view.setFloat32(at, value, true);
    return !overflowsSingle(value);
  }
  view.setFloat64(at, Number.isNaN(value) ? 0 : value, true);
  if (Number.isNaN(value)) view.setInt32(at + 4, NAN_DOUBLE, true);
  return true;
}

/** Takes the field's value in `[start, end)`, which may be torn. False if it is not of the column's type. */
export function setValue(
  rows: GatheredRows,
  row: number,
  cell: LiveCell,
  from: Pick<WordViews, "u8" | "view">,
  start: number,
  end: number,
): boolean {
  const { kind, selected } = cell;
  if (selected.startAt !== NONE) return setBytes(rows, row, cell, from, start, end - start);
  if (start === end || end - start > NUMBER_TEXT_BYTES_MAX) return false;
  if (kind === "int64") return setInteger(rows, row, cell, from.u8, start, end);
  if (kind !== "bool") {
    return readDecimalFeature(from.view, start, end, NUMBER, 0) && setFloat(rows, row, cell);
  }
  const truth = end - start === 1
    ? from.u8[start] - ZERO
    : TRUTHS.get(latin1(from.u8.slice(start, end)).toLowerCase());
  if (truth !== 0 && truth !== 1) return false;
  setWords(rows, row, cell, truth, 0);
  return true;
}

/** Sets a cell of two words, which is not null. Those of a value in the heap are its end and its start. */
function setWords(
  rows: GatheredRows,
  row: number,
  { selected }: LiveCell,
  low: number,
  high: number,
): void {
  const { i32 } = rows.cells;
  const first = row * rows.plan.words;
  i32[first + (selected.at >> 2)] = low;
  i32[first + (selected.at >> 2) + 1] = high;
  if (selected.nullMask !== 0) i32[first + (selected.nullAt >> 2)] = 0;
}

function setInteger(
  rows: GatheredRows,
  row: number,
  cell: LiveCell,
  text: Uint8Array,
  start: number,
  end: number,
): boolean {
  const small = parseInteger(text, start, end);
  if (!Number.isNaN(small)) {
    setWords(rows, row, cell, small | 0, Math.floor(small / 2 ** 32));
    return true;
  }
  const value = parseBigInteger(text, start, end);
  if (value === null) return false;
  setWords(rows, row, cell, Number(BigInt.asIntN(32, value)), Number(value >> 32n));
  return true;
}

function setBytes(
  rows: GatheredRows,
  row: number,
  cell: LiveCell,
  from: Pick<WordViews, "u8" | "view">,
  start: number,
  bytes: number,
): boolean {
  const { length } = cell.selected.column;
  if (length !== undefined && bytes !== 4 * length) return false;
  const first = rows.heapBytes;
  const at = length === undefined ? first : first + COUNT_BYTES;
  rows.addValue(at + bytes - first);
  const { u8, view } = rows.heap;
  if (length !== undefined) view.setUint32(first, length, true);
  if (bytes <= SHORT_COPY_BYTES_MAX) copyExactly(from.view, start, bytes, view, at);
  else copyOut(from.u8, start, bytes, u8, at);
  setWords(rows, row, cell, rows.heapBytes - rows.bases[row], first - rows.bases[row]);
  return cell.kind !== "string" || isText(u8, at, at + bytes);
}

/** Arrow's readers trust that a string is UTF-8. */
function isText(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  while (at < end && bytes[at] < 0x80) at++;
  return at === end || isUtf8(bytes.subarray(at, end));
}
