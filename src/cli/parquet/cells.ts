// Consecutive values of one column.
//
// Values of one width follow each other. Others each follow their length as a uint32, and the length
// 2^32 − 1 is a null. HSETROWS takes both forms.
import { grown } from "../../bytes/grown_array.ts";
import { copyExactly, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";

/** The width of cells whose lengths vary. */
export const VARYING = 0;
/** In a list of indexes, this stands for a null. */
export const NULL_INDEX = -1;
const LENGTH_BYTES = 4;
const NULL_LENGTH = 2 ** 32 - 1;
const OFFSETS_START = 16;
/** For each unit of UTF-16. */
const UTF8_BYTES_MAX = 3;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

type Numbers = ArrayBufferView & { readonly BYTES_PER_ELEMENT: number };

export class Cells {
  count = 0;
  /** The number of bytes in use. */
  length = 0;
  bytes: Uint8Array;
  view: DataView;
  /** If the lengths vary: the offset of each value's length, and then the end. */
  #offsets = new Int32Array(OFFSETS_START);

  constructor(readonly width: number = VARYING, capacityBytes: number = 0) {
    this.bytes = new Uint8Array(capacityBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  static zeros(width: number, count: number): Cells {
    return Cells.sharing(new Uint8Array(width * count), width);
  }

  /** Returns cells that share the memory of `values`. */
  static sharing(values: Numbers, width: number = values.BYTES_PER_ELEMENT): Cells {
    const { buffer, byteOffset, byteLength } = values;
    const cells = new Cells(width);
    cells.bytes = new Uint8Array(buffer, byteOffset, byteLength);
    cells.view = new DataView(buffer, byteOffset, byteLength);
    cells.count = byteLength / cells.width;
    cells.length = byteLength;
    return cells;
  }

  clear(): void {
    this.count = 0;
    this.length = 0;
  }

  /** The argument of HSETROWS. */
  get encoded(): Uint8Array {
    return this.bytes.subarray(0, this.length);
  }

  /** Returns the offset of a value in `bytes`. */
  startOf(index: number): number {
    return this.width === 0 ? this.#offsets[index] + LENGTH_BYTES : index * this.width;
  }

  endOf(index: number): number {
    return this.#offsetOf(index + 1);
  }

  bytesOf(index: number): Uint8Array {
    return this.bytes.subarray(this.startOf(index), this.endOf(index));
  }

  /** Returns a value as text, for messages. */
  textOf(index: number): string {
    return decoder.decode(this.bytesOf(index));
  }

  floatOf(index: number): number {
    const { view } = this;
    return this.width === 4 ? view.getFloat32(index * 4, true) : view.getFloat64(index * 8, true);
  }

  /** Cells of one width must be floats for this and `addSelected()`, and have NaN for a null. */
  isNull(index: number): boolean {
    if (this.width !== 0) return Number.isNaN(this.floatOf(index));
    return this.view.getUint32(this.#offsets[index], true) === NULL_LENGTH;
  }

  /** Starts a value of varying length, and returns the offset in `bytes` at which to write it. */
  begin(bytesMax: number): number {
    this.#reserve(1, LENGTH_BYTES + bytesMax);
    return this.length + LENGTH_BYTES;
  }

  /** Ends the value that `begin()` has started, at the offset `end`. */
  finish(end: number): void {
    this.view.setUint32(this.length, end - this.length - LENGTH_BYTES, true);
    this.#endValue(end);
  }

  /** Copies another column's value to the offset `at`, and returns the offset after it. */
  copyValue(from: Cells, index: number, at: number): number {
    return this.#copy(from, from.startOf(index), from.endOf(index), at);
  }

  addBytes(value: Uint8Array): void {
    const at = this.begin(value.length);
    this.bytes.set(value, at);
    this.finish(at + value.length);
  }

  addText(text: string): void {
    const at = this.begin(UTF8_BYTES_MAX * text.length);
    this.finish(at + encoder.encodeInto(text, this.bytes.subarray(at)).written);
  }

  /** Appends a null to values of varying length. */
  addNull(): void {
    const end = this.begin(0);
    this.view.setUint32(this.length, NULL_LENGTH, true);
    this.#endValue(end);
  }

  /** Appends the values `[start, end)` of cells of the same width. */
  addRange(from: Cells, start: number, end: number): void {
    const first = from.#offsetOf(start);
    const last = from.#offsetOf(end);
    this.#reserve(end - start, last - first);
    if (this.width === 0) {
      const shift = this.length - first;
      for (let i = start; i < end; i++) this.#offsets[++this.count] = from.#offsets[i + 1] + shift;
    } else this.count += end - start;
    this.length = this.#copy(from, first, last, this.length);
  }

  /** Appends the values that `indexes[start..end)` select from cells of the same width. */
  addSelected(from: Cells, indexes: Int32Array, start: number, end: number): void {
    if (this.width !== 0) return this.#addSelectedFloats(from.view, indexes, start, end);
    for (let i = start; i < end; i++) {
      const index = indexes[i];
      if (index === NULL_INDEX) this.addNull();
      else {
        const first = from.#offsets[index];
        const last = from.#offsets[index + 1];
        this.#reserve(1, last - first);
        this.#endValue(this.#copy(from, first, last, this.length));
      }
    }
  }

  /** Returns a copy of the values at `indexes`. */
  select(indexes: Int32Array): Cells {
    const expectedBytes = Math.ceil(this.length / this.count * indexes.length);
    const selected = new Cells(this.width, expectedBytes || 0);
    selected.addSelected(this, indexes, 0, indexes.length);
    return selected;
  }

  #addSelectedFloats(from: DataView, indexes: Int32Array, start: number, end: number): void {
    const { width } = this;
    this.#reserve(end - start, (end - start) * width);
    const { view } = this;
    let at = this.length;
    for (let i = start; i < end; i++) {
      const index = indexes[i];
      const isNull = index === NULL_INDEX;
      if (width === 4) view.setFloat32(at, isNull ? NaN : from.getFloat32(4 * index, true), true);
      else view.setFloat64(at, isNull ? NaN : from.getFloat64(8 * index, true), true);
      at += width;
    }
    this.count += end - start;
    this.length = at;
  }

  #offsetOf(index: number): number {
    return this.width === 0 ? this.#offsets[index] : index * this.width;
  }

  #endValue(end: number): void {
    this.count++;
    this.length = end;
    this.#offsets[this.count] = end;
  }

  #copy(from: Cells, start: number, end: number, at: number): number {
    if (end - start > SHORT_COPY_BYTES_MAX) this.bytes.set(from.bytes.subarray(start, end), at);
    else copyExactly(from.view, start, end - start, this.view, at);
    return at + end - start;
  }

  #reserve(count: number, bytes: number): void {
    if (this.length + bytes > this.bytes.length) {
      this.bytes = grown(this.encoded, Math.max(this.length + bytes, 2 * this.bytes.length));
      this.view = new DataView(this.bytes.buffer);
    }
    if (this.width === 0 && this.count + count >= this.#offsets.length) {
      this.#offsets = grown(this.#offsets, 2 * (this.count + count));
    }
  }
}
