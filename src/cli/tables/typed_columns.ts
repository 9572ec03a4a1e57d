// A file's columns as a versioned table takes them: one type for each, and values in its stored form.
import {
  COLUMNS_MAX,
  isKeyType,
  isTableType,
  KEY_COLUMNS_MAX,
  type LiveColumns,
  NESTED_FIELDS_MAX,
  nestedFieldCount,
  ROW_BYTES_MAX,
  STATUS_COLUMN,
  type TableColumn,
} from "../../table_format/schema.ts";
import {
  isDate,
  isDecimal,
  partsOf,
  type ValueType,
  withParts,
} from "../../table_format/value_type.ts";
import { readAs } from "../parquet/cell_conversion.ts";
import { type Column, type ColumnType, type Page, rowCountOf } from "../parquet/column.ts";
import type { OpenFile, ParquetDataset } from "../parquet/parquet_dataset.ts";
import { chosenColumns, namedColumns, refuseTypes } from "../rows/column_choice.ts";
import { keyTypeError } from "../rows/key_errors.ts";

/** The rows of a table that a load takes, by their numbers. */
export interface RowChoice {
  has(row: number): boolean;
}

export interface TypedColumns {
  readonly keys: readonly TableColumn[];
  readonly columns: readonly TableColumn[];
  readonly live?: LiveColumns;
}

/** Returns the columns without their counts. Throws if a table cannot have them. */
export function typedColumns(
  table: ParquetDataset,
  key: readonly string[],
  selected?: readonly string[],
): TypedColumns {
  const keyNames = namedColumns(table, key);
  const keys = keyNames.map((name) => ({ name, type: keyTypeOf(table, name), nullCount: 0 }));
  const others = selected && namedColumns(table, selected).filter((it) => !keyNames.includes(it));
  const names = chosenColumns(table, keyNames, others);
  refuseTypes(table, names, isTableType);
  if ([...keyNames, ...names].includes(STATUS_COLUMN)) {
    throw new Error(`the column name ${STATUS_COLUMN} is reserved for replies: rename the column`);
  }
  if (names.length > COLUMNS_MAX || keyNames.length > KEY_COLUMNS_MAX) {
    throw new Error(
      `a table has at most ${COLUMNS_MAX} columns, and ${KEY_COLUMNS_MAX} more in its key`,
    );
  }
  const columns = names.map((name) => ({ name, type: stored(table.typeOf(name)), nullCount: 0 }));
  if (nestedFieldCount(columns) > NESTED_FIELDS_MAX) {
    throw new Error(
      `a table's nested columns have at most ${NESTED_FIELDS_MAX} fields: select fewer with --columns`,
    );
  }
  return { keys, columns };
}

/** Snowflake's integers are decimals. A column of only nulls has a type only in an empty table. */
function keyTypeOf(table: ParquetDataset, name: string): ValueType {
  const asKey = (type: ColumnType): ValueType => {
    if (isDecimal(type) && type.digits === 0) return { name: "int64" };
    if (type.name === "null") return { name: "string" };
    return isDate(type) ? { name: "date32" } : stored(type);
  };
  const refused = table.typesOf(name).find((type) => type.unsupported || !isKeyType(asKey(type)));
  if (refused !== undefined) throw keyTypeError(name, refused);
  return asKey(table.typeOf(name));
}

/** Leaves out what only the reader needs. */
function stored({ isInferred: _, ...type }: ColumnType): ValueType {
  return withParts(type, partsOf(type).map(stored));
}

/** Returns a column of one file whose cells start with the stored bytes of its values. */
export function storedColumn(
  { name, type }: TableColumn,
  file: OpenFile,
  kept: RowChoice | null,
): Column {
  const column = readAs(file.column(name), { type, bytesMax: ROW_BYTES_MAX });
  if (kept === null) return column;
  return { ...column, pages: (handle) => keptPages(column.pages(handle), kept, file.firstRow) };
}

function* keptPages(pages: Iterable<Page>, kept: RowChoice, firstRow: number): Generator<Page> {
  let row = firstRow;
  for (const page of pages) {
    const indexes = new Int32Array(rowCountOf(page));
    let count = 0;
    for (let i = 0; i < indexes.length; i++) {
      if (kept.has(row + i)) indexes[count++] = page.indexes?.[i] ?? i;
    }
    row += indexes.length;
    if (count > 0) yield { cells: page.cells, indexes: indexes.subarray(0, count) };
  }
}
