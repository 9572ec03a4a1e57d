// Parquet files that are damaged at random, that have a huge page, or that change while they are read.
import assert from "node:assert/strict";
import { fieldView } from "../../../src/cli/hash_import/field_cells.ts";
import { Cells } from "../../../src/cli/parquet/cells.ts";
import { readParquetFooter } from "../../../src/cli/parquet/format/parquet_file.ts";
import { ParquetDataset } from "../../../src/cli/parquet/parquet_dataset.ts";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import fc from "../../support/seeded_fast_check.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const ID = ids(0, 40);
const COLUMNS = {
  id: ID,
  x: ID.map((id) => id % 3n ? 0.5 : null),
  tag: ID.map((id) => `t${id % 4n}`),
};

/** Reads all rows, and returns their number. */
function countRows(table: ParquetDataset): number {
  let rowCount = 0;
  const views = table.names.map((name) => fieldView(table, name));
  for (const { columns, count } of table.slices(views, 1000, Infinity)) {
    for (const cells of columns) assert.equal(cells.count, count);
    rowCount += count;
  }
  return rowCount;
}

Deno.test("a damaged file gives whole rows, or an error that names it", () => {
  using folder = new DataDirectory();
  const path = writeParquet(folder, "t.parquet", COLUMNS, {
    codec: "UNCOMPRESSED",
    rowGroupSize: 25,
  });
  const whole = Deno.readFileSync(path);
  const changes = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { maxLength: 3 });
  fc.assert(
    fc.property(changes, (list) => {
      const bytes = whole.slice();
      for (const [at, byte] of list) bytes[at] = byte;
      Deno.writeFileSync(path, bytes);
      try {
        const table = new ParquetDataset(path, assert.fail);
        assert.equal(countRows(table), table.rowCount);
      } catch (error) {
        const { message } = error as Error;
        if (!message.startsWith(`${path} cannot be read: `)) throw error;
        assert.doesNotMatch(message, /: (?:Cannot read prop|Offset is outside|Invalid typed)/);
      }
    }),
    { numRuns: 1000 },
  );
});

Deno.test("a page of any size is decoded in small steps", () => {
  using folder = new DataDirectory();
  const x = Array.from({ length: 1_200_000 }, (_, i) => i % 16 === 0 ? null : i);
  const options = { rowGroupSize: x.length, pageSize: 2 ** 30 };
  using file = Deno.openSync(writeParquet(folder, "t.parquet", { x }, options));
  const read = new Cells(8);
  for (const { cells, indexes } of readParquetFooter(file).columns[0].pages(file)) {
    assert.ok(indexes!.length <= 32_768);
    read.addSelected(cells, indexes!, 0, indexes!.length);
  }
  assert.ok(x.every((value, i) => Object.is(read.floatOf(i), value ?? NaN)));
});

Deno.test("a file that is rewritten after its keys were checked is not read", () => {
  using folder = new DataDirectory();
  const table = new ParquetDataset(writeParquet(folder, "t.parquet", COLUMNS), assert.fail);
  assert.equal(countRows(table), ID.length);
  writeParquet(folder, "t.parquet", { ...COLUMNS, tag: ID.map(String) });
  assert.throws(() => countRows(table), /it has changed during the import/);
});
