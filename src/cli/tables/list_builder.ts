// Encodes a file's lists as a table stores them. `tables/list_value.ts` has the format.
import { copyExactly } from "../../bytes/short_copy.ts";
import { COUNT_BYTES, END_BYTES, HAS_NULLS } from "../../tables/list_value.ts";
import { ROW_BYTES_MAX } from "../../tables/schema.ts";
import { VARIABLE } from "../../tables/value_type.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";
import { type Cells, NULL_INDEX } from "../parquet/cells.ts";
import type { OpenList, Page } from "../parquet/column.ts";

export class ListBuilder implements OpenList {
  #count = 0;
  #values: WordBuffer = WordBuffer.of(0);
  #valueBytes = 0;
  #nulls: number[] = [];
  #ends: number[] = [];

  /** `convert` returns the stored form of the elements, which have this width. */
  constructor(readonly width: number, readonly convert: (cells: Cells) => Cells) {}

  add(page: Page, start: number, end: number): void {
    const { width } = this;
    const { indexes } = page;
    const cells = this.convert(page.cells);
    if (indexes === null && cells.width === width) {
      this.#append(cells, start * width, (end - start) * width);
    } else if (indexes !== null && cells.width === 4 && width === 4) {
      this.#addWords(cells.view, indexes, start, end);
    } else {
      for (let i = start; i < end; i++) {
        this.#addOne(cells, indexes === null ? i : indexes[i], this.#count + i - start);
      }
    }
    this.#count += end - start;
    if (Math.max(this.#count, this.#valueBytes) > ROW_BYTES_MAX) {
      throw new Error(`a list is longer than ${ROW_BYTES_MAX} bytes`);
    }
  }

  moveTo(cells: Cells): void {
    const nullBytes = this.#nulls.length > 0 ? Math.ceil(this.#count / 8) : 0;
    const headBytes = COUNT_BYTES + nullBytes + END_BYTES * this.#ends.length;
    const start = cells.begin(headBytes + this.#valueBytes);
    const { bytes, view } = cells;
    view.setUint32(start, this.#count + (nullBytes > 0 ? HAS_NULLS : 0), true);
    const nullsAt = start + COUNT_BYTES;
    bytes.fill(0, nullsAt, nullsAt + nullBytes);
    for (const index of this.#nulls) bytes[nullsAt + (index >> 3)] |= 1 << (index & 7);
    for (const [i, end] of this.#ends.entries()) {
      view.setUint32(nullsAt + nullBytes + END_BYTES * i, end, true);
    }
    bytes.set(this.#values.u8.subarray(0, this.#valueBytes), start + headBytes);
    cells.finish(start + headBytes + this.#valueBytes);
    this.#count = 0;
    this.#valueBytes = 0;
    this.#nulls = [];
    this.#ends = [];
  }

  /** pyarrow starts a column of embeddings with a dictionary. */
  #addWords(from: DataView, indexes: Int32Array, start: number, end: number): void {
    const { i32 } = this.#reserve(4 * (end - start));
    const first = this.#count - start;
    for (let i = start; i < end; i++) {
      const isNull = indexes[i] === NULL_INDEX;
      if (isNull) this.#nulls.push(first + i);
      i32[first + i] = isNull ? 0 : from.getInt32(4 * indexes[i], true);
    }
    this.#valueBytes += 4 * (end - start);
  }

  #addOne(cells: Cells, index: number, position: number): void {
    const { width } = this;
    if (index === NULL_INDEX) {
      const bytes = Math.max(0, width);
      this.#reserve(bytes).u8.fill(0, this.#valueBytes, this.#valueBytes + bytes);
      this.#valueBytes += bytes;
      this.#nulls.push(position);
    } else {
      const start = cells.startOf(index);
      this.#append(cells, start, width === VARIABLE ? cells.endOf(index) - start : width);
    }
    if (width === VARIABLE) this.#ends.push(this.#valueBytes);
  }

  #append(cells: Cells, start: number, bytes: number): void {
    const { u8, view } = this.#reserve(bytes);
    if (bytes > 64) u8.set(cells.bytes.subarray(start, start + bytes), this.#valueBytes);
    else copyExactly(cells.view, start, bytes, view, this.#valueBytes);
    this.#valueBytes += bytes;
  }

  #reserve(bytes: number): WordBuffer {
    this.#values = this.#values.withCapacity(this.#valueBytes + bytes, this.#valueBytes);
    return this.#values;
  }
}
