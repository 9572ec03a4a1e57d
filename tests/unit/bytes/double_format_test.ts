// formatDouble() against the replies of Redis 8.8.
import assert from "node:assert/strict";
import { formatDouble } from "../../../src/bytes/double_format.ts";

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
