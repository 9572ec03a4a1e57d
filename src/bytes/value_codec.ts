// Compression of values with zstd, where it saves enough memory.
//
// The stored form is the uncompressed length in 4 bytes, followed by a zstd frame. It exists only
// in memory. The WAL, snapshots and DUMP hold uncompressed values, so changing the codec needs no
// new format version.
import { COMPRESS_BYTES_MAX, COMPRESS_BYTES_MIN, COMPRESS_GAIN_MIN } from "../limits.ts";
import { zstdCompressInto, zstdDecompressInto } from "../runtime/zstd_contexts.ts";

const HEADER_BYTES = 4;
/**
 * The test for incompressible data. A value is not compressed if a sample of SAMPLE_BYTES has
 * NOISE_DISTINCT_BYTES_MIN distinct bytes, which text never has.
 */
const SAMPLE_BYTES = 512;
const NOISE_DISTINCT_BYTES_MIN = 160;
/**
 * For a value above TRIAL_THRESHOLD_BYTES, a prefix is compressed first as a trial, because a
 * failed attempt on the whole value would waste 0.3 ms. The whole value compresses better than the
 * prefix, by about the factor WHOLE_TO_TRIAL_RATIO.
 */
const TRIAL_THRESHOLD_BYTES = 32_768;
const TRIAL_BYTES = 4096;
const WHOLE_TO_TRIAL_RATIO = 0.85;

const isSeen = new Uint8Array(256);
let scratch = new Uint8Array(0);

/**
 * Returns the stored form, at most `bytesMax` long. Returns null if compression saves too little,
 * or the value is too short or too long. Takes at least 8 µs, so do not call it under a lock.
 */
export function compressValue(
  plain: Uint8Array,
  bytesMax: number,
): Uint8Array<ArrayBuffer> | null {
  const plainBytes = plain.length;
  if (plainBytes < COMPRESS_BYTES_MIN || plainBytes > COMPRESS_BYTES_MAX) return null;
  if (isNoise(plain)) return null;
  const storedMax = Math.min(bytesMax, Math.floor(plainBytes * (1 - COMPRESS_GAIN_MIN)));
  if (scratch.length < storedMax) scratch = new Uint8Array(storedMax);
  if (plainBytes > TRIAL_THRESHOLD_BYTES) {
    const part = zstdCompressInto(plain.subarray(0, TRIAL_BYTES), scratch);
    if (part < 0 || part / TRIAL_BYTES * WHOLE_TO_TRIAL_RATIO * plainBytes > storedMax) return null;
  }
  const frameBytes = zstdCompressInto(plain, scratch.subarray(0, storedMax - HEADER_BYTES));
  if (frameBytes < 0) return null;
  const stored = new Uint8Array(HEADER_BYTES + frameBytes);
  new DataView(stored.buffer).setUint32(0, plainBytes, true);
  stored.set(scratch.subarray(0, frameBytes), HEADER_BYTES);
  return stored;
}

/**
 * Decompresses a stored value, into `into` if that has one byte to spare. Returns null if the data
 * is corrupt. The result never exceeds COMPRESS_BYTES_MAX.
 */
export function decompressValue(
  stored: Uint8Array,
  into?: Uint8Array<ArrayBuffer>,
): Uint8Array<ArrayBuffer> | null {
  if (stored.length <= HEADER_BYTES) return null;
  const plainBytes = new DataView(stored.buffer, stored.byteOffset).getUint32(0, true);
  if (plainBytes < COMPRESS_BYTES_MIN || plainBytes > COMPRESS_BYTES_MAX) return null;
  // The spare byte detects a frame that is longer than its header claims.
  const plain = into !== undefined && into.length > plainBytes
    ? into.subarray(0, plainBytes + 1)
    : new Uint8Array(plainBytes + 1);
  if (zstdDecompressInto(stored.subarray(HEADER_BYTES), plain) !== plainBytes) return null;
  return plain.subarray(0, plainBytes);
}

/** Whether a sample looks incompressible, like model weights or compressed data. Takes 0.5 µs. */
function isNoise(bytes: Uint8Array): boolean {
  isSeen.fill(0);
  // Use an odd stride, or an array of floats would be sampled at the same byte of each float.
  const step = Math.max(1, Math.floor(bytes.length / SAMPLE_BYTES)) | 1;
  let distinct = 0;
  for (let at = 0, seen = 0; seen < SAMPLE_BYTES && at < bytes.length; at += step, seen++) {
    const byte = bytes[at];
    if (isSeen[byte] === 0) {
      isSeen[byte] = 1;
      distinct++;
    }
  }
  return distinct >= NOISE_DISTINCT_BYTES_MIN;
}
