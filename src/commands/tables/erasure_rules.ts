// When TABLE.ERASE may run, and which versions it reaches.
import { toWallMs } from "../../clock.ts";
import {
  isLoading,
  type Manifest,
  servedVersion,
  type Version,
} from "../../table_format/manifest.ts";
import type { Schema } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { TableStore } from "./table_store.ts";

/** The argument with the first ID. */
export const FIRST_ID = 3;

/** Throws while a load runs. Any claim of the result has lapsed, and the erasure must end it. */
export function erasableManifest(tables: TableStore, name: string): Manifest {
  const manifest = tables.requireManifest(name);
  if (!isLoading(manifest, toWallMs(tables.nowMs))) return manifest;
  throw new TableError(
    `a load of the table '${name}' is running, which could bring the rows back: ` +
      "wait until it ends, or for a minute if it was killed",
  );
}

/** Returns the version whose key the IDs are values of: the served one, or else the staged one. */
export function leadingVersion(manifest: Manifest): Version | undefined {
  return servedVersion(manifest) ?? manifest.versions.at(-1);
}

/** A key whose type has changed is still the same, because the ID 7 then became "7". */
export function hasSameKey(a: Schema, b: Schema): boolean {
  return keyText(a) === keyText(b);
}

/** Returns why an erasure cannot reach a version with another key. */
export function otherKeyText({ number }: Version, schema: Schema): string {
  return `version ${number} has another key (${keyText(schema)})`;
}

function keyText({ keys }: Schema): string {
  return keys.map(({ name }) => JSON.stringify(name)).join(", ");
}
