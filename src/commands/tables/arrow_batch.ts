// Turns gathered rows into a record batch of Arrow, column by column.
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { hasNullMark, NULL_DOUBLE, NULL_SINGLE } from "../../table_format/row_layout.ts";
import { isScalar, VARIABLE, widthOf } from "../../table_format/value_type.ts";
import { copyStrided, WordBuffer } from "../../table_format/word_buffer.ts";
import { ArrowArray, type BatchBody, offsetWordsOf } from "./arrow_array.ts";
import { type BatchTemplate, PAIR_WORDS } from "./arrow_messages.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { SelectedColumn, Selection } from "./selection.ts";

/** The padding of a column's buffers, and the offsets after their last rows. */
const COLUMN_SLACK_BYTES = 64;
const OFFSET_BYTES_MAX = 8;
const NO_BYTES = WordBuffer.of(0);

/** A batch's offsets are signed 32-bit integers. */
export const BATCH_BYTES_MAX: number = 2 ** 31 - 2 ** 20;

export class ArrowBatch implements BatchBody {
  readonly #template: BatchTemplate;
  /** The bounds on a batch's bytes: in all, and for each row. */
  readonly #fixedBytes: number;
  readonly rowBytes: number = 2;
  /** The columns of lists, structs and maps. */
  readonly #arrays = new Map<SelectedColumn, ArrowArray>();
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
      const { type, length } = selected.column;
      this.rowBytes += 1 / 8 + (widthOf(type) === VARIABLE ? OFFSET_BYTES_MAX : widthOf(type));
      if (!isScalar(type)) this.#arrays.set(selected, new ArrowArray(type, "field", length));
    }
  }

  /** Returns an upper bound on the batch's length. It must precede `write()`, with the same rows. */
  bytesMax(rows: GatheredRows): number {
    let bytes = this.#fixedBytes + rows.count * this.rowBytes + rows.valueBytes;
    for (const [selected, array] of this.#arrays) {
      array.clear();
      for (let row = 0; row < rows.count; row++) {
        if (rows.isNull(row, selected)) continue;
        const start = rows.startOf(row, selected);
        const end = rows.endOf(row, selected);
        array.measure(rows.heap.view, start, end);
        bytes -= end - start;
      }
      bytes += array.bytesFor(rows.count);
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
    this.addNode(count, 0);
    this.addBuffer(0);
    rows.copyStatuses(out.u8, this.addBuffer(count));
    out.i32[rowCountAt] = count;
    out.i32[bodyBytesAt] = this.#end - this.#body;
    this.#out = NO_BYTES;
    return this.#end;
  }

  addNode(length: number, nullCount: number): void {
    this.#out.i32[this.#node] = length;
    this.#out.i32[this.#node + 2] = nullCount;
    this.#node += PAIR_WORDS;
  }

  /** Takes the next bytes of the body as a buffer, and returns their offset. */
  addBuffer(bytes: number): number {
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
    if (type.name === "null") return this.addNode(count, count);
    if (!isScalar(type)) return this.#addArray(rows, selected);
    const mayHaveNulls = storedNullCount > 0 || rows.foundCount < count;
    const bitmap = this.addBuffer(mayHaveNulls ? count + 7 >> 3 : 0);
    this.addNode(count, mayHaveNulls ? markValid(rows, selected, this.#out.i32, bitmap / 4) : 0);
    const width = widthOf(type);
    if (width === VARIABLE) this.#addTexts(rows, selected);
    else if (type.name === "bool") {
      const bits = this.addBuffer(count + 7 >> 3) / 4;
      packBits(rows, selected.at >> 2, 1 << 8 * (selected.at & 3), 0, this.#out.i32, bits);
    } else copyCells(rows, selected.at, width, this.#out, this.addBuffer(count * width));
  }

  #addTexts(rows: GatheredRows, selected: SelectedColumn): void {
    const { heap, count } = rows;
    const out = this.#out;
    const step = offsetWordsOf(selected.column.type);
    let offset = this.addBuffer(4 * step * (count + 1)) / 4;
    const first = this.#end;
    let at = first;
    for (let row = 0; row < count; row++) {
      at = copyBytes(heap, rows.startOf(row, selected), rows.endOf(row, selected), out, at);
      offset = offset + step | 0;
      out.i32[offset] = at - first;
    }
    // `copyBytes()` may have spoilt the bytes after the last value.
    out.view.setInt32(at, 0);
    this.addBuffer(at - first);
  }

  #addArray(rows: GatheredRows, selected: SelectedColumn): void {
    const array = this.#arrays.get(selected)!;
    array.place(this, this.#out);
    for (let row = 0; row < rows.count; row++) {
      if (rows.isNull(row, selected)) continue;
      array.write(row, rows.heap, rows.startOf(row, selected), rows.endOf(row, selected));
    }
    array.finish();
  }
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
