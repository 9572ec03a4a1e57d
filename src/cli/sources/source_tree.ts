// Opens the source of a table, which is a local path or a URL of S3.
import type { ProgressLine } from "../transfer/progress_line.ts";
import { type FileTree, LOCAL_FILES } from "./file_tree.ts";
import { otherUrlError, URL_SCHEME } from "./other_formats.ts";

/** Returns a tree that has `source` as a path. For S3, that downloads it. */
export async function openTree(source: string, line: ProgressLine): Promise<FileTree> {
  if (!URL_SCHEME.test(source)) return LOCAL_FILES;
  if (!source.startsWith("s3://")) throw otherUrlError(source);
  const { downloadTree } = await import("./s3_download.ts");
  return await downloadTree(source, line);
}
