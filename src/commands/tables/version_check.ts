// The check of a version's file that a commit, a switch and TABLE.INFO make. It reads only the footer.
import type { WaitingWork } from "../../runtime/pacing.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { type Footer, readDescription } from "../../table_format/file_reading.ts";
import type { Version } from "../../table_format/manifest.ts";
import { unreadableFile } from "../../table_format/table_error.ts";
import type { TableFolder } from "./table_folder.ts";

/** Throws unless the file exists, and is the one that the manifest describes. */
export function* checkedFooter(
  folder: TableFolder,
  name: string,
  { id, bytes, pageCount, rowCount }: Pick<Version, "id" | "bytes" | "pageCount" | "rowCount">,
  mayWait: boolean,
): WaitingWork<Footer> {
  using file = folder.open(fileNameOf(name, id), mayWait);
  if (file.bytes !== bytes) {
    throw unreadableFile(file.fileName, `it has ${file.bytes} bytes instead of ${bytes}`);
  }
  const footer = yield* readDescription(file);
  if (footer.pageCount === pageCount && footer.rowCount === rowCount) return footer;
  throw unreadableFile(file.fileName, "its footer differs from the table's manifest");
}
