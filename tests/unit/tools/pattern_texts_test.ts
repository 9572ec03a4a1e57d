// The expansion of regular expressions into the manual's lists.
import assert from "node:assert/strict";
import { patternTexts } from "../../../tools/manual/pattern_texts.ts";
import fc from "../../support/seeded_fast_check.ts";

Deno.test("patternTexts() keeps anchors and wildcards, and refuses what it cannot list", () => {
  assert.deepEqual(patternTexts(/^a(?:\/.*)?$/), ["^a$", "^a/*$"]);
  for (const pattern of [/a+/, /a*/, /\d/, /[a-z]/, /[^a]/, /a./, /(?!a)/, /a{2}/]) {
    assert.throws(() => patternTexts(pattern), /Cannot list the matches/);
  }
});

Deno.test("patternTexts() lists exactly the texts that a pattern matches", () => {
  const joined = (part: fc.Arbitrary<string>) =>
    fc.array(part, { maxLength: 3 }).map((parts) => parts.join(""));
  const atom = fc.constantFrom("a", "b?", "[ab]", "|");
  const sources = joined(fc.oneof(atom, joined(atom).map((inner) => `(?:${inner})?`)));
  fc.assert(fc.property(sources, joined(fc.constantFrom("a", "b")), (source, other) => {
    const texts = patternTexts(new RegExp(source)), whole = new RegExp(`^(?:${source})$`);
    for (const text of [...texts, other]) assert.equal(texts.includes(text), whole.test(text));
  }));
});
