// Lengths above 4 GiB, of which release 0.4.0 stored only the low 32 bits.
//
// Such a record is complete, has a frame of its own with a valid checksum, and is the last record
// of its segment. The lengths of the frame, of the record and of a collection in it have wrapped.
import { HIGH_WORD } from "./record.ts";

/** Returns the greatest length up to `bytesMax` whose low 32 bits are `storedBytes`, if any. */
export function unwrappedBytes(storedBytes: number, bytesMax: number): number {
  if (bytesMax < HIGH_WORD || storedBytes < 0) return storedBytes;
  return storedBytes + Math.floor((bytesMax - storedBytes) / HIGH_WORD) * HIGH_WORD;
}
