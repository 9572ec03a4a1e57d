// The folder that has the files of tables.
import type { Config } from "./config.ts";

/**
 * Returns null if the files are temporary. A cluster's node has a folder of its own, because it only reads
 * the files of a standalone server or a backup, like their WAL.
 */
export function tableFolderOf({ cluster, isPersistent, dataDir }: Config): string | null {
  if (cluster !== null) return `${dataDir}/tables`;
  return isPersistent ? dataDir : null;
}
