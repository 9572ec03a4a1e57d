// The definitions that migrate with keys: databases, functions, search indexes, scripts and users.
import type { Store } from "../../store/store.ts";
import { EffectWriter } from "../../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES } from "../../wal/record.ts";

/** Null deletes an entry. */
export interface CatalogUpdate {
  /** Each user's name and line of an ACL file. */
  readonly users: readonly (readonly [name: string, line: string | null])[];
  /** Each script's SHA-1 and text in Base64. */
  readonly scripts: readonly (readonly [sha1: string, text: string | null])[];
}

/** Code and index definitions are in Base64. */
export interface Definitions {
  /** The internal database that each database number refers to. */
  readonly databases: readonly number[];
  readonly libraries: readonly { readonly name: string; readonly code: string }[];
  readonly indexes: readonly { database: number; name: string; text: string }[];
  readonly catalog: CatalogUpdate;
}

const encoder = new TextEncoder();

export function definitionsOf(
  { functions, searches }: Store,
  databases: Uint8Array,
  catalog: CatalogUpdate,
): Definitions {
  return {
    databases: [...databases],
    libraries: functions.names.flatMap((name) => {
      const code = functions.find(name);
      return code === null ? [] : [{ name, code: code.toBase64() }];
    }),
    indexes: searches.list().map((index) => ({ ...index, text: index.text.toBase64() })),
    catalog,
  };
}

/**
 * The effects that add the libraries and indexes which the store lacks. With `replaces`, they also
 * replace those that differ. `databases` maps the source's internal databases to the store's.
 */
export function missingDefinitions(
  { functions, searches }: Store,
  { libraries, indexes }: Definitions,
  databases: readonly number[],
  replaces: boolean,
): Uint8Array {
  const writer = new EffectWriter(0), existing = searches.list();
  const isKept = (own: Uint8Array | null | undefined, text: string) =>
    own != null && (!replaces || own.toBase64() === text);
  for (const { name, code } of libraries) {
    if (isKept(functions.find(name), code)) continue;
    const encoded = encoder.encode(name);
    writer.reserve(EFFECT_OVERHEAD_BYTES + encoded.length + code.length);
    writer.library(encoded, Uint8Array.fromBase64(code));
  }
  for (const { database: from, name, text } of indexes) {
    const database = databases[from]!, encoded = encoder.encode(name);
    const own = existing.find((index) => index.database === database && index.name === name);
    if (isKept(own?.text, text)) continue;
    writer.reserve(EFFECT_OVERHEAD_BYTES + encoded.length + text.length);
    writer.searchIndex(database, encoded, Uint8Array.fromBase64(text));
  }
  return writer.bytes.subarray(0, writer.length);
}
