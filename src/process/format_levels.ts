// The format levels of a cluster. Each level allows data that the releases before it cannot hold, so
// an existing cluster moves to it only when an operator says so. A standalone server has the latest.
import { SEARCH_INDEXES_MAX } from "../limits.ts";

/** What a level allows. */
export interface FormatLevel {
  readonly searchIndexesMax: number;
  /** Whether the log may have renames and patches instead of whole values. */
  readonly hasRelativeEffects: boolean;
  /**
   * Whether hashes share their names, and the proxy packs its vectors. A replica never evicts, so one
   * that does not share names would run out of memory behind a full primary.
   */
  readonly hasPackedValues: boolean;
  /** Whether packed hashes hold TTLs and their own order. A replica that unpacks those would run out of memory too. */
  readonly hasRowTrailers: boolean;
}

/** Releases up to 0.4.0 know only this level. */
const FIRST_LEVEL: FormatLevel = {
  searchIndexesMax: 128,
  hasRelativeEffects: false,
  hasPackedValues: false,
  hasRowTrailers: false,
};

/** What each level from 2 on adds to the one before. */
const ADDITIONS: readonly Partial<FormatLevel>[] = [
  { searchIndexesMax: SEARCH_INDEXES_MAX },
  { hasRelativeEffects: true },
  { hasPackedValues: true },
  { hasRowTrailers: true },
];

const LEVELS: FormatLevel[] = [FIRST_LEVEL];
for (const addition of ADDITIONS) LEVELS.push({ ...LEVELS.at(-1)!, ...addition });

export const FIRST_FORMAT_LEVEL = 1;
export const LATEST_FORMAT_LEVEL: number = LEVELS.length;

export function allowedAt(level: number): FormatLevel {
  return LEVELS[Math.min(level, LATEST_FORMAT_LEVEL) - FIRST_FORMAT_LEVEL]!;
}

/** `cluster` is null on a standalone server. */
export function allowsRelativeEffects(cluster: { readonly formatLevel: number } | null): boolean {
  return cluster === null || allowedAt(cluster.formatLevel).hasRelativeEffects;
}
