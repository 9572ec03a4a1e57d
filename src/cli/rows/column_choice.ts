// The columns that a load takes from a file, and the errors about that choice.
import { EXIT_USAGE, ToolFailure } from "../tool_failure.ts";
import type { ColumnType } from "../parquet/column.ts";
import { isUnnamedIndex } from "../parquet/format/pandas_columns.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";

/** Returns the columns of a flag, which may have spaces after its commas. */
export function namedColumns({ names }: ParquetDataset, typed: readonly string[]): string[] {
  return [...new Set(typed.map((name) => names.includes(name) ? name : name.trim()))];
}

/** Returns the selected columns, or else all but the key's. */
export function chosenColumns(
  table: ParquetDataset,
  key: readonly string[],
  selected?: readonly string[],
): string[] {
  const chosen = selected === undefined
    ? table.names.filter((name) => !key.includes(name) && !isUnnamedIndex(name))
    : namedColumns(table, selected);
  if (chosen.length === 0) throw new Error(`${table.path} has no columns besides those of the key`);
  return chosen;
}

/** Throws an error that names all columns with a refused type. */
export function refuseTypes(
  table: ParquetDataset,
  names: readonly string[],
  isRefused: (type: ColumnType) => boolean,
): void {
  const refused = names.filter((name) => table.allUsesOf(name).some(({ type }) => isRefused(type)))
    .map((name) => `${JSON.stringify(name)} (${table.typeNameOf(name)})`);
  if (refused.length === 0) return;
  throw new Error(
    `${table.path} has columns of unsupported types: ${refused.join(", ")}. ` +
      "Convert them, or select the others with --columns",
  );
}

/** `exampleOf` returns a value of `--key` for a likely column. */
export function missingKeyError(
  table: ParquetDataset,
  exampleOf: (column: string) => string,
): ToolFailure {
  const candidates = table.names.filter((name) =>
    !isUnnamedIndex(name) && table.typesOf(name).every(({ kind }) => /integer|text/.test(kind))
  );
  const column = candidates.find((name) => /id$/i.test(name)) ?? candidates[0] ?? "id";
  const example = exampleOf(column).replaceAll("'", "'\\''");
  return new ToolFailure(
    EXIT_USAGE,
    `${table.path} needs a key for its rows, such as --key '${example}'. ${table.columnList()}`,
  );
}
