// The rule for cached answers and rows: what the findings of one call change about their model.
//
// A mismatch proves little, because hosted models vary at temperature 0. A second call tells more.
//
// the fresh answer                     verdict    effect
// -------------------------------------------------------------------------------------------------
// equals the stored one                same       It counts towards a warranty. A run of them ends
//                                                 a doubt.
// differs, and a second one is four    different  It begins a doubt, and is a vote for a change.
// times closer to it                              Ten votes retire the entries in doubt.
// differs, and so does a second one    noise      It cancels two votes. If none remain, it ends the
//                                                 doubt, and grants a warranty.
// differs, without a second call       unknown    It begins a doubt, or counts as a match while the
//                                                 last noise is recent and no vote remains.
//
// One match renews a warranty. Once that has lapsed, a short answer or a row is only one of the
// matches that check_gate.ts counts, because a fine-tune keeps most of them.
//
// Where only a client's own request may be forwarded, its next request for an answer that has been
// stored since the doubt began serves as the second call. That sample is a `repeat`.
//
// Unlike a doubt about vectors, this one exists only in the record. Noise begins many that end a few
// requests later, and a mark would keep all running calls from storing their answers.
import { DAY_MS } from "../../config/proxy_settings.ts";
import { NO_COVERAGE, withMatches } from "./check_coverage.ts";
import { NO_NOISE, NO_STREAK } from "./check_record.ts";
import type { Warranty } from "./warranty.ts";
import { type Finding, type Knowledge, passes, type Verdict } from "./sample.ts";
import { MATCHES_TO_CLEAR, stateOf } from "./vector_rule.ts";

export const VOTES_TO_RETIRE = 10;
/** One vote may be an outlier. */
export const FIRM_VOTES_MIN = 2;
const VOTES_PER_NOISE = 2;
const CLOSENESS_MIN = 4;
/** An unsteady model seldom has a long run of matches. */
const UNSTEADY_MATCHES_TO_CLEAR = 6;
/** For so long, measured noise explains the mismatches that get no second call. */
const NOISE_EXPLAINS_MS = 320_000;
/** The inputs in a row that must have been compared, before a second call is made on credit. */
const RUN_TO_BORROW = 24;
const AMBIGUOUS_RUN_TO_BORROW = 8;

export interface CallFindings {
  readonly findings: readonly Finding[];
  /** Whether two fresh answers have differed. */
  readonly hasVaried: boolean;
  /** Whether these matches, with those before them, are enough for a warranty. */
  readonly suffices: boolean;
  readonly sentAtMs: number;
  readonly nowMs: number;
}

/** Takes the distances between a stored answer, the fresh one and a second one. */
export function verdictOnThree(oldToFresh: number, oldToSecond: number, noise: number): Verdict {
  return CLOSENESS_MIN * noise < Math.min(oldToFresh, oldToSecond) ? "different" : "noise";
}

export function votesOf({ streak }: Knowledge): number {
  return streak.grossCount;
}

/** Whether the model has lately differed from itself. */
export function isUnsteady({ noise }: Knowledge, nowMs: number): boolean {
  return nowMs - noise.measuredAtMs < DAY_MS;
}

/** Whether a doubt's findings are not those of a plain swap, so that they may yet prove to be noise. */
export function isAmbiguous({ noise }: Knowledge): boolean {
  return noise.distance > 0;
}

export function hasRecentNoise({ noise }: Knowledge, periodMs: number, nowMs: number): boolean {
  // It lasts until the next renewal, unless the period is much shorter than by default.
  const recentMs = Math.max(4 / 3 * periodMs, Math.min(16 / 3 * periodMs, NOISE_EXPLAINS_MS));
  return nowMs - noise.measuredAtMs < recentMs;
}

/**
 * Whether a second call may be made that no hit has paid for. Otherwise a job that asks each question
 * once would never hit on an unsteady model. After a plain swap of the model this happens once.
 */
export function mayBorrow(known: Knowledge, earlierCount: number, inputCount: number): boolean {
  // A lone request would never repay it.
  const count = earlierCount === 0 ? 0 : earlierCount + inputCount;
  if (isAmbiguous(known)) return count >= AMBIGUOUS_RUN_TO_BORROW;
  return count >= RUN_TO_BORROW && votesOf(known) === 0;
}

/** Returns what is known after a call, which is `warranty.known` itself if that has not changed. */
export function applyFindings(warranty: Warranty, call: CallFindings): Knowledge {
  const { known } = warranty;
  const findings = call.findings.filter((it) => stateOf(known, it.storedAtMs) !== "retired");
  const countOf = (verdict: Verdict): number =>
    findings.filter((it) => it.verdict === verdict).length;
  const noiseCount = countOf("noise");
  const votes = votesOf(known) + countOf("different") - VOTES_PER_NOISE * noiseCount;
  if (noiseCount > 0 && votes <= 0) {
    const noise = { distance: 0, measuredAtMs: call.nowMs };
    return withWarranty(warranty, { ...withoutDoubt(known), noise }, findings, call);
  }
  if (findings.every(({ verdict }) => verdict === "same")) {
    return afterMatches(warranty, findings, call);
  }
  const mismatches = findings.filter(({ role, verdict }) =>
    role !== "repeat" && verdict !== "same"
  );
  const latestMs = mismatches.reduce((most, { storedAtMs }) => Math.max(most, storedAtMs), 0);
  // The answers of this call are of the new model.
  const doubtedAtMs = latestMs > known.doubtedAtMs
    ? Math.max(latestMs, call.sentAtMs - 1)
    : known.doubtedAtMs;
  if (votes >= VOTES_TO_RETIRE) {
    const cleared = { ...withoutDoubt(known), noise: NO_NOISE, coverage: NO_COVERAGE };
    // The mark extends the retirement to young entries.
    const markedAtMs = Math.max(doubtedAtMs, known.markedAtMs);
    return { ...cleared, markedAtMs, retiredUntilMs: doubtedAtMs };
  }
  const isMixed = call.hasVaried || findings.some((it) => it.role !== "repeat" && passes(it));
  return {
    ...isMixed ? asAmbiguous(known) : known,
    doubtedAtMs,
    streak: { ...NO_STREAK, grossCount: votes },
  };
}

function afterMatches(
  warranty: Warranty,
  findings: readonly Finding[],
  call: CallFindings,
): Knowledge {
  const { known } = warranty;
  const checks = findings.filter(({ role }) => role === "check" || role === "doubted");
  const count = checks.filter(({ storedAtMs }) => stateOf(known, storedAtMs) === "doubted").length;
  if (checks.length === 0) return known;
  if (count === 0) return call.suffices ? withWarranty(warranty, known, checks, call) : known;
  const matchCount = known.streak.matchCount + count;
  if (
    matchCount >= (isUnsteady(known, call.nowMs) ? UNSTEADY_MATCHES_TO_CLEAR : MATCHES_TO_CLEAR)
  ) {
    return withWarranty(warranty, withoutDoubt(known), checks, call);
  }
  return { ...asAmbiguous(known), streak: { ...known.streak, matchCount } };
}

function withWarranty(
  warranty: Warranty,
  known: Knowledge,
  findings: readonly Finding[],
  { nowMs }: CallFindings,
): Knowledge {
  const samples = findings.filter(({ role }) => role !== "repeat");
  return { ...known, coverage: withMatches(known, samples, warranty, nowMs) };
}

function withoutDoubt(known: Knowledge): Knowledge {
  return { ...known, doubtedAtMs: 0, streak: NO_STREAK, noise: { ...known.noise, distance: 0 } };
}

function asAmbiguous(known: Knowledge): Knowledge {
  return { ...known, noise: { ...known.noise, distance: 1 } };
}
