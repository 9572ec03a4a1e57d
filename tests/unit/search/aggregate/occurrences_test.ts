// Substring counting, compared with a naive search, and on inputs where that would take hours.
import assert from "node:assert/strict";
import { countOccurrences } from "../../../../src/search/aggregate/occurrences.ts";

Deno.test("countOccurrences() agrees with a naive search", () => {
  for (let all = 0; all < 256; all++) {
    for (const part of ["0", "1", "00", "01", "010", "0101", "11011", "000000000"]) {
      const text = all.toString(2).padStart(8, "0");
      const places = [...text].filter((_, at) => text.startsWith(part, at)).length;
      assert.equal(countOccurrences(text, part), places, `${part} in ${text}`);
      assert.equal(countOccurrences([...text], [...part]), places);
    }
  }
});

Deno.test("countOccurrences() stays fast when every character is the same", () => {
  const all = "a".repeat(1_000_000);
  assert.equal(countOccurrences(all, "a".repeat(500_000)), 500_001);
  assert.equal(countOccurrences(all, `${"a".repeat(500_000)}b`), 0);
});
