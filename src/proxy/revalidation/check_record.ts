// The format of the value that holds the warranty of a subject. Its key ends in the checksum of a
// model's name, and `:checks`.
//
//   "MFC3" · header (9 × f64) · each bound (2 × f64) · each period (4 × f64), all little-endian
//
//   header   the model's noise, as a fraction · when the noise was measured
//            · the time of the last known mismatch · the time of the last doubt
//            · since that doubt: consecutive matches · consecutive mismatches beyond 50 %
//            · all mismatches
//            · the start of the current round · the number of bounds, at most 6
//   bound    when the oldest entry that it covers was stored · the largest input size
//   period   its start · the start of its last round · its end · the largest input size
//
// Times are Unix milliseconds, or 0 for none. There are at most 24 periods. `check_coverage.ts`
// explains rounds, bounds and periods.
//
// Answers and rows give some numbers of the header another meaning; see answer_evidence.ts.
//
// If the key of vectors is missing, it starts from the one with `3` in place of the checksum, or else
// from the one with neither. That value has one of two earlier layouts:
//
//   "MFC2" · the noise's two numbers · for each check: a period's four numbers, and a group number
//   "MFC1" · for each check: a period's first two numbers
import { latin1, latin1Bytes } from "../../bytes/latin1.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Allocator } from "../store/entry_store.ts";
import {
  type Bound,
  BOUNDS_MAX,
  type Coverage,
  NO_COVERAGE,
  type Period,
  PERIODS_MAX,
} from "./check_coverage.ts";

/** How far the model's own answers for one input were apart, as a fraction of their length. */
export interface Noise {
  readonly distance: number;
  readonly measuredAtMs: number;
}

/** The latest consecutive matches, or mismatches that only another model explains. */
export interface Streak {
  readonly matchCount: number;
  readonly grossCount: number;
  /** All mismatches since the doubt began. */
  readonly mismatchCount: number;
}

export interface CheckRecord {
  /** The mark under which it was written. A later one cancels the noise and the coverage. */
  readonly markedAtMs: number;
  /** The same for the doubt. A later one cancels the coverage and the streak. */
  readonly doubtedAtMs: number;
  readonly noise: Noise;
  readonly coverage: Coverage;
  readonly streak: Streak;
}

export const NO_NOISE: Noise = { distance: 0, measuredAtMs: 0 };
export const NO_STREAK: Streak = { matchCount: 0, grossCount: 0, mismatchCount: 0 };
export const EMPTY_RECORD: CheckRecord = {
  markedAtMs: 0,
  doubtedAtMs: 0,
  noise: NO_NOISE,
  coverage: NO_COVERAGE,
  streak: NO_STREAK,
};
const MAGIC = "MFC3";
const HEADER_LENGTH = 9;
export const RECORD_BYTES_MAX = MAGIC.length +
  8 * (HEADER_LENGTH + 2 * BOUNDS_MAX + 4 * PERIODS_MAX);

export function encodeRecord(record: CheckRecord, memory: Allocator): Bytes {
  const { noise, streak, coverage: { roundAtMs, bounds, periods } } = record;
  const numbers = [
    ...[noise.distance, noise.measuredAtMs, record.markedAtMs, record.doubtedAtMs],
    ...[streak.matchCount, streak.grossCount, streak.mismatchCount, roundAtMs, bounds.length],
    ...bounds.flatMap((it) => [it.fromMs, it.sizeMax]),
    ...periods.flatMap((it) => [it.fromMs, it.roundAtMs, it.toMs, it.sizeMax]),
  ];
  const value = memory.allocate(MAGIC.length + 8 * numbers.length);
  const view = new DataView(value.buffer, value.byteOffset + MAGIC.length);
  value.set(latin1Bytes(MAGIC));
  numbers.forEach((number, i) => view.setFloat64(8 * i, number, true));
  return value;
}

/** Any other value is an empty record. */
export function decodeRecord(value: Uint8Array): CheckRecord {
  const numbers = numbersAfter(MAGIC, value);
  const [distance, measuredAtMs, markedAtMs, doubtedAtMs] = numbers;
  const [matchCount, grossCount, mismatchCount, roundAtMs, boundCount] = numbers.slice(
    4,
    HEADER_LENGTH,
  );
  const periodsAt = HEADER_LENGTH + 2 * boundCount;
  const periodCount = (numbers.length - periodsAt) / 4;
  if (!isCount(boundCount, BOUNDS_MAX) || !isCount(periodCount, PERIODS_MAX)) return EMPTY_RECORD;
  const bounds: Bound[] = [];
  const periods: Period[] = [];
  for (let at = HEADER_LENGTH; at < periodsAt; at += 2) {
    bounds.push({ fromMs: numbers[at], sizeMax: numbers[at + 1] });
  }
  for (let at = periodsAt; at < numbers.length; at += 4) {
    periods.push({
      fromMs: numbers[at],
      toMs: numbers[at + 2],
      sizeMax: numbers[at + 3],
      roundAtMs: numbers[at + 1],
    });
  }
  return {
    markedAtMs,
    doubtedAtMs,
    noise: { distance, measuredAtMs },
    coverage: { roundAtMs, bounds, periods },
    streak: { matchCount, grossCount, mismatchCount },
  };
}

/** Returns none unless the value consists of this magic and numbers that are not negative. */
export function numbersAfter(magic: string, value: Uint8Array): number[] {
  if (value.length % 8 !== magic.length || latin1(value.subarray(0, magic.length)) !== magic) {
    return [];
  }
  const view = new DataView(value.buffer, value.byteOffset);
  const numbers: number[] = [];
  for (let at = magic.length; at < value.length; at += 8) numbers.push(view.getFloat64(at, true));
  return numbers.every((number) => number >= 0) ? numbers : [];
}

function isCount(number: number, countMax: number): boolean {
  return Number.isInteger(number) && number >= 0 && number <= countMax;
}
