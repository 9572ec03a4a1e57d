// The first pass over a table, which checks its keys before anything is written.
import { isAllowed } from "./allowed_checks.ts";
import { KEY_BYTES_BOUND } from "../../limits.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { Cells } from "../parquet/cells.ts";
import type { ColumnType } from "../parquet/column.ts";
import { haveCommonType } from "../parquet/common_type.ts";
import { KeyParts } from "./key_parts.ts";
import type { KeyTemplate } from "./key_template.ts";
import { LatestRows } from "./latest_rows.ts";
import type { ParquetDataset, Slice } from "../parquet/parquet_dataset.ts";
import type { TableOptions } from "./table_options.ts";
import { ValueSet } from "./value_set.ts";

const SLICE_BYTES = 262_144;
const SHOWN_KEY_LENGTH_MAX = 200;

export interface TableKeys {
  readonly all: ValueSet;
  /** With `--latest`: a byte for each row, which is 1 if the row is loaded. */
  readonly keptRows: Uint8Array | null;
  /** The number of keys for which `--latest` found several rows with the greatest value. */
  readonly tieCount: number;
}

/**
 * Reads the keys. Throws for a null, a float or a long key, and for one that two entities share.
 * Also throws for a repeated key, unless `--latest` can choose one of its rows.
 */
export function checkKeys(
  table: ParquetDataset,
  template: KeyTemplate,
  { latest, verify, ...checks }: Pick<TableOptions, "latest" | "allow" | "force" | "verify">,
  line: ProgressLine,
): TableKeys {
  for (const column of template.columns) checkKeyType(table, column);
  if (latest !== undefined) table.checkTypes(latest);
  const rows = latest === undefined ? null : new LatestRows(latest, table.typesOf(latest));
  const names = latest === undefined ? template.columns : [...template.columns, latest];
  const all = new ValueSet();
  const parts = new KeyParts(template.columns.length);
  for (const slice of table.slices(names, SLICE_BYTES, Infinity)) {
    for (const [i, column] of template.columns.entries()) {
      checkNulls(slice, column, slice.columns[i]);
    }
    const keys = template.render(slice.columns);
    for (let row = 0; row < slice.count; row++) {
      if (keys.endOf(row) - keys.startOf(row) > KEY_BYTES_BOUND) {
        throw keyError(keys, slice, row, `is longer than ${KEY_BYTES_BOUND} bytes`);
      }
      const countBefore = all.size;
      const key = all.add(keys, row);
      if (all.size > countBefore) parts.add(key, slice.columns, row);
      else if (!parts.matches(key, slice.columns, row)) throw keyError(keys, slice, row, AMBIGUOUS);
      else if (rows === null) throw keyError(keys, slice, row, REPEATED);
      rows?.add(key, slice.rowInTable + row, slice.columns.at(-1)!, row);
    }
    line.show(`checking the keys: ${Math.floor(100 * slice.rowInTable / table.rowCount)} %`);
  }
  if (rows !== null && !isAllowed(checks, "ties") && !verify) {
    checkTies(table, rows, (key) => new TextDecoder().decode(all.bytesOf(key)));
  }
  const keptRows = rows === null ? null : new Uint8Array(table.rowCount);
  for (const row of rows?.keptRows ?? []) keptRows![row] = 1;
  return { all, keptRows, tieCount: rows?.tieCount ?? 0 };
}

export const REPEATED: string = "is repeated: add a column to --key, " +
  "or keep each key's row with the greatest value with --latest COLUMN";
const AMBIGUOUS = "is also the key of an earlier row with other values in its columns: " +
  "separate the columns in --key with a character that their values lack";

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

function checkKeyType(table: ParquetDataset, column: string): void {
  const type = table.typesOf(column).find(({ kind }) => /float|vector|unsupported/.test(kind));
  if (type === undefined) {
    // Decimals of different scales would give one entity several keys.
    const scaleOf = ({ name, digits }: ColumnType): number => name === "decimal" ? digits! : 0;
    return table.checkTypes(column, (a, b) => haveCommonType(a, b) && scaleOf(a) === scaleOf(b));
  }
  throw keyTypeError(column, type);
}

export function keyTypeError(column: string, type: ColumnType): Error {
  const hint = type.kind === "float" ? " (pandas turns integers with nulls into floats)" : "";
  return new Error(
    `the key's column ${JSON.stringify(column)} has the type ${type.name}${hint}: ` +
      "convert it to integers or strings",
  );
}

function checkNulls(slice: Slice, column: string, cells: Cells): void {
  for (let row = 0; row < slice.count; row++) {
    if (!cells.isNull(row)) continue;
    throw new Error(`the key's column ${JSON.stringify(column)} is null in ${place(slice, row)}`);
  }
}

function keyError(keys: Cells, slice: Slice, row: number, problem: string): Error {
  return new Error(`the key ${shown(keys.textOf(row))} in ${place(slice, row)} ${problem}`);
}

export function shown(key: string): string {
  return JSON.stringify(key.slice(0, SHOWN_KEY_LENGTH_MAX));
}

function place({ path, rowInFile }: Slice, row: number): string {
  return `row ${rowInFile + row + 1} of ${path}`;
}
