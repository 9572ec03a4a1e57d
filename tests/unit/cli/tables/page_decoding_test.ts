// The compression and the encodings of Parquet's pages, sound and damaged.
import assert from "node:assert/strict";
import type { Encoding, ParquetType } from "hyparquet";
import { Cells } from "../../../../src/cli/parquet/cells.ts";
import {
  decompressBlock,
  decompressFramesOrBlock,
} from "../../../../src/cli/parquet/format/lz4_blocks.ts";
import { valueReader } from "../../../../src/cli/parquet/format/page_values.ts";
import { nestedPages } from "../../../../src/cli/parquet/format/nested_pages.ts";
import { leafTypeOf } from "../../../../src/cli/parquet/format/value_types.ts";
import type { Shape } from "../../../../src/cli/parquet/format/column_shape.ts";
import fc from "../../../support/seeded_fast_check.ts";

/** Returns a block with the literals, a match that repeats the last 20 times, and a final 7. */
function blockOf(literals: readonly number[]): number[] {
  const length = literals.length < 15 ? [literals.length << 4 | 15] : [255, literals.length - 15];
  return [...length, ...literals, 1, 0, 1, 0x10, 7];
}

Deno.test("LZ4 is read as a bare block or in frames, and only at its exact length", () => {
  fc.assert(
    fc.property(
      fc.array(fc.nat(255), { minLength: 1, maxLength: 200, size: "max" }),
      (literals) => {
        const plain = Uint8Array.of(...literals, ...Array(20).fill(literals.at(-1)), 7);
        const block = Uint8Array.from(blockOf(literals));
        const frame = [0, 0, 0, plain.length, 0, 0, 0, block.length, ...block];
        assert.deepEqual(decompressFramesOrBlock(block, plain.length), plain);
        assert.deepEqual(
          decompressFramesOrBlock(Uint8Array.of(...frame, ...frame), 2 * plain.length),
          Uint8Array.of(...plain, ...plain),
        );
        for (const error of [-1, 1]) {
          assert.throws(() => decompressBlock(block, plain.length + error), /corrupt/);
        }
      },
    ),
  );
});

Deno.test("random bytes in LZ4 give their length or an error", () => {
  fc.assert(
    fc.property(fc.uint8Array(), fc.nat(40), (bytes, length) => {
      try {
        assert.equal(decompressFramesOrBlock(bytes, length).length, length);
      } catch (error) {
        assert.match(`${error}`, /a page in LZ4 is corrupt/);
      }
    }),
    { numRuns: 2000 },
  );
});

Deno.test("valueReader() refuses a page that does not hold its values", () => {
  /** Returns the differences of one value: blocks of 128, 4 miniblocks, the count, and a zigzag. */
  const single = (zigzag: number): number[] => [0x80, 1, 4, 1, zigzag];
  const cases: readonly (readonly [ParquetType, Encoding, number[], RegExp])[] = [
    ["INT32", "PLAIN", [1, 2], /ends too early/],
    ["FLOAT", "BYTE_STREAM_SPLIT", Array(8).fill(0), /wrong number of values/],
    ["INT32", "DELTA_BINARY_PACKED", [0x80, 1, 4, 2, 0], /wrong header/],
    ["INT32", "DELTA_BINARY_PACKED", [0, 4, 1, 0], /wrong header/],
    ["BYTE_ARRAY", "DELTA_LENGTH_BYTE_ARRAY", [...single(4), 97], /wrong length/],
    ["BYTE_ARRAY", "DELTA_BYTE_ARRAY", [...single(0), ...single(1)], /wrong length/],
    ["BYTE_ARRAY", "DELTA_BYTE_ARRAY", [...single(2), ...single(0)], /wrong length/],
    ["BOOLEAN", "RLE", [9, 0, 0, 0, 2, 1], /ends too early/],
  ];
  for (const [type, encoding, bytes, message] of cases) {
    const page = Uint8Array.of(...bytes, 0, 0, 0, 0).subarray(0, bytes.length);
    const leaf = { element: { name: "x", type }, children: [], count: 1, path: ["x"] };
    assert.throws(() => valueReader(page, encoding, leaf, () => 1)(1), message);
  }
});

Deno.test("a string must be UTF-8", () => {
  const { decode } = leafTypeOf({ name: "x", type: "BYTE_ARRAY", converted_type: "UTF8" });
  assert.throws(() => decode!(Cells.sharing(Uint8Array.of(0xc3, 0xa9))), /not valid UTF-8/);
});

Deno.test("nestedPages() refuses levels that contradict each other", () => {
  const leaf: Shape = {
    type: { name: "float32" },
    definition: 2,
    repetition: 0,
    parts: [],
    path: [],
  };
  const fields = ["key", "value"].map((name) => ({ name, type: leaf.type }));
  const type = { name: "map", fields } as const;
  const map: Shape = { type, definition: 1, repetition: 1, parts: [leaf, leaf], path: [] };
  /** Takes each leaf's definition levels and repetition levels. */
  const read = (...leaves: [number[], number[]][]): unknown => {
    const pages = leaves.map(([definitions, repetitions]) => ({
      cells: Cells.zeros(4, definitions.length),
      indexes: null,
      definitionLevels: Int32Array.from(definitions),
      repetitionLevels: Int32Array.from(repetitions),
    }));
    return [...nestedPages(map, type, () => [pages.shift()!].values(), 100)];
  };
  const pair: [number[], number[]] = [[2, 2], [0, 1]];
  read(pair, pair);
  const wrong: [number[], number[]][] = [
    [[1, 2], [0, 1]],
    [[2, 1], [0, 1]],
    [[2, 2], [1, 1]],
    [[2, 2], [0, 0]],
    [[2], [0]],
    [[0], [0]],
    [[2, 2, 2], [0, 1, 0]],
  ];
  for (const levels of wrong) {
    assert.throws(() => read(levels, pair), /its levels do not describe/);
    assert.throws(() => read(pair, levels), /its levels do not describe/);
  }
});
