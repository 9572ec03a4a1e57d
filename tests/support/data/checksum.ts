// The RDB checksum as a number, for tests that build payloads by hand.
import { Crc64 } from "../../../src/rdb/crc64.ts";

/** Returns the checksum of `bytes[start..end)`. */
export function crc64(bytes: Uint8Array, start: number, end: number): bigint {
  const sum = new Crc64();
  sum.add(bytes, start, end);
  return (BigInt(sum.high >>> 0) << 32n) | BigInt(sum.low >>> 0);
}
