// The runs in which Parquet stores levels and dictionary indexes.
import assert from "node:assert/strict";
import { RunReader } from "../../../../src/cli/parquet/format/hybrid_runs.ts";
import fc from "../../../support/seeded_fast_check.ts";

const ANY = 2 ** 32;

function littleEndian(value: bigint, length: number): number[] {
  return Array.from({ length }, (_, i) => Number(value >> BigInt(8 * i) & 255n));
}

Deno.test("RunReader reads repeated and packed runs of every width, and refuses a cut one", () => {
  const group = fc.array(fc.bigInt(0n, 2n ** 32n - 1n), { minLength: 9, maxLength: 9 });
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 32 }), group, fc.nat(11), (width, words, step) => {
      const [repeated, ...packed] = words.map((word) => BigInt.asUintN(width, word));
      const bits = packed.reduce((sum, value, i) => sum | value << BigInt(i * width), 0n);
      const bytes = Uint8Array.of(
        3 << 1,
        ...littleEndian(repeated, Math.ceil(width / 8)),
        1 << 1 | 1,
        ...littleEndian(bits, width),
      );
      const expected = [repeated, repeated, repeated, ...packed];
      const runs = new RunReader(bytes, width);
      const values = Int32Array.of(...runs.read(step, ANY), ...runs.read(11 - step, ANY));
      assert.deepEqual(values, Int32Array.from(expected, Number));
      assert.throws(
        () => new RunReader(bytes.subarray(0, -1), width).read(11, ANY),
        /ends too early/,
      );
    }),
  );
});

Deno.test("RunReader takes only the wanted values from a run of a billion", () => {
  const bytes = Uint8Array.of(0xfe, 0xff, 0xff, 0xff, 0x07, 1);
  assert.deepEqual(new RunReader(bytes, 1).read(2, 1), Int32Array.of(1, 1));
});

Deno.test("RunReader refuses a run of no values, and a value that is too high", () => {
  for (const [width, ...bytes] of [[2, 0, 0, 2, 1], [2, 1, 2, 1], [0, 0, 2]]) {
    assert.throws(() => new RunReader(Uint8Array.from(bytes), width).read(1, 3), /no values/);
  }
  assert.throws(() => new RunReader(Uint8Array.of(2, 3), 2).read(1, 2), /too high/);
  assert.throws(() => new RunReader(Uint8Array.of(2, 3), 1).read(1, 1), /too high/);
  assert.throws(() => new RunReader(Uint8Array.of(5, 0), 1).read(1, 1), /ends too early/);
});
