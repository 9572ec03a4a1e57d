// Fuzzy and wildcard matching, compared with the full table of distances and with regular expressions.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { isNear, wildcardOf } from "../../../src/search/text/word_patterns.ts";

function distanceOf(a: string, b: string): number {
  let above = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const changed = above[j - 1] + (a[i - 1] === b[j - 1] ? 0 : 1);
      row.push(Math.min(changed, above[j] + 1, row[j - 1] + 1));
    }
    above = row;
  }
  return above[b.length];
}

const word = fc.string({ unit: fc.constantFrom(..."abc"), maxLength: 9 });

Deno.test("isNear() finds the words that are up to three edits away", () => {
  fc.assert(fc.property(word, word, fc.integer({ min: 1, max: 3 }), (asked, word, distance) => {
    assert.equal(isNear(word, asked, distance), distanceOf(word, asked) <= distance);
  }));
});

Deno.test("isNear() compares very long words only for equality", () => {
  const long = "w".repeat(200_000);
  assert.ok(isNear(long, long, 1) && !isNear(`${long}a`, `${long}b`, 1));
});

Deno.test("wildcardOf() matches like a regular expression", () => {
  const pattern = fc.string({ unit: fc.constantFrom(..."ab*?"), maxLength: 6 });
  fc.assert(
    fc.property(pattern, word, (source, word) => {
      const { prefix, test } = wildcardOf(source);
      const expected = new RegExp(`^${source.replaceAll("*", ".*").replaceAll("?", ".")}$`).test(
        word,
      );
      assert.equal(word.startsWith(prefix) && test(word), expected);
    }),
    { numRuns: 1000 },
  );
});
