// The tables of vector_rule.ts and vector_verdict.ts, row by row.
import assert from "node:assert/strict";
import { covers, NO_COVERAGE, withMatch } from "../../../src/proxy/revalidation/check_coverage.ts";
import { EMPTY_RECORD, NO_NOISE, NO_STREAK } from "../../../src/proxy/revalidation/check_record.ts";
import type {
  Answer,
  ComparedSample,
  Knowledge,
  SampleRole,
  Verdict,
} from "../../../src/proxy/revalidation/sample.ts";
import { applyAnswer, stateOf } from "../../../src/proxy/revalidation/vector_rule.ts";

const HOUR_MS = 3_600_000;
const NOW_MS = 2400 * HOUR_MS;
const OLD_MS = NOW_MS - 48 * HOUR_MS;
const MARK_MS = NOW_MS - 2 * HOUR_MS;
const SETTINGS = { tolerance: 0.03, allowsForNoise: true };
const WARRANTY = { sinceMs: NOW_MS - 60_000, recentSinceMs: NOW_MS - 80_000 };
const TRUSTED: Knowledge = {
  ...EMPTY_RECORD,
  clearedUntilMs: 0,
  retiredUntilMs: 0,
};
const DOUBTED: Knowledge = { ...TRUSTED, markedAtMs: MARK_MS, doubtedAtMs: MARK_MS };
const CLEARED: Knowledge = { ...DOUBTED, clearedUntilMs: MARK_MS };
const RETIRED: Knowledge = { ...DOUBTED, retiredUntilMs: MARK_MS };
const NOISE = { distance: 0.1, measuredAtMs: NOW_MS - HOUR_MS };

function sample(role: SampleRole, distance: number, storedAtMs = OLD_MS): ComparedSample {
  return { role, distance, storedAtMs, size: 10, hasOtherWidth: distance === Infinity };
}

function matches(count: number): ComparedSample[] {
  return Array(count).fill(sample("doubted", 0));
}

function apply(
  known: Knowledge,
  samples: ComparedSample[],
  rest: Partial<Answer> = {},
  settings = SETTINGS,
): ReturnType<typeof applyAnswer> {
  const answer = {
    samples,
    measured: null,
    hasCompanions: true,
    warranty: WARRANTY,
    nowMs: NOW_MS,
  };
  return applyAnswer(known, { ...answer, sentAfterMs: known.markedAtMs, ...rest }, settings);
}

function doubtedAfter(matchCount: number, grossCount: number): Knowledge {
  return { ...DOUBTED, streak: { matchCount, grossCount, mismatchCount: grossCount } };
}

/** A row's title, what is known, the samples, the old vectors' next state, and whether a mark is set. */
const TRANSITIONS: [string, Knowledge, ComparedSample[], string, boolean][] = [
  ["a mismatch of a retired vector", RETIRED, [sample("check", 1)], "retired", false],
  ["another width in a check", TRUSTED, [sample("check", Infinity)], "retired", true],
  [
    "another width in a doubt",
    DOUBTED,
    [...matches(99), sample("doubted", Infinity)],
    "retired",
    true,
  ],
  ["another width in an audit", TRUSTED, [sample("audit", Infinity)], "doubted", true],
  ["only matches", TRUSTED, [sample("check", 0), sample("audit", 0)], "trusted", false],
  ["a mismatch", TRUSTED, [sample("check", 0), sample("audit", 1)], "doubted", true],
  ["a mismatch after a doubt has ended", CLEARED, [sample("check", 1)], "doubted", true],
  ["the 99th match", doubtedAfter(98, 0), matches(1), "doubted", false],
  ["the 100th match", doubtedAfter(99, 0), matches(1), "trusted", false],
  [
    "an unusable vector after 99 matches",
    doubtedAfter(99, 0),
    [sample("doubted", NaN)],
    "doubted",
    false,
  ],
  ["the 9th gross mismatch", doubtedAfter(0, 8), [sample("doubted", 0.51)], "doubted", true],
  ["the 10th gross mismatch", doubtedAfter(0, 9), [sample("doubted", 0.51)], "retired", true],
  ["ten gross mismatches in checks", TRUSTED, Array(10).fill(sample("check", 1)), "retired", true],
  [
    "ten gross mismatches in an audit",
    TRUSTED,
    Array(10).fill(sample("audit", 1)),
    "doubted",
    true,
  ],
  ["2 % of outliers in a doubt", DOUBTED, [...matches(49), sample("doubted", 1)], "doubted", false],
  ["more outliers than that", DOUBTED, [...matches(48), sample("doubted", 1)], "doubted", true],
];

for (const [title, before, samples, state, isMarked] of TRANSITIONS) {
  Deno.test(`applyAnswer() leaves old vectors ${state} after ${title}`, () => {
    const { known } = apply(before, samples);
    assert.equal(stateOf(known, OLD_MS), state);
    assert.equal(known.markedAtMs, isMarked ? NOW_MS : before.markedAtMs);
    assert.equal(stateOf(known, NOW_MS + 1), "trusted");
  });
}

Deno.test("applyAnswer() ignores the matches of a call that spans another request's mark", () => {
  const before = doubtedAfter(99, 0);
  assert.equal(apply(before, matches(1), { sentAfterMs: 0 }).known, before);
  assert.equal(
    apply(before, [sample("doubted", 1)], { sentAfterMs: 0 }).known.streak.matchCount,
    0,
  );
});

Deno.test("applyAnswer() lets checks cover vectors only if all of them match, and audits never", () => {
  const isCovered = (...samples: ComparedSample[]): boolean =>
    covers(apply(TRUSTED, samples).known.coverage, sample("check", 0));
  assert.ok(isCovered(sample("check", 0)));
  assert.ok(!isCovered(sample("audit", 0)));
  assert.ok(!isCovered(sample("check", 0), sample("check", NaN)));
  assert.ok(!isCovered(sample("check", 0), sample("audit", 1)));
});

Deno.test("applyAnswer() starts both counts again at a mismatch of up to 50 %", () => {
  const before = { ...DOUBTED, streak: { matchCount: 99, grossCount: 9, mismatchCount: 9 } };
  const { known } = apply(before, [sample("doubted", 0.5), ...matches(100)], { measured: 0 });
  assert.deepEqual(known.streak, { matchCount: 0, grossCount: 0, mismatchCount: 10 });
  assert.equal(stateOf(known, OLD_MS), "doubted");
});

Deno.test("applyAnswer() doubts the vectors that follow a retirement, and revives none", () => {
  const laterMs = MARK_MS + 1;
  const before = { ...RETIRED, streak: { ...NO_STREAK, grossCount: 10 } };
  const doubted = apply(before, [sample("check", 1, laterMs)]).known;
  assert.deepEqual([OLD_MS, laterMs].map((ms) => stateOf(doubted, ms)), ["retired", "doubted"]);
  const { known } = apply(doubted, Array(100).fill(sample("doubted", 0, laterMs)));
  assert.deepEqual([OLD_MS, laterMs].map((ms) => stateOf(known, ms)), ["retired", "trusted"]);
});

Deno.test("applyAnswer() lets a mark explain mismatches for an hour, also another subject's", () => {
  const coverage = withMatch(NO_COVERAGE, sample("check", 0, MARK_MS + 1), MARK_MS + 1, MARK_MS);
  const within = { nowMs: MARK_MS + HOUR_MS - 1 };
  const same = apply({ ...DOUBTED, coverage }, [sample("doubted", 1)], within).known;
  assert.deepEqual([same.markedAtMs, same.coverage], [MARK_MS, coverage]);
  const other = apply({ ...DOUBTED, doubtedAtMs: 0 }, [sample("check", 1)], within).known;
  assert.deepEqual([other.markedAtMs, other.doubtedAtMs], [MARK_MS, MARK_MS]);
  const later = apply({ ...DOUBTED, coverage }, [sample("doubted", 1)]).known;
  assert.deepEqual([later.doubtedAtMs, later.coverage], [MARK_MS, NO_COVERAGE]);
  for (const [known, storedAtMs] of [[CLEARED, OLD_MS], [DOUBTED, MARK_MS + 1]] as const) {
    const { doubtedAtMs } = apply(known, [sample("check", 1, storedAtMs)], within).known;
    assert.equal(doubtedAtMs, within.nowMs);
  }
});

Deno.test("applyAnswer() keeps the widest noise, until a check or a retirement cancels it", () => {
  const noisy = { ...TRUSTED, noise: NOISE };
  const noiseAfter = (known: Knowledge, role: SampleRole, rest: Partial<Answer> = {}) =>
    apply(known, [sample(role, rest.measured === undefined ? 1 : 0.3)], rest).known.noise;
  assert.deepEqual(noiseAfter(noisy, "audit"), NOISE);
  assert.deepEqual(noiseAfter(noisy, "check"), NO_NOISE);
  assert.deepEqual(noiseAfter({ ...doubtedAfter(0, 9), noise: NOISE }, "doubted"), NO_NOISE);
  assert.equal(noiseAfter(noisy, "check", { measured: 0.05 }).distance, 0.1);
  assert.equal(noiseAfter(noisy, "check", { measured: 0.2 }).distance, 0.2);
  assert.equal(noiseAfter(TRUSTED, "check", { measured: 0 }).measuredAtMs, NOW_MS);
  assert.deepEqual(noiseAfter(TRUSTED, "check", { measured: 0, hasCompanions: false }), NO_NOISE);
});

const EXACT = { measured: 0 };
const LONE = { hasCompanions: false };
const NOISY = { ...TRUSTED, noise: NOISE };
const ONCE_NOISY = { ...TRUSTED, noise: { ...NOISE, measuredAtMs: 1 } };
/** A row's title, what is known, the sample, the rest of the answer, and the verdict. */
const VERDICTS: [string, Knowledge, ComparedSample, Partial<Answer>, Verdict][] = [
  ["another width", NOISY, sample("width", Infinity), {}, "different"],
  ["the same width", TRUSTED, sample("width", 1), {}, "unknown"],
  ["an unusable vector", TRUSTED, sample("check", NaN), EXACT, "unknown"],
  ["3 %", TRUSTED, sample("check", 0.03), EXACT, "same"],
  ["4 %", TRUSTED, sample("check", 0.04), EXACT, "different"],
  ["9 % in an audit", TRUSTED, sample("audit", 0.09), EXACT, "same"],
  ["10 % in an audit", TRUSTED, sample("audit", 0.1), EXACT, "different"],
  ["twice the known noise", NOISY, sample("check", 0.2), {}, "same"],
  ["twice the measured noise", TRUSTED, sample("check", 0.2), { measured: 0.1 }, "same"],
  ["over 50 %", TRUSTED, sample("check", 0.51), { measured: 0.4 }, "different"],
  ["9 % after a doubt", CLEARED, sample("check", 0.09), EXACT, "unknown"],
  ["10 % after a doubt", CLEARED, sample("check", 0.1), EXACT, "different"],
  [
    "an inconclusive measurement",
    TRUSTED,
    sample("check", 0.2),
    { measured: "inconclusive" },
    "unknown",
  ],
  ["no measurement", TRUSTED, sample("check", 0.2), {}, "unknown"],
  [
    "a recent measurement of a change",
    { ...DOUBTED, noise: NOISE },
    sample("doubted", 0.3),
    {},
    "different",
  ],
  ["a small request after a change", DOUBTED, sample("doubted", 0.2), LONE, "different"],
  [
    "a small request to a once noisy model",
    ONCE_NOISY,
    sample("check", 0.2),
    { ...EXACT, ...LONE },
    "unknown",
  ],
];

for (const [title, known, compared, rest, verdict] of VERDICTS) {
  Deno.test(`the verdict is "${verdict}" for ${title}`, () => {
    assert.equal(apply(known, [compared], rest).findings[0].verdict, verdict);
  });
}

Deno.test("a tolerance that the user has set is the only allowance", () => {
  const settings = { ...SETTINGS, allowsForNoise: false };
  const { findings } = apply({ ...CLEARED, noise: NOISE }, [sample("audit", 0.04)], {}, settings);
  assert.equal(findings[0].verdict, "different");
});
