// The columns that a call has asked for, and which words of a row they need.
//
// The reader copies those words into a *gathered row*. It has the selected cells in the call's order,
// and then their null bits and the like, so that it is a row of the matrix if all are its floats.
import {
  type Cell,
  INTEGER_KEY_BYTES,
  isVariable,
  NAN_DOUBLE,
  NAN_SINGLE,
  NONE,
  type RowLayout,
} from "../../tables/row_layout.ts";
import type { Schema, TableColumn } from "../../tables/schema.ts";
import { TableError } from "../../tables/table_error.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";

const LINE_WORDS = 16;
/** The cache lines of a row that are requested ahead. */
const TOUCHED_LINES_MAX = 16;
const SHOWN_NAME_LENGTH_MAX = 128;

/** A selected column. Its offsets are those in a gathered row, in bytes. */
export interface SelectedColumn {
  readonly column: TableColumn;
  /** The cell, which has the value or its end. */
  at: number;
  /** For a value of varying length: the cell with its start, or NONE for 0. */
  startAt: number;
  /** Its null bit. The mask is 0 if it has no nulls, or marks them in its values. */
  nullAt: number;
  nullMask: number;
  /** Its position in the key, or NONE. */
  readonly keyIndex: number;
}

export class Selection {
  readonly columns: readonly SelectedColumn[];
  /** The words of a gathered row. */
  words: number = 0;
  /** The runs of words to copy: for each, its start among the cells, and its length. */
  readonly runs: Int32Array;
  /** The selected values of the tail: for each, `startAt` and `at` in words. */
  readonly tailCells: Int32Array;
  /** The cells of the first and the last of those values, in words. */
  readonly tailStartWord: number = NONE;
  readonly tailEndWord: number = NONE;
  /** A word in each cache line that the copy reads. */
  readonly touchedWords: Int32Array;
  /** The gathered row of an unknown ID. */
  readonly missingRow: WordBuffer;
  /** What an output has derived from these columns. */
  plan: unknown = null;
  readonly #runs: number[] = [];
  /** The position of each word that has been copied. */
  readonly #positions = new Map<number, number>();

  /** Without `names`, it has all columns but the key's. Throws for an unknown name. */
  constructor({ keys }: Schema, layout: RowLayout, names: readonly string[] | null) {
    const cells = new Map(layout.cells.map((cell) => [cell.column.name, cell]));
    const stored: [SelectedColumn, Cell][] = [];
    this.columns = (names ?? [...cells.keys()]).map((name) => {
      const cell = cells.get(name);
      const keyIndex = cell === undefined ? keys.findIndex((key) => key.name === name) : NONE;
      const column = cell?.column ?? keys[keyIndex];
      if (column === undefined) {
        throw new TableError(`no such column '${name.slice(0, SHOWN_NAME_LENGTH_MAX)}'`);
      }
      const selected = { column, at: 0, startAt: NONE, nullAt: 0, nullMask: 0, keyIndex };
      if (cell !== undefined) stored.push([selected, cell]);
      return selected;
    });
    for (const [selected, { at, bytes }] of stored) {
      if (bytes >= 4) selected.at = 4 * this.#append(at / 4, bytes / 4);
    }
    for (const [selected, { at, bytes, startAt, nullBit, column }] of stored) {
      if (bytes > 0 && bytes < 4) selected.at = this.#byteOf(at);
      if (startAt !== NONE) selected.startAt = this.#byteOf(startAt);
      if (nullBit === NONE || column.nullCount === 0) continue;
      selected.nullAt = this.#byteOf(nullBit >> 3);
      selected.nullMask = 1 << (nullBit & 7);
    }
    this.runs = Int32Array.from(this.#runs);
    this.#addKeyCells();
    const inTail = stored.filter(([{ column }]) => isVariable(column))
      .sort(([, a], [, b]) => a.at - b.at).map(([selected]) => selected);
    this.tailCells = Int32Array.from(inTail.flatMap(({ startAt, at }) => [startAt >> 2, at >> 2]));
    const touched = [...this.#positions.keys()];
    if (inTail.length > 0) {
      this.tailStartWord = this.tailCells[0];
      this.tailEndWord = this.tailCells.at(-1)!;
      touched.push(layout.cellWords, layout.cellWords + LINE_WORDS - 1);
    }
    this.touchedWords = linesOf(touched);
    this.missingRow = this.#missingRow();
  }

  /** Copies words to the end of the gathered row, and returns their position. */
  #append(start: number, count: number): number {
    const runs = this.#runs;
    const position = this.words;
    if (runs.length > 0 && runs.at(-2)! + runs.at(-1)! === start) runs[runs.length - 1] += count;
    else runs.push(start, count);
    for (let i = 0; i < count; i++) this.#positions.set(start + i, position + i);
    this.words += count;
    return position;
  }

  /** Returns where the gathered row has a byte of the cells. */
  #byteOf(at: number): number {
    return 4 * (this.#positions.get(at >> 2) ?? this.#append(at >> 2, 1)) + (at & 3);
  }

  /** A key's value comes from the call: an integer, or the start and the end of a string. */
  #addKeyCells(): void {
    for (const selected of this.columns) {
      if (selected.keyIndex === NONE) continue;
      selected.at = 4 * this.words;
      if (isVariable(selected.column)) selected.startAt = selected.at + 4;
      this.words += INTEGER_KEY_BYTES / 4;
    }
  }

  #missingRow(): WordBuffer {
    const row = WordBuffer.of(4 * this.words);
    for (const { column: { type }, at } of this.columns) {
      if (type.name === "float32") row.i32[at / 4] = NAN_SINGLE;
      if (type.name === "float64") row.i32[at / 4 + 1] = NAN_DOUBLE;
    }
    return row;
  }
}

/** Returns so few of the words that each of the others shares a cache line with one. */
function linesOf(words: number[]): Int32Array {
  const kept: number[] = [];
  words.sort((a, b) => a - b).forEach((word, i) => {
    const next = words[i + 1] ?? Infinity;
    if (kept.length === 0 || next > kept.at(-1)! + LINE_WORDS) kept.push(word);
  });
  return Int32Array.from(kept.slice(0, TOUCHED_LINES_MAX));
}
