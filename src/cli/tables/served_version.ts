// What a load learns about the served version, to compare the new one with it.
import { servedVersion, type Version } from "../../tables/manifest.ts";
import type { Schema } from "../../tables/schema.ts";
import { TableError } from "../../tables/table_error.ts";
import { KeySample } from "./key_sample.ts";
import type { TableClient } from "./table_client.ts";
import { openVersionFile } from "./version_file.ts";

/** Its counts leave out erased rows. */
export interface ServedVersion extends Version {
  readonly schema: Schema;
  readonly sample: KeySample;
}

/**
 * `seed` is the new version's. Returns null also if the served version cannot be read, so that a load
 * can replace a damaged one.
 */
export async function findServed(
  client: TableClient,
  name: string,
  seed: string,
): Promise<ServedVersion | null> {
  const manifest = await client.manifest(name);
  const version = servedVersion(manifest);
  if (version === undefined) return null;
  try {
    const { pages, scheme } = await openVersionFile(client, name, version);
    const { schema, rowCount } = pages.contents;
    return { ...version, schema, rowCount, sample: await KeySample.read(pages, scheme, seed) };
  } catch (error) {
    TableError.from(error);
    const isReplaced = servedVersion(await client.manifest(name))?.id !== version.id;
    return isReplaced ? findServed(client, name, seed) : null;
  }
}
