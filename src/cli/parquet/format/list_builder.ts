// Encodes one list or struct at a time. `tables/list_value.ts` has the format.
import { copyExactly } from "../../../bytes/short_copy.ts";
import { COUNT_BYTES, END_BYTES, HAS_NULLS } from "../../../table_format/list_value.ts";
import { VARIABLE } from "../../../table_format/value_type.ts";
import { WordBuffer } from "../../../table_format/word_buffer.ts";
import { type Cells, NULL_INDEX } from "../cells.ts";
import type { Page } from "../column.ts";

/** Beyond this length, a native copy is faster. */
const SHORT_BYTES_MAX = 64;

export class ListBuilder {
  count: number = 0;
  /** The width of the next values. In a struct, it differs from field to field. */
  valueWidth: number;
  #values: WordBuffer = WordBuffer.of(0);
  #valueBytes: number = 0;
  readonly #nulls: number[] = [];
  /** Only the first `count` are in use. */
  readonly #ends: number[] = [];

  /** `width` is that of the elements. Adding throws once the list has over `bytesMax` bytes or elements. */
  constructor(readonly width: number, readonly bytesMax: number) {
    this.valueWidth = width;
  }

  get hasNulls(): boolean {
    return this.#nulls.length > 0;
  }

  get endsWithNull(): boolean {
    return this.#nulls.at(-1) === this.count - 1;
  }

  /** Appends the values `[start, end)`, whose cells start with their stored bytes. */
  add({ cells, indexes }: Page, start: number, end: number): void {
    const { width, valueWidth } = this;
    if (indexes === null && cells.width === width) {
      this.#append(cells, start * width, (end - start) * width);
      this.count += end - start;
    } else if (indexes !== null && cells.width === 4 && width === 4) {
      this.#addWords(cells.view, indexes, start, end);
    } else {
      for (let i = start; i < end; i++) {
        const index = indexes === null ? i : indexes[i];
        if (index === NULL_INDEX) {
          this.addNulls(1);
          continue;
        }
        const first = cells.startOf(index);
        this.#append(
          cells,
          first,
          valueWidth === VARIABLE ? cells.endOf(index) - first : valueWidth,
        );
        this.#endValue();
      }
    }
  }

  addNulls(count: number): void {
    const bytes = count * Math.max(0, this.width);
    this.#reserve(bytes).u8.fill(0, this.#valueBytes, this.#valueBytes + bytes);
    this.#valueBytes += bytes;
    for (let i = 0; i < count; i++) {
      this.#nulls.push(this.count);
      this.#endValue();
    }
  }

  /** Appends another builder's list as one value, and starts its next. */
  addList(list: ListBuilder): void {
    const { u8, view } = this.#reserve(list.#bytes);
    this.#valueBytes = list.#move(u8, view, this.#valueBytes);
    this.#endValue();
  }

  /** Appends the list as one value, and starts the next. */
  moveTo(cells: Cells): void {
    const start = cells.begin(this.#bytes);
    cells.finish(this.#move(cells.bytes, cells.view, start));
  }

  get #nullBytes(): number {
    return this.hasNulls ? Math.ceil(this.count / 8) : 0;
  }

  get #bytes(): number {
    const endBytes = this.width === VARIABLE ? END_BYTES * this.count : 0;
    return COUNT_BYTES + this.#nullBytes + endBytes + this.#valueBytes;
  }

  /** Writes the list at `start`, and returns its end. */
  #move(bytes: Uint8Array, view: DataView, start: number): number {
    const { count, hasNulls } = this;
    const valueBytes = this.#valueBytes;
    view.setUint32(start, count + (hasNulls ? HAS_NULLS : 0), true);
    let at = start + COUNT_BYTES;
    if (hasNulls) {
      bytes.fill(0, at, at + this.#nullBytes);
      for (const index of this.#nulls) bytes[at + (index >> 3)] |= 1 << (index & 7);
      at += this.#nullBytes;
      this.#nulls.length = 0;
    }
    for (let i = 0; this.width === VARIABLE && i < count; i++) {
      view.setUint32(at, this.#ends[i], true);
      at += END_BYTES;
    }
    if (valueBytes > SHORT_BYTES_MAX) bytes.set(this.#values.u8.subarray(0, valueBytes), at);
    else copyExactly(this.#values.view, 0, valueBytes, view, at);
    this.count = 0;
    this.#valueBytes = 0;
    return at + valueBytes;
  }

  /** pyarrow starts a column of embeddings with a dictionary. */
  #addWords(from: DataView, indexes: Int32Array, start: number, end: number): void {
    const { i32 } = this.#reserve(4 * (end - start));
    const first = this.count - start;
    for (let i = start; i < end; i++) {
      const isNull = indexes[i] === NULL_INDEX;
      if (isNull) this.#nulls.push(first + i);
      i32[first + i] = isNull ? 0 : from.getInt32(4 * indexes[i], true);
    }
    this.#valueBytes += 4 * (end - start);
    this.count += end - start;
  }

  #endValue(): void {
    if (this.width === VARIABLE) this.#ends[this.count] = this.#valueBytes;
    this.count++;
  }

  #append(cells: Cells, start: number, bytes: number): void {
    const { u8, view } = this.#reserve(bytes);
    if (bytes > SHORT_BYTES_MAX) {
      u8.set(cells.bytes.subarray(start, start + bytes), this.#valueBytes);
    } else copyExactly(cells.view, start, bytes, view, this.#valueBytes);
    this.#valueBytes += bytes;
  }

  #reserve(bytes: number): WordBuffer {
    if (Math.max(this.count, this.#valueBytes + bytes) > this.bytesMax) {
      throw new Error(`a list is longer than ${this.bytesMax} bytes`);
    }
    this.#values = this.#values.withCapacity(this.#valueBytes + bytes, this.#valueBytes);
    return this.#values;
  }
}
