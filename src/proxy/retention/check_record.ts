// The format of the value that holds the checks of old vectors.
// docs/internals/file-formats.md specifies it.
//
//   "MFC2" · the noise (2 × f64) · each check (5 × f64), all little-endian
import { latin1, latin1Bytes } from "../../bytes/latin1.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Allocator } from "../store/entry_store.ts";

/** A sample that has matched, and the vectors that it covers. Times are Unix times. */
export interface Check {
  /** When the sample was stored, which is the start of the covered period. */
  readonly fromMs: number;
  readonly matchedAtMs: number;
  readonly toMs: number;
  /** The `inputSize()` of the longest covered input. */
  readonly sizeMax: number;
  /** Equal for the checks whose vectors are known to be of one model. */
  readonly group: number;
}

/** How far the model's own answers for one input were apart, as a fraction of their length. */
export interface Noise {
  readonly distance: number;
  readonly measuredAtMs: number;
}

export interface CheckRecord {
  readonly noise: Noise;
  readonly checks: readonly Check[];
}

export const NO_GROUP = 0;
export const NO_NOISE: Noise = { distance: 0, measuredAtMs: 0 };
export const EMPTY_RECORD: CheckRecord = { noise: NO_NOISE, checks: [] };
/** The longest period that one sample covers. */
export const COVERED_MS = 3_600_000;
/** The vectors of a check that is dropped need a sample of their own again. */
export const CHECKS_MAX = 2048;
const MAGIC_BYTES = 4;
const HEADER_BYTES = MAGIC_BYTES + 16;
const CHECK_BYTES = 40;
const FIRST_CHECK_BYTES = 16;
export const RECORD_BYTES_MAX = HEADER_BYTES + CHECKS_MAX * CHECK_BYTES;

export function encodeRecord({ noise, checks }: CheckRecord, memory: Allocator): Bytes {
  const value = memory.allocate(HEADER_BYTES + checks.length * CHECK_BYTES);
  const view = new DataView(value.buffer, value.byteOffset);
  const numbers = [noise.distance, noise.measuredAtMs];
  for (const { fromMs, matchedAtMs, toMs, sizeMax, group } of checks) {
    numbers.push(fromMs, matchedAtMs, toMs, sizeMax, group);
  }
  value.set(latin1Bytes("MFC2"));
  numbers.forEach((number, i) => view.setFloat64(MAGIC_BYTES + 8 * i, number, true));
  return value;
}

/** Reads either version. Any other value is an empty record. */
export function decodeRecord(value: Uint8Array): CheckRecord {
  const view = new DataView(value.buffer, value.byteOffset, value.length);
  const numberAt = (at: number): number => view.getFloat64(at, true);
  const magic = latin1(value.subarray(0, MAGIC_BYTES));
  const checks: Check[] = [];
  if (magic === "MFC1" && value.length % FIRST_CHECK_BYTES === MAGIC_BYTES) {
    for (let at = MAGIC_BYTES; at < value.length; at += FIRST_CHECK_BYTES) {
      checks.push({
        fromMs: numberAt(at),
        matchedAtMs: numberAt(at + 8),
        toMs: numberAt(at) + COVERED_MS,
        sizeMax: Infinity,
        group: NO_GROUP,
      });
    }
    return { noise: NO_NOISE, checks };
  }
  if (magic !== "MFC2" || value.length % CHECK_BYTES !== HEADER_BYTES) return EMPTY_RECORD;
  for (let at = HEADER_BYTES; at < value.length; at += CHECK_BYTES) {
    checks.push({
      fromMs: numberAt(at),
      matchedAtMs: numberAt(at + 8),
      toMs: numberAt(at + 16),
      sizeMax: numberAt(at + 24),
      group: numberAt(at + 32),
    });
  }
  const noise = { distance: numberAt(MAGIC_BYTES) || 0, measuredAtMs: numberAt(MAGIC_BYTES + 8) };
  return { noise, checks };
}
