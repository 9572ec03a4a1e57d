// Finds the Parquet files of a table, in a folder as Spark, pandas, Polars and DuckDB write it.
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { latin1 } from "../../bytes/latin1.ts";

export const PARQUET_MAGIC = "PAR1";

/** The names and the escaped values of the `column=value` folders above a file. */
export type Partition = ReadonlyMap<string, string>;

export interface TablePart {
  readonly path: string;
  readonly partition: Partition;
}

const PARTITION_FOLDER = /^([^=]+)=(.*)$/s;
const PARQUET_NAME = /\.(?:parquet|parq|pq)$/i;
/** Markers, checksums and summaries, such as `_SUCCESS`, `.part-0.crc` and `_metadata`. */
const MARKER_NAME = /^[._]|_\$folder\$$/;
const STAGING_NAME = /^(?:_temporary|\.spark-staging.*|\.hive-staging.*)$/;
/** This ends a circle of symbolic links. */
const DEPTH_MAX = 32;

/** Returns whether `path` is a Parquet file, or a folder with such a file or with partitions. */
export function holdsParquet(path: string): boolean {
  if (!Deno.statSync(path).isDirectory) return isParquetFile(path);
  return tableFormatOf(path) !== null ||
    namesIn(path).some((name) =>
      PARTITION_FOLDER.test(name) || STAGING_NAME.test(name) || isParquetFile(join(path, name))
    );
}

/**
 * Returns the file at `path`, or the files below it in the order of their names. `onOther` gets each
 * file of another format. Throws if the folder's files may not be exactly its table's rows.
 */
export function findTableParts(path: string, onOther: (path: string) => void): TablePart[] {
  const { isDirectory, isFile } = Deno.statSync(path);
  if (isFile) return [{ path, partition: new Map() }];
  if (!isDirectory) throw new Error("it is not a regular file, and Parquet is read from its end");
  for (let inner = resolve(path); /=|^data$/.test(basename(inner)); inner = dirname(inner)) {
    refuseTableFormat(dirname(inner));
  }
  const parts = [...partsIn(path, new Map(), 0, onOther)];
  if (parts.length === 0) throw new Error("it has no Parquet files");
  return parts;
}

function* partsIn(
  folder: string,
  partition: Partition,
  depth: number,
  onOther: (path: string) => void,
): Generator<TablePart> {
  if (depth > DEPTH_MAX) throw new Error(`${folder} is nested too deeply`);
  refuseTableFormat(folder);
  const names = namesIn(folder);
  const unfinished = names.find((name) => marksUnfinishedJob(folder, name));
  if (unfinished !== undefined) {
    throw new Error(`${join(folder, unfinished)} shows that a job has not finished writing it`);
  }
  for (const name of names) {
    const path = join(folder, name);
    const [, column, value] = PARTITION_FOLDER.exec(name) ?? [];
    const isMarker = MARKER_NAME.test(name);
    if (isMarker && (column === undefined || name.startsWith("."))) continue;
    if (Deno.statSync(path).isDirectory) {
      const inner = column === undefined ? partition : new Map(partition).set(column, value);
      yield* partsIn(path, inner, depth + 1, onOther);
    } else if (isMarker) continue;
    else if (isParquetFile(path)) yield { path, partition };
    else onOther(path);
  }
}

/** Databricks pairs two markers for each job. */
function marksUnfinishedJob(folder: string, name: string): boolean {
  if (STAGING_NAME.test(name)) return true;
  const committed = name.replace(/^_started_/, "_committed_");
  return committed !== name && !existsSync(join(folder, committed));
}

function refuseTableFormat(folder: string): void {
  const format = tableFormatOf(folder);
  if (format === null) return;
  throw new Error(
    `${folder} is ${format} table, whose files also hold deleted and older rows: ` +
      "read the table with its own library, and write its rows to Parquet",
  );
}

function tableFormatOf(folder: string): string | null {
  if (existsSync(join(folder, "_delta_log"))) return "a Delta";
  if (existsSync(join(folder, ".hoodie"))) return "a Hudi";
  const metadata = join(folder, "metadata");
  const isIceberg = existsSync(`${metadata}/`) &&
    namesIn(metadata).some((name) => name.includes(".metadata.json"));
  return isIceberg ? "an Iceberg" : null;
}

/** Hive and Trino give their files no extension. */
function isParquetFile(path: string): boolean {
  if (!Deno.statSync(path).isFile) return false;
  if (PARQUET_NAME.test(path)) return true;
  using file = Deno.openSync(path, { read: true });
  const start = new Uint8Array(PARQUET_MAGIC.length);
  file.readSync(start);
  return latin1(start) === PARQUET_MAGIC;
}

function namesIn(folder: string): string[] {
  return Array.from(Deno.readDirSync(folder), ({ name }) => name).sort(compareNames);
}

/** Sorts `part-10` after `part-9`. */
function compareNames(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : 1);
}
