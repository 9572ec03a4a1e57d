// The columns of a table's file: their types, and the pages in which their values are read.
import { type CellFormat, Cells, NULL_INDEX } from "./cells.ts";

export interface ColumnType {
  /** The name in the summary and in messages. */
  readonly name: string;
  /** An "integer" and a "decimal" are numbers as text. A column of "null" has no other values. */
  readonly kind: "float" | "integer" | "decimal" | "text" | "vector" | "null" | "unsupported";
  readonly format: CellFormat;
  /** For an integer whose writer has named them: its width and its sign. */
  readonly bits?: number;
  readonly isSigned?: boolean;
  /** The digits after the point of a decimal, or of the seconds of a time that is stored as ticks. */
  readonly digits?: number;
  /** Whether a time is an instant, and not a local time. Older files do not say. */
  readonly hasZone?: boolean;
  /** What Arrow's types add: a zone's name, a decimal's precision, and a variant of the layout. */
  readonly zone?: string;
  readonly precision?: number;
  readonly form?: "large" | "fixed";
  /** The type of a list's elements. */
  readonly element?: ColumnType;
}

/** Consecutive values of a column. With `indexes`, those select the values from `cells`. */
export interface Page {
  readonly cells: Cells;
  readonly indexes: Int32Array | null;
  /** Whether a value lost precision in its conversion to float32. */
  readonly isRounded?: boolean;
}

/** Collects the elements of one list at a time. */
export interface OpenList {
  readonly isRounded?: boolean;
  add(elements: Page, start: number, end: number): void;
  /** Appends the list as one value, and starts the next. */
  moveTo(cells: Cells): void;
}

/** Another way to read a stored column than as text and vectors. */
export interface Reading {
  /** Whether integers stay as they are stored, for a column with `integerBytes`. */
  readonly keepsIntegers?: boolean;
  readonly list?: OpenList;
}

export interface Column {
  readonly name: string;
  readonly type: ColumnType;
  /** Whether the file is known to have only nulls in it, so that its type may be a writer's guess. */
  readonly hasOnlyNulls?: boolean;
  /** The width of its values or elements, if the file stores them as integers. */
  readonly integerBytes?: number | undefined;
  /** Yields at least the file's number of rows, or throws. A page is valid until the next. */
  pages(file: Deno.FsFile, reading?: Reading): Iterable<Page>;
}

export const INTEGER: ColumnType = { name: "integer", kind: "integer", format: "BYTES" };
export const BOOLEAN: ColumnType = { name: "boolean", kind: "integer", format: "BYTES" };
export const DATE: ColumnType = { name: "date", kind: "integer", format: "BYTES", hasZone: false };
export const TIMESTAMP: ColumnType = { name: "timestamp", kind: "decimal", format: "BYTES" };
export const DURATION: ColumnType = { name: "duration", kind: "decimal", format: "BYTES" };
/** A time of day, which only a versioned table can hold. */
export const TIME: ColumnType = unsupported("time");
export const DECIMAL: ColumnType = { name: "decimal", kind: "decimal", format: "BYTES" };
export const FLOAT16: ColumnType = { name: "float16", kind: "float", format: "FP32" };
export const FLOAT32: ColumnType = { name: "float32", kind: "float", format: "FP32" };
export const FLOAT64: ColumnType = { name: "float64", kind: "float", format: "FP64" };
export const BYTES: ColumnType = { name: "bytes", kind: "text", format: "BYTES" };
export const UUID: ColumnType = { name: "UUID", kind: "text", format: "BYTES" };
export const STRING: ColumnType = { name: "string", kind: "text", format: "BYTES" };
/** pandas records a category without the type of its values. */
export const CATEGORY: ColumnType = { name: "category", kind: "text", format: "BYTES" };
export const ONLY_NULLS: ColumnType = { name: "null", kind: "null", format: "BYTES" };

/** The rows in a page of a column that is not stored in the file. */
export const GENERATED_PAGE_ROWS = 1024;

export function unsupported(name: string): ColumnType {
  return { name, kind: "unsupported", format: "BYTES" };
}

/** Returns a column that has the one value of `value` in every row, or only nulls. */
export function constantColumn(name: string, type: ColumnType, value: Cells | null): Column {
  return {
    name,
    type,
    hasOnlyNulls: value === null,
    *pages(): Generator<Page> {
      const cells = value ?? new Cells(type.format);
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
  isRounded = false;
  readonly #pages: Iterator<Page>;
  #page: Page = { cells: new Cells("BYTES"), indexes: null };
  #at = 0;

  constructor(readonly column: Column, file: Deno.FsFile) {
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
    this.isRounded ||= this.#page.isRounded ?? false;
  }
}
