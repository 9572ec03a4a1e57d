// Reads hashes, sets, lists, sorted sets and streams one page at a time.
import { expiryOf } from "./key_api.js";
import { bytesText } from "./number_texts.js";
import { isBinary, keyText } from "./value_texts.js";

const PAGE_ROWS = 100;
/** Collections with large elements get fewer rows, so that a page has about this size. */
const PAGE_BYTES = 2_097_152;
/** Enough for a FLOAT64 vector of 4,096 dimensions. Longer hash values show only their size. */
const FIELD_BYTES_MAX = 32_768;

/**
 * How to show each type: the column labels, and `read(api, key, count, position)`, which returns
 * `{rows, next}`. `position` is undefined for the first page, and `next` is null after the last. A
 * cell is a value, a list of field and value pairs, an expiry time, or `{value, vectorType}` for a
 * field that a search index declares.
 */
export const COLLECTIONS = {
  hash: { columns: ["Field", "Value", "TTL"], read: readHash },
  set: {
    columns: ["Member"],
    async read(api, key, count, position) {
      const step = (cursor) => api.command("SSCAN", key, cursor, "COUNT", count);
      const { names, next } = await scan(step, count, position);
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

/** Reads one page of the key that `KeyApi.read()` has described. */
export function readPage(api, { key, type, length, memoryBytes }, position) {
  const meanBytes = memoryBytes / Math.max(1, length);
  const rowBytes = Math.max(1, type === "hash" ? Math.min(meanBytes, FIELD_BYTES_MAX) : meanBytes);
  // A page is read with one row more, to see whether another page follows.
  if (rowBytes > PAGE_BYTES) throw new Error("The elements are too large to display.");
  const count = Math.min(PAGE_ROWS, Math.floor(PAGE_BYTES / rowBytes));
  return COLLECTIONS[type].read(api, key, count, position);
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

function pairsOf(list) {
  return Array.from({ length: list.length / 2 }, (_, i) => [list[2 * i], list[2 * i + 1]]);
}

/**
 * Scans until a page is full. A scan step may return any number of names, and one name twice, so
 * the surplus is kept for the next page.
 */
async function scan(step, count, { cursor, surplus } = { cursor: null, surplus: [] }) {
  const found = new Map(surplus.map((name) => [JSON.stringify(name), name]));
  while (cursor !== "0" && found.size <= count) {
    const [next, names] = await step(cursor ?? "0");
    cursor = next;
    for (const name of names) found.set(JSON.stringify(name), name);
  }
  const names = [...found.values()];
  return {
    names: names.slice(0, count),
    next: names.length > count ? { cursor, surplus: names.slice(count) } : null,
  };
}

async function readHash(api, key, count, position) {
  const step = (cursor) => api.command("HSCAN", key, cursor, "COUNT", count, "NOVALUES");
  const { names, next } = await scan(step, count, position);
  if (names.length === 0) return { rows: [], next };
  const [pttls, ...lengths] = await api.commands([
    ["HPTTL", key, "FIELDS", names.length, ...names],
    ...names.map((name) => ["HSTRLEN", key, name]),
  ]);
  const short = names.filter((_, i) => (lengths[i].result ?? 0) <= FIELD_BYTES_MAX);
  const values = short.length === 0 ? [] : await api.command("HMGET", key, ...short);
  const types = values.some((value) => value !== null && isBinary(value))
    ? await vectorFields(api, key)
    : new Map();
  const rows = names.flatMap((name, i) => {
    const at = short.indexOf(name);
    const value = at < 0 ? `(${bytesText(lengths[i].result)})` : values[at];
    if (value === null) return [];
    const cell = at >= 0 && types.has(name) ? { value, vectorType: types.get(name) } : value;
    return [[keyText(name), cell, expiryOf(pttls.result?.[i] ?? -1)]];
  });
  return { rows, next };
}

/** The element type of each field that a search index declares as a vector for this key. */
async function vectorFields(api, key) {
  const types = new Map();
  if (typeof key !== "string") return types;
  const [{ result: names = [] }] = await api.commands([["FT._LIST"]]);
  if (names.length === 0) return types;
  const mapOf = (list) => Array.isArray(list) ? Object.fromEntries(pairsOf(list)) : list;
  for (const { result } of await api.commands(names.map((name) => ["FT.INFO", name]))) {
    if (result === undefined) continue;
    const info = mapOf(result), { key_type, prefixes } = mapOf(info.index_definition);
    if (key_type !== "HASH" || !prefixes.some((prefix) => key.startsWith(prefix))) continue;
    for (const { identifier, type, data_type } of info.attributes.map(mapOf)) {
      if (type === "VECTOR") types.set(identifier, data_type);
    }
  }
  return types;
}
