// The names of a table's keys, which all have one prefix.
//
//   mayfly-table:NAME:{NAME}       the manifest, in the slot of the table's name
//   mayfly-table:NAME:erased:{NAME}  the IDs whose rows are hidden until their files are rewritten
//
// In an RDB file, and in release 0.12.0, its versions are strings:
//
//   mayfly-table:NAME:ID:{NAME}    the schema of the version with this ID
//   mayfly-table:NAME:ID:NUMBER    one of its pages
import { TABLE_PREFIX } from "../config/table_prefix.ts";

export const TABLE_NAME_LENGTH_MAX = 128;
export const TABLE_NAME: RegExp = new RegExp(`^[\\w.-]{1,${TABLE_NAME_LENGTH_MAX}}$`);
export const TABLE_NAME_RULE: string =
  `a table's name has 1 to ${TABLE_NAME_LENGTH_MAX} letters, digits, _, . or -`;
export const VERSION_ID_LENGTH = 16;
export const VERSION_ID: RegExp = new RegExp(`^[\\da-f]{${VERSION_ID_LENGTH}}$`);
const TABLE_KEY = new RegExp(
  `^${TABLE_PREFIX}([\\w.-]+):(?:\\{\\1\\}|([\\da-f]{${VERSION_ID_LENGTH}}):(?:\\{\\1\\}|(0|[1-9]\\d*)))$`,
);

export interface TableKey {
  readonly name: string;
  /** The version's ID, unless it is the manifest. */
  readonly id: string | undefined;
  /** The number of a page. */
  readonly page: number | undefined;
}

export function prefixOf(name: string): string {
  return `${TABLE_PREFIX}${name}:`;
}

export function manifestKey(name: string): string {
  return `${prefixOf(name)}{${name}}`;
}

export function erasedKey(name: string): string {
  return `${prefixOf(name)}erased:{${name}}`;
}

export function isErasedKey(key: string): boolean {
  return key === erasedKey(key.slice(key.lastIndexOf("{") + 1, -1));
}

export function pagePrefix(name: string, id: string): string {
  return `${prefixOf(name)}${id}:`;
}

export function schemaKey(name: string, id: string): string {
  return `${pagePrefix(name, id)}{${name}}`;
}

/** Returns null for a key that is no manifest, schema or page. */
export function parseTableKey(key: string): TableKey | null {
  const [, name, id, page] = TABLE_KEY.exec(key) ?? [];
  return name === undefined ? null : { name, id, page: page === undefined ? page : Number(page) };
}

export function randomId(): string {
  return crypto.getRandomValues(new Uint8Array(VERSION_ID_LENGTH / 2)).toHex();
}
