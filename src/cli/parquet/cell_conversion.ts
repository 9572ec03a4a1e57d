// Converts a file's cells exactly into those of the type that its column has in a table.
import { numberReader } from "../../table_format/number_values.ts";
import { decimalText, timeText } from "../../table_format/value_text.ts";
import {
  isDate,
  isDecimal,
  isFloat,
  isScalar,
  isUnsigned,
  typeText,
  type ValueType,
  VARIABLE,
  widthOf,
} from "../../table_format/value_type.ts";
import { Cells } from "./cells.ts";
import { type Column, mapCells, type Reading } from "./column.ts";
import { hasSign, integerCells, integerOf } from "./integer_cells.ts";

export const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
const SHOWN_LENGTH_MAX = 200;
/** By a float's width: the bits of the integers that it holds without rounding. */
const MANTISSA_BITS: Readonly<Record<number, number>> = { 2: 11, 4: 24, 8: 53 };
const SECONDS_PER_DAY = 86_400n;
const DATE64_DIGITS = 3;
const INT64_MAX: bigint = 2n ** 63n - 1n;

/** A value that a type cannot hold exactly. */
export class UnfitValue extends Error {
  constructor(value: bigint | number, from: ValueType, to: ValueType) {
    super(
      `the value ${textOf(value, from)} does not fit ${typeText(to)} exactly: convert the column`,
    );
  }
}

function textOf(value: bigint | number, type: ValueType): string {
  if (typeof value === "number") return `${value}`;
  const isTime = isDate(type) || type.name === "timestamp";
  return isTime ? timeText(type, value) : decimalText(value, type.digits ?? 0);
}

/** Returns a column with the values of another as a type that holds its type. */
export function readAs(column: Column, reading: Reading): Column {
  const { type } = reading;
  return isScalar(column.type)
    ? { ...mapCells(column, (cells) => convertedCells(cells, column.type, type)), type }
    : { ...column, type, pages: (file) => column.pages(file, reading) };
}

/** Returns cells that each start with the bytes that a table stores for `to`. Throws an `UnfitValue`. */
export function convertedCells(cells: Cells, from: ValueType, to: ValueType): Cells {
  if (from.name === "null") return cells;
  if (to.form === "uuid" && from.form !== "uuid") return checkedUuids(cells);
  if (widthOf(to) === VARIABLE) return cells;
  if (isFloat(to)) return from.name === to.name ? cells : floatCells(cells, from, to);
  if (isFloat(from)) return convertedCells(wholeCells(cells, from, to), { name: "int64" }, to);
  if (isDecimal(to)) checkPrecision(cells, from, to);
  if (from.name === to.name && from.digits === to.digits) {
    if (cells.width === Math.max(4, widthOf(to))) return cells;
  }
  const scaled = scaledCells(cells, from, to);
  const fail = (i: number): Error =>
    new UnfitValue(integerOf(cells, i, hasSign(cells, from)), from, to);
  return resized(scaled, hasSign(scaled, from), to, fail);
}

/** Returns the integers in the unit of `to`, in cells of any width. Their sign is that for `from`. */
export function scaledCells(cells: Cells, from: ValueType, to: ValueType): Cells {
  const digits = digitsOf(to) - digitsOf(from);
  const scale = 10n ** BigInt(Math.abs(digits));
  const factor = (digits > 0 ? scale : 1n) * (from.name === "date32" ? SECONDS_PER_DAY : 1n);
  const divisor = (digits < 0 ? scale : 1n) * (to.name === "date32" ? SECONDS_PER_DAY : 1n);
  if (factor === divisor) return cells;
  const isSigned = hasSign(cells, from);
  const narrow = cells.width === 8 && isSigned && divisor === 1n ? multiplied(cells, factor) : null;
  if (narrow !== null) return narrow;
  const values: bigint[] = [];
  for (let i = 0; i < cells.count; i++) {
    const value = integerOf(cells, i, isSigned);
    const product = value * factor;
    if (divisor > 1n && product % divisor !== 0n) throw new UnfitValue(value, from, to);
    values.push(divisor > 1n ? product / divisor : product);
  }
  return integerCells(values);
}

/** Returns null unless all products fit an int64. V8 keeps such BigInts in registers. */
function multiplied({ view, count }: Cells, factor: bigint): Cells | null {
  const max = INT64_MAX / factor;
  const products = new BigInt64Array(count);
  for (let i = 0; i < count; i++) {
    const value = view.getBigInt64(8 * i, true);
    if (value > max || value < -max) return null;
    products[i] = BigInt.asIntN(64, value * factor);
  }
  return Cells.sharing(products);
}

/** Returns the digits after the point of a decimal, or of a time's seconds. */
export function digitsOf({ name, digits = 0 }: ValueType): number {
  return name === "date64" ? DATE64_DIGITS : digits;
}

function resized(
  { view, width, count }: Cells,
  isSigned: boolean,
  to: ValueType,
  fail: (index: number) => Error,
): Cells {
  const result = Cells.zeros(Math.max(4, widthOf(to)), count);
  const last = result.width - 4;
  const spareBits = Math.max(0, 32 - 8 * widthOf(to));
  const keepsSign = !isUnsigned(to);
  for (let i = 0; i < count; i++) {
    const start = i * width;
    const fill = isSigned ? view.getInt32(start + width - 4, true) >> 31 : 0;
    let word = 0;
    for (let at = 0; at <= last; at += 4) {
      word = at < width ? view.getInt32(start + at, true) : fill;
      result.view.setInt32(i * result.width + at, word, true);
    }
    // The bits above the type's value must all repeat the sign.
    const rest = keepsSign ? word >> 31 - spareBits : fill || spareBits && word >>> 32 - spareBits;
    let fits = rest === (keepsSign ? fill : 0);
    for (let at = last + 4; at < width; at += 4) fits &&= view.getInt32(start + at, true) === fill;
    if (!fits) throw fail(i);
  }
  return result;
}

/** pandas turns integers with nulls into floats, which rounds the large ones. */
function wholeCells({ view, width, count }: Cells, from: ValueType, to: ValueType): Cells {
  const read = numberReader(from, false)!;
  return integerCells(Array.from({ length: count }, (_, i) => {
    const value = read(view, i * width);
    if (!Number.isInteger(value)) throw new UnfitValue(value, from, to);
    if (Math.abs(value) < 2 ** MANTISSA_BITS[width]) return BigInt(value);
    throw new Error(
      `the ${typeText(from)} ${
        BigInt(value)
      } may be a rounded integer: write the column as integers, ` +
        'in pandas as "Int64"',
    );
  }));
}

function checkPrecision(cells: Cells, from: ValueType, to: ValueType): void {
  const digits = to.precision! - digitsOf(to) + digitsOf(from);
  if (isDecimal(from) && from.precision! <= digits) return;
  const end = 10n ** BigInt(Math.max(0, digits));
  for (let i = 0; i < cells.count; i++) {
    const value = integerOf(cells, i, hasSign(cells, from));
    if (value >= end || value <= -end) throw new UnfitValue(value, from, to);
  }
}

function checkedUuids(texts: Cells): Cells {
  const cells = new Cells();
  for (let i = 0; i < texts.count; i++) {
    const text = texts.textOf(i).toLowerCase();
    if (!UUID.test(text)) {
      const shown = JSON.stringify(texts.textOf(i).slice(0, SHOWN_LENGTH_MAX));
      throw new Error(`the value ${shown} is no UUID`);
    }
    cells.addText(text);
  }
  return cells;
}

function floatCells(cells: Cells, from: ValueType, to: ValueType): Cells {
  const Floats = widthOf(to) === 8 ? Float64Array : widthOf(to) === 4 ? Float32Array : Float16Array;
  const floats = new Floats(cells.count);
  const read = isFloat(from) ? numberReader(from, false)! : null;
  const isSigned = hasSign(cells, from);
  for (let i = 0; i < floats.length; i++) {
    if (read !== null) {
      const value = read(cells.view, i * cells.width);
      floats[i] = value;
      if (!Object.is(floats[i], value)) throw new UnfitValue(value, from, to);
    } else {
      const integer = integerOf(cells, i, isSigned);
      floats[i] = Number(integer);
      const isExact = Number.isFinite(floats[i]) && BigInt(floats[i]) === integer;
      if (!isExact) throw new UnfitValue(integer, from, to);
    }
  }
  return Cells.sharing(floats);
}
