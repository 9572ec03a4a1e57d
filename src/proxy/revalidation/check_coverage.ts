// Decides which old entries a warranty covers.
//
// A round of checks begins with a match, and lasts as long as the warranty. An entry needs two
// things:
//
// - A sample of this round that is as old, and nearly as long. An older entry may predate a swap or
//   have drifted further, and a longer input may exceed a new limit.
// - A sample from the hour before it was stored, since another model may have served in between. One
//   match is enough: the periods that have passed a round together are confirmed by any of them.
//
// If a covered entry matches before its round has lapsed, the next round inherits the coverage. It also
// covers what was stored in between. Once a day it needs new samples that are as old and as long.
//
// Both lists are bounded. When one is full, two neighbours are joined, and only audits examine the
// entries between them.
import { DAY_MS } from "../../config/proxy_settings.ts";

export interface StoredEntry {
  readonly storedAtMs: number;
  /** The `inputSize()` of a vector's input, or else 0. */
  readonly size: number;
}

/** Covers the entries that were stored from a Unix time on, up to an `inputSize()`. */
export interface Bound {
  readonly fromMs: number;
  readonly sizeMax: number;
}

export interface Period extends Bound {
  readonly toMs: number;
  /** The start of the last round that has confirmed it. */
  readonly roundAtMs: number;
}

/** Both lists are sorted by time. */
export interface Coverage {
  /** The start of the current round, or 0 before its first match. */
  readonly roundAtMs: number;
  readonly bounds: readonly Bound[];
  readonly periods: readonly Period[];
}

/** A round that has begun before the first time has lapsed. One from the second on can be inherited. */
export interface WarrantyTimes {
  readonly sinceMs: number;
  readonly recentSinceMs: number;
}

export const NO_COVERAGE: Coverage = { roundAtMs: 0, bounds: [], periods: [] };
export const BOUNDS_MAX = 6;
export const PERIODS_MAX = 24;
/** The longest period that one sample covers. */
export const COVERED_MS = 3_600_000;
/** About 32 tokens, which no model truncates. */
export const SHORT_SIZE_MAX = 128;
/** A job that sends ever longer inputs needs a sample each time they grow by this factor. */
const SIZE_MARGIN = 1.25;

export function covers({ roundAtMs, bounds, periods }: Coverage, entry: StoredEntry): boolean {
  return bounds.some((bound) => isWithin(bound, entry)) &&
    periods.some((it) =>
      entry.storedAtMs <= it.toMs && it.roundAtMs === roundAtMs && isWithin(it, entry)
    );
}

/** Ends the round if it has begun before `sinceMs`. */
export function lapsedBefore(coverage: Coverage, sinceMs: number): Coverage {
  return coverage.roundAtMs >= sinceMs ? coverage : { ...NO_COVERAGE, periods: coverage.periods };
}

/** Returns the coverage after the samples of one call have matched. */
export function withMatches(
  { coverage, markedAtMs }: { readonly coverage: Coverage; readonly markedAtMs: number },
  samples: readonly StoredEntry[],
  { sinceMs, recentSinceMs }: WarrantyTimes,
  nowMs: number,
): Coverage {
  if (samples.length === 0) return coverage;
  const isInherited = coverage.roundAtMs >= recentSinceMs &&
    samples.some(({ storedAtMs }) => covers(coverage, { storedAtMs, size: 0 }));
  const start = isInherited ? inherited(coverage, nowMs) : lapsedBefore(coverage, sinceMs);
  // An entry that is younger than the round may be of a model that has taken over since.
  return samples.filter(({ storedAtMs }) => storedAtMs <= (start.roundAtMs || Infinity))
    .reduce((all, sample) => withMatch(all, sample, nowMs, markedAtMs), start);
}

function inherited({ roundAtMs, bounds, periods }: Coverage, nowMs: number): Coverage {
  const isSameDay = Math.floor(roundAtMs / DAY_MS) === Math.floor(nowMs / DAY_MS);
  const confirmed = periods.map((it) =>
    it.roundAtMs === roundAtMs ? { ...it, roundAtMs: nowMs } : it
  );
  const between = { fromMs: roundAtMs, toMs: nowMs, sizeMax: SHORT_SIZE_MAX, roundAtMs: nowMs };
  return {
    roundAtMs: nowMs,
    bounds: isSameDay ? bounds : [],
    periods: nowMs - roundAtMs <= COVERED_MS ? withPeriod(confirmed, between) : confirmed,
  };
}

/** Adds a sample that has matched. `markedAtMs` is the time of the last mismatch. */
export function withMatch(
  coverage: Coverage,
  { storedAtMs, size }: StoredEntry,
  nowMs: number,
  markedAtMs: number,
): Coverage {
  const isMarked = storedAtMs <= markedAtMs;
  const period: Period = {
    fromMs: storedAtMs,
    toMs: Math.min(storedAtMs + COVERED_MS, Math.max(storedAtMs, isMarked ? markedAtMs : nowMs)),
    // The cause of that mismatch may be a limit just above this sample's length.
    sizeMax: Math.max(SHORT_SIZE_MAX, isMarked ? size : size * SIZE_MARGIN),
    roundAtMs: coverage.roundAtMs || nowMs,
  };
  return {
    roundAtMs: period.roundAtMs,
    bounds: withBound(coverage.bounds, period),
    periods: withPeriod(coverage.periods, period),
  };
}

/** Keeps only the bounds that no other includes, so later ones have larger sizes. */
export function withBound(bounds: readonly Bound[], { fromMs, sizeMax }: Bound): readonly Bound[] {
  if (bounds.some((it) => it.fromMs <= fromMs && it.sizeMax >= sizeMax)) return bounds;
  const all = [
    ...bounds.filter((it) => it.fromMs < fromMs),
    { fromMs, sizeMax },
    ...bounds.filter((it) => it.sizeMax > sizeMax),
  ];
  if (all.length <= BOUNDS_MAX) return all;
  const at = indexOfLeast(all.slice(1).map((next, i) => next.fromMs - all[i].fromMs));
  return all.toSpliced(at, 2, { fromMs: all[at].fromMs, sizeMax: all[at + 1].sizeMax });
}

/** If the period begins within a known one, confirms that and the others of its round. */
export function withPeriod(periods: readonly Period[], added: Period): readonly Period[] {
  const { fromMs, roundAtMs } = added;
  const earlier = periods.filter((it) => it.toMs < fromMs);
  const later = periods.filter((it) => it.fromMs > fromMs);
  const known = periods.find((it) => it.fromMs <= fromMs && it.toMs >= fromMs);
  const clipped = { ...added, toMs: Math.min(added.toMs, (later[0]?.fromMs ?? Infinity) - 1) };
  const all = [...earlier, known ? joined(known, clipped) : clipped, ...later]
    .map((it) => it.roundAtMs === known?.roundAtMs ? { ...it, roundAtMs } : it);
  return all.length > PERIODS_MAX ? shortened(all, roundAtMs) : all;
}

/** Closes a short or an old gap. Unchecked vectors are not renewed, so old gaps are empty. */
function shortened(periods: readonly Period[], nowMs: number): Period[] {
  const risks = periods.slice(1).map((next, i) =>
    next.roundAtMs === periods[i].roundAtMs
      ? (next.fromMs - periods[i].toMs) / Math.max(1, nowMs - next.fromMs)
      : Infinity
  );
  const at = indexOfLeast(risks);
  return risks[at] < Infinity
    ? periods.toSpliced(at, 2, joined(periods[at], periods[at + 1]))
    : periods.toSpliced(indexOfLeast(periods.map(({ roundAtMs }) => roundAtMs)), 1);
}

function joined(first: Period, next: Period): Period {
  return {
    ...first,
    toMs: Math.max(first.toMs, next.toMs),
    sizeMax: Math.max(first.sizeMax, next.sizeMax),
  };
}

function isWithin({ fromMs, sizeMax }: Bound, { storedAtMs, size }: StoredEntry): boolean {
  return storedAtMs >= fromMs && size <= sizeMax;
}

function indexOfLeast(numbers: readonly number[]): number {
  return numbers.reduce((least, number, i) => number < numbers[least] ? i : least, 0);
}
