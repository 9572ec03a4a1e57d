// The rows that an import takes from a table: its checked keys, and the selected columns.
import { sleep } from "../../runtime/sleep.ts";
import { EXIT_USAGE, ToolFailure } from "../tool_failure.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { Cells } from "./cells.ts";
import { checkKeys, type TableKeys } from "./key_check.ts";
import type { KeyTemplate } from "./key_template.ts";
import { isUnnamedIndex } from "./parquet/pandas_columns.ts";
import { joined, RowBatch } from "./row_batch.ts";
import type { Table } from "./table.ts";
import type { TableOptions } from "./table_options.ts";
import { CALL_BYTES } from "./table_target.ts";

/** Even with short keys and one column, this many rows fill a call. */
const CALL_ROWS_MAX = 32_768;
/** Under `--rate`, a second's rows are spread over this many batches. */
const BATCHES_PER_SECOND = 50;

export class RowSource {
  readonly template: KeyTemplate;
  /** The columns that become fields. */
  readonly fields: readonly string[];
  readonly keys: TableKeys;
  /** For each field, the nulls and NaNs in the batches so far. */
  readonly nullCounts: number[];
  readonly #rate: number;

  /** Checks the columns' types and the keys, and throws if the table cannot be loaded. */
  constructor(readonly table: Table, options: TableOptions, readonly line: ProgressLine) {
    if (options.key === undefined) throw missingKeyError(table);
    this.template = options.key;
    this.fields = fieldsOf(table, options.key, options.columns);
    this.keys = checkKeys(table, options.key, options, line);
    this.nullCounts = this.fields.map(() => 0);
    this.#rate = options.rate ?? Infinity;
  }

  get rowCount(): number {
    return this.keys.all.size;
  }

  /** Yields the rows, in batches that make about one call for each of `nodeCount` nodes. */
  async *batches(nodeCount: number): AsyncGenerator<RowBatch> {
    const bytes = CALL_BYTES * nodeCount;
    const rowsMax = Math.min(CALL_ROWS_MAX * nodeCount, Math.ceil(this.#rate / BATCHES_PER_SECOND));
    let dueAtMs = performance.now();
    let count = 0;
    for (const batch of joined(this.#keptRows(bytes, rowsMax), bytes, rowsMax)) {
      for (const [i, cells] of batch.columns.entries()) this.nullCounts[i] += countNulls(cells);
      // Time that was lost to a slow server is not made up in a burst.
      dueAtMs = Math.max(dueAtMs + 1000 * batch.count / this.#rate, performance.now());
      const waitMs = dueAtMs - performance.now();
      if (waitMs > 0) await sleep(waitMs);
      yield batch;
      count += batch.count;
      this.line.report(count, count / this.rowCount);
    }
  }

  *#keptRows(bytes: number, rowsMax: number): Generator<RowBatch> {
    const { table, template, fields, keys: { keptRows } } = this;
    const slices = table.slices([...template.columns, ...fields], bytes, rowsMax);
    for (const { columns, rowInTable } of slices) {
      const all = new RowBatch(template.render(columns), columns.slice(template.columns.length));
      yield keptRows === null ? all : all.filter((row) => keptRows[rowInTable + row] === 1);
    }
  }
}

function fieldsOf(table: Table, key: KeyTemplate, selected?: readonly string[]): string[] {
  const { names, path } = table;
  const fields = selected?.map((name) => names.includes(name) ? name : name.trim()) ??
    names.filter((name) => !key.columns.includes(name) && !isUnnamedIndex(name));
  if (fields.length === 0) throw new Error(`${path} has no columns besides those of the key`);
  const refused = fields.filter((name) =>
    table.typesOf(name).some(({ kind }) => kind === "unsupported")
  ).map((name) => `${JSON.stringify(name)} (${table.typeNameOf(name)})`);
  if (refused.length > 0) {
    throw new Error(
      `${path} has columns of unsupported types: ${refused.join(", ")}. ` +
        "Convert them, or select the others with --columns",
    );
  }
  for (const name of fields) table.checkTypes(name);
  return [...new Set(fields)];
}

function missingKeyError(table: Table): ToolFailure {
  const candidates = table.names.filter((name) =>
    !isUnnamedIndex(name) && table.typesOf(name).every(({ kind }) => /integer|text/.test(kind))
  );
  const column = candidates.find((name) => /id$/i.test(name)) ?? candidates[0] ?? "id";
  const prefix = /^([a-z]+)_id$/i.exec(column)?.[1] ?? "row";
  const example = `${prefix}:{${column}}`.replaceAll("'", "'\\''");
  return new ToolFailure(
    EXIT_USAGE,
    `${table.path} needs a key for its rows, such as --key '${example}'. ${table.columnList()}`,
  );
}

function countNulls(cells: Cells): number {
  let count = 0;
  for (let row = 0; row < cells.count; row++) if (cells.isNull(row)) count++;
  return count;
}
