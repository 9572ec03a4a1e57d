// The rule for cached answers and rows: what the findings of one call change about their model.
//
// A mismatch proves little, because many models vary at temperature 0. A second call tells more.
//
// the fresh answer                     verdict    effect
// -------------------------------------------------------------------------------------------------
// equals the stored one                same       It counts towards a warranty. A run of them ends
//                                                 a doubt.
// differs, and a second one is four    different  It begins a doubt, and is a vote for a change.
// times closer to it                              Ten votes retire the entries in doubt.
// differs, and so does a second one    noise      It cancels two votes. If none remain, the model is
//                                                 unsteady, and a shorter run ends its doubts.
// differs, without a second call       unknown    It begins a doubt.
//
// While the last noise is recent and no vote remains, it *explains* a mismatch:
//
// - Numbers and rows then count as a match. Their measured noise also ends a doubt at once.
// - A text counts as a match only if it starts alike (text_openings.ts), and otherwise begins a doubt.
//   A fine-tune's texts differ just as noisy ones do, so noise is no evidence for the same model.
// - An audit begins no doubt. It grants no warranty either.
//
// One match renews a warranty. Once that has lapsed, a short answer or a row is only one of the
// matches that check_gate.ts counts, because a fine-tune keeps most of them. An unsteady model's short
// texts renew no warranty, so they are counted in each period, and after a doubt that had votes.
//
// Where only a client's own request may be forwarded, its next request for an answer that has been
// stored since the doubt began serves as the second call. That sample is a `repeat`.
//
// Unlike a doubt about vectors, this one exists only in the record. Noise begins many that end a few
// requests later, and a mark would keep all running calls from storing their answers.
import { DAY_MS } from "../../config/proxy_settings.ts";
import { evidenceOf, withEvidence } from "./answer_evidence.ts";
import { NO_COVERAGE, withMatches } from "./check_coverage.ts";
import type { Warranty } from "./warranty.ts";
import { type Finding, type Knowledge, needsGate, passes, type Verdict } from "./sample.ts";
import { MATCHES_TO_CLEAR, stateOf } from "./vector_rule.ts";

export const VOTES_TO_RETIRE = 10;
/** One vote may be an outlier. */
export const FIRM_VOTES_MIN = 2;
const VOTES_PER_NOISE = 2;
const CLOSENESS_MIN = 4;
/** An unsteady model seldom has a long run of matches. */
const UNSTEADY_MATCHES_TO_CLEAR = 6;
/** Two long texts are enough. A fine-tune keeps the start of one among some hundreds. */
const MATCHES_PER_LONG_TEXT = 3;
/** For so long, measured noise explains the mismatches that get no second call. */
const NOISE_EXPLAINS_MS = 320_000;
/** The inputs in a row that must have been compared, before a second call is made on credit. */
const RUN_TO_BORROW = 24;
const AMBIGUOUS_RUN_TO_BORROW = 8;

/** How a whole answer's text differs from the fresh one. It is `none` for numbers and rows. */
export type TextDifference = "none" | "explainable" | "early";

export interface CallFindings {
  readonly findings: readonly Finding[];
  /** Whether two fresh answers have differed. */
  readonly hasVaried: boolean;
  readonly textDifference: TextDifference;
  /** Whether the sample is in doubt, and its text is long enough to tell models apart. */
  readonly isLongText: boolean;
  /** False if the sample is a short text of an unsteady model. */
  readonly mayRenew: boolean;
  /** Whether these matches, with those before them, are enough for a warranty. */
  readonly suffices: boolean;
  readonly sentAtMs: number;
  readonly nowMs: number;
}

/** Takes the distances between a stored answer, the fresh one and a second one. */
export function verdictOnThree(oldToFresh: number, oldToSecond: number, noise: number): Verdict {
  return CLOSENESS_MIN * noise < Math.min(oldToFresh, oldToSecond) ? "different" : "noise";
}

/** Whether the model has lately differed from itself. */
export function isUnsteady(known: Knowledge, nowMs: number): boolean {
  return nowMs - evidenceOf(known).noiseAtMs < DAY_MS;
}

export function hasRecentNoise(known: Knowledge, periodMs: number, nowMs: number): boolean {
  // It lasts until the next renewal, unless the period is much shorter than by default.
  const recentMs = Math.max(4 / 3 * periodMs, Math.min(16 / 3 * periodMs, NOISE_EXPLAINS_MS));
  return nowMs - evidenceOf(known).noiseAtMs < recentMs;
}

/**
 * Whether a second call may be made that no hit has paid for. Otherwise a job that asks each question
 * once would never hit on an unsteady model. After a plain swap of the model this happens once.
 */
export function mayBorrow(known: Knowledge, earlierCount: number, inputCount: number): boolean {
  const { isAmbiguous, votes } = evidenceOf(known);
  // A lone request would never repay it.
  const count = earlierCount === 0 ? 0 : earlierCount + inputCount;
  if (isAmbiguous) return count >= AMBIGUOUS_RUN_TO_BORROW;
  return count >= RUN_TO_BORROW && votes === 0;
}

/** Returns what is known after a call, which is `warranty.known` itself if that has not changed. */
export function applyFindings(warranty: Warranty, all: CallFindings): Knowledge {
  const { known } = warranty;
  const findings = all.findings.filter((it) => stateOf(known, it.storedAtMs) !== "retired");
  const call = { ...all, findings };
  const countOf = (verdict: Verdict): number =>
    findings.filter((it) => it.verdict === verdict).length;
  if (countOf("same") === findings.length) return afterMatches(warranty, known, call);
  const noiseCount = countOf("noise");
  const votes = evidenceOf(known).votes + countOf("different") - VOTES_PER_NOISE * noiseCount;
  if (noiseCount === 0 || votes > 0) return afterMismatches(withEvidence(known, { votes }), call);
  const unsteady = withEvidence(known, { noiseAtMs: call.nowMs, votes: 0 });
  switch (call.textDifference) {
    case "none":
      return withWarranty(warranty, withoutDoubt(unsteady), call);
    case "explainable":
      return afterMatches(warranty, unsteady, call);
    case "early":
      return afterMismatches(unsteady, call);
  }
}

function afterMatches(warranty: Warranty, known: Knowledge, all: CallFindings): Knowledge {
  const checks = all.findings.filter(needsGate);
  const call = { ...all, findings: checks };
  const count = checks.filter(({ storedAtMs }) => stateOf(known, storedAtMs) === "doubted").length;
  if (checks.length === 0) return known;
  if (count === 0) return call.suffices ? withWarranty(warranty, known, call) : known;
  const evidence = evidenceOf(known);
  const isLenient = isUnsteady(known, call.nowMs);
  const worth = isLenient && call.isLongText && evidence.votes === 0 ? MATCHES_PER_LONG_TEXT : 1;
  const matchCount = evidence.matchCount + count * worth;
  if (matchCount >= (isLenient ? UNSTEADY_MATCHES_TO_CLEAR : MATCHES_TO_CLEAR)) {
    const cleared: Knowledge = withoutDoubt(known);
    // A fine-tune soon repeats six short texts, so they do not outweigh a vote.
    return call.mayRenew || evidence.votes === 0 ? withWarranty(warranty, cleared, call) : cleared;
  }
  return withEvidence(known, { isAmbiguous: true, matchCount });
}

/** `known` has the call's votes already. */
function afterMismatches(known: Knowledge, call: CallFindings): Knowledge {
  const compared = call.findings.filter(({ role }) => role !== "repeat");
  const latestMs = compared.filter(({ verdict }) => verdict !== "same")
    .reduce((most, { storedAtMs }) => Math.max(most, storedAtMs), 0);
  // The answers of this call are of the new model.
  const doubtedAtMs = latestMs > known.doubtedAtMs
    ? Math.max(latestMs, call.sentAtMs - 1)
    : known.doubtedAtMs;
  const evidence = evidenceOf(known);
  if (evidence.votes >= VOTES_TO_RETIRE) {
    const cleared = withEvidence(withoutDoubt(known), { noiseAtMs: 0 });
    // The mark extends the retirement to young entries.
    const markedAtMs = Math.max(doubtedAtMs, known.markedAtMs);
    return { ...cleared, coverage: NO_COVERAGE, markedAtMs, retiredUntilMs: doubtedAtMs };
  }
  const isAmbiguous = evidence.isAmbiguous || call.hasVaried || compared.some(passes);
  return withEvidence({ ...known, doubtedAtMs }, { isAmbiguous, matchCount: 0 });
}

function withWarranty(warranty: Warranty, known: Knowledge, call: CallFindings): Knowledge {
  const samples = call.findings.filter(({ role }) => role !== "repeat");
  return { ...known, coverage: withMatches(known, samples, warranty, call.nowMs) };
}

function withoutDoubt(known: Knowledge): Knowledge {
  return withEvidence(
    { ...known, doubtedAtMs: 0 },
    { isAmbiguous: false, matchCount: 0, votes: 0 },
  );
}
