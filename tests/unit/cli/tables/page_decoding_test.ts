// The compression and the encodings of Parquet's pages, sound and damaged.
import assert from "node:assert/strict";
import type { Encoding, ParquetType } from "hyparquet";
import { Cells } from "../../../../src/cli/parquet/cells.ts";
import {
  decompressBlock,
  decompressFramesOrBlock,
} from "../../../../src/cli/parquet/format/lz4_blocks.ts";
import { valueReader } from "../../../../src/cli/parquet/format/page_values.ts";
import { valueTypeOf } from "../../../../src/cli/parquet/format/value_types.ts";
import { listPages } from "../../../../src/cli/parquet/format/list_pages.ts";
import { OpenVector } from "../../../../src/cli/parquet/open_vector.ts";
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
  const type = valueTypeOf({ name: "x", type: "BYTE_ARRAY", converted_type: "UTF8" });
  assert.throws(() => type.encode([Uint8Array.of(0xc3), Uint8Array.of(0xa9)]), /not valid UTF-8/);
});

Deno.test("listPages() refuses a list that is both empty and continued", () => {
  for (const levels of [[1, 2], [2, 1]]) {
    const page = {
      cells: Cells.ofFloats(Float32Array.of(1, 2)),
      indexes: null,
      definitionLevels: Int32Array.from(levels),
      repetitionLevels: Int32Array.of(0, 1),
    };
    assert.throws(() => [...listPages([page], 2, new OpenVector())], /belongs to no list/);
  }
});
