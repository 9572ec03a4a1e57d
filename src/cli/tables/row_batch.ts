// The keys and columns of one call of HSETROWS or HROWS.
import type { Cells } from "./cells.ts";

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
}
