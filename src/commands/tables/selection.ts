// The columns that a call has asked for, and which words of a row they need.
//
// The reader copies those words into a *gathered row*. It has the selected cells in the call's order,
// and then their null bits and the like, so that it is a row of the matrix if all are its floats.
// The cells of live columns and of the key follow, because no page has them.
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { Names } from "../../store/store.ts";
import { replyColumns } from "../../table_format/live_columns.ts";
import { LiveKey } from "../../table_format/live_key.ts";
import {
  type Cell,
  hasNullMark,
  INTEGER_KEY_BYTES,
  isVariable,
  NAN_DOUBLE,
  NAN_SINGLE,
  NONE,
  type RowLayout,
} from "../../table_format/row_layout.ts";
import {
  NESTED_FIELDS_MAX,
  nestedFieldCount,
  type Schema,
  type TableColumn,
} from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { TypeName } from "../../table_format/value_type.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { CopyPlan } from "./copy_plan.ts";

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
  /** Whether it is a live column, which an unknown ID may have too. */
  readonly isLive: boolean;
}

export interface LiveCell {
  /** It has one word for a float32, and otherwise two. A null bit has a further word. */
  readonly selected: SelectedColumn;
  readonly kind: TypeName;
  /** The file's column of that name. */
  readonly stored: SelectedColumn | null;
}

export interface LiveSelection {
  readonly key: LiveKey;
  readonly cells: readonly LiveCell[];
  /** Their fields, in two forms. */
  readonly names: readonly Uint8Array[];
  readonly fields: Names;
}

export class Selection {
  readonly columns: readonly SelectedColumn[];
  /** Those of them that are parts of the key. */
  readonly keyColumns: readonly SelectedColumn[];
  readonly copy: CopyPlan;
  /** Null if no live column is selected. */
  readonly live: LiveSelection | null;
  /** What an output has derived from these columns. */
  plan: unknown = null;
  #words: number = 0;
  readonly #runs: number[] = [];
  /** The position of each word that has been copied. */
  readonly #positions = new Map<number, number>();

  /** Without `names`, it has all columns but the key's. Throws for an unknown name. */
  constructor(schema: Schema, layout: RowLayout, names: readonly string[] | null) {
    const cells = new Map(layout.cells.map((cell) => [cell.column.name, cell]));
    const declared = new Map(schema.live?.columns.map((column) => [column.name, column]));
    const stored: [SelectedColumn, Cell][] = [];
    const live: LiveCell[] = [];
    let fieldCount = 0;
    this.columns = (names ?? replyColumns(schema).map(({ name }) => name)).map((name) => {
      const cell = cells.get(name);
      const loaded = cell === undefined ? null : unplaced(cell.column, NONE, false);
      if (loaded !== null) {
        stored.push([loaded, cell!]);
        fieldCount += nestedFieldCount([loaded.column]);
      }
      if (fieldCount > NESTED_FIELDS_MAX) {
        throw new TableError("COLUMNS names more nested fields than a table can have");
      }
      if (!declared.has(name)) return loaded ?? keyColumn(schema, name);
      const column = { ...cell?.column ?? declared.get(name)!, nullCount: 1 };
      const selected = unplaced(column, NONE, true);
      live.push({ selected, kind: column.type.name, stored: loaded });
      return selected;
    });
    this.keyColumns = this.columns.filter(({ keyIndex }) => keyIndex !== NONE);
    this.#addStoredCells(stored);
    this.#addLiveCells(live);
    this.#addKeyCells();
    const inTail = stored.filter(([{ column }]) => isVariable(column))
      .sort(([, a], [, b]) => a.at - b.at).map(([selected]) => selected);
    const touched = [...this.#positions.keys()];
    if (inTail.length > 0) touched.push(layout.cellWords, layout.cellWords + LINE_WORDS - 1);
    this.copy = new CopyPlan(
      this.#words,
      Int32Array.from(this.#runs),
      Int32Array.from(inTail.flatMap(({ startAt, at }) => [startAt >> 2, at >> 2])),
      linesOf(touched),
      this.#missingRow(),
    );
    this.live = live.length === 0 ? null : liveSelection(schema, layout, live);
  }

  #addStoredCells(stored: readonly [SelectedColumn, Cell][]): void {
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
  }

  #addLiveCells(cells: readonly LiveCell[]): void {
    for (const { selected, kind } of cells) {
      selected.at = 4 * this.#words;
      if (isVariable(selected.column)) selected.startAt = selected.at + 4;
      this.#words += kind === "float32" ? 1 : 2;
      if (hasNullMark(selected.column.type)) continue;
      selected.nullAt = 4 * this.#words;
      selected.nullMask = 1;
      this.#words++;
    }
  }

  /** Copies words to the end of the gathered row, and returns their position. */
  #append(start: number, count: number): number {
    const runs = this.#runs;
    const position = this.#words;
    if (runs.length > 0 && runs.at(-2)! + runs.at(-1)! === start) runs[runs.length - 1] += count;
    else runs.push(start, count);
    for (let i = 0; i < count; i++) this.#positions.set(start + i, position + i);
    this.#words += count;
    return position;
  }

  /** Returns where the gathered row has a byte of the cells. */
  #byteOf(at: number): number {
    return 4 * (this.#positions.get(at >> 2) ?? this.#append(at >> 2, 1)) + (at & 3);
  }

  /** A key's value comes from the call: an integer, or the start and the end of a string. */
  #addKeyCells(): void {
    for (const selected of this.keyColumns) {
      selected.at = 4 * this.#words;
      if (isVariable(selected.column)) selected.startAt = selected.at + 4;
      this.#words += INTEGER_KEY_BYTES / 4;
    }
  }

  #missingRow(): WordBuffer {
    const row = WordBuffer.of(4 * this.#words);
    for (const { column: { type }, at } of this.columns) {
      if (type.name === "float32") row.i32[at / 4] = NAN_SINGLE;
      if (type.name === "float64") row.i32[at / 4 + 1] = NAN_DOUBLE;
    }
    return row;
  }
}

function unplaced(column: TableColumn, keyIndex: number, isLive: boolean): SelectedColumn {
  return { column, at: 0, startAt: NONE, nullAt: 0, nullMask: 0, keyIndex, isLive };
}

function keyColumn({ keys }: Schema, name: string): SelectedColumn {
  const index = keys.findIndex((key) => key.name === name);
  if (index !== NONE) return unplaced(keys[index], index, false);
  throw new TableError(`no such column '${name.slice(0, SHOWN_NAME_LENGTH_MAX)}'`);
}

function liveSelection(schema: Schema, layout: RowLayout, cells: LiveCell[]): LiveSelection {
  const names = cells.map(({ selected }) => new TextEncoder().encode(selected.column.name));
  const offsets = new Int32Array(names.length + 1);
  for (const [i, { length }] of names.entries()) offsets[i + 1] = offsets[i] + length;
  const view = dataViewOf(joinBytes([...names, new Uint8Array(WORD_PADDING_BYTES)]));
  const fields = { view, starts: offsets.subarray(0, -1), ends: offsets.subarray(1) };
  return { key: new LiveKey(schema.live!, layout.keyTypes), cells, names, fields };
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
