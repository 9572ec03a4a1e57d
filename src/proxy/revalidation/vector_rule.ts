// The rule for cached vectors: what the findings of one answer change about their model.
//
// state     the answer has                          next state  reason
// -------------------------------------------------------------------------------------------------
// any       no mismatch, but another request has    the same    Its matches may be those of the
//           set a mark during its call                          former model.
// any       only mismatches of retired vectors      the same    They are known to differ.
// any       another width, except in an audit       retired     No noise changes a width.
// trusted   only matches                            trusted     Those of checks cover other vectors.
// trusted   a mismatch                              doubted     Any earlier vector may be wrong.
// doubted   the 100th match in a row                trusted     The mismatch was an outlier.
// doubted   the 10th mismatch in a row beyond 50 %  retired     Only another model explains them.
// doubted   any other mismatch                      doubted     The matches are counted from 0 again.
// retired   a mismatch of a later vector            doubted     The doubt is about the later vectors.
//
// A state applies to a subject's vectors from before its mark. Trusted vectors hit if a check covers
// them, and the others are computed again. The counts follow Dodge's continuous sampling plan CSP-1,
// because retiring at the first mismatch would let rare outliers empty the cache. An audit's own
// findings are not counted, so that one answer of a faulty replica retires nothing.
//
// A mismatch also sets a new mark, which cancels the coverage, with two exceptions:
//
// - Up to 2 % of an answer's samples may differ, if they are in doubt already. Concurrent batches
//   compare many more vectors than a doubt needs, and their outliers would keep reopening it.
// - A mark explains the mismatches of earlier vectors for an hour, unless its doubt has ended.
//   After a swap all of them differ, and each mark would make new vectors due.
//
// sample.ts defines the words, and vector_verdict.ts decides what matches.
import type { Marks } from "../versions/vector_marks.ts";
import { NO_COVERAGE, withMatches } from "./check_coverage.ts";
import { type CheckRecord, NO_NOISE, NO_STREAK, type Streak } from "./check_record.ts";
import { NOISY_TOLERANCE_MAX } from "./model_noise.ts";
import type { Answer, ComparedSample, Finding, Knowledge, RuleSettings } from "./sample.ts";
import { noiseAfter, verdictOn } from "./vector_verdict.ts";

export const MATCHES_TO_CLEAR = 100;
const MISMATCHES_TO_RETIRE = 10;
const OUTLIER_SHARE_MAX = 0.02;
const EXPLAINED_MS = 3_600_000;

/** Returns what is known after an answer, which is `known` itself if that has not changed. */
export function applyAnswer(
  known: Knowledge,
  answer: Answer,
  settings: RuleSettings,
): { known: Knowledge; findings: Finding[] } {
  const findings = answer.samples.map((sample) => ({
    ...sample,
    verdict: verdictOn(sample, known, answer, settings) ?? "unknown",
  }));
  const mismatches = findings.filter(({ verdict, storedAtMs }) =>
    verdict === "different" && storedAtMs > known.retiredUntilMs
  );
  const needsMark = mismatches.some((it) => it.role !== "doubted" || it.hasOtherWidth) ||
    mismatches.length > OUTLIER_SHARE_MAX * findings.length;
  if (!needsMark && answer.sentAfterMs !== known.markedAtMs) return { known, findings };
  const next = needsMark ? knowledgeOf(marksAfter(known, mismatches, answer.nowMs), known) : known;
  const counted = findings.filter(({ role, verdict, storedAtMs }) =>
    stateOf(next, storedAtMs) === "doubted" &&
    (role === "doubted" && verdict !== "unknown" || role === "check" && verdict === "different")
  );
  const checks = findings.filter(({ role }) => role === "check");
  const hasPassed = mismatches.length === 0 && checks.every(({ verdict }) => verdict === "same");
  const covering = hasPassed ? checks : [];
  const measured = noiseAfter(known, answer, settings);
  if (!needsMark && counted.length + covering.length === 0 && !measured) return { known, findings };
  const streak = streakAfter(next.streak, counted);
  const isCounting = stateOf(next, next.doubtedAtMs) === "doubted";
  const retires = isCounting && streak.grossCount >= MISMATCHES_TO_RETIRE;
  const clears = isCounting && !retires && streak.matchCount >= MATCHES_TO_CLEAR;
  // One outlier among many samples does not suggest that the model has lost its noise.
  const { noise } = mismatches.some(({ role }) => role === "check") ? next : known;
  return {
    findings,
    known: {
      ...next,
      streak,
      retiredUntilMs: retires ? next.doubtedAtMs : next.retiredUntilMs,
      clearedUntilMs: clears ? next.doubtedAtMs : next.clearedUntilMs,
      noise: retires ? NO_NOISE : measured ?? noise,
      coverage: withMatches(next, covering, answer.warranty, answer.nowMs),
    },
  };
}

/** Returns the state of an entry that was stored at this time. */
export function stateOf(marks: Marks, storedAtMs: number): "trusted" | "doubted" | "retired" {
  const { retiredUntilMs, doubtedAtMs, clearedUntilMs } = marks;
  if (storedAtMs <= retiredUntilMs) return "retired";
  return storedAtMs <= doubtedAtMs && doubtedAtMs > clearedUntilMs ? "doubted" : "trusted";
}

/** Joins the marks with what they leave of a record. */
export function knowledgeOf(marks: Marks, record: CheckRecord): Knowledge {
  const hasNewMark = record.markedAtMs < marks.markedAtMs;
  const hasNewDoubt = record.doubtedAtMs < marks.doubtedAtMs;
  return {
    ...marks,
    noise: hasNewMark ? NO_NOISE : record.noise,
    coverage: hasNewMark || hasNewDoubt ? NO_COVERAGE : record.coverage,
    streak: hasNewDoubt ? NO_STREAK : record.streak,
  };
}

function marksAfter(
  marks: Marks,
  mismatches: readonly ComparedSample[],
  nowMs: number,
): Marks {
  const latestMs = mismatches.reduce((most, { storedAtMs }) => Math.max(most, storedAtMs), 0);
  const retires = mismatches.some(({ role, hasOtherWidth }) => hasOtherWidth && role !== "audit");
  const doubts = !retires && stateOf(marks, latestMs) === "trusted";
  const markAgeMs = nowMs - marks.markedAtMs;
  const isExplained = !retires && latestMs <= marks.markedAtMs &&
    marks.clearedUntilMs < marks.markedAtMs && markAgeMs < EXPLAINED_MS;
  if (isExplained) return doubts ? { ...marks, doubtedAtMs: marks.markedAtMs } : marks;
  // The clock of another node may be ahead.
  const markedAtMs = Math.max(nowMs, latestMs, marks.markedAtMs + 1);
  return {
    markedAtMs,
    doubtedAtMs: doubts ? markedAtMs : marks.doubtedAtMs,
    clearedUntilMs: marks.clearedUntilMs,
    retiredUntilMs: retires ? markedAtMs : marks.retiredUntilMs,
  };
}

/** An answer's matches count only if it has no mismatch. */
function streakAfter(streak: Streak, counted: readonly (ComparedSample & Finding)[]): Streak {
  const mismatchCount = counted.filter(({ verdict }) => verdict === "different").length;
  let { grossCount } = streak;
  for (const { verdict, distance } of counted) {
    if (grossCount >= MISMATCHES_TO_RETIRE) break;
    grossCount = verdict === "different" && distance > NOISY_TOLERANCE_MAX ? grossCount + 1 : 0;
  }
  return {
    matchCount: mismatchCount === 0 ? streak.matchCount + counted.length : 0,
    grossCount,
    mismatchCount: streak.mismatchCount + mismatchCount,
  };
}
