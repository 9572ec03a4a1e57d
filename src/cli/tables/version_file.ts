// Opens the file of a kept version through a connection, without its erased rows.
import { FlatBytes } from "../../bytes/piecewise_bytes.ts";
import { ErasedKeys } from "../../table_format/erased_keys.ts";
import { readDescription, readIndex } from "../../table_format/file_reading.ts";
import type { Version } from "../../table_format/manifest.ts";
import type { Directory } from "../../table_format/page_directory.ts";
import { PageScheme } from "../../table_format/page_format.ts";
import { SurvivingPages } from "../../table_format/surviving_pages.ts";
import { erasedKey } from "../../table_format/table_keys.ts";
import { completed, type TableClient } from "./table_client.ts";

export interface VersionFile {
  readonly version: Version;
  readonly directory: Directory;
  readonly scheme: PageScheme;
  readonly pages: SurvivingPages;
}

/** Throws a `TableError` if the file is damaged or has been replaced. */
export async function openVersionFile(
  client: TableClient,
  name: string,
  version: Version,
  firstPage: number = 0,
): Promise<VersionFile> {
  const log = version.erasedCount ? await client.ask(name, ["GET", erasedKey(name)]) : null;
  const erased = new ErasedKeys()
    .follow(log instanceof Uint8Array ? new FlatBytes(log) : null, version);
  const file = client.fileOf(name, version);
  const footer = await completed(readDescription(file));
  const index = await completed(readIndex(file, footer));
  return {
    version,
    directory: { ...footer, firstSlices: index.firstSlices },
    scheme: new PageScheme(footer.seed, footer.pageCount, footer.binBits),
    pages: new SurvivingPages(file, footer, index, erased, firstPage),
  };
}
