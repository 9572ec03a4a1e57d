// The rows that an import takes from a table: its checked keys, and the selected columns.
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { Cells } from "../parquet/cells.ts";
import { chosenColumns, missingKeyError, refuseTypes } from "../rows/column_choice.ts";
import type { KeyTemplate } from "../rows/key_template.ts";
import { joined, RowBatch } from "../rows/row_batch.ts";
import { RowRate } from "../rows/row_rate.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { TableOptions } from "../rows/table_options.ts";
import { CALL_BYTES } from "../rows/table_target.ts";
import { fieldView, isFieldType } from "./field_cells.ts";
import { checkKeys, type TableKeys } from "./key_check.ts";

/** Even with short keys and one column, this many rows fill a call. */
const CALL_ROWS_MAX = 32_768;

export class RowSource {
  readonly template: KeyTemplate;
  /** The columns that become fields. */
  readonly fields: readonly string[];
  readonly keys: TableKeys;
  /** For each field, the nulls and NaNs in the batches so far. */
  readonly nullCounts: number[];
  /** The fields whose lists were rounded to float32, in the batches so far. */
  readonly roundedFields: Set<string> = new Set();
  readonly #rate: RowRate;

  /** Checks the columns' types and the keys, and throws if the table cannot be loaded. */
  constructor(readonly table: ParquetDataset, options: TableOptions, readonly line: ProgressLine) {
    if (options.key === undefined) throw missingKeyError(table, exampleTemplate);
    this.template = options.key;
    this.fields = fieldsOf(table, options.key, options.columns);
    this.keys = checkKeys(table, options.key, options, line);
    this.nullCounts = this.fields.map(() => 0);
    this.#rate = new RowRate(options.rate);
  }

  get rowCount(): number {
    return this.keys.all.size;
  }

  /** Yields the rows, in batches that make about one call for each of `nodeCount` nodes. */
  async *batches(nodeCount: number): AsyncGenerator<RowBatch> {
    const bytes = CALL_BYTES * nodeCount;
    const rowsMax = Math.min(CALL_ROWS_MAX * nodeCount, this.#rate.batchRowsMax);
    let count = 0;
    for (const batch of joined(this.#keptRows(bytes, rowsMax), bytes, rowsMax)) {
      for (const [i, cells] of batch.columns.entries()) this.nullCounts[i] += countNulls(cells);
      await this.#rate.waitFor(batch.count);
      yield batch;
      count += batch.count;
      this.line.report(count, count / this.rowCount);
    }
  }

  *#keptRows(bytes: number, rowsMax: number): Generator<RowBatch> {
    const { table, template, fields, keys: { keptRows } } = this;
    const views = [...template.columns, ...fields]
      .map((name) => fieldView(table, name, () => this.roundedFields.add(name)));
    const slices = table.slices(views, bytes, rowsMax);
    for (const { columns, rowInTable } of slices) {
      const all = new RowBatch(template.render(columns), columns.slice(template.columns.length));
      yield keptRows === null ? all : all.filter((row) => keptRows[rowInTable + row] === 1);
    }
  }
}

function fieldsOf(table: ParquetDataset, key: KeyTemplate, selected?: readonly string[]): string[] {
  const fields = chosenColumns(table, key.columns, selected);
  refuseTypes(table, fields, isFieldType);
  return fields;
}

function exampleTemplate(column: string): string {
  const prefix = /^([a-z]+)_id$/i.exec(column)?.[1] ?? "row";
  return `${prefix}:{${column}}`;
}

function countNulls(cells: Cells): number {
  let count = 0;
  for (let row = 0; row < cells.count; row++) if (cells.isNull(row)) count++;
  return count;
}
