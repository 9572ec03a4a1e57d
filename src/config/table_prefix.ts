// The prefix that is reserved for the keys of tables. No policy, rule or default applies to them.

export const TABLE_PREFIX = "mayfly-table:";
const OPENING_BRACE = 123;
const CLOSING_BRACE = 125;

/** Returns whether the key `bytes[start, end)` belongs to a table. */
export function isTableKey(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start < TABLE_PREFIX.length) return false;
  for (let i = 0; i < TABLE_PREFIX.length; i++) {
    if (bytes[start + i] !== TABLE_PREFIX.charCodeAt(i)) return false;
  }
  return true;
}

/** Returns the table's name in the hash tag of a manifest's or a schema's key, or null for another key. */
export function taggedTableOf(key: Uint8Array): Uint8Array | null {
  if (key.at(-1) !== CLOSING_BRACE || !isTableKey(key, 0, key.length)) return null;
  return key.subarray(key.lastIndexOf(OPENING_BRACE) + 1, -1);
}
