// Checks the columns of an update's sources against the served version, whose types their values get.
import { liveNames } from "../../table_format/live_columns.ts";
import type { Schema, TableColumn } from "../../table_format/schema.ts";
import { isFloat, typeText } from "../../table_format/value_type.ts";
import { nameOf } from "../parquet/column.ts";
import { isConvertible } from "../parquet/common_type.ts";
import { isUnnamedIndex } from "../parquet/format/pandas_columns.ts";
import type { OpenFile, ParquetDataset } from "../parquet/parquet_dataset.ts";
import { namedColumns } from "../rows/column_choice.ts";
import { keyTypeError } from "../rows/key_errors.ts";

/** The column with which the change feeds of Delta and Iceberg mark deleted rows and old values. */
const CHANGE_TYPE = "_change_type";

export interface ColumnOptions {
  readonly columns?: readonly string[];
  readonly latest?: readonly string[];
}

/** Returns the served columns that the changes have, in the served order. */
export function changedColumns(
  changes: ParquetDataset,
  schema: Schema,
  options: ColumnOptions,
): TableColumn[] {
  checkSource(changes, schema);
  const names = new Set(namedColumns(changes, options.columns ?? changes.names));
  // It throws for a name that the source lacks.
  for (const name of names) changes.typesOf(name);
  const known = [...schema.keys, ...schema.columns].map(({ name }) => name);
  const expected = new Set([...known, ...namedColumns(changes, options.latest ?? [])]);
  const unknown = [...names].filter((name) => !expected.has(name) && !isUnnamedIndex(name));
  if (unknown.length > 0) throw unknownColumnsError(changes, schema, unknown);
  const columns = schema.columns.filter(({ name }) => names.has(name));
  if (columns.length === 0) {
    throw new Error(
      `${changes.path} has none of the table's columns besides those of the key: ` +
        "to remove its rows, name it with --delete",
    );
  }
  for (const file of filesWithRows(changes)) {
    for (const column of columns) checkColumn(file, column);
  }
  return columns;
}

/** Throws unless a source lists rows by the key. A float may have been rounded to another row's ID. */
export function checkSource(source: ParquetDataset, { keys, columns }: Schema): void {
  if (source.names.includes(CHANGE_TYPE) && !columns.some(({ name }) => name === CHANGE_TYPE)) {
    throw new Error(
      `${source.path} is a change feed, which mixes new rows, old values and deletions: split it ` +
        `into the changes and the source of --delete, both without ${CHANGE_TYPE}, as ` +
        "examples/delta_changes.py does",
    );
  }
  for (const { name } of keys) source.typesOf(name);
  for (const file of filesWithRows(source)) {
    for (const key of keys) {
      const { type } = file.column(key.name);
      if (isFloat(type)) throw keyTypeError(key.name, type);
      checkColumn(file, key);
    }
  }
}

/** A writer may only guess the types of an empty file. */
function filesWithRows(source: ParquetDataset): Iterable<OpenFile> {
  return source.files().filter(({ rowCount }) => rowCount > 0);
}

function checkColumn(file: OpenFile, { name, type }: TableColumn): void {
  const quoted = JSON.stringify(name);
  // A load would read nulls, which here would overwrite the served values.
  if (!file.columns.has(name)) {
    throw new Error(
      `${file.path} lacks the column ${quoted}, which other files of its folder have: ` +
        "apply such files one after the other",
    );
  }
  const own = file.column(name).type;
  if (isConvertible(own, type)) return;
  throw new Error(
    `the column ${quoted} is ${nameOf(own)} in ${file.path}, but ${typeText(type)} in the table: ` +
      "convert it, or change its type with a whole load",
  );
}

function unknownColumnsError(changes: ParquetDataset, schema: Schema, names: string[]): Error {
  const live = liveNames(schema);
  const list = names.map((name) => JSON.stringify(name) + (live.has(name) ? " (only live)" : ""));
  return new Error(
    `${changes.path} has columns that the table does not store: ${list.join(", ")}. ` +
      "Select the others with --columns, or add them with a whole load",
  );
}
