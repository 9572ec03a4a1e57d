// The files that show that a folder's Parquet files are not exactly its table's rows.
import { existsSync } from "node:fs";
import { join } from "node:path";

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

/** Throws if one of the folder's `names` shows that it is still being written or copied. */
export function refuseUnfinished(
  folder: string,
  names: readonly string[],
  mayBeParquet: (path: string) => boolean,
): void {
  const present = new Set(names);
  for (const name of names) {
    const path = join(folder, name);
    const problem = unfinishedJobOf(path, name, present) ??
      unfinishedCopyOf(name, present, () => mayBeParquet(path));
    if (problem !== null) throw new Error(`${path} ${problem}`);
  }
}

/** Databricks pairs two markers for each job. The second lists the parts that the job replaces. */
function unfinishedJobOf(path: string, name: string, present: ReadonlySet<string>): string | null {
  const committed = name.replace(/^_started_/, "_committed_");
  if (STAGING_NAME.test(name) || !present.has(committed)) {
    return "shows that a job has not finished writing it";
  }
  if (!name.startsWith("_committed_")) return null;
  const [, removed = ""] = /"removed"\s*:\s*\[([^\]]*)\]/.exec(Deno.readTextFileSync(path)) ?? [];
  const replaced = removed.split('"').find((part) => present.has(part));
  return replaced === undefined ? null : `shows that a job has replaced ${replaced}: remove it`;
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

export function refuseTableFormat(folder: string): void {
  const format = tableFormatOf(folder);
  if (format === null) return;
  throw new Error(
    `${folder} is ${format}, whose files may also hold deleted, older or uncommitted rows: ` +
      "read the table with its own library, and write its rows to Parquet",
  );
}

export function tableFormatOf(folder: string): string | null {
  if (existsSync(join(folder, "_delta_log"))) return "a Delta table";
  if (existsSync(join(folder, ".hoodie"))) return "a Hudi table";
  if (existsSync(join(folder, "_spark_metadata"))) return "a Spark stream with _spark_metadata";
  const metadata = join(folder, "metadata");
  const isIceberg = existsSync(`${metadata}/`) &&
    [...Deno.readDirSync(metadata)].some(({ name }) => name.includes(".metadata.json"));
  return isIceberg ? "an Iceberg table" : null;
}
