// The columns of a table's file: their types, and the pages in which their values are read.
import { DECIMAL128_DIGITS_MAX } from "../../table_format/schema.ts";
import { typeText, type ValueType } from "../../table_format/value_type.ts";
import type { ReadableFile } from "../transfer/file_range.ts";
import { Cells, NULL_INDEX } from "./cells.ts";

/**
 * A cell has the bytes that a table stores for the type. Only an integer may be wider, as
 * `integer_cells.ts` describes.
 */
export interface ColumnType extends ValueType {
  /** The name of a type that cannot be read. */
  readonly unsupported?: string;
  /** Whether a timestamp has no annotation that states its unit and its zone. */
  readonly isInferred?: true;
}

/** Consecutive values of a column. With `indexes`, those select the values from `cells`. */
export interface Page {
  readonly cells: Cells;
  readonly indexes: Int32Array | null;
}

/** A column's values as a type that holds them. */
export interface Reading {
  /** Each cell then starts with the bytes that a table stores for this type. */
  readonly type: ValueType;
  /** A lower limit for one list than the reader's own. */
  readonly bytesMax?: number;
}

export interface Column {
  readonly name: string;
  readonly type: ColumnType;
  /** Whether the file is known to have only nulls in it, so that its type may be a writer's guess. */
  readonly hasOnlyNulls?: boolean;
  /**
   * Yields at least the file's number of rows, or throws. A page is valid until the next. A column of
   * lists, structs or maps needs `reading`, and others ignore it. `readAs()` serves both.
   */
  pages(file: ReadableFile, reading?: Reading): Iterable<Page>;
}

export const ONLY_NULLS: ColumnType = { name: "null" };
/** pandas records a category without the type of its values. */
export const CATEGORY: ColumnType = { name: "string" };
export const INT128: ColumnType = decimalType(39, 0);
export const UINT128: ColumnType = decimalType(39, 0);

/** The rows in a page of a column that is not stored in the file. */
export const GENERATED_PAGE_ROWS = 1024;

export function unsupported(name: string): ColumnType {
  return { name: "bytes", unsupported: name };
}

export function decimalType(precision: number, digits: number): ColumnType {
  const name = precision > DECIMAL128_DIGITS_MAX ? "decimal256" : "decimal128";
  return { name, precision, digits };
}

export function timeType(digits: number): ColumnType {
  return { name: digits > 3 ? "time64" : "time32", digits };
}

export function nameOf(type: ColumnType): string {
  return type.unsupported ?? typeText(type);
}

/** Returns a column with other cells. */
export function mapCells(column: Column, convert: (cells: Cells) => Cells): Column {
  return { ...column, pages: (file) => convertedPages(column.pages(file), convert) };
}

/** Consecutive pages may share the cells of a dictionary, which are converted once. */
export function* convertedPages<Kind extends Page>(
  pages: Iterable<Kind>,
  convert: (cells: Cells) => Cells,
): Generator<Kind> {
  let stored: Cells | null = null;
  let cells = new Cells();
  for (const page of pages) {
    // A page of nulls, which has no cells, may come between those of a dictionary.
    if (page.cells !== stored && page.cells.count > 0) {
      stored = page.cells;
      cells = convert(stored);
    }
    yield cells === page.cells ? page : { ...page, cells };
  }
}

/** Returns a column that has the one value of `value` in every row, or only nulls. */
export function constantColumn(name: string, type: ColumnType, value: Cells | null): Column {
  return {
    name,
    type,
    hasOnlyNulls: value === null,
    *pages(): Generator<Page> {
      const cells = value ?? new Cells();
      const indexes = new Int32Array(GENERATED_PAGE_ROWS).fill(value === null ? NULL_INDEX : 0);
      for (;;) yield { cells, indexes };
    },
  };
}

export function rowCountOf({ cells, indexes }: Page): number {
  return indexes?.length ?? cells.count;
}

/** Returns the message of a decoder's error. On corrupt bytes, a decoder may fail in any way. */
export function reasonOf(error: unknown): string {
  const { message } = error as Error;
  const isAccidental = error instanceof TypeError || error instanceof RangeError;
  return isAccidental ? `its data is corrupt (${message})` : message;
}

/** Reads a column in steps of any size, and holds one page at a time. */
export class ColumnCursor {
  readonly #pages: Iterator<Page>;
  #page: Page = { cells: new Cells(), indexes: null };
  #at = 0;

  constructor(readonly column: Column, file: ReadableFile) {
    this.#pages = column.pages(file)[Symbol.iterator]();
  }

  /** Appends the next `count` values to `into`. */
  read(count: number, into: Cells): void {
    this.visit(count, ({ cells, indexes }, start, end) => {
      if (indexes === null) into.addRange(cells, start, end);
      else into.addSelected(cells, indexes, start, end);
    });
  }

  /** Returns how many of the next `countMax` values are in the current page and fit `bytesMax`, or 1. */
  countWithin(countMax: number, bytesMax: number): number {
    if (this.#at === rowCountOf(this.#page)) this.#nextPage();
    const { cells, indexes } = this.#page;
    const start = this.#at;
    const count = Math.max(1, Math.min(countMax, rowCountOf(this.#page) - start));
    if (indexes === null && cells.endOf(start + count - 1) - cells.startOf(start) <= bytesMax) {
      return count;
    }
    let bytes = 0;
    for (let i = 0; i < count; i++) {
      const index = indexes === null ? start + i : indexes[start + i];
      if (index !== NULL_INDEX) bytes += cells.endOf(index) - cells.startOf(index);
      if (bytes > bytesMax) return Math.max(1, i);
    }
    return count;
  }

  /** Passes the next `count` values to `use`, with the number of those before them. */
  visit(count: number, use: (page: Page, start: number, end: number, done: number) => void): void {
    for (let done = 0; done < count;) {
      if (this.#at === rowCountOf(this.#page)) this.#nextPage();
      const end = Math.min(this.#at + count - done, rowCountOf(this.#page));
      use(this.#page, this.#at, end, done);
      done += end - this.#at;
      this.#at = end;
    }
  }

  #nextPage(): void {
    try {
      const next = this.#pages.next();
      if (next.done) throw new Error("it has fewer values than the file has rows");
      this.#page = next.value;
    } catch (cause) {
      const name = JSON.stringify(this.column.name);
      throw new Error(`in the column ${name}: ${reasonOf(cause)}`, { cause });
    }
    this.#at = 0;
  }
}
