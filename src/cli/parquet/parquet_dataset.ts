// A table in one or many Parquet files, which is read in slices of rows.
import { type FileTree, LOCAL_FILES } from "../sources/file_tree.ts";
import { reading } from "../tool_failure.ts";
import type { ReadableFile } from "../transfer/file_range.ts";
import { Cells } from "./cells.ts";
import {
  type Column,
  ColumnCursor,
  type ColumnType,
  constantColumn,
  nameOf,
  ONLY_NULLS,
} from "./column.ts";
import { commonType } from "./common_type.ts";
import { type ParquetContents, readParquetFooter } from "./format/parquet_file.ts";
import { partitionColumns } from "./partition_columns.ts";
import { findTableParts, type TableFolder, type TablePart } from "./table_folder.ts";

/** A slice grows by this many rows until it is full. */
const STEP_ROWS = 128;

interface TableFile {
  readonly path: string;
  /** The size and the time of the last change, when the footer was read. */
  readonly version: string;
  readonly rowCount: number;
  /** The number of its first row in the table. */
  readonly firstRow: number;
  readonly columns: ReadonlyMap<string, Column>;
}

export interface OpenFile extends TableFile {
  /** Returns a column, which has only nulls if the file lacks it, or has no values in it. */
  column(name: string): Column;
  readonly handle: ReadableFile;
  /** Runs `work`, unless the file has changed. An error names the file. */
  read<Result>(work: () => Result): Result;
}

/** A column's type in one file. */
interface TypeUse {
  readonly type: ColumnType;
  readonly path: string;
}

/** A column of a file as its slices should have it. Their cells have this width. */
export type ColumnView = (file: OpenFile) => { readonly column: Column; readonly width: number };

/** Consecutive rows of one file. */
export interface Slice {
  readonly path: string;
  /** The number of the first row in its file, and in the table, from 0. */
  readonly rowInFile: number;
  readonly rowInTable: number;
  readonly count: number;
  readonly columns: readonly Cells[];
}

export class ParquetDataset {
  readonly rowCount: number;
  readonly folder: TableFolder;
  readonly #files: readonly TableFile[];
  /** Each column's distinct types, with their first files. pandas turns integers with nulls into floats. */
  readonly #types: ReadonlyMap<string, readonly TypeUse[]>;

  /** Reads the footers of all files. `warn` gets a message about each file that is left out. */
  constructor(
    readonly path: string,
    warn: (message: string) => void,
    keyColumns: readonly string[] = [],
    readonly tree: FileTree = LOCAL_FILES,
  ) {
    this.folder = reading(path, () => findTableParts(tree, path, warn));
    this.#files = openFiles(tree, this.folder.parts, keyColumns);
    this.rowCount = this.#files.reduce((sum, file) => sum + file.rowCount, 0);
    // pandas guesses the types of an empty part.
    this.#types = typesIn(this.#files.filter((file) => file.rowCount > 0 || this.rowCount === 0));
  }

  get names(): string[] {
    return [...this.#types.keys()];
  }

  /** Returns a column's types in the files that have values. Throws for an unknown name. */
  typesOf(name: string): ColumnType[] {
    return this.#usesOf(name).map(({ type }) => type);
  }

  typeNameOf(name: string): string {
    return [...new Set(this.typesOf(name).map(nameOf))].join(" or ");
  }

  /** Returns the type that holds a column's values in all files, or throws. Its types must be supported. */
  typeOf(name: string): ColumnType {
    const uses = this.#usesOf(name);
    let common = uses[0].type;
    for (const { type, path } of uses) {
      const next = commonType(common, type);
      if (next === null) {
        const first = uses.find((use) => commonType(use.type, type) === null) ?? uses[0];
        throw new Error(
          `the column ${JSON.stringify(name)} has the type ${nameOf(first.type)} in ` +
            `${first.path}, but ${nameOf(type)} in ${path}: convert it to one type`,
        );
      }
      common = next;
    }
    return common;
  }

  /** Returns the path of the file that has a row of the table. */
  pathOf(row: number): string {
    let low = 0;
    for (let high = this.#files.length - 1; low < high;) {
      const middle = low + high + 1 >> 1;
      if (this.#files[middle].firstRow <= row) low = middle;
      else high = middle - 1;
    }
    return this.#files[low].path;
  }

  /** Returns a sentence with the columns and their types. */
  columnList(): string {
    const columns = this.names.map((name) => `${JSON.stringify(name)} (${this.typeNameOf(name)})`);
    return `Its columns are ${columns.join(", ")}`;
  }

  /** Yields the files in order, each of which is open until the next. */
  *files(): Generator<OpenFile> {
    for (const file of this.#files) {
      using handle = reading(file.path, () => this.tree.open(file.path));
      const read = <Result>(work: () => Result): Result =>
        reading(file.path, () => {
          if (versionOf(handle) !== file.version) {
            throw new Error("it has changed during the import");
          }
          return work();
        });
      const column = (name: string): Column => {
        const stored = file.columns.get(name);
        return stored && hasValues(stored) ? stored : constantColumn(name, ONLY_NULLS, null);
      };
      yield { ...file, handle, column, read };
    }
  }

  /** Yields the rows of some columns. A slice ends once it has `bytesMin` or `rowsMax`. */
  *slices(views: readonly ColumnView[], bytesMin: number, rowsMax: number): Generator<Slice> {
    let columns: Cells[] = [];
    for (const file of this.files()) {
      const { path, rowCount, firstRow, handle, read } = file;
      const opened = views.map((view) => view(file));
      const cursors = opened.map(({ column }) => new ColumnCursor(column, handle));
      for (let rowInFile = 0; rowInFile < rowCount;) {
        columns = opened.map(({ width }, i) => new Cells(width, columns[i]?.length));
        const countMax = Math.min(rowsMax, rowCount - rowInFile);
        const count = read(() => fill(columns, cursors, bytesMin, countMax));
        yield { path, rowInFile, rowInTable: firstRow + rowInFile, count, columns };
        rowInFile += count;
      }
    }
  }

  #usesOf(name: string): readonly TypeUse[] {
    const uses = this.#types.get(name);
    if (uses !== undefined) return uses;
    throw new Error(`${this.path} has no column ${JSON.stringify(name)}. ${this.columnList()}`);
  }
}

function openFiles(
  tree: FileTree,
  parts: readonly TablePart[],
  keyColumns: readonly string[],
): TableFile[] {
  const footers = parts.map((part) => ({
    ...part,
    ...reading(part.path, () => readFooter(tree, part)),
  }));
  const partitions = partitionColumns(footers, keyColumns);
  let endRow = 0;
  return footers.map(({ path, version, rowCount, columns: stored }, i) => {
    const columns = new Map(stored.map((column) => [column.name, column]));
    // Polars also stores a partition's column in its files, with the exact type.
    for (const column of partitions[i]) columns.getOrInsert(column.name, column);
    endRow += rowCount;
    return { path, version, rowCount, firstRow: endRow - rowCount, columns };
  });
}

function readFooter(tree: FileTree, { path }: TablePart): ParquetContents & { version: string } {
  using file = tree.open(path);
  return { version: versionOf(file), ...readParquetFooter(file) };
}

/** Returns each column's distinct types. One that has no value in any file has its first type. */
function typesIn(files: readonly TableFile[]): Map<string, TypeUse[]> {
  const types = new Map<string, TypeUse[]>();
  const guesses = new Map<string, TypeUse>();
  for (const { path, columns } of files) {
    for (const column of columns.values()) {
      const { name, type } = column;
      const uses = types.getOrInsert(name, []);
      if (!hasValues(column)) {
        if ((guesses.get(name)?.type.name ?? "null") === "null") guesses.set(name, { type, path });
      } else if (!uses.some((use) => JSON.stringify(use.type) === JSON.stringify(type))) {
        uses.push({ type, path });
      }
    }
  }
  for (const [name, uses] of types) if (uses.length === 0) uses.push(guesses.get(name)!);
  return types;
}

function hasValues({ type, hasOnlyNulls }: Column): boolean {
  return type.name !== "null" && !hasOnlyNulls;
}

function versionOf(file: ReadableFile): string {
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
