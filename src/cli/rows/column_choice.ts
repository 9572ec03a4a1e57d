// The columns that a load takes from a file, and the errors about that choice.
import { isInteger } from "../../table_format/value_type.ts";
import { EXIT_USAGE, ToolFailure } from "../tool_failure.ts";
import type { ColumnType } from "../parquet/column.ts";
import { isUnnamedIndex } from "../parquet/format/pandas_columns.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";

/**
 * Returns the columns of a flag, which was split at its commas, and may have spaces after them. A comma
 * belongs to a name if the pieces around it are not all columns of their own.
 */
export function namedColumns(table: ParquetDataset, pieces: readonly string[]): string[] {
  const names = new Set(table.names);
  const nameOf = (text: string): string => names.has(text) ? text : text.trim();
  const runLengths = [...new Set([...names].map((name) => name.split(",").length))];
  const found = new Set<string>();
  for (let at = 0; at < pieces.length;) {
    const runs = runLengths.toSorted((a, b) => b - a).map((length) =>
      pieces.slice(at, at + length)
    );
    const run =
      runs.find((it) =>
        names.has(nameOf(it.join(","))) && !it.every((piece) => names.has(nameOf(piece)))
      ) ?? [pieces[at]];
    found.add(nameOf(run.join(",")));
    at += run.length;
  }
  return [...found];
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

/** Throws an error that names all columns whose type, over all their files, is not accepted. */
export function refuseTypes(
  table: ParquetDataset,
  names: readonly string[],
  isAccepted: (type: ColumnType) => boolean,
): void {
  const isRefused = (name: string): boolean =>
    table.typesOf(name).some((type) => type.unsupported) || !isAccepted(table.typeOf(name));
  const refused = names.filter(isRefused)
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
    !isUnnamedIndex(name) &&
    table.typesOf(name).every((type) =>
      isInteger(type) || type.name === "string" || type.digits === 0
    )
  );
  const column = candidates.find((name) => /id$/i.test(name)) ?? candidates[0] ?? "id";
  const example = exampleOf(column).replaceAll("'", "'\\''");
  return new ToolFailure(
    EXIT_USAGE,
    `${table.path} needs a key for its rows, such as --key '${example}'. ${table.columnList()}`,
  );
}
