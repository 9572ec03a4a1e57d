// The decoder for a block of rows, which validates all that it reads. See `block_format.ts`.
import * as C from "../../bytes/row_cells.ts";
import { KEY_BYTES_BOUND } from "../../limits.ts";
import * as B from "./block_format.ts";
import type { RowHeader } from "./block_writer.ts";

const NO_VIEW = new DataView(new ArrayBuffer(0));
const seen = new Uint8Array(C.NAMES_MAX);

/** After `next()`, it is also the header of the current row. All offsets refer to `view`. */
export class BlockReader implements RowHeader {
  /** Starts at the block, and includes the padding after it. */
  view: DataView = NO_VIEW;
  nameCount = 0;
  omittedCount = 0;
  readonly nameStarts: Int32Array = new Int32Array(C.NAMES_MAX);
  readonly nameEnds: Int32Array = new Int32Array(C.NAMES_MAX);
  keyStart = 0;
  keyEnd = 0;
  expiresAtMs = 0;
  merges = false;
  readonly row: C.CellRow = new C.CellRow();
  #at = 0;
  #end = 0;
  /** Whether the size of the values can differ between rows of the current shape. */
  #hasLongText = false;

  /** Reads the names of the block `bytes[start..end)`. Returns false if they are malformed. */
  open(bytes: Uint8Array, start: number, end: number): boolean {
    if (end - start < 4 || end - start > B.BLOCK_BYTES_MAX) return false;
    const view = new DataView(bytes.buffer, bytes.byteOffset + start);
    this.view = view;
    this.row.view = view;
    this.row.width = 0;
    this.#end = end - start;
    this.nameCount = view.getUint16(0, true);
    this.omittedCount = view.getUint16(2, true);
    if (this.nameCount + this.omittedCount > C.NAMES_MAX) return false;
    let at = 4;
    let words = 0;
    for (let i = 0; i < this.nameCount && at < this.#end; i++) {
      words += view.getUint8(at) + 3 >> 2;
      this.nameStarts[i] = at + 1;
      at += 1 + view.getUint8(at);
      this.nameEnds[i] = at;
    }
    this.#at = at;
    return at < this.#end && words <= C.NAME_WORDS_MAX;
  }

  /** The offset of the next row. */
  get offset(): number {
    return this.#at;
  }

  get key(): Uint8Array {
    return this.slice(this.keyStart, this.keyEnd);
  }

  slice(start: number, end: number): Uint8Array {
    return new Uint8Array(this.view.buffer, this.view.byteOffset + start, end - start);
  }

  /** Returns whether `bytes[start..end)` is a valid block. */
  check(bytes: Uint8Array, start: number, end: number): boolean {
    if (!this.open(bytes, start, end)) return false;
    while (this.#at < this.#end) if (!this.next()) return false;
    return true;
  }

  /** Reads the next row. Returns false at the end, or if it is malformed. */
  next(): boolean {
    const { view, row } = this;
    if (!this.#take(2)) return false;
    const flags = view.getUint8(this.#at - 2);
    if ((flags & ~B.ROW_FLAGS) !== 0 || !this.#readKey(view.getUint8(this.#at - 1))) return false;
    this.merges = (flags & B.MERGES) !== 0;
    this.expiresAtMs = (flags & B.HAS_EXPIRY) === 0 ? 0 : this.#readTime();
    if (this.expiresAtMs < 0) return false;
    if ((flags & B.HAS_SHAPE) === 0 ? row.width === 0 : !this.#readShape()) return false;
    if (this.merges ? row.width < this.nameCount : row.cellAt(row.width - 1) === C.ABSENT) {
      return false;
    }
    for (let code = 1; code <= row.timeCount; code++) {
      row.times[code] = this.#readTime();
      if (row.times[code] < 0) return false;
    }
    row.valuesStart = this.#at;
    if (this.#hasLongText && !this.#measureValues()) return false;
    return row.valueBytes <= C.ROW_VALUE_BYTES_MAX && this.#take(row.valueBytes);
  }

  /** Skips `count` bytes. Returns false if the block ends before them. */
  #take(count: number): boolean {
    this.#at += count;
    return this.#at <= this.#end;
  }

  #readKey(length: number): boolean {
    if (length === B.LONG_KEY) {
      if (!this.#take(2)) return false;
      length = this.view.getUint16(this.#at - 2, true);
    }
    this.keyStart = this.#at;
    this.keyEnd = this.#at + length;
    return length <= KEY_BYTES_BOUND && this.#take(length);
  }

  /** Returns −1 unless a valid time follows. */
  #readTime(): number {
    if (!this.#take(B.TIME_BYTES)) return -1;
    const timeMs = this.view.getFloat64(this.#at - B.TIME_BYTES, true);
    return Number.isInteger(timeMs) && timeMs > 0 && timeMs <= 2 ** 64 ? timeMs : -1;
  }

  #readShape(): boolean {
    const { view, row } = this;
    if (!this.#take(2)) return false;
    const word = view.getUint16(this.#at - 2, true);
    const width = word & B.WIDTH_MASK;
    const firstMark = (word & B.IS_TYPED) === 0 ? C.PLAIN_ROW : C.TYPED_ROW;
    row.cellsStart = this.#at;
    if ((word & ~B.SHAPE_BITS) !== 0 || width === 0 || width > this.nameCount) return false;
    if (!this.#take(width)) return false;
    row.width = width;
    row.firstMark = firstMark;
    row.count = 0;
    row.valueBytes = 0;
    this.#hasLongText = false;
    for (let position = 0; position < width; position++) {
      const cell = row.cellAt(position);
      if (cell !== C.ABSENT) row.count++;
      if (C.prefixBytes(cell, firstMark) > 0) this.#hasLongText = true;
      else row.valueBytes += C.storedBytes(cell, firstMark, view, 0);
    }
    row.hasOrder = (word & B.HAS_ORDER) !== 0;
    row.timeCount = 0;
    return (!row.hasOrder || this.#readOrder()) &&
      ((word & B.HAS_TIMES) === 0 || this.#readCodes());
  }

  #readOrder(): boolean {
    const { view, row } = this;
    const step = B.positionBytesFor(row.width);
    const start = this.#at;
    if (!this.#take(row.count * step)) return false;
    seen.fill(0, 0, row.width);
    for (let i = 0; i < row.count; i++) {
      const position = step === 1 ? view.getUint8(start + i) : view.getUint16(start + 2 * i, true);
      if (position >= row.width || seen[position] !== 0) return false;
      if (row.cellAt(position) === C.ABSENT) return false;
      seen[position] = 1;
      row.order[i] = position;
    }
    return true;
  }

  #readCodes(): boolean {
    const { view, row } = this;
    const start = this.#at;
    if (!this.#take(1 + row.width)) return false;
    row.timeCount = view.getUint8(start);
    for (let position = 0; position < row.width; position++) {
      row.timeCodes[position] = view.getUint8(start + 1 + position);
      if (row.timeCodes[position] > row.timeCount) return false;
    }
    return row.timeCount > 0;
  }

  #measureValues(): boolean {
    const { view, row } = this;
    let at = row.valuesStart;
    for (let position = 0; position < row.width; position++) {
      const cell = row.cellAt(position);
      if (cell === C.LONG_TEXT) {
        if (at + C.LENGTH_BYTES > this.#end) return false;
        const length = view.getUint16(at, true);
        if (length < C.TYPED_ROW || length > C.TEXT_BYTES_MAX) return false;
      }
      at += C.storedBytes(cell, C.TYPED_ROW, view, at);
    }
    row.valueBytes = at - row.valuesStart;
    return true;
  }
}
