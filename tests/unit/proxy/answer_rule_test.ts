// What one call's findings change about a model of answers, and which texts start alike.
import assert from "node:assert/strict";
import {
  type Evidence,
  evidenceOf,
  withEvidence,
} from "../../../src/proxy/revalidation/answer_evidence.ts";
import type { Content } from "../../../src/proxy/revalidation/answer_match.ts";
import { applyFindings, type TextDifference } from "../../../src/proxy/revalidation/answer_rule.ts";
import { EMPTY_RECORD } from "../../../src/proxy/revalidation/check_record.ts";
import type { SampleRole, Verdict } from "../../../src/proxy/revalidation/sample.ts";
import { TextOpenings } from "../../../src/proxy/revalidation/text_openings.ts";
import { Warranty } from "../../../src/proxy/revalidation/warranty.ts";

const NOW_MS: number = 1e12;
const STORED_AT_MS: number = NOW_MS - 1e6;
const NOISY: Partial<Evidence> = { noiseAtMs: NOW_MS - 1000 };

type Case = [
  role: SampleRole,
  verdict: Verdict,
  text: TextDifference,
  before: Partial<Evidence> & { readonly isLongText?: true; readonly mayRenew?: false },
  after: string,
];

/** Returns whether there is a doubt or a warranty afterwards, with the votes and the matches. */
function outcomeOf([role, verdict, textDifference, before]: Case): string {
  const doubtedAtMs = role === "doubted" ? STORED_AT_MS : 0;
  const marked = { ...EMPTY_RECORD, doubtedAtMs, clearedUntilMs: 0, retiredUntilMs: 0 };
  const terms = { nowMs: NOW_MS, periodMs: 60_000, leadMs: 0, resumedAtMs: 0, hasVectors: false };
  const known = applyFindings(new Warranty(withEvidence(marked, before), terms), {
    findings: [{ role, verdict, storedAtMs: STORED_AT_MS, size: 0 }],
    hasVaried: verdict === "noise",
    textDifference,
    isLongText: before.isLongText ?? false,
    mayRenew: before.mayRenew ?? true,
    suffices: textDifference !== "early",
    sentAtMs: NOW_MS - 1,
    nowMs: NOW_MS,
  });
  const { votes, matchCount } = evidenceOf(known);
  const states = [known.doubtedAtMs > 0 && "doubt", known.coverage.roundAtMs > 0 && "warranty"];
  return `${states.filter(Boolean).join("+") || "nothing"} ${votes} ${matchCount}`;
}

function assertCases(cases: readonly Case[]): void {
  assert.deepEqual(cases.map(outcomeOf), cases.map((each) => each[4]));
}

Deno.test("applyFindings() lets noise cancel votes, and grant a warranty only to numbers and rows", () => {
  assertCases([
    ["check", "noise", "none", {}, "warranty 0 0"],
    ["doubted", "noise", "none", { votes: 2 }, "warranty 0 0"],
    ["check", "noise", "early", NOISY, "doubt 0 0"],
    ["doubted", "noise", "early", { votes: 2, matchCount: 5 }, "doubt 0 0"],
    ["doubted", "noise", "early", { votes: 5 }, "doubt 3 0"],
    ["audit", "noise", "explainable", {}, "nothing 0 0"],
    ["audit", "different", "explainable", NOISY, "doubt 1 0"],
  ]);
});

Deno.test("applyFindings() takes a text that starts alike as a match, unless a vote remains", () => {
  assertCases([
    ["check", "noise", "explainable", {}, "warranty 0 0"],
    ["doubted", "noise", "explainable", { votes: 2 }, "doubt 0 1"],
    ["doubted", "noise", "explainable", { votes: 3, matchCount: 5 }, "doubt 1 0"],
    ["check", "different", "explainable", NOISY, "doubt 1 0"],
  ]);
});

Deno.test("applyFindings() ends an unsteady model's doubt after six matches, or two long ones", () => {
  assertCases([
    ["doubted", "same", "none", { ...NOISY, matchCount: 4 }, "doubt 0 5"],
    ["doubted", "same", "none", { ...NOISY, matchCount: 5, votes: 4 }, "warranty 0 0"],
    ["doubted", "same", "none", { ...NOISY, isLongText: true }, "doubt 0 3"],
    ["doubted", "same", "none", { ...NOISY, isLongText: true, matchCount: 3 }, "warranty 0 0"],
    ["doubted", "same", "none", { ...NOISY, isLongText: true, votes: 1 }, "doubt 1 1"],
    ["doubted", "same", "none", { isLongText: true, matchCount: 5 }, "doubt 0 6"],
  ]);
});

Deno.test("applyFindings() grants no warranty for six short texts that follow a vote", () => {
  const short = { ...NOISY, matchCount: 5, mayRenew: false } as const;
  assertCases([
    ["doubted", "same", "none", short, "warranty 0 0"],
    ["doubted", "same", "none", { ...short, votes: 1 }, "nothing 0 0"],
  ]);
});

function contentOf(text: string, ...numbers: number[]): Content {
  return { text, numbers, precision: { share: 0, floor: 0 } };
}

/** Returns whether two texts start alike that differ right after `start`. */
function startsAlike(openings: TextOpenings, key: string, start: string, subject = "s"): boolean {
  return openings.startsAlike(subject, key, contentOf(`${start}.`), contentOf(`${start}!`));
}

Deno.test("startsAlike() needs 200 characters beyond the opening of another prompt's answer", () => {
  for (
    const [openingLength, ownLength, expected] of [
      [0, 200, true],
      [0, 199, false],
      [250, 200, true],
      [250, 199, false],
      [1999, 200, true],
      [2000, 5000, false],
    ] as const
  ) {
    const openings = new TextOpenings();
    const opening = "=".repeat(openingLength);
    startsAlike(openings, "a", `${opening}a`);
    assert.equal(startsAlike(openings, "b", opening + "b".repeat(ownLength)), expected);
  }
});

Deno.test("startsAlike() learns nothing from the same prompt or from another subject", () => {
  const openings = new TextOpenings();
  startsAlike(openings, "a", "a", "other");
  assert.equal(startsAlike(openings, "b", "a"), false);
  assert.equal(startsAlike(openings, "b", "b".repeat(300)), false);
  assert.equal(startsAlike(openings, "c", "c".repeat(300), "other"), true);
});

Deno.test("startsAlike() remembers a subject's last 16 openings, and 256 in all", () => {
  for (
    const [betweenCount, subject, opening, expected] of [
      [15, "s", "=", false],
      [16, "s", "=", true],
      [255, null, "x", true],
      [256, null, "x", false],
    ] as const
  ) {
    const openings = new TextOpenings();
    startsAlike(openings, "a", "=".repeat(250));
    for (let i = 0; i < betweenCount; i++) startsAlike(openings, `${i}`, `${i}`, subject ?? `${i}`);
    assert.equal(startsAlike(openings, "b", opening.repeat(250)), expected);
  }
});

Deno.test("startsAlike() accepts no answer with scores", () => {
  const openings = new TextOpenings();
  const start = "b".repeat(300);
  startsAlike(openings, "a", "a");
  assert.ok(!openings.startsAlike("s", "b", contentOf(`${start}.`, 1), contentOf(`${start}!`, 2)));
});
