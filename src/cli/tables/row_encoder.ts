// Turns a file's columns into a table's rows, a block at a time, and counts what the schema records.
import { hashOf } from "../../table_format/page_format.ts";
import { type Cell, isVariable, RowLayout } from "../../table_format/row_layout.ts";
import { ROW_BYTES_MAX, type TableColumn } from "../../table_format/schema.ts";
import { copyBytes, copyWords, WordBuffer } from "../../table_format/word_buffer.ts";
import { Cells } from "../parquet/cells.ts";
import { ColumnCursor } from "../parquet/column.ts";
import { longRowError, shown } from "../rows/key_errors.ts";
import type { OpenFile } from "../parquet/parquet_dataset.ts";
import { hasContent, hasValue } from "./blank_columns.ts";
import { ColumnFacts } from "./column_facts.ts";
import { setNullBit, writeCells } from "./fixed_cells.ts";
import type { KeptRows } from "./kept_rows.ts";
import {
  BLOCK_BYTES,
  BLOCK_ROWS_MAX,
  fittingCount,
  KeyEncoder,
  type KeyError,
} from "./key_encoder.ts";
import { LiveKeyCheck } from "./live_declaration.ts";
import type { Shuffle } from "./shuffle.ts";
import { storedColumn, type TypedColumns } from "./typed_columns.ts";

/** With fewer rows, the calls for each column of a wide table would cost more than its values. */
const BLOCK_ROWS_MIN = 16;

/** A column in the rows' tails, with its values in the block. */
interface TailColumn {
  readonly cell: Cell;
  readonly values: Cells;
}

export class RowEncoder {
  readonly layout: RowLayout;
  /** For each column, those of the rows so far. */
  readonly facts: readonly ColumnFacts[];
  readonly #keys: KeyEncoder;
  readonly #liveKeys: LiveKeyCheck | null;
  readonly #tails: ReadonlyMap<Cell, TailColumn>;
  readonly #tailList: readonly TailColumn[];
  #cells: WordBuffer = WordBuffer.of(0);
  #blockRows: number = BLOCK_ROWS_MIN;

  constructor(readonly typed: TypedColumns, readonly seed: number, readonly shuffle: Shuffle) {
    this.layout = new RowLayout(typed);
    this.#keys = new KeyEncoder(typed.keys);
    this.#liveKeys = typed.live === undefined ? null : new LiveKeyCheck(typed.live, this.layout);
    this.facts = typed.columns.map((column) => new ColumnFacts(column));
    this.#tailList = this.layout.cells.filter(({ isInTail }) => isInTail)
      .map((cell) => ({ cell, values: new Cells() }));
    this.#tails = new Map(this.#tailList.map((tail) => [tail.cell, tail]));
  }

  /** Adds a file's rows to the shuffle, and yields the number of those that are done. */
  *encode(file: OpenFile, kept: KeptRows | null): Generator<number> {
    const open = (column: TableColumn): ColumnCursor =>
      new ColumnCursor(storedColumn(column, file, kept), file.handle);
    const keys = this.typed.keys.map(open);
    const columns = this.typed.columns.map(open);
    const all = [...this.typed.keys, ...this.typed.columns];
    const varying = [...keys, ...columns].filter((_, i) => isVariable(all[i]));
    const rowCount = kept?.countIn(file.firstRow, file.firstRow + file.rowCount) ?? file.rowCount;
    for (let done = 0; done < rowCount;) {
      // The last block says nothing about the lengths of the next values.
      const count = file.read(() =>
        fittingCount(varying, Math.min(this.#blockRows, rowCount - done))
      );
      const keyError = file.read(() => this.#readBlock(keys, columns, count));
      if (keyError !== null) throw keyError.inFile(file.path, done);
      this.#liveKeys?.check(this.#keys, count);
      const bytesBefore = this.shuffle.rowBytes;
      this.#addRows(count);
      const fitting = Math.floor(BLOCK_BYTES * count / (this.shuffle.rowBytes - bytesBefore));
      this.#blockRows = Math.max(BLOCK_ROWS_MIN, Math.min(fitting, BLOCK_ROWS_MAX));
      done += count;
      yield done;
    }
  }

  #readBlock(keys: ColumnCursor[], columns: ColumnCursor[], count: number): KeyError | null {
    const keyError = this.#keys.read(keys, count);
    if (keyError !== null) return keyError;
    const { cells, cellWords: stride } = this.layout;
    const words = this.#cells.withCapacity(4 * stride * count);
    this.#cells = words;
    words.i32.fill(0, 0, stride * count);
    for (const [i, cell] of cells.entries()) {
      const tail = this.#tails.get(cell);
      const facts = this.facts[i];
      if (tail !== undefined) this.#readTail(tail, facts, columns[i], count);
      else {
        columns[i].visit(count, (page, start, end, done) => {
          const rows = { words, first: done * stride, stride };
          facts.nullCount += writeCells(rows, cell, page, start, end);
          facts.isFilled ||= hasValue(cell.column.type, page, start, end);
        });
      }
    }
    return null;
  }

  #readTail(tail: TailColumn, facts: ColumnFacts, cursor: ColumnCursor, count: number): void {
    const { cell, values } = tail;
    const { lengths } = facts;
    values.clear();
    cursor.read(count, values);
    for (let row = 0; row < count; row++) {
      if (values.isNull(row)) {
        setNullBit(this.#cells.u8, 4 * row * this.layout.cellWords, cell);
        facts.nullCount++;
        continue;
      }
      const start = values.startOf(row);
      const end = values.endOf(row);
      facts.isFilled ||= hasContent(cell.column.type, values.view, start, end);
      if (lengths?.isNew(values.view, start, end)) lengths.add(this.#keyText(row));
    }
  }

  #addRows(count: number): void {
    const { layout: { cellWords, headWords }, seed, shuffle } = this;
    const { words: keys, starts } = this.#keys;
    const cells = this.#cells;
    const hasTails = this.#tailList.length > 0;
    for (let row = 0; row < count; row++) {
      const keyStart = starts[row];
      const keyEnd = starts[row + 1];
      const tailWords = hasTails ? this.#writeEnds(row) + 3 >> 2 : 0;
      const rowWords = headWords + keyEnd - keyStart + cellWords + tailWords;
      if (4 * rowWords > ROW_BYTES_MAX) throw longRowError(this.#keyText(row));
      const { words, start, end } = shuffle.add(hashOf(keys.i32, keyStart, keyEnd, seed), rowWords);
      const cellsAt = start + headWords + keyEnd - keyStart;
      words.i32[start] = rowWords;
      copyWords(keys, keyStart, keyEnd, words, start + headWords);
      copyWords(cells, row * cellWords, (row + 1) * cellWords, words, cellsAt);
      if (tailWords === 0) continue;
      words.i32[end - 1] = 0;
      this.#writeTail(row, words, 4 * (cellsAt + cellWords));
    }
  }

  /** Returns the length of the row's tail. */
  #writeEnds(row: number): number {
    const first = row * this.layout.cellWords;
    let end = 0;
    for (const { cell, values } of this.#tailList) {
      end += values.endOf(row) - values.startOf(row);
      this.#cells.i32[first + cell.at / 4] = end;
    }
    return end;
  }

  #writeTail(row: number, to: WordBuffer, at: number): void {
    for (const { values } of this.#tailList) {
      const start = values.startOf(row);
      const end = values.endOf(row);
      copyBytes(values.view, start, end, to, at);
      at += end - start;
    }
  }

  #keyText(row: number): string {
    return shown(this.layout.keyText(this.#keys.words, this.#keys.starts[row]));
  }
}
