// Builds a `CellRow` from its values, in a buffer of its own.
import * as C from "./row_cells.ts";

export class RowBuilder {
  readonly row: C.CellRow = new C.CellRow();
  readonly #bytes = new Uint8Array(C.NAMES_MAX + C.ROW_VALUE_BYTES_MAX + 8);
  readonly #view = new DataView(this.#bytes.buffer);

  constructor() {
    this.row.view = this.#view;
    this.row.valuesStart = C.NAMES_MAX;
  }

  /** `firstMark` must be TYPED_ROW if a value is a float or has more than 254 bytes. */
  begin(firstMark: number): void {
    const { row } = this;
    row.firstMark = firstMark;
    row.width = 0;
    row.count = 0;
    row.valueBytes = 0;
    row.hasOrder = false;
    row.timeCount = 0;
  }

  addAbsent(): void {
    this.#bytes[this.row.width] = C.ABSENT;
    this.row.width++;
  }

  /** The fast path of `add()` for the first `count` values of a row, which are float32. */
  addSingles(from: DataView, starts: ArrayLike<number>, count: number): void {
    const { row } = this;
    const view = this.#view;
    for (let i = 0; i < count; i++) {
      view.setUint8(i, C.FLOAT32);
      view.setInt32(C.NAMES_MAX + i * 4, from.getInt32(starts[i], true), true);
    }
    row.width = count;
    row.count = count;
    row.valueBytes = count * 4;
  }

  /** Returns false beyond the limits of a row's values. */
  add(from: DataView, start: number, bytes: number, isFloat: boolean): boolean {
    const { row } = this;
    const { firstMark, valueBytes } = row;
    const total = valueBytes + C.storedBytesFor(bytes, firstMark);
    if (bytes > C.TEXT_BYTES_MAX || total > C.ROW_VALUE_BYTES_MAX) return false;
    this.#bytes[row.width] = C.cellFor(bytes, isFloat, firstMark);
    C.storeValue(from, start, bytes, firstMark, this.#view, C.NAMES_MAX + valueBytes);
    row.width++;
    row.count++;
    row.valueBytes = total;
    return true;
  }
}
