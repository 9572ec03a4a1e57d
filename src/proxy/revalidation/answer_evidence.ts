// What a record of check_record.ts says about answers and rows. It is stored in the fields that hold
// the noise and the streak of vectors.
import type { CheckRecord } from "./check_record.ts";

export interface Evidence {
  /** The Unix time at which noise has last cancelled all votes, or 0. */
  readonly noiseAtMs: number;
  /** Whether the doubt's findings are not those of a plain swap, so that they may yet prove to be noise. */
  readonly isAmbiguous: boolean;
  /** The latest consecutive matches in the doubt. */
  readonly matchCount: number;
  /** The votes for a change of the model. */
  readonly votes: number;
}

export function evidenceOf({ noise, streak }: CheckRecord): Evidence {
  return {
    noiseAtMs: noise.measuredAtMs,
    isAmbiguous: noise.distance > 0,
    matchCount: streak.matchCount,
    votes: streak.grossCount,
  };
}

export function withEvidence<Known extends CheckRecord>(
  known: Known,
  changes: Partial<Evidence>,
): Known {
  const { noiseAtMs, isAmbiguous, matchCount, votes } = { ...evidenceOf(known), ...changes };
  return {
    ...known,
    noise: { distance: Number(isAmbiguous), measuredAtMs: noiseAtMs },
    streak: { matchCount, grossCount: votes, mismatchCount: 0 },
  };
}
