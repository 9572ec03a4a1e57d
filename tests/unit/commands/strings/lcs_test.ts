// LCS against a plain implementation, and the release of its pins.
import assert from "node:assert/strict";
import fc from "../../../support/seeded_fast_check.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

Deno.test("LCS of a large value and a compressed one releases both", () => {
  const path = new EnginePath(null, ["--compress-min-bytes", "512"]);
  // Too long for a record even when compressed.
  const random = randomFrom(3);
  const letters = Array.from({ length: 40_000 }, () => String.fromCharCode(65 + random.below(58)));
  const large = letters.join("").replaceAll("\\", "x");
  path.replies(`SET large ${large}\r\n`);
  path.replies(`SET packed ${"ab".repeat(500)}\r\n`);
  assert.match(path.replies("INFO memory\r\n"), /compressed_values:1\r/);
  for (const command of ["LCS large packed LEN", "LCS packed large LEN", "LCS large large LEN"]) {
    assert.match(path.replies(`${command}\r\n`), /^:\d+|^-ERR/, command);
    assert.equal(path.engine.store.totals().pinnedBlocks, 0, command);
  }
});

/** Returns the subsequence that Redis chooses, by keeping one for each pair of prefixes. */
function plainLcs(a: string, b: string): string {
  let above: string[] = Array(b.length + 1).fill("");
  for (const letter of a) {
    const row = [""];
    for (let j = 0; j < b.length; j++) {
      const longer = above[j + 1].length > row[j].length ? above[j + 1] : row[j];
      row.push(letter === b[j] ? above[j] + letter : longer);
    }
    above = row;
  }
  return above[b.length];
}

Deno.test("LCS agrees with plain dynamic programming across the words of its table", () => {
  const path = new EnginePath(), unit = fc.constantFrom("a", "b", "c", "d", "e".repeat(31));
  const text = fc.string({ unit, minLength: 1, maxLength: 25, size: "max" });
  fc.assert(fc.property(text, text, (a, b) => {
    path.replies(`MSET a ${a} b ${b}\r\n`);
    assert.equal(path.replies("LCS a b\r\n").split("\r\n")[1], plainLcs(a, b));
  }));
});
