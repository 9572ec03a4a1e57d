// Encodes the keys of consecutive rows as a table stores them.
import { numberReader } from "../../table_format/number_values.ts";
import { INTEGER_KEY_BYTES, keyKindOf, writeHexKey } from "../../table_format/row_layout.ts";
import type { TableColumn } from "../../table_format/schema.ts";
import { type ValueType, widthOf } from "../../table_format/value_type.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { Cells, NULL_INDEX } from "../parquet/cells.ts";
import type { ColumnCursor } from "../parquet/column.ts";

export const BLOCK_ROWS_MAX = 4096;
/** A block of this size stays in the processor's cache. */
export const BLOCK_BYTES = 196_608;

/** Returns how many of the next `countMax` rows make a block, given the columns of varying length. */
export function fittingCount(cursors: readonly ColumnCursor[], countMax: number): number {
  return cursors.reduce((count, cursor) => cursor.countWithin(count, BLOCK_BYTES), countMax);
}

/** A key that a table cannot have, in a row of the block. */
export class KeyError extends Error {
  constructor(column: TableColumn, problem: string, readonly row: number) {
    super(`the key's column ${JSON.stringify(column.name)} ${problem}`);
  }

  /** `firstRow` is the number of the block's first row in its file. */
  inFile(path: string, firstRow: number): Error {
    return new Error(`${this.message} in row ${firstRow + this.row + 1} of ${path}`);
  }
}

export class KeyEncoder {
  words: WordBuffer = WordBuffer.of(BLOCK_ROWS_MAX * INTEGER_KEY_BYTES);
  /** The word at which each key starts, and then the end. */
  readonly starts: Int32Array = new Int32Array(BLOCK_ROWS_MAX + 1);
  /** For each column, its texts or its values as int64. */
  readonly #parts: readonly (Cells | WordBuffer)[];
  /** The values of such a key already have the form of `words`. */
  readonly #isOneInteger: boolean;

  constructor(readonly keys: readonly TableColumn[]) {
    this.#parts = keys.map(({ type }) =>
      keyKindOf(type) === "string" ? new Cells() : WordBuffer.of(BLOCK_ROWS_MAX * INTEGER_KEY_BYTES)
    );
    this.#isOneInteger = keys.length === 1 && keyKindOf(keys[0].type) !== "string";
    if (!this.#isOneInteger) return;
    this.words = this.#parts[0] as WordBuffer;
    for (let row = 0; row <= BLOCK_ROWS_MAX; row++) this.starts[row] = 2 * row;
  }

  /** Reads the next rows, and returns the error of the first whose key is invalid. */
  read(cursors: readonly ColumnCursor[], count: number): KeyError | null {
    try {
      this.#read(cursors, count);
      return null;
    } catch (error) {
      if (error instanceof KeyError) return error;
      throw error;
    }
  }

  #read(cursors: readonly ColumnCursor[], count: number): void {
    const parts = this.#parts;
    let bytes = 4 * count;
    for (const [i, part] of parts.entries()) {
      if (part instanceof Cells) {
        part.clear();
        cursors[i].read(count, part);
      } else readIntegers(this.keys[i], cursors[i], count, part);
      // Bytes become two hex digits each.
      bytes += part instanceof Cells ? 2 * part.length : count * INTEGER_KEY_BYTES;
    }
    if (this.#isOneInteger) return;
    this.words = this.words.withCapacity(bytes);
    const { view } = this.words;
    let to = 0;
    for (let row = 0; row < count; row++) {
      for (let i = 0; i < parts.length; i++) {
        const part = parts[i];
        if (part instanceof Cells) to = this.#addText(i, part, row, to);
        else {
          view.setInt32(to, part.i32[2 * row], true);
          view.setInt32(to + 4, part.i32[2 * row + 1], true);
          to += INTEGER_KEY_BYTES;
        }
      }
      view.setInt32(to, 0);
      to = to + 3 & ~3;
      this.starts[row + 1] = to >> 2;
    }
  }

  #addText(column: number, texts: Cells, row: number, to: number): number {
    if (texts.isNull(row)) throw new KeyError(this.keys[column], "is null", row);
    const { u8 } = this.words;
    if (this.keys[column].type.name === "bytes") {
      return writeHexKey(texts.bytes, texts.startOf(row), texts.endOf(row), u8, to);
    }
    const { bytes } = texts;
    const end = texts.endOf(row);
    for (let at = texts.startOf(row); at < end; at++) {
      if (bytes[at] === 0) throw new KeyError(this.keys[column], "has a zero byte", row);
      u8[to++] = bytes[at];
    }
    u8[to] = 0;
    return to + 1;
  }
}

function readIntegers(
  column: TableColumn,
  cursor: ColumnCursor,
  count: number,
  { i32, u8 }: WordBuffer,
): void {
  const type: ValueType = column.type.name === "date32" ? { name: "int32" } : column.type;
  const readNarrow = widthOf(type) < 8 ? numberReader(type, false)! : null;
  cursor.visit(count, ({ cells, indexes }, start, end, done) => {
    const { view, bytes, width } = cells;
    if (indexes === null && readNarrow === null && width === INTEGER_KEY_BYTES) {
      return u8.set(bytes.subarray(width * start, width * end), width * done);
    }
    for (let i = start; i < end; i++) {
      const row = done + i - start;
      const index = indexes === null ? i : indexes[i];
      if (index === NULL_INDEX) throw new KeyError(column, "is null", row);
      const at = cells.startOf(index);
      const narrow = readNarrow?.(view, at);
      i32[2 * row] = narrow ?? view.getInt32(at, true);
      i32[2 * row + 1] = narrow === undefined ? view.getInt32(at + 4, true) : narrow < 0 ? -1 : 0;
    }
  });
}
