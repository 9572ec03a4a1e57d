// The law of the write sweep: a command costs what it changes, not what its key or database holds.
import { expectedRatio, TOLERANCE } from "../measurement.ts";
import type { Row } from "./rows.ts";

/** The ratio of the two sizes. */
export const SWEEP_FACTOR: number = 100;
/** Any write may open a few pages, one for each size class that it uses. */
const SLACK_BYTES: number = 6 * 65_536;
/** Numbers and names are longer in the larger dataset. */
const LOGGED_SLACK_BYTES: number = 128;
/** A result and its WAL record, whose reservation may be over twice its size. */
const RESULT_COPIES_MAX: number = 4;
/** One command with cold CPU caches may take this long, whatever its complexity. */
const TIME_US_MIN: number = 200;

export interface WriteCost {
  readonly loggedBytes: number;
  readonly peakBytes: number;
  /** In a full cache. A rejection for lack of memory counts as Infinity. */
  readonly evictions: number;
  readonly cpuUs: number;
  readonly waitUs: number;
  /** The memory of the dataset's key. */
  readonly keyBytes: number;
}

export type Measure = "logged" | "memory" | "evictions" | "time";

/** Returns the free memory with which the command must evict nothing. */
export function freeBytesFor({ change }: Row, keyBytes: number): number {
  return SLACK_BYTES + (change === "stores" ? 1.5 * keyBytes : 0);
}

/** Returns the exact measures in which a row breaks the law. */
export function exactBreaches({ change }: Row, small: WriteCost, large: WriteCost): Measure[] {
  const isEdit: boolean = change === "edits";
  const loggedBytesMax: number = small.loggedBytes * (isEdit ? 1 : 1.5 * SWEEP_FACTOR);
  // A removal needs memory only for its WAL record.
  const copies: number = isEdit ? 0 : change === "removes" ? 1 : RESULT_COPIES_MAX;
  const breaches: Measure[] = [];
  if (large.loggedBytes > loggedBytesMax + LOGGED_SLACK_BYTES) breaches.push("logged");
  if (large.peakBytes > copies * large.keyBytes + SLACK_BYTES) {
    breaches.push("memory");
  }
  if (large.evictions > 0) breaches.push("evictions");
  return breaches;
}

/** Whether the CPU time grows too fast from a database of `keyCount` keys. */
export function isTooSlow(row: Row, keyCount: number, small: WriteCost, large: WriteCost): boolean {
  const ratioMax: number = expectedRatio(row.time, keyCount, SWEEP_FACTOR) * TOLERANCE;
  // The wait is part of the CPU time, and Redis makes others wait for all of it.
  return large.cpuUs > Math.max(small.cpuUs, TIME_US_MIN) * ratioMax;
}
