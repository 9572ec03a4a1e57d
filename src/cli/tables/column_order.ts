// Keeps the served columns in their places when a new version has further ones.
//
// A folder's partition columns follow its files' columns, and live columns follow both. So no writer
// can put a new column after them, and the loader does.
import { replyColumns } from "../../table_format/live_columns.ts";
import type { Schema, TableColumn } from "../../table_format/schema.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { TypedColumns } from "./typed_columns.ts";

export function inServedOrder(
  typed: TypedColumns,
  { folder }: ParquetDataset,
  options: { readonly columns?: readonly string[] },
  served: Schema,
): TypedColumns {
  // With `--columns`, the user places the partition columns.
  const parts = options.columns === undefined ? folder.parts : [];
  const partitionNames = new Set(parts.flatMap(({ partition }) => [...partition.keys()]));
  const stored = new Set(typed.columns);
  const groupOf = (column: TableColumn): string =>
    !stored.has(column) ? "live" : partitionNames.has(column.name) ? "partition" : "file";
  const natural = replyColumns(typed);
  const byName = new Map(natural.map((column) => [column.name, column]));
  const groups = Map.groupBy(natural, groupOf);
  // Each place goes to the next column of its group, so a change within a group stays visible.
  const placed = replyColumns(served).flatMap(({ name }) => byName.get(name) ?? [])
    .map((column) => groups.get(groupOf(column))!.shift()!);
  const order = [...new Set([...placed, ...natural])];
  const columns = order.filter((column) => stored.has(column));
  const places = order.flatMap((column, i) => stored.has(column) ? [] : [i]);
  const isMixed = places[0] < columns.length;
  return { ...typed, columns, ...typed.live && isMixed && { live: { ...typed.live, places } } };
}
