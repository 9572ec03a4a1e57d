// The keys and columns of one call of HSETROWS or HROWS.
import type { Cells } from "../parquet/cells.ts";

export class RowBatch {
  constructor(readonly keys: Cells, readonly columns: readonly Cells[] = []) {}

  get count(): number {
    return this.keys.count;
  }

  get bytes(): number {
    return this.columns.reduce((sum, cells) => sum + cells.length, this.keys.length);
  }

  /** Returns the rows for which `isSelected` is true. */
  filter(isSelected: (row: number) => boolean): RowBatch {
    const rows: number[] = [];
    for (let row = 0; row < this.count; row++) if (isSelected(row)) rows.push(row);
    if (rows.length === this.count) return this;
    const indexes = new Int32Array(rows);
    const columns = this.columns.map((cells) => cells.select(indexes));
    return new RowBatch(this.keys.select(indexes), columns);
  }

  /** Appends another batch's rows, unless its widths differ. Returns whether it did. */
  tryAppend({ keys, columns, count }: RowBatch): boolean {
    if (columns.some(({ width }, i) => width !== this.columns[i].width)) return false;
    this.keys.addRange(keys, 0, count);
    for (const [i, cells] of columns.entries()) this.columns[i].addRange(cells, 0, count);
    return true;
  }
}

/** Joins consecutive batches within both limits, because a table may have many small files. */
export function* joined(
  batches: Iterable<RowBatch>,
  bytesMax: number,
  rowsMax: number,
): Generator<RowBatch> {
  let open: RowBatch | null = null;
  for (const batch of batches) {
    if (open !== null) {
      const fits = open.bytes + batch.bytes <= bytesMax && open.count + batch.count <= rowsMax;
      if (fits && open.tryAppend(batch)) continue;
      yield open;
    }
    open = batch;
  }
  if (open !== null) yield open;
}
