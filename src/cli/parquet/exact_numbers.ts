// The exact text of integers, decimals and times, which are all integers with a scale.
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";
import { Cells } from "./cells.ts";

const ZERO = 48;
const POINT = 46;
const MINUS = 45;
/** An int64 whose high word is below this in size is exact as a double. */
const SAFE_HIGH_END = 2 ** 21 - 1;

/** How the integers of a column are written. */
export interface Scale {
  /** The number of digits after the point. */
  readonly digits: number;
  /** Whether the fraction loses its trailing zeros. */
  readonly isTrimmed: boolean;
}

export const WHOLE: Scale = { digits: 0, isTrimmed: false };

export function integerCells(values: ArrayLike<number | bigint>, scale: Scale): Cells {
  const cells = new Cells("BYTES", values.length * INTEGER_BYTES_MAX);
  if (values instanceof BigInt64Array) {
    // Reading the two words avoids the allocation of a BigInt.
    const words = new Int32Array(values.buffer, values.byteOffset, 2 * values.length);
    for (let i = 0; i < values.length; i++) {
      const high = words[2 * i + 1];
      const isSafe = Math.abs(high) < SAFE_HIGH_END;
      addInteger(cells, isSafe ? high * 2 ** 32 + (words[2 * i] >>> 0) : values[i], scale);
    }
  } else for (let i = 0; i < values.length; i++) addInteger(cells, values[i], scale);
  return cells;
}

/** Returns the value of big-endian bytes in two's complement. */
export function signedInteger(bytes: Uint8Array): bigint {
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toHex()}`));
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
