// The first pass over a table, which checks its keys before anything is written.
import { KEY_BYTES_BOUND } from "../../limits.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { Cells } from "./cells.ts";
import type { KeyTemplate } from "./key_template.ts";
import { LatestRows } from "./latest_rows.ts";
import type { Slice, Table } from "./table.ts";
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

/** Reads the keys. Throws for a null, a float or a long key, and without `latest` for a repeated one. */
export function checkKeys(
  table: Table,
  template: KeyTemplate,
  latest: string | undefined,
  line: ProgressLine,
): TableKeys {
  for (const column of template.columns) checkKeyType(table, column);
  const rows = latest === undefined ? null : new LatestRows(latest, table.typesOf(latest));
  const names = latest === undefined ? template.columns : [...template.columns, latest];
  const all = new ValueSet();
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
      if (rows !== null) rows.add(key, slice.rowInTable + row, slice.columns.at(-1)!, row);
      else if (all.size === countBefore) throw keyError(keys, slice, row, REPEATED);
    }
    line.show(`checking the keys: ${Math.floor(100 * slice.rowInTable / table.rowCount)} %`);
  }
  const keptRows = rows?.keptRows(table.rowCount) ?? null;
  return { all, keptRows, tieCount: rows?.tieCount ?? 0 };
}

const REPEATED = "is repeated: add a column to --key, " +
  "or keep each key's row with the greatest value with --latest COLUMN";

function checkKeyType(table: Table, column: string): void {
  const type = table.typesOf(column).find(({ kind }) => /float|vector|unsupported/.test(kind));
  if (type === undefined) return;
  const hint = type.kind === "float" ? " (pandas turns integers with nulls into floats)" : "";
  throw new Error(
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
  const key = JSON.stringify(keys.textOf(row).slice(0, SHOWN_KEY_LENGTH_MAX));
  return new Error(`the key ${key} in ${place(slice, row)} ${problem}`);
}

function place({ path, rowInFile }: Slice, row: number): string {
  return `row ${rowInFile + row + 1} of ${path}`;
}
