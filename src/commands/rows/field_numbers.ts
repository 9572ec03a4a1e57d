// The fields of a hash as floats.
import { FLOAT32, FLOAT64 } from "../../bytes/row_cells.ts";
import type { FieldSelection } from "../../store/store.ts";

/** The lowest number that FP32 rounds to infinity: its maximum plus half of its last digit. */
const FP32_OVERFLOW_MIN = 2 ** 128 - 2 ** 103;

/**
 * Reads a float cell into `into[0]` without its text, if the result is the same. That excludes a float32
 * as a float64, because its text `0.1` is not the widened number.
 */
export function readFloatCell(
  fields: FieldSelection,
  index: number,
  isSingle: boolean,
  into: Float64Array,
): boolean {
  const { view } = fields.hash.shard;
  const single = isSingle ? fields.floatStart(index, FLOAT32) : 0;
  const start = single === 0 ? fields.floatStart(index, FLOAT64) : single;
  if (start === 0) return false;
  const value = single === 0 ? view.getFloat64(start, true) : view.getFloat32(start, true);
  // The text `nan` has no sign or payload.
  into[0] = Number.isNaN(value) ? NaN : value;
  return true;
}

/** Whether a number is finite, but would become infinite as a float32. */
export function overflowsSingle(value: number): boolean {
  const size = Math.abs(value);
  return size >= FP32_OVERFLOW_MIN && size < Infinity;
}
