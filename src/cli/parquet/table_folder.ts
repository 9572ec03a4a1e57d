// Finds the Parquet files of a table, in a folder as Spark, pandas, Polars and DuckDB write it.
import { basename } from "node:path";
import { type FileTree, isA, LOCAL_FILES, startOf } from "../sources/file_tree.ts";
import {
  otherFormatOf,
  pipeError,
  refuseOtherFormat,
  URL_SCHEME,
} from "../sources/other_formats.ts";
import {
  enclosingFolders,
  refuseTableFormat,
  refuseUnfinished,
  STAGING_NAME,
  tableFormatOf,
} from "./folder_traces.ts";

export const PARQUET_MAGIC = "PAR1";
/** Snowflake's name for the folder of the rows whose partition is null. */
export const SNOWFLAKE_NULL = "_NULL_";

/** The names and the escaped values of the `column=value` folders above a file. */
export type Partition = ReadonlyMap<string, string>;

export interface TablePart {
  readonly path: string;
  readonly partition: Partition;
}

export interface TableFolder {
  readonly parts: TablePart[];
  /** The files in which a writer may have listed its parts. */
  readonly lists: string[];
  /** Whether the folder has a `_SUCCESS`, or null for a single file. */
  readonly hasSuccess: boolean | null;
}

/** A search through a folder, and the files that it has found. */
interface Search extends Pick<TableFolder, "parts" | "lists"> {
  readonly tree: FileTree;
  readonly warn: (message: string) => void;
  /** The files that are not Parquet. */
  readonly others: string[];
}

const LIST_NAME = /^_(?:SUCCESS|metadata|committed_.*)$/;
const PARTITION_FOLDER = /^([^=]+)=(.*)$/s;
const PARQUET_NAME = /\.(?:parquet|parq|pq)$/i;
/** Spark and pyarrow leave these out, while DuckDB and Polars read them. */
const HIDDEN_NAME = /^[._]/;
/** Summaries, which are Parquet without rows, and the files that macOS and Hadoop add to others. */
const MARKER_NAME = /^_(?:common_)?metadata$|^\._|_\$folder\$$/;
/** This ends a circle of symbolic links. */
const DEPTH_MAX = 32;

/**
 * Returns whether `source` is meant as a table: a URL, a file of rows, or a folder with Parquet files or
 * with partitions.
 */
export function isTableSource(source: string): boolean {
  if (URL_SCHEME.test(source)) return true;
  const tree = LOCAL_FILES;
  const kind = tree.kindOf(source);
  if (kind === "other") return false;
  if (kind === "file") {
    return isParquetFile(tree, source) || otherFormatOf(tree, source) !== undefined;
  }
  return tableFormatOf(tree, source) !== null ||
    tree.namesIn(source).some((name) =>
      PARTITION_FOLDER.test(name) || name === SNOWFLAKE_NULL || STAGING_NAME.test(name) ||
      isParquetFile(tree, tree.pathIn(source, name))
    );
}

/**
 * Finds the file at `path`, or the files below it in the order of their names. `warn` gets a
 * message about each file or folder that is left out. Throws if the folder's files may not be
 * exactly its table's rows.
 */
export function findTableParts(
  tree: FileTree,
  path: string,
  warn: (message: string) => void,
): TableFolder {
  const kind = tree.kindOf(path);
  if (kind === "other") throw pipeError();
  if (kind === "file") {
    refuseOtherFormat(tree, path, "it");
    return { parts: [{ path, partition: new Map() }], lists: [], hasSuccess: null };
  }
  for (const outer of enclosingFolders(tree, path)) refuseTableFormat(tree, outer);
  const { parts, lists, others } = searchFrom(tree, path, 0, warn);
  if (parts.length > 0) {
    return { parts, lists, hasSuccess: tree.has(tree.pathIn(path, "_SUCCESS")) };
  }
  for (const other of others) refuseOtherFormat(tree, other, other);
  throw new Error("it has no Parquet files");
}

function searchFrom(tree: FileTree, folder: string, depth: number, warn: Search["warn"]): Search {
  const search: Search = { tree, warn, parts: [], lists: [], others: [] };
  searchIn(search, folder, new Map(), depth);
  return search;
}

function searchIn(search: Search, folder: string, partition: Partition, depth: number): void {
  const { tree, warn } = search;
  if (depth > DEPTH_MAX) throw new Error(`${folder} is nested too deeply`);
  refuseTableFormat(tree, folder);
  const allNames = tree.namesIn(folder).sort(compareNames);
  // Tools that copy a table make each folder before its files.
  if (allNames.length === 0 && PARTITION_FOLDER.test(basename(folder))) {
    throw new Error(`the partition ${folder} is empty: finish the copy, or remove the folder`);
  }
  const lists = allNames.filter((name) => LIST_NAME.test(name)).map((it) =>
    tree.pathIn(folder, it)
  );
  for (const path of lists) if (isA(tree, "file", path)) search.lists.push(path);
  const names = allNames.filter((name) => !MARKER_NAME.test(name));
  refuseUnfinished(tree, folder, names, (path) => mayBeParquet(tree, path));
  for (const name of names) {
    const path = tree.pathIn(folder, name);
    const [, column, value] = PARTITION_FOLDER.exec(name) ?? [];
    const isHidden = HIDDEN_NAME.test(name);
    // An editor's lock is a hidden link to nothing.
    if (isHidden && !tree.has(path)) continue;
    const kind = tree.kindOf(path);
    if (isParquetFile(tree, path)) {
      if (isHidden) throw hiddenPartError(path);
      search.parts.push({ path, partition });
    } else if (kind !== "folder") {
      if (!isHidden) warn(`${path} is not Parquet, and is left out`);
      if (!isHidden && kind === "file") search.others.push(path);
    } else if (name.startsWith(".")) {
      warn(`${path} is hidden, and is left out`);
    } else if (isHidden && column === undefined && name !== SNOWFLAKE_NULL) {
      const [part] = searchFrom(tree, path, depth + 1, () => {}).parts;
      if (part !== undefined) throw hiddenPartError(part.path);
    } else {
      const inner = column === undefined ? partition : new Map(partition).set(column, value);
      searchIn(search, path, inner, depth + 1);
    }
  }
}

function hiddenPartError(path: string): Error {
  return new Error(
    `${path} is Parquet under a hidden name, so it may be unfinished or no part of the table: ` +
      "move it out of the folder, or remove the leading . or _",
  );
}

/** Hive and Trino give their files no extension. */
function isParquetFile(tree: FileTree, path: string): boolean {
  if (tree.kindOf(path) !== "file") return false;
  return PARQUET_NAME.test(path) || startOf(tree, path, PARQUET_MAGIC.length) === PARQUET_MAGIC;
}

/** A copy starts as an empty file, or as one of zeros. */
function mayBeParquet(tree: FileTree, path: string): boolean {
  if (!isA(tree, "file", path)) return false;
  const start = startOf(tree, path, PARQUET_MAGIC.length);
  return start === PARQUET_MAGIC || start.replaceAll("\0", "") === "";
}

/** Sorts `part-10` after `part-9`. */
function compareNames(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : 1);
}
