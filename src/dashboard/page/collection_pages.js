// Reads hashes, sets, lists, sorted sets and streams one page at a time.
import { FIELD_BYTES_MAX, readHash } from "./hash_pages.js";
import { scanPage } from "./scan_pages.js";
import { pairsOf } from "./value_texts.js";

const PAGE_ROWS = 100;
/** Collections with large elements get fewer rows, so that a page has about this size. */
const PAGE_BYTES = 2_097_152;

/**
 * How to show each type: the column labels, and `read(api, key, count, position, query)`, which
 * returns `{rows, next}`. `position` is undefined for the first page, and `next` is null after the last. A
 * cell is a value, a list of field and value pairs, an expiry time, `{value, vectorType}` for a
 * field that a search index declares, or `{field}` for a field's name.
 */
export const COLLECTIONS = {
  hash: { columns: ["Field", "Value", "TTL"], read: readHash },
  set: {
    columns: ["Member"],
    async read(api, key, count, position) {
      const step = (cursor) => api.command("SSCAN", key, cursor, "COUNT", count);
      const { names, next } = await scanPage(step, count, position);
      return { rows: names.map((member) => [member]), next };
    },
  },
  list: {
    columns: ["Index", "Element"],
    async read(api, key, count, start = 0) {
      const elements = await api.command("LRANGE", key, start, start + count);
      return pageOf(elements.map((it, i) => [String(start + i), it]), count, () => start + count);
    },
  },
  zset: {
    columns: ["Rank", "Member", "Score"],
    async read(api, key, count, start = 0) {
      const pairs = await api.command("ZRANGE", key, start, start + count, "WITHSCORES");
      const rows = pairs.map(([member, score], i) => [String(start + i), member, String(score)]);
      return pageOf(rows, count, () => start + count);
    },
  },
  stream: {
    columns: ["ID", "Fields"],
    async read(api, key, count, start = "-") {
      const entries = await api.command("XRANGE", key, start, "+", "COUNT", count + 1);
      return pageOf(entries.map(([id, fields]) => [id, pairsOf(fields)]), count, ([id]) => id);
    },
  },
};

/** Reads one page of the key that `KeyApi.read()` has described. `query` is for hashes. */
export function readPage(api, { key, type, length, memoryBytes }, position, query) {
  const meanBytes = memoryBytes / Math.max(1, length);
  const rowBytes = Math.max(1, type === "hash" ? Math.min(meanBytes, FIELD_BYTES_MAX) : meanBytes);
  // A page is read with one row more, to see whether another page follows.
  if (rowBytes > PAGE_BYTES) throw new Error("The elements are too large to display.");
  const count = Math.min(PAGE_ROWS, Math.floor(PAGE_BYTES / rowBytes));
  return COLLECTIONS[type].read(api, key, count, position, query);
}

/**
 * Returns the consumer groups of a stream from XINFO GROUPS, each with its `members` from XINFO
 * CONSUMERS.
 */
export async function readGroups(api, key) {
  const groups = await api.command("XINFO", "GROUPS", key);
  if (groups.length === 0) return [];
  const replies = await api.commands(groups.map(({ name }) => ["XINFO", "CONSUMERS", key, name]));
  return groups.map((group, i) => ({ ...group, members: replies[i].result ?? [] }));
}

function pageOf(rows, count, positionOf) {
  return { rows: rows.slice(0, count), next: rows.length > count ? positionOf(rows[count]) : null };
}
