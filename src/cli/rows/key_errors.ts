// The errors about keys that a load and an import share.
import { ROW_BYTES_MAX } from "../../table_format/schema.ts";
import { isFloat } from "../../table_format/value_type.ts";
import { type ColumnType, nameOf } from "../parquet/column.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { LatestRows } from "./latest_rows.ts";

const SHOWN_KEY_LENGTH_MAX = 200;

export const REPEATED: string = "is repeated: add a column to --key, " +
  "or keep each key's row with the greatest value with --latest COLUMN";

/** The order of a folder's files says nothing about their age. */
export function checkTies(
  table: ParquetDataset,
  rows: LatestRows,
  textOf: (key: number) => string,
): void {
  for (const { key, firstRow, lastRow } of rows.ties()) {
    const first = table.pathOf(firstRow);
    const last = table.pathOf(lastRow);
    if (first === last) continue;
    throw new Error(
      `the key ${shown(textOf(key))} has its latest value both in ` +
        `${first} and in ${last}: remove the outdated file, or pass --allow ties to keep the latter's row`,
    );
  }
}

export function keyTypeError(column: string, type: ColumnType): Error {
  const hint = isFloat(type) ? " (pandas turns integers with nulls into floats)" : "";
  return new Error(
    `the key's column ${JSON.stringify(column)} has the type ${nameOf(type)}${hint}: ` +
      "convert it to integers or strings",
  );
}

export function longRowError(shownKey: string): Error {
  return new Error(`the row with the key ${shownKey} is longer than ${ROW_BYTES_MAX} bytes`);
}

export function shown(key: string): string {
  return JSON.stringify(key.slice(0, SHOWN_KEY_LENGTH_MAX));
}
