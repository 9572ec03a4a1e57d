// The limits on regular expressions in JSONPath filters.
import assert from "node:assert/strict";
import { RE2JS } from "re2js";
import { StepCounter } from "../../../src/json/path_selection.ts";
import { matchesPattern, patternSize } from "../../../src/json/patterns.ts";
import { SEED } from "../../support/seed.ts";
import { payload } from "../../support/data/payload.ts";

const matches = (source: string, text: string, steps = new StepCounter(Infinity)) =>
  matchesPattern(source, text, true, steps);

Deno.test("patternSize() is never below the size of the compiled program", () => {
  const tokens = String
    .raw`a bc . \d \pL \x{41} [a)] []{] [[:alpha:](] \( \Q(|\E \Q\E ( (?: (?P<n> (?i: ) ) ) |
    (?i) * + ? {9} {0} {2,12} {7,} {,3} {03} { ^ $ \b`.split(/\s+/);
  const random = payload(200_000, SEED);
  let compiled = 0;
  for (let at = 0; at < random.length; at += 10) {
    const source = Array.from(
      random.subarray(at, at + 2 + at % 9),
      (i) => tokens[i % tokens.length],
    ).join("");
    let size: number;
    try {
      size = RE2JS.compile(source).programSize();
    } catch {
      continue;
    }
    compiled++;
    assert.ok(patternSize(source) >= size, `${source}: ${patternSize(source)} < ${size}`);
  }
  assert.ok(compiled > 1000);
});

Deno.test("matchesPattern() rejects what expands too far, and accepts long repetitions", () => {
  for (
    const source of [
      `(?:${"a?".repeat(490)}){1000}`,
      `((${"ab".repeat(100)}){30}){30}`,
      `(${"a".repeat(100)})(?i)\\Q\\E{1000}`,
      "[\\pL\\pN]{1000}",
      `(?i)${"[A-\\x{1e942}]".repeat(50)}`,
    ]
  ) assert.throws(() => matches(source, "a"), /pattern is too large/, source);
  assert.ok(matches("[a-z]{1,1000}", "abc"));
  assert.ok(matches("(\\w+\\s){1,1000}", "a b "));
  assert.ok(matches("(?i)^[\\pL\\pNа-я ]{1,255}$", "Ёж 1"));
});

Deno.test("matchesPattern() counts compilation as steps, for patterns that come from a document", () => {
  const steps = new StepCounter(1_000_000);
  assert.throws(() => {
    for (let i = 0; i < 100; i++) matches(`a{1000}${i}`, "", steps);
  }, /more than 1000000 steps/);
});

Deno.test("matchesPattern() drops compiled patterns once their automata may be large", () => {
  const compiles = () => {
    let calls = 0;
    matches("kept+", "", Object.assign(new StepCounter(Infinity), { spend: () => void calls++ }));
    return calls === 2;
  };
  compiles();
  compiles();
  assert.equal(compiles(), false);
  for (let i = 0; i < 3; i++) matches(`[ab]*a[ab]{20}${i}`, "ab".repeat(10_000));
  assert.equal(compiles(), true);
});
