// formatDouble() against the replies of Redis 8.8.
import assert from "node:assert/strict";
import { DOUBLE_BYTES_MAX, formatDouble, writeDouble } from "../../../src/bytes/double_format.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

Deno.test("formatDouble() writes numbers as Redis does", () => {
  const cases: [number, string][] = [
    [0, "0"],
    [-0, "-0"],
    [1, "1"],
    [-17, "-17"],
    [3.141, "3.141"],
    [0.1, "0.1"],
    [90.808273315429688, "90.80827331542969"],
    [12345.1234567, "1.23451234567e+4"],
    [1798329600.123456, "1798329600.123456"],
    [-1798329600.1234567, "-1.7983296001234567e+9"],
    [5e18, "5e+18"],
    [1e15, "1000000000000000"],
    [1e16, "10000000000000000"],
    [1e17, "100000000000000000"],
    [123456789012345680, "123456789012345680"],
    [1e-4, "0.0001"],
    [1.5e-5, "0.000015"],
    [1e-7, "1e-7"],
    [5e-324, "5e-324"],
    [1.7976931348623157e308, "1.7976931348623157e+308"],
    [Infinity, "inf"],
    [-Infinity, "-inf"],
    [NaN, "nan"],
  ];
  for (const [value, text] of cases) assert.equal(formatDouble(value), text);
});

Deno.test("writeDouble() writes the text of formatDouble()", () => {
  const random = randomFrom(SEED), bytes = new Uint8Array(DOUBLE_BYTES_MAX);
  const values = [0, -0, NaN, -Infinity, 0.001, 999_999_999.999999, 1e9 + 0.001, 2 ** 53];
  for (let i = 0; i < 20_000; i++) {
    const digits = Array.from({ length: 1 + random.below(17) }, () => random.below(10)).join("");
    values.push(Number(`${random.below(2) === 0 ? "-" : ""}${digits}e-${random.below(9)}`));
  }
  for (const value of values) {
    const text = String.fromCharCode(...bytes.subarray(0, writeDouble(bytes, 0, value)));
    assert.equal(text, formatDouble(value), `MAYFLY_TEST_SEED=${SEED}`);
  }
});

Deno.test("writeDouble() writes the shortest digits of coordinates and binary fractions", () => {
  const random = randomFrom(SEED), bytes = new Uint8Array(DOUBLE_BYTES_MAX);
  for (let i = 0; i < 50_000; i++) {
    const fraction = (random.below(2 ** 26) + random.below(2 ** 26) / 2 ** 26) / 2 ** 26;
    const scale = (i % 3 === 0 ? 10 : 2) ** random.below(i % 3 === 0 ? 17 : 53);
    const size = random.below(2 << random.below(14)) + Math.floor(fraction * scale) / scale;
    const value = i % 2 === 0 ? size : -size, end = writeDouble(bytes, 0, value);
    assert.equal(String.fromCharCode(...bytes.subarray(0, end)), formatDouble(value));
  }
});
