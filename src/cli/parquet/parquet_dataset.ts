// A table in one or many Parquet files, which is read in slices of rows.
import { type FileTree, LOCAL_FILES } from "../sources/file_tree.ts";
import { reading } from "../tool_failure.ts";
import { Cells } from "./cells.ts";
import {
  type Column,
  ColumnCursor,
  type ColumnType,
  constantColumn,
  ONLY_NULLS,
} from "./column.ts";
import { fullNameOf, haveCommonType, widened } from "./common_type.ts";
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
  readonly handle: Deno.FsFile;
  /** Runs `work`, unless the file has changed. An error names the file. */
  read<Result>(work: () => Result): Result;
}

/** One of a column's types, and the first file that has it. */
interface TypeUse {
  readonly type: ColumnType;
  readonly path: string;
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

export class ParquetDataset {
  readonly rowCount: number;
  /** The columns whose lists were rounded to float32, as far as they have been read. */
  readonly roundedColumns: Set<string> = new Set();
  readonly folder: TableFolder;
  readonly #files: readonly TableFile[];
  /** Each column's types. Files may differ, as when pandas turns integers with nulls into floats. */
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
    return [...new Set(this.typesOf(name).map((type) => type.name))].join(" or ");
  }

  /** Throws if a column's types have no exact common type, or do not pass a stricter test. */
  checkTypes(name: string, agree: typeof haveCommonType = haveCommonType): void {
    const uses = this.#usesOf(name);
    for (const first of uses) {
      const second = uses.find(({ type }) => !agree(first.type, type));
      if (second === undefined) continue;
      throw new Error(
        `the column ${JSON.stringify(name)} has the type ${fullNameOf(first.type)} in ` +
          `${first.path}, but ${fullNameOf(second.type)} in ${second.path}: ` +
          "convert it to one type",
      );
    }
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

  /** Returns a column's type in each file that has values in it, or else its one type. */
  allUsesOf(name: string): readonly TypeUse[] {
    const uses = this.#files.flatMap(({ path, rowCount, columns }) => {
      const column = columns.get(name);
      return column && rowCount > 0 && hasValues(column) ? [{ type: column.type, path }] : [];
    });
    return uses.length > 0 ? uses : this.#usesOf(name);
  }

  /** Yields the files in order, each of which is open until the next. */
  *files(): Generator<OpenFile> {
    for (const file of this.#files) {
      using handle = reading(file.path, () => this.tree.open(file.path) as Deno.FsFile);
      const read = <Result>(work: () => Result): Result =>
        reading(file.path, () => {
          if (versionOf(handle) !== file.version) {
            throw new Error("it has changed during the import");
          }
          return work();
        });
      yield { ...file, handle, read };
    }
  }

  /** Yields the rows of the named columns. A slice ends once it has `bytesMin` or `rowsMax`. */
  *slices(names: readonly string[], bytesMin: number, rowsMax: number): Generator<Slice> {
    let columns: Cells[] = [];
    for (const { path, rowCount, firstRow, columns: stored, handle, read } of this.files()) {
      const cursors = names.map((name) => new ColumnCursor(this.#columnOf(name, stored), handle));
      for (let rowInFile = 0; rowInFile < rowCount;) {
        columns = cursors.map(({ column }, i) => new Cells(column.type.format, columns[i]?.length));
        const countMax = Math.min(rowsMax, rowCount - rowInFile);
        const count = read(() => fill(columns, cursors, bytesMin, countMax));
        yield { path, rowInFile, rowInTable: firstRow + rowInFile, count, columns };
        rowInFile += count;
      }
      for (const { column, isRounded } of cursors) {
        if (isRounded) this.roundedColumns.add(column.name);
      }
    }
  }

  #usesOf(name: string): readonly TypeUse[] {
    const uses = this.#types.get(name);
    if (uses !== undefined) return uses;
    throw new Error(`${this.path} has no column ${JSON.stringify(name)}. ${this.columnList()}`);
  }

  /** A file that lacks a column, or its type, has nulls in it. Beside floats, those are NaN. */
  #columnOf(name: string, stored: TableFile["columns"]): Column {
    const column = stored.get(name);
    const types = this.typesOf(name);
    const floats = types.filter(({ kind }) => kind === "float");
    const widest = floats.find(({ format }) => format === "FP64") ?? floats.at(0);
    const isTyped = column !== undefined && column.type.kind !== "null" &&
      types.some((type) => type.name === column.type.name);
    if (!isTyped) {
      return constantColumn(name, widest ?? ONLY_NULLS, null);
    }
    return column.type.format === "FP32" && widest?.format === "FP64" ? widened(column) : column;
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
  using file = tree.open(path) as Deno.FsFile;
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
        if ((guesses.get(name)?.type.kind ?? "null") === "null") guesses.set(name, { type, path });
      } else if (!uses.some((use) => fullNameOf(use.type) === fullNameOf(type))) {
        uses.push({ type, path });
      }
    }
  }
  for (const [name, uses] of types) if (uses.length === 0) uses.push(guesses.get(name)!);
  return types;
}

export function hasValues({ type, hasOnlyNulls }: Column): boolean {
  return type.kind !== "null" && !hasOnlyNulls;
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
