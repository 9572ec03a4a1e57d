// Finds the facts of a column in rows that are already encoded.
import { type Cell, isNullCell, nullMarkOf } from "../../table_format/row_layout.ts";
import { shown } from "../rows/key_errors.ts";
import { hasContent } from "./blank_columns.ts";
import type { ColumnFacts } from "./column_facts.ts";
import type { RowRun } from "./row_run.ts";

/** Adds a run's rows to the facts of all columns. Only those in `nullable` are searched for nulls. */
export function countRun(
  run: RowRun,
  facts: readonly ColumnFacts[],
  nullable: readonly boolean[],
): void {
  const { layout, words, starts, count } = run;
  const firstCells = new Int32Array(count);
  for (let row = 0; row < count; row++) firstCells[row] = layout.firstCellOf(words, starts[row]);
  for (const [i, cell] of layout.cells.entries()) {
    if (nullable[i]) facts[i].nullCount += countNulls(words.i32, firstCells, cell);
    inspectValues(run, firstCells, cell, facts[i]);
  }
}

function countNulls(i32: Int32Array, firstCells: Int32Array, cell: Cell): number {
  const { word, mask, mark } = nullMarkOf(cell);
  let count = 0;
  for (let row = 0; row < firstCells.length; row++) {
    count += Number((i32[firstCells[row] + word] & mask) === mark);
  }
  return count;
}

function inspectValues(run: RowRun, firstCells: Int32Array, cell: Cell, facts: ColumnFacts): void {
  const { layout, words, starts } = run;
  const { lengths } = facts;
  for (let row = 0; row < run.count && (lengths !== null || !facts.isFilled); row++) {
    if (isNullCell(words, firstCells[row], cell)) continue;
    const start = layout.valueStartOf(words, firstCells[row], cell);
    const end = layout.valueEndOf(words, firstCells[row], cell);
    facts.isFilled ||= hasContent(cell.column.type, words.view, start, end);
    if (!lengths?.isNew(words.view, start, end)) continue;
    lengths.add(shown(layout.keyText(words, starts[row] + layout.headWords)));
  }
}
