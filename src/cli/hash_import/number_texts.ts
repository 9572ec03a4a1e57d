// The exact text of integers, decimals and times, which are all integers with a scale.
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";
import { isDecimal, type ValueType } from "../../table_format/value_type.ts";
import { digitsOf } from "../parquet/cell_conversion.ts";
import { Cells, VARYING } from "../parquet/cells.ts";
import { hasSign, integerOf, smallIntegerOf } from "../parquet/integer_cells.ts";

const ZERO = 48;
const POINT = 46;
const MINUS = 45;
const SECONDS_PER_DAY = 86_400;

/** How the integers of a column are written. */
interface Scale {
  /** The number of digits after the point. */
  readonly digits: number;
  /** Whether the fraction loses its trailing zeros. */
  readonly isTrimmed: boolean;
}

/** A time becomes its seconds. */
export function numberTexts(cells: Cells, type: ValueType): Cells {
  const texts = new Cells(VARYING, cells.count * INTEGER_BYTES_MAX);
  const scale: Scale = { digits: digitsOf(type), isTrimmed: !isDecimal(type) };
  const isSigned = hasSign(cells, type);
  const factor = type.name === "date32" ? SECONDS_PER_DAY : 1;
  for (let i = 0; i < cells.count; i++) {
    const small = smallIntegerOf(cells, i, isSigned) * factor;
    addInteger(texts, Number.isNaN(small) ? integerOf(cells, i, isSigned) : small, scale);
  }
  return texts;
}

function addInteger(cells: Cells, value: number | bigint, scale: Scale): void {
  const text = typeof value === "bigint" ? value.toString() : "";
  const start = cells.begin(Math.max(text.length, INTEGER_BYTES_MAX) + scale.digits + "0.".length);
  const { bytes } = cells;
  let end = start + text.length;
  if (typeof value === "number") end = writeInteger(bytes, start, value);
  for (let i = 0; i < text.length; i++) bytes[start + i] = text.charCodeAt(i);
  const first = bytes[start] === MINUS ? start + 1 : start;
  cells.finish(scale.digits === 0 ? end : insertPoint(bytes, first, end, scale));
}

/** Turns the digits in `[start, end)` into a decimal, and returns its end. */
function insertPoint(bytes: Uint8Array, start: number, end: number, scale: Scale): number {
  const point = Math.max(end - scale.digits, start + 1);
  let newEnd = point + 1 + scale.digits;
  let from = end - 1;
  for (let to = newEnd - 1; to > point; to--) bytes[to] = from >= start ? bytes[from--] : ZERO;
  if (from < start) bytes[start] = ZERO;
  bytes[point] = POINT;
  if (!scale.isTrimmed) return newEnd;
  while (bytes[newEnd - 1] === ZERO) newEnd--;
  return newEnd === point + 1 ? point : newEnd;
}
