// The fields of a `CellRow` in insertion order, with the ranges of their texts and floats.
import { ABSENT, type CellRow, isFloat, NAMES_MAX, prefixBytes, storedBytes } from "./row_cells.ts";

export class CellFields {
  count = 0;
  /** The fields' positions among the cells. */
  readonly positions: Uint16Array = new Uint16Array(NAMES_MAX);
  /** By position: the range in the row's view, and 1 for a float. */
  readonly starts: Int32Array = new Int32Array(NAMES_MAX);
  readonly lengths: Uint16Array = new Uint16Array(NAMES_MAX);
  readonly floats: Uint8Array = new Uint8Array(NAMES_MAX);

  load(row: CellRow): this {
    const { view, firstMark, width } = row;
    let at = row.valuesStart;
    let count = 0;
    for (let position = 0; position < width; position++) {
      const cell = row.cellAt(position);
      if (cell === ABSENT) continue;
      const bytes = storedBytes(cell, firstMark, view, at);
      const prefix = prefixBytes(cell, firstMark);
      this.starts[position] = at + prefix;
      this.lengths[position] = bytes - prefix;
      this.floats[position] = isFloat(cell, firstMark) ? 1 : 0;
      this.positions[count] = row.hasOrder ? row.order[count] : position;
      at += bytes;
      count++;
    }
    this.count = count;
    return this;
  }
}
