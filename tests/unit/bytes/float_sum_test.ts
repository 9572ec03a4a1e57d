// The fast path of float increments, against the emulated `long double`.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { FLOAT_SUM_BYTES_MAX, FloatSum } from "../../../src/bytes/float_sum.ts";
import { latin1, latin1Bytes } from "../../../src/bytes/latin1.ts";
import {
  addLongDoubles,
  formatLongDouble,
  type LongDouble,
  parseLongDoubleBytes,
} from "../../../src/bytes/long_double.ts";
import { SEED } from "../../support/seed.ts";

const operand = fc.tuple(
  fc.constantFrom("", "-"),
  fc.oneof(
    fc.nat(2),
    fc.nat(5000),
    fc.integer({ min: 0, max: 2 ** 52 - 1 }),
    fc.constant(2 ** 52 - 1),
  ),
  fc.oneof(
    fc.constantFrom("", ".", ".50"),
    fc.nat(511).map((n) => String(n / 512).slice(1)),
    fc.stringMatching(/^\.\d{1,18}$/, { size: "max" }),
    fc.stringMatching(/^\.(0{15}|9{15})[0-9]{1,3}$/),
    // Ties at the seventeenth digit.
    fc.nat(2 ** 18 - 1).map((n) => (n / 2 ** 18).toFixed(18).slice(1)),
  ),
).map((parts) => latin1Bytes(parts.join("")));

Deno.test("FloatSum writes the digits of the long double sum", () => {
  const into = new Uint8Array(FLOAT_SUM_BYTES_MAX);
  const parse = (bytes: Uint8Array) => parseLongDoubleBytes(bytes) as LongDouble;
  fc.assert(
    fc.property(operand, operand, (a, b) => {
      const sum = new FloatSum(), expected = addLongDoubles(parse(a), parse(b)) as LongDouble;
      const isSafe = !formatLongDouble(expected).match(/^-?9007199254740992$/);
      assert.equal(sum.begin(a) && sum.add(b), isSafe);
      if (!isSafe) return;
      assert.equal(latin1(into.subarray(0, sum.write(into))), formatLongDouble(expected));
    }),
    { numRuns: 3000, seed: SEED },
  );
});

Deno.test("FloatSum rejects long, huge and malformed numbers", () => {
  for (const text of ["0.5000000000000000001", `${2 ** 52}`, "", "-", ".", "1.5.", "1e1", "1 "]) {
    assert.equal(new FloatSum().begin(latin1Bytes(text)), false, text);
  }
});
