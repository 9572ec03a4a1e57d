// The exact text of a table's numbers, their order, and the set of its keys.
import assert from "node:assert/strict";
import { Cells } from "../../../../src/cli/parquet/cells.ts";
import { TIMESTAMP } from "../../../../src/cli/parquet/column.ts";
import { integerCells } from "../../../../src/cli/parquet/exact_numbers.ts";
import { LatestRows } from "../../../../src/cli/rows/latest_rows.ts";
import { ValueSet } from "../../../../src/cli/rows/value_set.ts";
import fc from "../../../support/seeded_fast_check.ts";

const INT64 = fc.tuple(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(0n, 63n))
  .map(([value, shift]) => value >> shift);
const SCALE = fc.record({ digits: fc.nat(22), isTrimmed: fc.boolean() });

Deno.test("integerCells() writes a scaled integer as Intl does", () => {
  fc.assert(
    fc.property(INT64, SCALE, (value, scale) => {
      const expected = new Intl.NumberFormat("en", {
        useGrouping: false,
        minimumFractionDigits: scale.isTrimmed ? 0 : scale.digits,
        maximumFractionDigits: scale.digits,
      }).format(`${value}e-${scale.digits}` as `${number}`);
      assert.equal(integerCells(BigInt64Array.of(value), scale).textOf(0), expected);
    }),
    { numRuns: 500 },
  );
});

Deno.test("LatestRows orders decimals of different scales exactly", () => {
  const numbers = fc.array(fc.tuple(fc.oneof(INT64, fc.bigInt(-20n, 20n)), SCALE), {
    minLength: 1,
  });
  fc.assert(fc.property(numbers, (list) => {
    const rows = new LatestRows("at", [TIMESTAMP]);
    list.forEach(([value, scale], row) => rows.add(0, row, integerCells([value], scale), 0));
    const exact = list.map(([value, { digits }]) => value * 10n ** BigInt(22 - digits));
    const greatest = exact.reduce((a, b) => a > b ? a : b);
    assert.equal(rows.keptRows[0], exact.lastIndexOf(greatest));
  }));
});

Deno.test("ValueSet keeps values apart whose hashes are equal", () => {
  // The first two collide under FNV-1a.
  const texts = ["costarring", "liquid", "", ...Array.from({ length: 40_000 }, (_, i) => `k${i}`)];
  const cells = new Cells("BYTES");
  for (const text of texts) cells.addText(text);
  const set = new ValueSet();
  for (const isKnown of [false, true]) {
    for (let i = 0; i < texts.length; i++) {
      assert.equal(set.has(cells, i), isKnown);
      assert.equal(set.add(cells, i), i);
    }
  }
  assert.equal(new TextDecoder().decode(set.bytesOf(texts.length - 1)), texts.at(-1));
});
