// Makes a table's row from a row of an update, which may have only some of the columns.
import { copyExactly } from "../../bytes/short_copy.ts";
import { ABSENT } from "../../table_format/page_format.ts";
import {
  type Cell,
  isNullCell,
  NONE,
  nullMarkOf,
  type RowLayout,
} from "../../table_format/row_layout.ts";
import { ROW_BYTES_MAX } from "../../table_format/schema.ts";
import { copyBytes, copyWords, WordBuffer } from "../../table_format/word_buffer.ts";
import { longRowError } from "../rows/key_errors.ts";
import type { Partition } from "./partition.ts";
import type { RowRun } from "./row_run.ts";

/** A column's cell in the table, and in the update if that has the column. */
interface CellPair {
  readonly cell: Cell;
  readonly given: Cell | undefined;
}

/** The cells of one row, which start at the word `first`. */
interface RowCells {
  readonly layout: RowLayout;
  readonly words: WordBuffer;
  readonly first: number;
}

export class RowPatcher {
  readonly #given: readonly CellPair[];
  readonly #fixed: readonly CellPair[];
  /** In the order of their values in a row's tail. */
  readonly #tails: readonly CellPair[];
  /** The cells that a new row starts from. */
  readonly #nulls: RowCells;

  /** The update's columns must have the table's types, and its order. */
  constructor(readonly layout: RowLayout, readonly changes: Partition) {
    const byName = new Map(changes.layout.cells.map((cell) => [cell.column.name, cell]));
    const pairs = layout.cells.map((cell) => ({ cell, given: byName.get(cell.column.name) }));
    this.#given = pairs.filter(({ given }) => given !== undefined);
    this.#fixed = this.#given.filter(({ cell }) => !cell.isInTail);
    this.#tails = pairs.filter(({ cell }) => cell.isInTail);
    this.#nulls = { layout, words: WordBuffer.of(4 * layout.cellWords), first: 0 };
    for (const { word, mark } of layout.cells.map(nullMarkOf)) this.#nulls.words.i32[word] |= mark;
  }

  /**
   * Writes the update's row with the number `row` after the words of `run`, and returns its first word.
   * Its other cells are those of the run's row at the word `old`, or nulls for ABSENT.
   */
  write(row: number, run: RowRun, old: number): number {
    const { layout, changes } = this;
    if (this.#given.length < layout.cells.length) return this.#writePatched(row, run, old);
    const from = changes.starts[row];
    const rowWords = layout.rowWords || changes.words.i32[from];
    const start = run.reserve(rowWords);
    copyWords(changes.words, from, from + rowWords, run.words, start);
    return start;
  }

  #writePatched(row: number, run: RowRun, old: number): number {
    const { layout, changes } = this;
    const { headWords, cellWords } = layout;
    const change = cellsOf(changes, changes.starts[row]);
    const kept = old === ABSENT ? this.#nulls : cellsOf(run, old);
    const keyStart = changes.keyStartOf(row);
    const keyWords = change.first - keyStart;
    const rowWords = headWords + keyWords + cellWords + (this.#tailBytes(change, kept) + 3 >> 2);
    if (4 * rowWords > ROW_BYTES_MAX) throw longRowError(changes.keyTextOf(row));
    const start = run.reserve(rowWords);
    const to = { layout, words: run.words, first: start + headWords + keyWords };
    to.words.i32[start + rowWords - 1] = 0;
    to.words.i32[start] = rowWords;
    copyWords(change.words, keyStart, change.first, to.words, start + headWords);
    copyWords(kept.words, kept.first, kept.first + cellWords, to.words, to.first);
    this.#copyCells(change, to);
    this.#copyTail(change, kept, to);
    return start;
  }

  #tailBytes(change: RowCells, kept: RowCells): number {
    let bytes = 0;
    for (const { cell, given } of this.#tails) {
      const { layout, words, first } = given === undefined ? kept : change;
      bytes += layout.valueEndOf(words, first, given ?? cell) -
        layout.valueStartOf(words, first, given ?? cell);
    }
    return bytes;
  }

  /** Copies the fixed values and the null bits. */
  #copyCells({ words, first }: RowCells, to: RowCells): void {
    const { view, u8 } = to.words;
    for (const { cell, given } of this.#fixed) {
      copyExactly(words.view, 4 * first + given!.at, cell.bytes, view, 4 * to.first + cell.at);
    }
    for (const { cell: { nullBit }, given } of this.#given) {
      if (nullBit === NONE) continue;
      const at = 4 * to.first + (nullBit >> 3);
      const bit = 1 << (nullBit & 7);
      u8[at] = isNullCell(words, first, given!) ? u8[at] | bit : u8[at] & ~bit;
    }
  }

  #copyTail(change: RowCells, kept: RowCells, to: RowCells): void {
    const tail = 4 * (to.first + to.layout.cellWords);
    let bytes = 0;
    for (const { cell, given } of this.#tails) {
      const { layout, words, first } = given === undefined ? kept : change;
      const start = layout.valueStartOf(words, first, given ?? cell);
      const end = layout.valueEndOf(words, first, given ?? cell);
      copyBytes(words.view, start, end, to.words, tail + bytes);
      bytes += end - start;
      to.words.i32[to.first + cell.at / 4] = bytes;
    }
  }
}

function cellsOf({ layout, words }: RowRun, start: number): RowCells {
  return { layout, words, first: layout.firstCellOf(words, start) };
}
