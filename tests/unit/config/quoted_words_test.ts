// Quoting and escapes as in Redis's config file.
import assert from "node:assert/strict";
import { quoteWord, splitWords } from "../../../src/config/quoted_words.ts";

Deno.test("splitWords() resolves escapes in double quotes, and only \\' in single quotes", () => {
  assert.deepEqual(splitWords(String.raw` a "b \"c\" \\ \x41\xc3\xa4\n" 'd\n\'' >"e f" ""`), [
    "a",
    'b "c" \\ Aä\n',
    "d\\n'",
    ">e f",
    "",
  ]);
});

Deno.test("splitWords() rejects unbalanced quotes, text after a quote and invalid UTF-8", () => {
  for (const line of ['a "b', "a 'b", '"a"b', String.raw`"\xff"`]) {
    assert.equal(splitWords(line), null, line);
  }
});

Deno.test("splitWords() returns what quoteWord() was given", () => {
  const words = ["plain", "back\\slash", `it's`, '~"a\\b"'];
  assert.deepEqual(splitWords(words.map(quoteWord).join(" ")), words);
});
