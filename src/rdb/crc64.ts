// The CRC-64 of RDB files: the Jones polynomial, reflected, without inversion. It is computed in
// two 32-bit halves, because numbers have only 53 bits.
//
// Slicing-by-8 (Kounavis and Berry, 2005) takes a third of the time of a bytewise loop.
import { dataViewOf } from "../bytes/pooled_arrays.ts";

const POLYNOMIAL = 0x95ac9329ac4bc9b5n; // 0xad93d23594c935a9 with its bits reversed
const SLICE_BYTES = 8;

/**
 * The lookup tables, in low and high halves. Entry `256 * n + byte` is the CRC of that byte
 * followed by `n` zero bytes.
 */
const low = new Int32Array(256 * SLICE_BYTES), high = new Int32Array(256 * SLICE_BYTES);
for (let byte = 0; byte < 256; byte++) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1n) === 1n ? (crc >> 1n) ^ POLYNOMIAL : crc >> 1n;
  low[byte] = Number(BigInt.asIntN(32, crc));
  high[byte] = Number(BigInt.asIntN(32, crc >> 32n));
}
for (let i = 256; i < low.length; i++) {
  const l = low[i - 256], h = high[i - 256], entry = l & 0xff;
  low[i] = ((l >>> 8) | (h << 24)) ^ low[entry];
  high[i] = (h >>> 8) ^ high[entry];
}

/** For fewer bytes, creating a DataView costs more than it saves. */
const DATA_VIEW_BYTES_MIN = 512;

function int32At(bytes: Uint8Array, at: number): number {
  return bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16 | bytes[at + 3] << 24;
}

/** A running checksum, in two 32-bit halves. */
export class Crc64 {
  low = 0;
  high = 0;

  /** Adds `bytes[start..end)`. This is faster with a `view` of the same bytes. */
  add(bytes: Uint8Array, start: number, end: number, view: DataView | null = null): void {
    let l = this.low, h = this.high, i = start;
    if (end - start >= DATA_VIEW_BYTES_MIN) view ??= dataViewOf(bytes);
    for (; i + SLICE_BYTES <= end; i += SLICE_BYTES) {
      l ^= view === null ? int32At(bytes, i) : view.getInt32(i, true);
      h ^= view === null ? int32At(bytes, i + 4) : view.getInt32(i + 4, true);
      const a = 1792 + (l & 0xff), b = 1536 + ((l >>> 8) & 0xff);
      const c = 1280 + ((l >>> 16) & 0xff), d = 1024 + (l >>> 24);
      const e = 768 + (h & 0xff), f = 512 + ((h >>> 8) & 0xff);
      const g = 256 + ((h >>> 16) & 0xff), last = h >>> 24;
      l = low[a] ^ low[b] ^ low[c] ^ low[d] ^ low[e] ^ low[f] ^ low[g] ^ low[last];
      h = high[a] ^ high[b] ^ high[c] ^ high[d] ^ high[e] ^ high[f] ^ high[g] ^ high[last];
    }
    for (; i < end; i++) {
      const entry = (l ^ bytes[i]) & 0xff;
      l = ((l >>> 8) | (h << 24)) ^ low[entry];
      h = (h >>> 8) ^ high[entry];
    }
    this.low = l;
    this.high = h;
  }

  /** Writes the checksum in little-endian order. */
  write(into: Uint8Array, at: number): void {
    for (let i = 0; i < 4; i++) {
      into[at + i] = this.low >>> (8 * i);
      into[at + 4 + i] = this.high >>> (8 * i);
    }
  }

  /** Whether the 8 bytes at `at` equal the checksum. */
  isAt(bytes: Uint8Array, at: number): boolean {
    return int32At(bytes, at) === this.low && int32At(bytes, at + 4) === this.high;
  }
}
