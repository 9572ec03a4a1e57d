// The fast path of float increments, against the emulated `long double`.
import assert from "node:assert/strict";
import fc from "fast-check";
import { EXACT_SUM_BYTES_MAX, ExactSum } from "../../../src/bytes/exact_sum.ts";
import { latin1, latin1Bytes } from "../../../src/bytes/latin1.ts";
import {
  addLongDoubles,
  formatLongDouble,
  type LongDouble,
  parseLongDoubleBytes,
} from "../../../src/bytes/long_double.ts";

const operand = fc.tuple(
  fc.constantFrom("", "-"),
  fc.oneof(fc.nat(2), fc.integer({ min: 0, max: 2 ** 52 - 1 }), fc.constant(2 ** 52 - 1)),
  fc.oneof(fc.constantFrom("", ".", ".50"), fc.nat(511).map((n) => String(n / 512).slice(1))),
).map((parts) => latin1Bytes(parts.join("")));

Deno.test("ExactSum writes the digits of the long double sum", () => {
  const into = new Uint8Array(EXACT_SUM_BYTES_MAX);
  const parse = (bytes: Uint8Array) => parseLongDoubleBytes(bytes) as LongDouble;
  fc.assert(
    fc.property(operand, operand, (a, b) => {
      const sum = new ExactSum(), expected = addLongDoubles(parse(a), parse(b)) as LongDouble;
      assert.ok(sum.add(a) && sum.add(b));
      assert.equal(latin1(into.subarray(0, sum.write(into))), formatLongDouble(expected));
    }),
    { numRuns: 3000 },
  );
});

Deno.test("ExactSum rejects rounded, huge and malformed numbers", () => {
  for (const text of ["0.1", "0.5000000001", `${2 ** 52}`, "", "-", ".", "1.5.", "1e1", "1 "]) {
    assert.equal(new ExactSum().add(latin1Bytes(text)), false, text);
  }
});
