// The one type of a table's column: from its writer's metadata, its folders and all of its files.
import assert from "node:assert/strict";
import type { SchemaElement } from "hyparquet-writer";
import { hashesOf, imports, USER_KEY, writeParquet } from "../../support/data/parquet_files.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

/** A column's type in Parquet's schema, and its one value. */
type Cell = readonly [Omit<SchemaElement, "name">, unknown];

const SPARK_KEY = "org.apache.spark.sql.parquet.row.metadata";
const INTEGER: Cell = [{ type: "INT64" }, 90_500_000n];
const STRING: Cell = [{ type: "BYTE_ARRAY", converted_type: "UTF8" }, "a"];
const FLOAT32: Cell = [{ type: "FLOAT" }, 0.1];
const FLOAT64: Cell = [{ type: "DOUBLE" }, 0.1];

function timestamp(isAdjustedToUTC: boolean): Cell {
  const type = { type: "TIMESTAMP", unit: "MILLIS", isAdjustedToUTC } as const;
  return [{ type: "INT64", logical_type: type }, 1500n];
}

function decimal(scale: number): Cell {
  return [{ type: "INT64", converted_type: "DECIMAL", scale, precision: 18 }, 150n];
}

/** Writes the part `id` of a table, whose one row has the column `x`. */
function writeRow(
  folder: DataDirectory,
  id: number,
  [element, value]: Cell,
  metadata: Record<string, string> = {},
): string {
  return writeParquet(
    folder,
    `${id}.parquet`,
    { id: [BigInt(id)], x: [value] },
    {
      schema: [
        { name: "root", num_children: 2 },
        { name: "id", type: "INT64", repetition_type: "REQUIRED" },
        { name: "x", repetition_type: "OPTIONAL", ...element },
      ],
      kvMetadata: Object.entries(metadata).map(([key, value]) => ({ key, value })),
    },
  );
}

function pandas(name: string, pandasType: string, numpyType: string): Record<string, string> {
  const column =
    `{"name": "${name}", "pandas_type": "${pandasType}", "numpy_type": "${numpyType}"}`;
  return { pandas: `{"columns": [${column}], "attributes": ["\\"", NaN, -Infinity]}` };
}

function spark(type: string): Record<string, string> {
  return { [SPARK_KEY]: JSON.stringify({ fields: [{ name: "x", type }] }) };
}

Deno.test("import takes a duration's unit from the metadata of Spark and pandas", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  writeRow(folder, 1, INTEGER, spark("interval day to second"));
  writeRow(folder, 2, INTEGER, pandas("x", "object", "timedelta64[ms]"));
  const time: Cell = [{ type: "INT64", converted_type: "TIME_MICROS" }, 1n];
  writeRow(folder, 3, time, pandas("x", "timedelta64", "timedelta64[ns]"));
  assert.match(
    await imports(0, server, folder.path, ...USER_KEY),
    /x +duration\[us\] or duration\[ms\],/,
  );
  assert.deepEqual(await hashesOf(server), {
    "user:1": { x: "90.5" },
    "user:2": { x: "90500" },
    "user:3": { x: "0.000001" },
  });
});

Deno.test("import refuses a writer's other types by their names, and corrupt metadata", async () => {
  using folder = new DataDirectory();
  const cases = [
    [spark("interval year to month"), /"x" \(interval year to month\)/],
    [pandas("x", "object", "period[M]"), /"x" \(period\[M\]\)/],
    [{ pandas: "{" }, /its metadata "pandas" is corrupt/],
    [{ "ARROW:schema": "AAAA" }, /its metadata "ARROW:schema" is corrupt/],
  ] as const;
  for (const [metadata, message] of cases) {
    const path = writeRow(folder, 1, INTEGER, metadata);
    assert.match(await imports(1, { port: 1 }, path, ...USER_KEY), message);
  }
});

Deno.test("import refuses a column whose files have no common type, if it needs it", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const cases: readonly (readonly [Cell, Cell, string, string])[] = [
    [INTEGER, timestamp(true), "int64", "timestamp[ms, UTC]"],
    [timestamp(false), timestamp(true), "timestamp[ms]", "timestamp[ms, UTC]"],
    [STRING, INTEGER, "string", "int64"],
    [[{ type: "BOOLEAN" }, true], INTEGER, "bool", "int64"],
    [decimal(2), FLOAT64, "decimal(18, 2)", "float64"],
  ];
  const onlyId = [...USER_KEY, "--columns", "id"];
  for (const [a, b, first, second] of cases) {
    const message = `type ${first} in ${writeRow(folder, 1, a)}, but ${second} in ${
      writeRow(folder, 2, b)
    }`;
    for (const flags of [USER_KEY, [...onlyId, "--latest", "x"]]) {
      const text = await imports(1, server, folder.path, ...flags);
      assert.ok(text.includes(message), text);
    }
    await imports(0, server, folder.path, ...onlyId);
  }
  writeRow(folder, 2, decimal(3));
  await imports(0, server, folder.path, ...USER_KEY);
  assert.match(
    await imports(1, server, folder.path, "--key", "k:{x}"),
    /\(18, 2\) or .* one scale/,
  );
});

Deno.test("import widens float32 beside float64, and ignores the type of only nulls", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  writeRow(folder, 1, [STRING[0], null]);
  writeRow(folder, 2, FLOAT32);
  writeRow(folder, 3, FLOAT64);
  assert.match(await imports(0, server, folder.path, ...USER_KEY), /float32 or float64, 1 null/);
  assert.deepEqual(await hashesOf(server), {
    "user:1": { x: "nan" },
    "user:2": { x: `${Math.fround(0.1)}` },
    "user:3": { x: "0.1" },
  });
});

Deno.test("a partition column has the metadata's type, or else in a key its folder's text", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const name = "day=2026-03-01/new=true/part.parquet";
  const load = async (metadata: Record<string, string>, code: number = 0): Promise<string> => {
    const kvMetadata = Object.entries(metadata).map(([key, value]) => ({ key, value }));
    writeParquet(folder, name, { id: [1n] }, { kvMetadata });
    return await imports(code, server, folder.path, "--key", "k:{day}");
  };
  await load({});
  assert.deepEqual(await hashesOf(server), { "k:2026-03-01": { id: "1", new: "1" } });
  await load(pandas("new", "unicode", "object"));
  await load(pandas("day", "date", "object"));
  assert.deepEqual(await hashesOf(server), {
    "k:2026-03-01": { id: "1", new: "true" },
    "k:1772323200": { id: "1", new: "1" },
  });
  assert.match(
    await load(pandas("new", "int64", "int64"), 1),
    /"new" \(int64 in the metadata, but "true" in a folder\)/,
  );
});
