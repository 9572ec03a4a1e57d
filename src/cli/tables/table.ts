// A table in one or many Parquet files, which is read in slices of rows.
import { reading } from "../tool_failure.ts";
import { Cells } from "./cells.ts";
import {
  type Column,
  ColumnCursor,
  type ColumnType,
  constantColumn,
  ONLY_NULLS,
} from "./column.ts";
import { readParquetFooter } from "./parquet/parquet_file.ts";
import { partitionColumns } from "./partition_columns.ts";
import { findTableParts } from "./table_folder.ts";

/** A slice grows by this many rows until it is full. */
const STEP_ROWS = 128;

interface TableFile {
  readonly path: string;
  /** The size and the time of the last change, when the footer was read. */
  readonly version: string;
  readonly rowCount: number;
  readonly columns: ReadonlyMap<string, Column>;
}

/** Consecutive rows of one file. */
export interface Slice {
  readonly path: string;
  /** The number of the first row in its file, and in the table, from 0. */
  readonly rowInFile: number;
  readonly rowInTable: number;
  readonly count: number;
  readonly columns: readonly Cells[];
}

export class Table {
  readonly rowCount: number;
  /** The columns whose lists were rounded to float32, as far as they have been read. */
  readonly roundedColumns: Set<string> = new Set();
  readonly #files: readonly TableFile[];
  /** Each column's types. Files may differ, as when pandas turns integers with nulls into floats. */
  readonly #types = new Map<string, ColumnType[]>();

  /** Reads the footers of all files. `onOther` gets each file in the folder that is not Parquet. */
  constructor(readonly path: string, onOther: (path: string) => void) {
    const parts = reading(path, () => findTableParts(path, onOther));
    const partitions = partitionColumns(parts.map(({ partition }) => partition));
    this.#files = parts.map(({ path }, i) => reading(path, () => openFile(path, partitions[i])));
    this.rowCount = this.#files.reduce((sum, file) => sum + file.rowCount, 0);
    // pandas guesses the types of an empty part.
    const typed = this.#files.filter((file) => file.rowCount > 0 || this.rowCount === 0);
    for (const { name, type } of typed.flatMap((file) => [...file.columns.values()])) {
      const types = this.#types.getOrInsert(name, []);
      if (!types.some((known) => known.name === type.name)) types.push(type);
    }
  }

  get names(): string[] {
    return [...this.#types.keys()];
  }

  /** Returns a column's types, without "null" if it has another. Throws for an unknown name. */
  typesOf(name: string): ColumnType[] {
    const types = this.#types.get(name);
    if (types === undefined) {
      throw new Error(`${this.path} has no column ${JSON.stringify(name)}. ${this.columnList()}`);
    }
    return types.length === 1 ? types : types.filter(({ kind }) => kind !== "null");
  }

  typeNameOf(name: string): string {
    return this.typesOf(name).map((type) => type.name).join(" or ");
  }

  /** Returns a sentence with the columns and their types. */
  columnList(): string {
    const columns = this.names.map((name) => `${JSON.stringify(name)} (${this.typeNameOf(name)})`);
    return `Its columns are ${columns.join(", ")}`;
  }

  /** Yields the rows of the named columns. A slice ends once it has `bytesMin` or `rowsMax`. */
  *slices(names: readonly string[], bytesMin: number, rowsMax: number): Generator<Slice> {
    let rowInTable = 0;
    let columns: Cells[] = [];
    for (const { path, version, rowCount, columns: stored } of this.#files) {
      using file = reading(path, () => Deno.openSync(path, { read: true }));
      const cursors = names.map((name) => new ColumnCursor(this.#columnOf(name, stored), file));
      for (let rowInFile = 0; rowInFile < rowCount;) {
        columns = cursors.map(({ column }, i) => new Cells(column.type.format, columns[i]?.length));
        const count = reading(path, () => {
          if (versionOf(file) !== version) throw new Error("it has changed during the import");
          return fill(columns, cursors, bytesMin, Math.min(rowsMax, rowCount - rowInFile));
        });
        yield { path, rowInFile, rowInTable, count, columns };
        rowInFile += count;
        rowInTable += count;
      }
      for (const { column, isRounded } of cursors) {
        if (isRounded) this.roundedColumns.add(column.name);
      }
    }
  }

  /** A file that lacks a column has nulls in it, which are NaN if other files have floats. */
  #columnOf(name: string, stored: TableFile["columns"]): Column {
    const column = stored.get(name);
    if (column !== undefined && column.type.kind !== "null") return column;
    const floats = this.typesOf(name).find(({ kind }) => kind === "float");
    return constantColumn(name, floats ?? ONLY_NULLS, null);
  }
}

function openFile(path: string, partition: readonly Column[]): TableFile {
  using file = Deno.openSync(path, { read: true });
  const { rowCount, columns: stored } = readParquetFooter(file);
  const columns = new Map(stored.map((column) => [column.name, column]));
  // Polars also stores a partition's column in its files, with the exact type.
  for (const column of partition) columns.getOrInsert(column.name, column);
  return { path, version: versionOf(file), rowCount, columns };
}

function versionOf(file: Deno.FsFile): string {
  const { size, mtime } = file.statSync();
  return `${size} ${mtime?.getTime()}`;
}

/** Reads rows into `columns`, and returns their number. */
function fill(
  columns: readonly Cells[],
  cursors: readonly ColumnCursor[],
  bytesMin: number,
  rowsMax: number,
): number {
  let count = 0;
  for (let bytes = 0; bytes < bytesMin && count < rowsMax;) {
    const step = Math.min(STEP_ROWS, rowsMax - count);
    for (let i = 0; i < cursors.length; i++) cursors[i].read(step, columns[i]);
    bytes = columns.reduce((sum, cells) => sum + cells.length, 0);
    count += step;
  }
  return count;
}
