// Turns gathered rows into a record batch of Arrow, column by column.
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { damagedList, ListValue } from "../../tables/list_value.ts";
import { hasNullMark, NULL_DOUBLE, NULL_SINGLE } from "../../tables/row_layout.ts";
import { type ValueType, VARIABLE, widthOf } from "../../tables/value_type.ts";
import { copyStrided, WordBuffer } from "../../tables/word_buffer.ts";
import { type BatchTemplate, PAIR_WORDS } from "./arrow_messages.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { SelectedColumn, Selection } from "./selection.ts";

/** The padding of a column's buffers, and the offsets after their last rows. */
const COLUMN_SLACK_BYTES = 64;
const OFFSET_BYTES_MAX = 8;
/** The most that a stored byte of a list becomes, with a null bit and with a longer offset. */
const FIXED_LIST_FACTOR = 1.125;
const VARIABLE_LIST_FACTOR = 2.125;
const NO_BYTES = WordBuffer.of(0);
const list = new ListValue();

/** A batch's offsets are signed 32-bit integers. */
export const BATCH_BYTES_MAX: number = 2 ** 31 - 2 ** 20;

export class ArrowBatch {
  readonly #template: BatchTemplate;
  /** The bounds on a batch's bytes: in all, for each row, and for each byte of the heap. */
  readonly #fixedBytes: number;
  readonly rowBytes: number = 2;
  readonly #valueFactor: number = 1;
  /** The columns whose lists take room even if they are null, and that room. */
  readonly #fixedLists: [SelectedColumn, number][] = [];
  /** The batch that is being written. Its body and its end are offsets in bytes. */
  #out: WordBuffer = NO_BYTES;
  #body: number = 0;
  #end: number = 0;
  /** The words of its next node and its next buffer. */
  #node: number = 0;
  #buffer: number = 0;

  constructor({ columns }: Selection, template: BatchTemplate) {
    this.#template = template;
    this.#fixedBytes = template.words.byteLength + (columns.length + 1) * COLUMN_SLACK_BYTES;
    for (const selected of columns) {
      const { type, length = 0 } = selected.column;
      this.rowBytes += 1 / 8 + slotBytesOf(type);
      if (type.element === undefined) continue;
      const factor = widthOf(type.element) === VARIABLE ? VARIABLE_LIST_FACTOR : FIXED_LIST_FACTOR;
      this.#valueFactor = Math.max(this.#valueFactor, factor);
      if (type.form !== "fixed") continue;
      this.#fixedLists.push([selected, length * (1 / 8 + slotBytesOf(type.element))]);
    }
  }

  /** Returns an upper bound on the batch's length. */
  bytesMax(rows: GatheredRows): number {
    let bytes = this.#fixedBytes + rows.count * this.rowBytes +
      rows.valueBytes * this.#valueFactor;
    for (const [selected, listBytes] of this.#fixedLists) {
      for (let row = 0; row < rows.count; row++) if (rows.isNull(row, selected)) bytes += listBytes;
    }
    return Math.ceil(bytes);
  }

  /** Writes the batch into bytes that are zero, and returns its length. */
  write(rows: GatheredRows, out: WordBuffer): number {
    const { words, bodyBytesAt, rowCountAt, nodesAt, buffersAt } = this.#template;
    const { count } = rows;
    this.#out = out;
    this.#body = words.byteLength;
    this.#end = this.#body;
    this.#node = nodesAt;
    this.#buffer = buffersAt;
    out.i32.set(words);
    for (const selected of rows.selection.columns) this.#addColumn(rows, selected);
    this.#addNode(count, 0);
    this.#addBuffer(0);
    rows.copyStatuses(out.u8, this.#addBuffer(count));
    out.i32[rowCountAt] = count;
    out.i32[bodyBytesAt] = this.#end - this.#body;
    this.#out = NO_BYTES;
    return this.#end;
  }

  #addNode(length: number, nullCount: number): void {
    this.#out.i32[this.#node] = length;
    this.#out.i32[this.#node + 2] = nullCount;
    this.#node += PAIR_WORDS;
  }

  /** Takes the next bytes of the body as a buffer, and returns their offset. */
  #addBuffer(bytes: number): number {
    const start = this.#end;
    this.#out.i32[this.#buffer] = start - this.#body;
    this.#out.i32[this.#buffer + 2] = bytes;
    this.#buffer += PAIR_WORDS;
    this.#end += bytes + 7 & ~7;
    return start;
  }

  #addColumn(rows: GatheredRows, selected: SelectedColumn): void {
    const { type, nullCount: storedNullCount } = selected.column;
    const { count } = rows;
    if (type.name === "null") return this.#addNode(count, count);
    const mayHaveNulls = storedNullCount > 0 || rows.foundCount < count;
    const bitmap = this.#addBuffer(mayHaveNulls ? count + 7 >> 3 : 0);
    this.#addNode(count, mayHaveNulls ? markValid(rows, selected, this.#out.i32, bitmap / 4) : 0);
    const width = widthOf(type);
    if (type.name === "list") this.#addLists(rows, selected);
    else if (width === VARIABLE) this.#addTexts(rows, selected);
    else if (type.name === "bool") {
      const bits = this.#addBuffer(count + 7 >> 3) / 4;
      packBits(rows, selected.at >> 2, 1 << 8 * (selected.at & 3), 0, this.#out.i32, bits);
    } else copyCells(rows, selected.at, width, this.#out, this.#addBuffer(count * width));
  }

  #addTexts(rows: GatheredRows, selected: SelectedColumn): void {
    const { heap, count } = rows;
    const out = this.#out;
    const step = offsetWordsOf(selected.column.type);
    let offset = this.#addBuffer(4 * step * (count + 1)) / 4;
    const first = this.#end;
    let at = first;
    for (let row = 0; row < count; row++) {
      at = copyBytes(heap, rows.startOf(row, selected), rows.endOf(row, selected), out, at);
      offset = offset + step | 0;
      out.i32[offset] = at - first;
    }
    this.#endValues(at);
  }

  /** Ends a buffer that was written ahead. `copyBytes()` may have spoilt the bytes after it. */
  #endValues(end: number): void {
    this.#out.view.setInt32(end, 0);
    this.#addBuffer(end - this.#end);
  }

  #addLists(rows: GatheredRows, selected: SelectedColumn): void {
    const { i32 } = this.#out;
    const { type, length = 0 } = selected.column;
    const element = type.element!;
    const isFixed = type.form === "fixed";
    const step = offsetWordsOf(type);
    const offsets = isFixed ? 0 : this.#addBuffer(4 * step * (rows.count + 1)) / 4;
    let count = 0;
    let hasNulls = false;
    for (let row = 0; row < rows.count; row++) {
      const isList = openList(rows, row, selected);
      if (isList && isFixed && list.count !== length) throw damagedList();
      count += isFixed ? length : isList ? list.count : 0;
      hasNulls ||= isList && list.hasNulls;
      if (!isFixed) i32[offsets + step * (row + 1)] = count;
    }
    if (element.name === "null") this.#addNode(count, count);
    else this.#addElements(rows, selected, count, hasNulls);
  }

  /** The elements of a null list of a fixed length are zeros or empty, and no nulls. */
  #addElements(
    rows: GatheredRows,
    selected: SelectedColumn,
    count: number,
    hasNulls: boolean,
  ): void {
    const out = this.#out;
    const { type, length = 0 } = selected.column;
    const element = type.element!;
    const width = widthOf(element);
    const isBool = element.name === "bool";
    const step = offsetWordsOf(element);
    const bitmapBytes = hasNulls ? count + 7 >> 3 : 0;
    const bitmap = this.#addBuffer(bitmapBytes);
    const offsets = width === VARIABLE ? this.#addBuffer(4 * step * (count + 1)) / 4 : 0;
    const first = this.#end;
    const skippedCount = type.form === "fixed" ? length : 0;
    out.u8.fill(0xff, bitmap, bitmap + bitmapBytes);
    let nullCount = 0;
    let index = 0;
    let at = first;
    for (let row = 0; row < rows.count; row++) {
      const isList = openList(rows, row, selected);
      const elementCount = isList ? list.count : skippedCount;
      for (let i = 0; isList && list.hasNulls && i < elementCount; i++) {
        if (!list.isNull(i)) continue;
        out.u8[bitmap + (index + i >> 3)] &= ~(1 << (index + i & 7));
        nullCount++;
      }
      for (let i = 0; width === VARIABLE && i < elementCount; i++) {
        const bytes = isList ? list.startOf(i + 1) - list.valuesStart : 0;
        out.i32[offsets + step * (index + i + 1)] = at - first + bytes;
      }
      for (let i = 0; isBool && isList && i < elementCount; i++) {
        out.u8[first + (index + i >> 3)] |= (rows.heap.u8[list.valuesStart + i] & 1) <<
          (index + i & 7);
      }
      index += elementCount;
      if (isBool) at = first + (index + 7 >> 3);
      else if (isList) at = copyBytes(rows.heap, list.valuesStart, list.valuesEnd, out, at);
      else if (width !== VARIABLE) at += elementCount * width;
      if (!isBool) out.view.setInt32(at, 0);
    }
    this.#addNode(count, nullCount);
    this.#endValues(at);
  }
}

/** The bytes that a value takes in its own buffer, or in that of the offsets. */
function slotBytesOf(type: ValueType): number {
  return widthOf(type) === VARIABLE ? OFFSET_BYTES_MAX : widthOf(type);
}

function offsetWordsOf({ form }: ValueType): number {
  return form === "large" ? 2 : 1;
}

/** Opens a row's list in `list`. Returns false if it is null. */
function openList(rows: GatheredRows, row: number, selected: SelectedColumn): boolean {
  if (rows.isNull(row, selected)) return false;
  const width = widthOf(selected.column.type.element!);
  list.open(rows.heap.view, rows.startOf(row, selected), rows.endOf(row, selected), width);
  return true;
}

/** Returns the end of the copy, after which it may change up to three bytes. */
function copyBytes(
  from: WordBuffer,
  start: number,
  end: number,
  to: WordBuffer,
  at: number,
): number {
  if (end - start <= SHORT_COPY_BYTES_MAX) copyShort(from.view, start, end, to.view, at);
  else to.u8.set(from.u8.subarray(start, end), at);
  return at + end - start;
}

/** Sets a bit for each row whose cell is not null, and returns the number of the others. */
function markValid(
  rows: GatheredRows,
  selected: SelectedColumn,
  out: Int32Array,
  bitmap: number,
): number {
  const { found, count } = rows;
  const { column: { type }, at, nullAt, nullMask, isLive } = selected;
  // A cell is null if these bits of one word have this value.
  const isMarked = hasNullMark(type);
  const isDouble = type.name === "float64";
  const first = isMarked ? at / 4 + (isDouble ? 1 : 0) : nullAt >> 2;
  const mask = isMarked ? -1 : nullMask << 8 * (nullAt & 3);
  const mark = isMarked ? (isDouble ? NULL_DOUBLE : NULL_SINGLE) : mask || 1;
  let nullCount = packBits(rows, first, mask, mark, out, bitmap);
  if (isLive || rows.foundCount === count) return nullCount;
  for (let row = 0; row < count; row++) {
    const missingBit = out[bitmap + (row >> 5)] >> row & 1 & ~found[row];
    out[bitmap + (row >> 5)] ^= missingBit << row;
    nullCount += missingBit;
  }
  return nullCount;
}

/** Sets a bit for each row whose `word` differs from `mark` under `mask`. Returns the others' number. */
function packBits(
  { cells: { i32 }, plan: { words }, count }: GatheredRows,
  word: number,
  mask: number,
  mark: number,
  out: Int32Array,
  to: number,
): number {
  let setCount = 0;
  for (let first = 0; first < count; first += 32) {
    const bitCount = Math.min(32, count - first);
    let bits = 0;
    for (let i = 0; i < bitCount; i++) {
      const bit = Number((i32[word] & mask) !== mark);
      bits |= bit << i;
      setCount = setCount + bit | 0;
      word = word + words | 0;
    }
    out[to + (first >> 5)] = bits;
  }
  return count - setCount;
}

function copyCells(
  rows: GatheredRows,
  at: number,
  width: number,
  out: WordBuffer,
  to: number,
): void {
  const { cells, plan: { words }, count } = rows;
  if (width < 4) {
    for (let i = 0; i < width; i++) {
      for (let row = 0; row < count; row++) {
        out.u8[to + row * width + i] = cells.u8[4 * words * row + at + i];
      }
    }
    return;
  }
  const step = width >> 2;
  for (let i = 0; i < step; i++) {
    copyStrided(cells.i32, (at >> 2) + i, words, out.i32, (to >> 2) + i, step, count);
  }
}
