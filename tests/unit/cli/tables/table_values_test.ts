// The exact text of a table's numbers, their conversions, and the set of its keys.
import assert from "node:assert/strict";
import { Cells } from "../../../../src/cli/parquet/cells.ts";
import { numberTexts } from "../../../../src/cli/hash_import/number_texts.ts";
import { convertedCells, UnfitValue } from "../../../../src/cli/parquet/cell_conversion.ts";
import { decimalType } from "../../../../src/cli/parquet/column.ts";
import { int96Cells } from "../../../../src/cli/parquet/format/value_decoders.ts";
import { integerCells, integerOf } from "../../../../src/cli/parquet/integer_cells.ts";
import { isUnsigned, type ValueType, widthOf } from "../../../../src/table_format/value_type.ts";
import { ValueSet } from "../../../../src/cli/rows/value_set.ts";
import fc from "../../../support/seeded_fast_check.ts";

const INT64 = fc.tuple(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(0n, 63n))
  .map(([value, shift]) => value >> shift);
const SCALE = fc.record({ digits: fc.nat(22), isTrimmed: fc.boolean() });

Deno.test("numberTexts() writes a scaled integer as Intl does", () => {
  fc.assert(
    fc.property(INT64, SCALE, (value, scale) => {
      const expected = new Intl.NumberFormat("en", {
        useGrouping: false,
        minimumFractionDigits: scale.isTrimmed ? 0 : scale.digits,
        maximumFractionDigits: scale.digits,
      }).format(`${value}e-${scale.digits}` as `${number}`);
      const { digits, isTrimmed } = scale;
      const type: ValueType = isTrimmed ? { name: "duration", digits } : decimalType(38, digits);
      for (const cells of [Cells.sharing(BigInt64Array.of(value)), integerCells([value, -1n])]) {
        assert.equal(numberTexts(cells, type).textOf(0), expected);
      }
    }),
    { numRuns: 500 },
  );
});

Deno.test("convertedCells() gives an integer type exactly the values that it holds", () => {
  const types = fc.constantFrom<ValueType>(
    ...(["int8", "int16", "int32", "int64", "uint8", "uint16", "uint32", "uint64"] as const)
      .map((name) => ({ name })),
    decimalType(38, 0),
    decimalType(38, 3),
    decimalType(76, 5),
  );
  const values = fc.tuple(fc.constantFrom(0, 7, 8, 15, 16, 31, 32, 63, 64, 127), fc.boolean())
    .chain(([bits, isNegative]) =>
      fc.bigInt(-2n, 2n).map((offset) => (isNegative ? -1n : 1n) * 2n ** BigInt(bits) + offset)
    );
  const fitted = (value: bigint, type: ValueType): bigint =>
    type.precision !== undefined
      ? value % 10n ** BigInt(type.precision)
      : (isUnsigned(type) ? BigInt.asUintN : BigInt.asIntN)(8 * widthOf(type), value);
  fc.assert(
    fc.property(values, types, types, (any, from, to) => {
      const value = fitted(any, from);
      const stored = convertedCells(integerCells([value]), decimalType(76, from.digits ?? 0), from);
      const product = value * 10n ** BigInt(to.digits ?? 0);
      const divisor = 10n ** BigInt(from.digits ?? 0);
      const convert = (): bigint => integerOf(convertedCells(stored, from, to), 0, !isUnsigned(to));
      if (fitted(product / divisor, to) * divisor !== product) assert.throws(convert, UnfitValue);
      else assert.equal(convert(), product / divisor);
    }),
    { numRuns: 5000 },
  );
});

Deno.test("int96Cells() is exact in each unit, also beyond the range of an int64", () => {
  const dayNs = 86_400_000_000_000n;
  const days = fc.oneof(fc.integer(), fc.integer({ min: 2_300_000, max: 2_600_000 }));
  fc.assert(
    fc.property(days, fc.bigInt(0n, dayNs - 1n), fc.constantFrom(0, 3, 6, 9), (day, ns, digits) => {
      const tickNs = 10n ** BigInt(9 - digits);
      const cells = Cells.zeros(12, 1);
      cells.view.setBigInt64(0, ns - ns % tickNs, true);
      cells.view.setInt32(8, day, true);
      const expected = (BigInt(day) - 2_440_588n) * dayNs / tickNs + ns / tickNs;
      assert.equal(integerOf(int96Cells(cells, digits), 0, true), expected);
    }),
    { numRuns: 2000 },
  );
});

Deno.test("ValueSet keeps values apart whose hashes are equal", () => {
  // The first two collide under FNV-1a.
  const texts = ["costarring", "liquid", "", ...Array.from({ length: 40_000 }, (_, i) => `k${i}`)];
  const cells = new Cells();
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
