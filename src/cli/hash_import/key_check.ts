// The first pass over a table, which checks its keys before anything is written.
import { KEY_BYTES_BOUND } from "../../limits.ts";
import { isDecimal, isFloat, isScalar } from "../../table_format/value_type.ts";
import type { Cells } from "../parquet/cells.ts";
import type { ParquetDataset, Slice } from "../parquet/parquet_dataset.ts";
import { isAllowed } from "../rows/allowed_checks.ts";
import { checkTies, keyTypeError, REPEATED, shown } from "../rows/key_errors.ts";
import type { KeyTemplate } from "../rows/key_template.ts";
import { LatestRows } from "../rows/latest_rows.ts";
import { joinedOrder, orderViews } from "../rows/row_order.ts";
import type { TableOptions } from "../rows/table_options.ts";
import { ValueSet } from "../rows/value_set.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import { fieldView, isFieldType } from "./field_cells.ts";
import { KeyParts } from "./key_parts.ts";

const SLICE_BYTES = 262_144;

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
  const rows = latest === undefined ? null : new LatestRows();
  const views = [
    ...template.columns.map((name) => fieldView(table, name)),
    ...orderViews(table, latest ?? []),
  ];
  const all = new ValueSet();
  const parts = new KeyParts(template.columns.length);
  for (const slice of table.slices(views, SLICE_BYTES, Infinity)) {
    for (const [i, column] of template.columns.entries()) {
      checkNulls(slice, column, slice.columns[i]);
    }
    const keys = template.render(slice.columns);
    const order = rows && joinedOrder(slice.columns.slice(template.columns.length));
    for (let row = 0; row < slice.count; row++) {
      if (keys.endOf(row) - keys.startOf(row) > KEY_BYTES_BOUND) {
        throw keyError(keys, slice, row, `is longer than ${KEY_BYTES_BOUND} bytes`);
      }
      const countBefore = all.size;
      const key = all.add(keys, row);
      if (all.size > countBefore) parts.add(key, slice.columns, row);
      else if (!parts.matches(key, slice.columns, row)) throw keyError(keys, slice, row, AMBIGUOUS);
      else if (rows === null) throw keyError(keys, slice, row, REPEATED);
      rows?.add(key, slice.rowInTable + row, order!, row);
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

const AMBIGUOUS = "is also the key of an earlier row with other values in its columns: " +
  "separate the columns in --key with a character that their values lack";

function checkKeyType(table: ParquetDataset, column: string): void {
  const types = table.typesOf(column);
  const refused = types.find((type) => isFloat(type) || !isScalar(type) || !isFieldType(type));
  if (refused !== undefined) throw keyTypeError(column, refused);
  table.typeOf(column);
  // Decimals of different scales would give one entity several keys.
  if (new Set(types.map((type) => isDecimal(type) ? type.digits : 0)).size === 1) return;
  throw new Error(
    `the key's column ${JSON.stringify(column)} has the types ${table.typeNameOf(column)}: ` +
      "convert it to one scale",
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

function place({ path, rowInFile }: Slice, row: number): string {
  return `row ${rowInFile + row + 1} of ${path}`;
}
