// Finds the Parquet files of a table, in a folder as Spark, pandas, Polars and DuckDB write it.
import { statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { latin1 } from "../../bytes/latin1.ts";
import {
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

const PARTITION_FOLDER = /^([^=]+)=(.*)$/s;
const PARQUET_NAME = /\.(?:parquet|parq|pq)$/i;
/** Spark and pyarrow leave these out, while DuckDB and Polars read them. */
const HIDDEN_NAME = /^[._]/;
/** Summaries, which are Parquet without rows, and the files that macOS and Hadoop add to others. */
const MARKER_NAME = /^_(?:common_)?metadata$|^\._|_\$folder\$$/;
/** This ends a circle of symbolic links. */
const DEPTH_MAX = 32;

/** Returns whether `path` is a Parquet file, or a folder with such a file or with partitions. */
export function holdsParquet(path: string): boolean {
  if (!Deno.statSync(path).isDirectory) return isParquetFile(path);
  return tableFormatOf(path) !== null ||
    namesIn(path).some((name) =>
      PARTITION_FOLDER.test(name) || name === SNOWFLAKE_NULL || STAGING_NAME.test(name) ||
      isParquetFile(join(path, name))
    );
}

/**
 * Returns the file at `path`, or the files below it in the order of their names. `warn` gets a
 * message about each file or folder that is left out. Throws if the folder's files may not be
 * exactly its table's rows.
 */
export function findTableParts(path: string, warn: (message: string) => void): TablePart[] {
  const { isDirectory, isFile } = Deno.statSync(path);
  if (isFile) return [{ path, partition: new Map() }];
  if (!isDirectory) throw new Error("it is not a regular file, and Parquet is read from its end");
  for (let inner = resolve(path); /=|^data$/.test(basename(inner)); inner = dirname(inner)) {
    refuseTableFormat(dirname(inner));
  }
  const parts = [...partsIn(path, new Map(), 0, warn)];
  if (parts.length === 0) throw new Error("it has no Parquet files");
  return parts;
}

function* partsIn(
  folder: string,
  partition: Partition,
  depth: number,
  warn: (message: string) => void,
): Generator<TablePart> {
  if (depth > DEPTH_MAX) throw new Error(`${folder} is nested too deeply`);
  refuseTableFormat(folder);
  const allNames = namesIn(folder);
  // Tools that copy a table make each folder before its files.
  if (allNames.length === 0 && PARTITION_FOLDER.test(basename(folder))) {
    throw new Error(`the partition ${folder} is empty: finish the copy, or remove the folder`);
  }
  const names = allNames.filter((name) => !MARKER_NAME.test(name));
  refuseUnfinished(folder, names, mayBeParquet);
  for (const name of names) {
    const path = join(folder, name);
    const [, column, value] = PARTITION_FOLDER.exec(name) ?? [];
    const isHidden = HIDDEN_NAME.test(name);
    // An editor's lock is a hidden link to nothing.
    const entry = statSync(path, { throwIfNoEntry: !isHidden });
    if (entry === undefined) continue;
    if (!entry.isDirectory()) {
      const isPart = isParquetFile(path);
      if (isPart && isHidden) throw hiddenPartError(path);
      if (isPart) yield { path, partition };
      else if (!isHidden) warn(`${path} is not Parquet, and is left out`);
    } else if (name.startsWith(".")) {
      warn(`${path} is hidden, and is left out`);
    } else if (isHidden && column === undefined && name !== SNOWFLAKE_NULL) {
      const [part] = partsIn(path, partition, depth + 1, () => {});
      if (part !== undefined) throw hiddenPartError(part.path);
    } else {
      const inner = column === undefined ? partition : new Map(partition).set(column, value);
      yield* partsIn(path, inner, depth + 1, warn);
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
function isParquetFile(path: string): boolean {
  if (!Deno.statSync(path).isFile) return false;
  return PARQUET_NAME.test(path) || startOf(path) === PARQUET_MAGIC;
}

/** A copy starts as an empty file, or as one of zeros. */
function mayBeParquet(path: string): boolean {
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() ?? false;
  return isFile && [PARQUET_MAGIC, "\0\0\0\0"].includes(startOf(path));
}

/** Returns the first four bytes of a file, padded with zeros. */
function startOf(path: string): string {
  using file = Deno.openSync(path, { read: true });
  const start = new Uint8Array(PARQUET_MAGIC.length);
  file.readSync(start);
  return latin1(start);
}

function namesIn(folder: string): string[] {
  return Array.from(Deno.readDirSync(folder), ({ name }) => name).sort(compareNames);
}

/** Sorts `part-10` after `part-9`. */
function compareNames(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : 1);
}
