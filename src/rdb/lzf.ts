// LZF decompression (Lehmann). The data consists of literal runs, and back references of 3 to 264
// bytes at a distance of up to 8 KiB. The input may be corrupt.

const BACK_REFERENCE_MIN = 32;

/**
 * Returns the decompressed size of `packed[start..end)`. It does not validate the data; `unpack()`
 * does.
 */
export function unpackedBytes(packed: Uint8Array, start: number, end: number): number {
  let bytes = 0;
  for (let i = start; i < end;) {
    const control = packed[i++];
    if (control < BACK_REFERENCE_MIN) {
      bytes += control + 1;
      i += control + 1;
    } else {
      bytes += (control >> 5) + 2;
      if (control >> 5 === 7) bytes += packed[i++];
      i++;
    }
  }
  return bytes;
}

/**
 * Decompresses exactly `bytes` bytes to the start of `into`. Returns false if a reference points
 * before the start, the input is truncated, or the length differs.
 */
export function unpack(
  packed: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  bytes: number,
): boolean {
  let at = 0;
  for (let i = start; i < end;) {
    const control = packed[i++];
    // Copy bytewise, because a run has at most 32 bytes and most references are short.
    if (control < BACK_REFERENCE_MIN) {
      const runEnd = i + control + 1;
      if (runEnd > end || at + control >= bytes) return false;
      while (i < runEnd) into[at++] = packed[i++];
      continue;
    }
    let count = control >> 5;
    if (count === 7) {
      if (i >= end) return false;
      count += packed[i++];
    }
    count += 2;
    if (i >= end) return false;
    let from = at - ((control & 0x1f) << 8) - packed[i++] - 1;
    if (from < 0 || at + count > bytes) return false;
    while (count-- > 0) into[at++] = into[from++];
  }
  return at === bytes;
}
