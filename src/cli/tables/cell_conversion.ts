// Converts a column's exact text, or its floats, into the bytes that a table stores.
import { isFloat, isUnsigned, typeText, type ValueType, widthOf } from "../../tables/value_type.ts";
import { Cells } from "../parquet/cells.ts";

const SECONDS_PER_DAY = 86_400n;
const DATE64_DIGITS = 3;

/** Returns a value of `type` for each cell. Throws for one that the type cannot hold exactly. */
export function convertedCells(cells: Cells, type: ValueType): Cells {
  const width = widthOf(type);
  const converted = new Cells("BYTES", cells.count * (width + 4));
  for (let i = 0; i < cells.count; i++) {
    const at = converted.begin(width);
    const isExact = isFloat(type)
      ? writeFloat(converted.view, at, width, cells, i)
      : writeInteger(converted.view, at, type, cells.textOf(i));
    if (!isExact) throw new Error(`the value ${cells.textOf(i)} does not fit ${typeText(type)}`);
    converted.finish(at + width);
  }
  return converted;
}

function writeFloat(view: DataView, at: number, width: number, cells: Cells, i: number): boolean {
  const integer = cells.width === 0 ? BigInt(cells.textOf(i)) : null;
  const value = integer === null ? cells.floatOf(i) : Number(integer);
  if (width === 2) view.setFloat16(at, value, true);
  else if (width === 4) view.setFloat32(at, value, true);
  else view.setFloat64(at, value, true);
  return integer === null || BigInt(value) === integer;
}

/** `text` is a decimal number. That of a time counts seconds. */
function writeInteger(view: DataView, at: number, type: ValueType, text: string): boolean {
  const [whole, fraction = ""] = text.split(".");
  const digits = type.name === "date64" ? DATE64_DIGITS : type.digits ?? 0;
  if (fraction.length > digits) return false;
  const ticks = BigInt(whole + fraction.padEnd(digits, "0"));
  const value = type.name === "date32" ? ticks / SECONDS_PER_DAY : ticks;
  const width = widthOf(type);
  for (let i = 0; i < width; i += 8) {
    const word = value >> BigInt(8 * i);
    if (width >= 8) view.setBigInt64(at + i, word, true);
    else for (let j = 0; j < width; j++) view.setUint8(at + j, Number(word) >> 8 * j);
  }
  return value === (isUnsigned(type) ? BigInt.asUintN : BigInt.asIntN)(8 * width, value);
}
