// Recovers a float cell from its text, which is all that a dump holds.
import { readDecimalFeature } from "./decimal_feature.ts";
import { FLOAT_TEXT_BYTES_MAX, SINGLE_TEXT_BYTES_MAX, writeFloatText } from "./float_text.ts";

const number = new Float64Array(1);
const printed = new Uint8Array(FLOAT_TEXT_BYTES_MAX);

/**
 * Writes the smallest little-endian float that is shorter than the text `from[start..end)` and prints
 * exactly that text. Returns its size, or 0 if there is none. It may change 8 bytes from `at` anyway.
 */
export function recoverFloat(
  from: DataView,
  start: number,
  end: number,
  to: DataView,
  at: number,
): number {
  const length = end - start;
  if (length <= 4 || length > FLOAT_TEXT_BYTES_MAX) return 0;
  if (!readDecimalFeature(from, start, end, number, 0)) return 0;
  if (length <= SINGLE_TEXT_BYTES_MAX) {
    to.setFloat32(at, number[0], true);
    if (isPrinted(from, start, length, writeFloatText(to, at, 4, printed, 0))) return 4;
  }
  if (length <= 8) return 0;
  to.setFloat64(at, number[0], true);
  return isPrinted(from, start, length, writeFloatText(to, at, 8, printed, 0)) ? 8 : 0;
}

function isPrinted(from: DataView, start: number, length: number, printedBytes: number): boolean {
  if (printedBytes !== length) return false;
  for (let i = 0; i < length; i++) if (printed[i] !== from.getUint8(start + i)) return false;
  return true;
}
