// The files that show that a folder's Parquet files are not exactly its table's rows.
import { basename, dirname } from "node:path";
import { jsonIn } from "../../table_format/stored_json.ts";
import { bytesOf, type FileTree, isA } from "../sources/file_tree.ts";

/** The folders in which Spark, Hive and rsync keep unfinished files. */
export const STAGING_NAME =
  /^(?:_temporary|\.spark-staging.*|\.hive-staging.*|\.~tmp~|\.rsync-partial)$/;
const TEMPORARY_NAME =
  /\.(?:te?mp|gstmp|part|partial|filepart|(?:cr)?download|inprogress|_COPYING_|icloud|aria2)$/i;
/** Hadoop's checksum of `part` is `.part.crc`. Those of markers such as `_SUCCESS` do not matter. */
const CHECKSUM_NAME = /^\.([^._].*)\.crc$|^([^.].*\.(?:parquet|parq|pq))\.(?:crc\w*|md5|sha\d+)$/s;
/** What follows a part's name, as in rsync's `.a.parquet.Xa81Qz` and the AWS CLI's `a.parquet.6eF5b5da`. */
const SUFFIX = /^.*\.(?:parquet|parq|pq)([.~].*|)$/is;
/** pandas suggests `.parquet.gzip`, and BigQuery may number its parts at the end of their names. */
const PART_SUFFIX = /^(?:|\.(?:gz|gzip|snappy|sz|zst|zstd|lz4|br|brotli|\d+))$/i;

const FORMATS_BY_MARKER: Readonly<Record<string, string>> = {
  "_delta_log": "a Delta table",
  ".hoodie": "a Hudi table",
  "_spark_metadata": "a Spark stream with _spark_metadata",
};
const ICEBERG_FOLDER = "metadata";
/** A table's metadata, or one of its manifests, which come first in a listing. */
const ICEBERG_NAME = /\.metadata\.json|-m\d+\.avro$/;
/** The folders that `tableFormatOf()` looks into. */
export const TABLE_MARKERS: readonly string[] = [...Object.keys(FORMATS_BY_MARKER), ICEBERG_FOLDER];

/** Throws if one of the folder's `names` shows that it is still being written or copied. */
export function refuseUnfinished(
  tree: FileTree,
  folder: string,
  names: readonly string[],
  mayBeParquet: (path: string) => boolean,
): void {
  const present = new Set(names);
  for (const name of names) {
    const path = tree.pathIn(folder, name);
    const problem = unfinishedJobOf(tree, path, name, present) ??
      unfinishedCopyOf(name, present, () => mayBeParquet(path));
    if (problem !== null) throw new Error(`${path} ${problem}`);
  }
}

/** Databricks pairs two markers for each job. The second lists the parts that the job replaces. */
function unfinishedJobOf(
  tree: FileTree,
  path: string,
  name: string,
  present: ReadonlySet<string>,
): string | null {
  const committed = name.replace(/^_started_/, "_committed_");
  if (STAGING_NAME.test(name) || !present.has(committed)) {
    return "shows that a job has not finished writing it";
  }
  if (!name.startsWith("_committed_")) return null;
  const replaced = commitOf(tree, path).removed.find((part) => present.has(part));
  return replaced === undefined ? null : `shows that a job has replaced ${replaced}: remove it`;
}

/** Returns the names of the parts in a `_committed_` file. */
export function commitOf(tree: FileTree, path: string): Record<"added" | "removed", string[]> {
  return { added: namesUnder(tree, path, "added"), removed: namesUnder(tree, path, "removed") };
}

/** Returns the strings in a field of a JSON file, or none if the file has another form. */
export function namesUnder(tree: FileTree, path: string, field: string): string[] {
  const hasNames = (json: Record<string, string[]>): boolean =>
    json[field].every((name) => typeof name === "string");
  return jsonIn(bytesOf(tree, path), hasNames)?.[field] ?? [];
}

function unfinishedCopyOf(
  name: string,
  present: ReadonlySet<string>,
  mayBeParquet: () => boolean,
): string | null {
  const [, hadoopPart, otherPart] = CHECKSUM_NAME.exec(name) ?? [];
  const part: string | undefined = hadoopPart ?? otherPart;
  if (part !== undefined) {
    if (present.has(part)) return null;
    return `is the checksum of ${part}, which is missing: finish the copy, or remove the checksum`;
  }
  // A partition's value may end in any way.
  const isTemporary = TEMPORARY_NAME.test(name) && (!name.includes("=") || mayBeParquet());
  const isCopy = !PART_SUFFIX.test(SUFFIX.exec(name)?.[1] ?? "") && mayBeParquet();
  if (!isTemporary && !isCopy) return null;
  return "is a temporary file or a copy of a part: finish the copy, or remove the file";
}

/** Yields the folders above `folder` that would be its table, if it is a partition or Iceberg's data. */
export function* enclosingFolders(tree: FileTree, folder: string): Generator<string> {
  for (
    let inner = tree.absolute(folder);
    /=|^data$/.test(basename(inner));
    inner = dirname(inner)
  ) {
    yield dirname(inner);
  }
}

export function refuseTableFormat(tree: FileTree, folder: string): void {
  const format = tableFormatOf(tree, folder);
  if (format === null) return;
  throw new Error(
    `${folder} is ${format}, whose files may also hold deleted, older or uncommitted rows: ` +
      "read the table with its own library, and write its rows to Parquet",
  );
}

export function tableFormatOf(tree: FileTree, folder: string): string | null {
  for (const [marker, format] of Object.entries(FORMATS_BY_MARKER)) {
    if (tree.has(tree.pathIn(folder, marker))) return format;
  }
  const metadata = tree.pathIn(folder, ICEBERG_FOLDER);
  const isIceberg = isA(tree, "folder", metadata) &&
    tree.namesIn(metadata).some((name) => ICEBERG_NAME.test(name));
  return isIceberg ? "an Iceberg table" : null;
}
