// The runs in which Parquet stores levels and dictionary indexes.
import assert from "node:assert/strict";
import { readRuns } from "../../../../src/cli/tables/parquet/hybrid_runs.ts";
import fc from "../../../support/seeded_fast_check.ts";

function littleEndian(value: bigint, length: number): number[] {
  return Array.from({ length }, (_, i) => Number(value >> BigInt(8 * i) & 255n));
}

Deno.test("readRuns() reads repeated and packed runs of every width, and refuses a cut one", () => {
  const group = fc.array(fc.bigInt(0n, 2n ** 32n - 1n), { minLength: 9, maxLength: 9 });
  fc.assert(fc.property(fc.integer({ min: 1, max: 32 }), group, (width, words) => {
    const [repeated, ...packed] = words.map((word) => BigInt.asUintN(width, word));
    const bits = packed.reduce((sum, value, i) => sum | value << BigInt(i * width), 0n);
    const bytes = Uint8Array.of(
      3 << 1,
      ...littleEndian(repeated, Math.ceil(width / 8)),
      1 << 1 | 1,
      ...littleEndian(bits, width),
    );
    const expected = [repeated, repeated, repeated, ...packed];
    assert.deepEqual(readRuns(bytes, width, 11), Int32Array.from(expected, Number));
    assert.throws(() => readRuns(bytes.subarray(0, -1), width, 11), /ends too early/);
  }));
});

Deno.test("readRuns() takes only the wanted values from a run of a billion", () => {
  const bytes = Uint8Array.of(0xfe, 0xff, 0xff, 0xff, 0x07, 1);
  assert.deepEqual(readRuns(bytes, 1, 2), Int32Array.of(1, 1));
});
