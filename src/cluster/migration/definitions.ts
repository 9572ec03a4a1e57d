// The definitions that migrate with keys: databases, functions, search indexes and the catalog.
import type { VersionRecord } from "../../process/shared_versions.ts";
import type { Store } from "../../store/store.ts";

/**
 * Tells a node whether the default user's line is newer than its configured password. Nodes may be
 * configured differently, so one hash would not do, as it does in `configured_password.ts`.
 */
export interface PasswordRecord {
  /** The hashes of the configured passwords that the line has replaced, oldest first. */
  readonly replaced: readonly string[];
  /** When a command last changed the line's passwords, or 0. */
  readonly changedAtMs: number;
}

/** Changes of ACL users, loaded scripts and model versions. A null line or text is a deletion. */
export interface CatalogUpdate {
  /** Each user's name and line of an ACL file. */
  readonly users: readonly (readonly [name: string, line: string | null])[];
  /** Belongs to the default user's line. 0.10.0 omits it. */
  readonly passwordRecord?: PasswordRecord | undefined;
  /** Each script's SHA-1 and text in Base64. */
  readonly scripts: readonly (readonly [sha1: string, text: string | null])[];
  /** Absent from the data of releases up to 0.4.0. */
  readonly versions?: readonly VersionRecord[] | undefined;
  /** Absent if unchanged, and from a whole catalog at the first level. */
  readonly formatLevel?: number | undefined;
}

/** What a group has besides its keys. Library code and index definitions are in Base64. */
export interface Definitions {
  /** The internal database that each database number refers to. */
  readonly databases: readonly number[];
  readonly libraries: readonly { readonly name: string; readonly code: string }[];
  readonly indexes: readonly { database: number; name: string; text: string }[];
  readonly catalog: CatalogUpdate;
}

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
