// Keeps the served type of a timestamp whose file leaves its unit or its zone to the reader.
//
// Such a column may be served in nanoseconds, or without a zone, and its readers depend on that.
import { setImmediate } from "node:timers/promises";
import type { Schema, TableColumn } from "../../table_format/schema.ts";
import { partsOf, typeText, type ValueType, withParts } from "../../table_format/value_type.ts";
import { UnfitValue } from "../parquet/cell_conversion.ts";
import { ColumnCursor, type ColumnType } from "../parquet/column.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { storedColumn, type TypedColumns } from "./typed_columns.ts";

/** Timers and signals get their turn after this many rows. */
const TURN_ROWS = 16_384;

/** Reads each column whose type would change, and keeps the served one if all values fit it. */
export async function withServedTypes(
  typed: TypedColumns,
  table: ParquetDataset,
  served: Schema | undefined,
  signal?: AbortSignal,
): Promise<TypedColumns> {
  if (served === undefined) return typed;
  const types = new Map([...served.keys, ...served.columns].map(({ name, type }) => [name, type]));
  const all: TableColumn[] = [];
  for (const column of [...typed.keys, ...typed.columns]) {
    const type = keptType(column.type, table.typesOf(column.name), types.get(column.name));
    const kept = { ...column, type };
    const isKept = typeText(type) !== typeText(column.type) && await fits(kept, table, signal);
    all.push(isKept ? kept : column);
  }
  return { ...typed, keys: all.slice(0, typed.keys.length), columns: all.slice(typed.keys.length) };
}

/** `inFiles` are the types that `type` holds. A zone that has changed to another stays a change. */
function keptType(type: ValueType, inFiles: readonly ColumnType[], served?: ValueType): ValueType {
  if (served?.name !== type.name) return type;
  if (type.name === "timestamp") {
    const { zone, ...local } = type;
    const isInferred = inFiles.some((it) => it.isInferred);
    const isStatedZone = inFiles.some((it) => !it.isInferred && it.zone !== undefined);
    const isKept = isInferred &&
      (served.zone === zone || served.zone === undefined && !isStatedZone);
    return isKept ? { ...served.zone === zone ? type : local, digits: served.digits! } : type;
  }
  const partOf = (whole: ValueType, index: number): ValueType | undefined =>
    whole.element ?? whole.fields?.find(({ name }) => name === type.fields![index].name)?.type;
  const parts = partsOf(type).map((part, i) =>
    keptType(part, inFiles.flatMap((it) => partOf(it, i) ?? []), partOf(served, i))
  );
  return withParts(type, parts);
}

async function fits(
  column: TableColumn,
  table: ParquetDataset,
  signal?: AbortSignal,
): Promise<boolean> {
  for (const file of table.files()) {
    const cursor = new ColumnCursor(storedColumn(column, file, null), file.handle);
    for (let left = file.rowCount; left > 0; left -= TURN_ROWS) {
      if (!file.read(() => skipFitting(cursor, Math.min(left, TURN_ROWS)))) return false;
      await setImmediate();
      signal?.throwIfAborted();
    }
  }
  return true;
}

/** Returns false if one of the next values does not fit the cursor's type. */
function skipFitting(cursor: ColumnCursor, count: number): boolean {
  try {
    cursor.visit(count, () => {});
    return true;
  } catch (error) {
    if ((error as Error).cause instanceof UnfitValue) return false;
    throw error;
  }
}
