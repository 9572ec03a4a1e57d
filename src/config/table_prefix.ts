// The prefix that is reserved for the keys of tables. No policy, rule or default applies to them.

export const TABLE_PREFIX = "mayfly-table:";

/** Returns whether the key `bytes[start, end)` belongs to a table. */
export function isTableKey(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start < TABLE_PREFIX.length) return false;
  for (let i = 0; i < TABLE_PREFIX.length; i++) {
    if (bytes[start + i] !== TABLE_PREFIX.charCodeAt(i)) return false;
  }
  return true;
}
