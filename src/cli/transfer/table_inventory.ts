// Notes which keys of tables a copy has, and finds the tables that it has only a part of.
//
// Where a table is strings, as in Redis, a scan or a cluster's groups are copied at different times. A version's
// keys exist before a manifest names it, and are deleted only afterwards, so a copy that has all the
// keys that its manifest names has a whole table. A page without its schema could never be freed.
import { grown } from "../../bytes/grown_array.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { readPayload } from "../../rdb/payload.ts";
import { type Manifest, manifestIn, PAGES_MAX } from "../../table_format/manifest.ts";
import {
  isErasedKey,
  pagePrefix,
  parseTableKey,
  schemaKey,
  type TableKey,
} from "../../table_format/table_keys.ts";

/** The longest page. */
const UNPACKED_BYTES_MAX = 2 ** 28;
/** The payload of an empty string is shorter. */
const PAGE_PAYLOAD_BYTES_MIN = 16;
const encoder = new TextEncoder();

/** Selects the keys that the copy is meant to have. Null selects all. */
type KeyTest = ((key: Uint8Array) => boolean) | null;

interface VersionKeys {
  hasSchema: boolean;
  /** A byte for each page, which is 1 if the copy has it. */
  pages: Uint8Array;
}

interface TableKeys {
  readonly database: number;
  readonly name: string;
  /** Null also if it cannot be read. It is then copied as any string is. */
  manifest: Manifest | null;
  /** By ID. */
  readonly versions: Map<string, VersionKeys>;
  /** Whether it has an empty page or schema, which stands for what its server could not read. */
  isDamaged?: true;
}

export interface PartialTable {
  readonly database: number;
  readonly name: string;
  /** Completes "the table ...". */
  readonly flaw: string;
}

/** Returns the name of the table whose manifest has this key, or null. */
export function manifestNameOf(key: Uint8Array): string | null {
  const { name = null, id } = partsOf(key) ?? {};
  return id === undefined ? name : null;
}

/** Whether a key belongs to a table, and is not its manifest. */
export function isTablePart(key: Uint8Array): boolean {
  return isTableKey(key, 0, key.length) &&
    (partsOf(key)?.id !== undefined || isErasedKey(latin1(key)));
}

/** Returns the string in a DUMP payload, or null. */
export function stringIn(payload: Uint8Array): Uint8Array | null {
  const value = readPayload(payload, UNPACKED_BYTES_MAX);
  return value instanceof Uint8Array ? value : null;
}

export class TableInventory {
  readonly #tables = new Map<string, TableKeys>();

  /** Takes any key. Only for a manifest does it call `read`, which returns null for another type. */
  add(database: number, key: Uint8Array, read: () => Uint8Array | null): void {
    const { name, id, page } = partsOf(key) ?? {};
    if (name === undefined || (page ?? 0) >= PAGES_MAX) return;
    const table = this.#tableOf(database, name);
    if (id === undefined) table.manifest = manifestIn(read(), name);
    else if (page === undefined) versionOf(table, id).hasSchema = true;
    else addPage(versionOf(table, id), page);
  }

  /** Takes any key with its DUMP payload. */
  noteIfEmpty(database: number, key: Uint8Array, payload: Uint8Array): void {
    const { name, id } = payload.length < PAGE_PAYLOAD_BYTES_MIN && partsOf(key) || {};
    if (id !== undefined && stringIn(payload)?.length === 0) {
      this.#tableOf(database, name!).isDamaged = true;
    }
  }

  damagedTables(): PartialTable[] {
    const damaged = [...this.#tables.values()].filter(({ isDamaged }) => isDamaged);
    return damaged.map(({ database, name }) => ({
      database,
      name,
      flaw: "lacks what could not be read",
    }));
  }

  partialTables(isSelected: KeyTest = null): PartialTable[] {
    const isWanted = (key: string): boolean => isSelected?.(encoder.encode(key)) ?? true;
    return [...this.#tables.values()].flatMap((table) => {
      const flaw = flawOf(table, isWanted);
      return flaw === null ? [] : [{ database: table.database, name: table.name, flaw }];
    });
  }

  /** Throws unless all tables are whole. */
  requireWhole(isSelected: KeyTest = null): void {
    const [partial] = this.partialTables(isSelected);
    if (partial === undefined) return;
    const { database, name, flaw } = partial;
    throw new Error(
      `the copy of the table '${name}'${
        database === 0 ? "" : ` in database ${database}`
      } ${flaw}: ` +
        "try again when no load or drop is running. If none ran, the table itself is damaged",
    );
  }

  #tableOf(database: number, name: string): TableKeys {
    const create = (): TableKeys => ({ database, name, manifest: null, versions: new Map() });
    return this.#tables.getOrInsertComputed(`${database} ${name}`, create);
  }
}

export function partsOf(key: Uint8Array): TableKey | null {
  return isTableKey(key, 0, key.length) ? parseTableKey(latin1(key)) : null;
}

function versionOf({ versions }: TableKeys, id: string): VersionKeys {
  return versions.getOrInsertComputed(id, () => ({ hasSchema: false, pages: new Uint8Array(0) }));
}

function addPage(version: VersionKeys, page: number): void {
  if (page >= version.pages.length) version.pages = grown(version.pages, 2 * page + 1);
  version.pages[page] = 1;
}

function flawOf(table: TableKeys, isWanted: (key: string) => boolean): string | null {
  const { name, manifest, versions } = table;
  const lacksSchema = (id: string): boolean =>
    !versionOf(table, id).hasSchema && isWanted(schemaKey(name, id));
  for (const { id, number, pageCount } of manifest?.versions ?? []) {
    if (lacksSchema(id)) return `lacks the schema of version ${number}`;
    const { pages } = versionOf(table, id);
    for (let page = 0; page < pageCount; page++) {
      if (!pages[page] && isWanted(pagePrefix(name, id) + page)) {
        return `lacks pages of version ${number}`;
      }
    }
  }
  for (const [id, { pages }] of versions) {
    if (pages.includes(1) && lacksSchema(id)) {
      return `has keys ${pagePrefix(name, id)}* of no version`;
    }
  }
  return null;
}
