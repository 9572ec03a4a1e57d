// The footer of a DUMP payload: a 2-byte RDB version, and an 8-byte checksum of everything before
// it.
import { Crc64 } from "./crc64.ts";

export const FOOTER_BYTES = 10;
const checksum = new Crc64();

/** Writes the footer after `bytes[start..end)`. */
export function writeFooter(bytes: Uint8Array, start: number, end: number, version: number): void {
  bytes[end] = version;
  bytes[end + 1] = version >>> 8;
  computeChecksum(bytes, start, end);
  checksum.write(bytes, end + 2);
}

/** The bytes checksummed per step, which takes well under a millisecond. */
const STEP_BYTES = 131_072;

/** Writes the footer of a long payload in steps. The payload must end with space for it. */
export class LongFooter {
  readonly #sum = new Crc64();
  #at = 0;

  constructor(readonly payload: Uint8Array, version: number) {
    const end = payload.byteLength - FOOTER_BYTES;
    payload[end] = version;
    payload[end + 1] = version >>> 8;
  }

  /** Returns true when the footer is complete. */
  step(): boolean {
    const { payload } = this, start = this.#at, end = payload.byteLength - FOOTER_BYTES + 2;
    this.#at = Math.min(end, start + STEP_BYTES);
    this.#sum.add(payload, start, this.#at);
    if (this.#at < end) return false;
    this.#sum.write(payload, end);
    return true;
  }
}

/** Returns the version in the footer that starts at `end`. */
export function versionAt(bytes: Uint8Array, end: number): number {
  return bytes[end] | bytes[end + 1] << 8;
}

/** Verifies the checksum in the footer after `bytes[start..end)`. */
export function isFooterValid(
  bytes: Uint8Array,
  start: number,
  end: number,
  view?: DataView,
): boolean {
  computeChecksum(bytes, start, end, view);
  return checksum.isAt(bytes, end + 2);
}

function computeChecksum(bytes: Uint8Array, start: number, end: number, view?: DataView): void {
  checksum.low = checksum.high = 0;
  checksum.add(bytes, start, end + 2, view);
}
