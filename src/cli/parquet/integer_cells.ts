// The cells of integers, booleans, decimals and times, which all count units of a power of ten.
//
// Each is a little-endian integer of one or more words. That may be wider than its type, as Parquet's int8
// is, or a value that the type cannot hold. Only an unsigned type's cells of up to two words have no sign.
import { isUnsigned, type ValueType } from "../../table_format/value_type.ts";
import { Cells } from "./cells.ts";

/** An integer whose second word is below this in size is exact as a double. */
const SAFE_HIGH_END = 2 ** 21 - 1;
/** Cells of this width have a sign, whatever their type. */
const SIGNED_BYTES_MIN = 12;

export function hasSign(cells: Cells, type: ValueType): boolean {
  return cells.width >= SIGNED_BYTES_MIN || !isUnsigned(type);
}

/** Returns NaN for a value that a double may not hold. Unlike `integerOf()`, it allocates nothing. */
export function smallIntegerOf({ view, width }: Cells, index: number, isSigned: boolean): number {
  const at = index * width;
  if (width === 4) return isSigned ? view.getInt32(at, true) : view.getUint32(at, true);
  const high = view.getInt32(at + 4, true);
  for (let i = 8; i < width; i += 4) if (view.getInt32(at + i, true) !== high >> 31) return NaN;
  const isSafe = Math.abs(high) < SAFE_HIGH_END && (isSigned || high >= 0);
  return isSafe ? high * 2 ** 32 + view.getUint32(at, true) : NaN;
}

export function integerOf({ view, width }: Cells, index: number, isSigned: boolean): bigint {
  const start = index * width;
  if (width === 8) return isSigned ? view.getBigInt64(start, true) : view.getBigUint64(start, true);
  let at = start + width - 4;
  let value = BigInt(isSigned ? view.getInt32(at, true) : view.getUint32(at, true));
  for (at -= 4; at >= start; at -= 4) value = value << 32n | BigInt(view.getUint32(at, true));
  return value;
}

/** Returns cells that are as wide as the values need, and hold them exactly for any type. */
export function integerCells(values: readonly bigint[]): Cells {
  if (values.every((value) => value === BigInt.asUintN(63, value))) {
    return Cells.sharing(BigInt64Array.from(values));
  }
  let width = 16;
  for (const value of values) while (value !== BigInt.asIntN(8 * width, value)) width += 8;
  const cells = Cells.zeros(width, values.length);
  for (const [index, value] of values.entries()) {
    for (let i = 0; i < width; i += 8) {
      cells.view.setBigInt64(index * width + i, value >> BigInt(8 * i), true);
    }
  }
  return cells;
}
