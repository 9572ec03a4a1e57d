// A file's columns as a versioned table takes them: one type for each, and values in its stored form.
import {
  COLUMNS_MAX,
  isKeyType,
  KEY_COLUMNS_MAX,
  type LiveColumns,
  STATUS_COLUMN,
  type TableColumn,
} from "../../tables/schema.ts";
import { typeText, type ValueType, VARIABLE, widthOf } from "../../tables/value_type.ts";
import type { Cells } from "../parquet/cells.ts";
import {
  type Column,
  constantColumn,
  ONLY_NULLS,
  type Page,
  rowCountOf,
} from "../parquet/column.ts";
import { chosenColumns, namedColumns, refuseTypes } from "../rows/column_choice.ts";
import { keyTypeError } from "../rows/key_check.ts";
import { hasValues, type OpenFile, type ParquetDataset } from "../parquet/parquet_dataset.ts";
import { convertedCells } from "./cell_conversion.ts";
import type { KeptRows } from "./kept_rows.ts";
import { ListBuilder } from "./list_builder.ts";
import { commonType, tableTypeOf } from "./table_types.ts";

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
  for (const name of keyNames) {
    const refused = table.allUsesOf(name).map(({ type }) => type)
      .find((type) => type.kind !== "null" && !isKeyType(tableTypeOf(type) ?? { name: "null" }));
    if (refused !== undefined) throw keyTypeError(name, refused);
  }
  const others = selected && namedColumns(table, selected).filter((it) => !keyNames.includes(it));
  const names = chosenColumns(table, keyNames, others);
  refuseTypes(table, names, (type) => tableTypeOf(type) === null);
  if ([...keyNames, ...names].includes(STATUS_COLUMN)) {
    throw new Error(`the column name ${STATUS_COLUMN} is reserved for replies: rename the column`);
  }
  if (names.length > COLUMNS_MAX || keyNames.length > KEY_COLUMNS_MAX) {
    throw new Error(
      `a table has at most ${COLUMNS_MAX} columns, and ${KEY_COLUMNS_MAX} more in its key`,
    );
  }
  const columnOf = (name: string): TableColumn => ({
    name,
    type: typeOf(table, name),
    nullCount: 0,
  });
  const keys = keyNames.map(columnOf)
    .map((it): TableColumn => isKeyType(it.type) ? it : { ...it, type: { name: "string" } });
  return { keys, columns: names.map(columnOf) };
}

function typeOf(table: ParquetDataset, name: string): ValueType {
  const uses = table.allUsesOf(name);
  let common: ValueType = { name: "null" };
  for (const { type, path } of uses) {
    const own = tableTypeOf(type)!;
    const next = commonType(common, own);
    if (next === null) {
      throw new Error(
        `the column ${JSON.stringify(name)} has the type ${typeText(common)} in ${uses[0].path}, ` +
          `but ${typeText(own)} in ${path}: convert it to one type`,
      );
    }
    common = next;
  }
  return common;
}

/** Returns a column of one file whose cells start with the stored bytes of its values. */
export function storedColumn(
  { name, type }: TableColumn,
  file: OpenFile,
  kept: KeptRows | null,
): Column {
  const column = file.columns.get(name);
  if (column === undefined || !hasValues(column)) return constantColumn(name, ONLY_NULLS, null);
  const values = type.element ?? type;
  const own = tableTypeOf(column.type.element ?? column.type)!;
  const width = widthOf(values);
  const isSame = own.name === values.name && own.digits === values.digits;
  const keepsIntegers = isSame && column.integerBytes === Math.max(4, width) &&
    !/^float|^null/.test(own.name);
  const isStored = keepsIntegers || width === VARIABLE || own.name === "null" ||
    isSame && /^float(?:32|64)/.test(own.name);
  const convert = isStored ? (cells: Cells) => cells : converter(values);
  function* pages(handle: Deno.FsFile): Generator<Page> {
    if (type.element !== undefined) {
      return yield* column!.pages(handle, { keepsIntegers, list: new ListBuilder(width, convert) });
    }
    for (const { cells, indexes } of column!.pages(handle, { keepsIntegers })) {
      yield { cells: convert(cells), indexes };
    }
  }
  return {
    name,
    type: column.type,
    pages: (handle) => kept ? keptPages(pages(handle), kept, file.firstRow) : pages(handle),
  };
}

/** Many pages may share the cells of a dictionary. */
function converter(type: ValueType): (cells: Cells) => Cells {
  const converted = new WeakMap<Cells, Cells>();
  return (cells) => converted.getOrInsertComputed(cells, () => convertedCells(cells, type));
}

function* keptPages(pages: Iterable<Page>, kept: KeptRows, firstRow: number): Generator<Page> {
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
