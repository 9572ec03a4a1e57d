// Finds the parts that a folder lacks, although its writer has listed them.
import { basename, dirname } from "node:path";
import { unescape } from "node:querystring";
import { parquetMetadata } from "hyparquet/src/metadata.js";
import { commitOf, namesUnder } from "../parquet/folder_traces.ts";
import { bytesOf, type FileTree } from "./file_tree.ts";

/** Returns a clause about the missing parts, or null. `lists` are the paths of the writers' lists. */
export function missingPartsOf(tree: FileTree, lists: readonly string[]): string | null {
  for (const [folder, paths] of Map.groupBy(lists, dirname)) {
    const removed = new Set(paths.filter(isCommit).flatMap((it) => commitOf(tree, it).removed));
    for (const path of paths) {
      const missing = [...new Set(partsListedIn(tree, path))]
        .filter((part) => !removed.has(part) && !hasPart(tree, folder, part));
      if (missing.length === 0) continue;
      const more = missing.length > 1 ? ` and ${missing.length - 1} more` : "";
      return `it lacks the part ${JSON.stringify(missing[0])}${more}, which ${path} lists`;
    }
  }
  return null;
}

function isCommit(path: string): boolean {
  return basename(path).startsWith("_committed_");
}

/** A file of another form lists nothing, like Spark's empty `_SUCCESS`. */
function partsListedIn(tree: FileTree, path: string): readonly string[] {
  if (isCommit(path)) return commitOf(tree, path).added;
  if (basename(path) === "_SUCCESS") return namesUnder(tree, path, "filenames");
  const { buffer } = bytesOf(tree, path);
  try {
    const { row_groups: groups } = parquetMetadata(buffer as ArrayBuffer, { geoparquet: false });
    return groups.flatMap(({ columns }) => columns[0].file_path || []);
  } catch {
    return [];
  }
}

/**
 * Hadoop lists absolute paths or URLs, and the folder may have been moved since. So any end of the
 * listed path counts.
 */
function hasPart(tree: FileTree, folder: string, listed: string): boolean {
  return [listed, unescape(listed)].some((path) => {
    const names = path.split(/[/\\]/);
    return names.some((_, i) => tree.has(tree.pathIn(folder, names.slice(-1 - i).join("/"))));
  });
}
