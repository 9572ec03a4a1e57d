// Randomized tests are repeatable.

import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { SEED } from "../../support/seed.ts";
import { DEFAULT_SEED, parseSeed } from "../../../tools/gate/seed_variable.ts";

Deno.test("parseSeed() is fixed by default, fresh for random, and rejects other words", () => {
  assert.deepEqual([undefined, "", "17"].map(parseSeed), [DEFAULT_SEED, DEFAULT_SEED, 17]);
  assert.ok(new Set(["random", "random", "random"].map(parseSeed)).size > 1);
  for (const text of ["fresh", "-1", "1.5", "2147483648"]) {
    assert.throws(() => parseSeed(text), /Cannot read MAYFLY_TEST_SEED/);
  }
});

Deno.test("fast-check uses the tests' seed when a property names none", () => {
  assert.equal(fc.check(fc.property(fc.nat(), () => true), { numRuns: 1 }).seed, SEED);
});
