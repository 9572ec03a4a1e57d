// The types and the nulls of the columns that folders stand for.
import assert from "node:assert/strict";
import { partitionColumns } from "../../../../src/cli/parquet/partition_columns.ts";

/** Returns the type of each file's column, or null where its value is null. */
function typesOf(writer: string, ...texts: string[]): (string | null)[] {
  const files = texts.map((text) => ({
    partition: new Map([["x", text]]),
    writer,
    declaredTypes: new Map(),
  }));
  return partitionColumns(files, []).map(([column]) =>
    column.hasOnlyNulls ? null : column.type.name
  );
}

Deno.test("partitionColumns() knows each writer's name for a null", () => {
  assert.deepEqual(typesOf("DuckDB version v1.1.3", "NULL", "1"), [null, "int64"]);
  assert.deepEqual(typesOf("parquet-cpp", "_NULL_", "1"), [null, "int64"]);
  assert.deepEqual(typesOf("parquet-mr", "NULL", "1"), ["string", "string"]);
  assert.deepEqual(typesOf("DuckDB", "NULL", "__HIVE_DEFAULT_PARTITION__"), ["string", null]);
});

Deno.test("partitionColumns() guesses no type that would change a value", () => {
  for (const text of ["2026-02-30", "2026-03-01 25:00:00", "TRUE", "007"]) {
    assert.deepEqual(typesOf("", text), ["string"]);
  }
});
