// Fast path for the most common write of a cache: a put of a short string, encoded directly into
// its record in the ring.
//
// The bytes are the same as from `EffectWriter.putString()`, which a test checks. The fixed parts
// are written as whole words, and there is no intermediate buffer.
import { toWallMs } from "../../clock.ts";
import { PUT, VALUE_STRING } from "../effect_kinds.ts";
import { ARRAY_6, BIN_8, HIGH_WORD, NIL, UINT_64 } from "../record.ts";

/** The key and the value must be shorter than this, so that each length fits in one byte. */
export const SHORT_BYTES_END = 256;
const HEADER_BYTES = 5;
const MIDDLE_BYTES = 4;
/** The size of a time, not counting its type byte. */
const TIME_BYTES = 8;
const HEADER = ARRAY_6 | (PUT << 8) | (BIN_8 << 24);
const MIDDLE = VALUE_STRING | (BIN_8 << 16);
const MIDDLE_WITH_TIME = VALUE_STRING | (UINT_64 << 8);

export function stringEffectBytes(
  keyBytes: number,
  expiresAtMs: number,
  valueBytes: number,
): number {
  return HEADER_BYTES + keyBytes + MIDDLE_BYTES + (expiresAtMs === 0 ? 0 : TIME_BYTES) + valueBytes;
}

/**
 * Writes the effect at `at`, and pads it with nils up to `end`. The views must be readable up to 3
 * bytes past their ends.
 */
export function writeStringEffect(
  into: DataView,
  at: number,
  end: number,
  database: number,
  keyView: DataView,
  keyStart: number,
  keyEnd: number,
  expiresAtMs: number,
  valueView: DataView,
  valueStart: number,
  valueEnd: number,
): void {
  into.setInt32(at, HEADER | (database << 16), true);
  into.setUint8(at + 4, keyEnd - keyStart);
  at += HEADER_BYTES;
  const middle = at + keyEnd - keyStart;
  // The last word may overrun the key. The following writes overwrite the excess.
  for (; keyStart < keyEnd; keyStart += 4, at += 4) {
    into.setInt32(at, keyView.getInt32(keyStart, true), true);
  }
  if (expiresAtMs === 0) {
    into.setInt32(middle, MIDDLE | ((valueEnd - valueStart) << 24), true);
    at = middle + MIDDLE_BYTES;
  } else {
    const wallMs = toWallMs(expiresAtMs);
    into.setInt16(middle, MIDDLE_WITH_TIME, true);
    into.setUint32(middle + 2, Math.floor(wallMs / HIGH_WORD));
    into.setUint32(middle + 6, wallMs % HIGH_WORD);
    into.setInt16(middle + 10, BIN_8 | ((valueEnd - valueStart) << 8), true);
    at = middle + MIDDLE_BYTES + TIME_BYTES;
  }
  const wordsEnd = valueEnd - 3;
  for (; valueStart < wordsEnd; valueStart += 4, at += 4) {
    into.setInt32(at, valueView.getInt32(valueStart, true), true);
  }
  // Copy the last bytes singly, because another record may start at `end`.
  for (; valueStart < valueEnd; valueStart++) into.setUint8(at++, valueView.getUint8(valueStart));
  for (; at < end; at++) into.setUint8(at, NIL);
}
