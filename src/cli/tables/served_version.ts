// What a load or an update learns about the served version, to compare the new one with it.
import { type Manifest, type Version, versionOf } from "../../table_format/manifest.ts";
import { relatedSeed } from "../../table_format/page_format.ts";
import type { Schema } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import { KeySample } from "./key_sample.ts";
import type { LoadClaim } from "./load_claim.ts";
import { openVersionFile } from "./version_file.ts";

/** Its counts leave out erased rows. */
export interface ServedVersion extends Version {
  readonly schema: Schema;
  /** The seed of the claim's version, under which the sample is hashed. */
  readonly nextSeed: string;
  readonly sample: KeySample;
}

/** Returns null also if the served version cannot be read, so that a load can replace a damaged one. */
export async function findServed(
  claim: LoadClaim,
  manifest: Manifest,
): Promise<ServedVersion | null> {
  if (manifest.served === 0) return null;
  const served = await readVersion(claim, versionOf(manifest, claim.name, manifest.served));
  return served instanceof TableError ? null : served;
}

/** Returns the version that an update has claimed. */
export async function readBase(claim: LoadClaim, manifest: Manifest): Promise<ServedVersion> {
  const version = versionOf(manifest, claim.name, manifest.claim?.base ?? manifest.served);
  const served = await readVersion(claim, version);
  if (served instanceof TableError) {
    throw damagedVersion(claim.name, version.number, served.message);
  }
  return served;
}

export function damagedVersion(name: string, number: number, reason: string): TableError {
  return new TableError(
    `version ${number} of the table '${name}' cannot be updated, because ${reason}: ` +
      "roll it back, or load the whole table",
  );
}

/** It starts again if a rewrite replaces the file. */
async function readVersion(
  claim: LoadClaim,
  version: Version,
): Promise<ServedVersion | TableError> {
  const { client, name, id } = claim;
  try {
    const { pages, scheme } = await openVersionFile(client, name, version);
    const { schema, rowCount, seed } = pages.contents;
    const nextSeed = claim.isUpdate ? relatedSeed(seed, id) : id;
    const sample = await KeySample.read(pages, scheme, nextSeed);
    return { ...version, schema, rowCount, nextSeed, sample };
  } catch (error) {
    const failure = TableError.from(error);
    const { versions } = await client.manifest(name);
    const copy = versions.find((it) => it.number === version.number && it.id !== version.id);
    return copy === undefined ? failure : readVersion(claim, copy);
  }
}
