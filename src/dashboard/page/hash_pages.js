// Reads a hash one page at a time, with its fields searched and sorted.
import { expiryOf, patternsOf } from "./key_api.js";
import { bytesText, wholeText } from "./number_texts.js";
import { collator } from "./prefix_tree.js";
import { positionOf, scanPage } from "./scan_pages.js";
import { isBinary, keyText, pairsOf } from "./value_texts.js";

/** Enough for a FLOAT64 vector of 4,096 dimensions. Longer values show only their size. */
export const FIELD_BYTES_MAX = 32_768;
/** The browser sorts, so these two limit what it reads. Longer values sort last, by their size. */
const SORTED_FIELDS_MAX = 10_000;
const SORTED_VALUE_BYTES_MAX = 256;
const SEARCH_STEP_FIELDS = 1000;
const TOO_MANY = `Only up to ${wholeText(SORTED_FIELDS_MAX)} fields can be sorted. ` +
  "Narrow the search.";

/**
 * Returns `{rows, next}`, as the other collections do. The query has the search's `text`, and the
 * `column` and `direction` of `SortHeaders`.
 */
export async function readHash(api, key, count, position, { text, column, direction }) {
  const [pattern] = patternsOf(text);
  const stepCount = text === "" && column === null ? count : SEARCH_STEP_FIELDS;
  const step = (cursor) =>
    api.command("HSCAN", key, cursor, "MATCH", pattern, "COUNT", stepCount, "NOVALUES");
  let start = position;
  if (column !== null && position === undefined) {
    const all = await scanPage(step, SORTED_FIELDS_MAX);
    if (all.next !== null) throw new Error(TOO_MANY);
    start = positionOf(await sorted(api, key, all.names, column, direction));
  }
  const { names, next } = await scanPage(step, count, start);
  const fields = await readFields(api, key, names, FIELD_BYTES_MAX);
  const types = fields.some(({ value }) => value !== null && isBinary(value))
    ? await vectorFields(api, key)
    : new Map();
  const rows = fields.map((field) => {
    const { name, value, length, expiresAtMs } = field;
    const cell = types.has(name) ? { value, vectorType: types.get(name) } : value;
    return [{ field }, value === null ? `(${bytesText(length)})` : cell, expiresAtMs];
  });
  return { rows, next };
}

/**
 * Returns `{name, value, length, expiresAtMs}` for the fields that still exist. A value of more than
 * `bytesMax` is null.
 */
async function readFields(api, key, names, bytesMax) {
  if (names.length === 0) return [];
  const [pttls, ...lengths] = await api.commands([
    ["HPTTL", key, "FIELDS", names.length, ...names],
    ...names.map((name) => ["HSTRLEN", key, name]),
  ]);
  const short = names.filter((_, i) => (lengths[i].result ?? 0) <= bytesMax);
  const values = short.length === 0 ? [] : await api.command("HMGET", key, ...short);
  const valuesByName = new Map(short.map((name, i) => [name, values[i]]));
  return names.map((name, i) => ({
    name,
    value: valuesByName.get(name) ?? null,
    length: lengths[i].result ?? 0,
    expiresAtMs: expiryOf(pttls.result?.[i] ?? -1),
  })).filter(({ name }) => valuesByName.get(name) !== null);
}

async function sorted(api, key, names, column, direction) {
  const fields = column === "Field"
    ? names.map((name) => ({ name }))
    : await readFields(api, key, names, SORTED_VALUE_BYTES_MAX);
  const items = fields.map((field) => ({ name: field.name, ranks: ranksOf(field, column) }));
  return items.sort((a, b) => direction * compareRanks(a.ranks, b.ranks)).map(({ name }) => name);
}

/** Returns the numbers and texts by which a field is sorted. Numbers come before other values. */
function ranksOf({ name, value, length, expiresAtMs }, column) {
  const nameText = keyText(name);
  if (column === "Field") return [nameText];
  if (column === "TTL") return [expiresAtMs, nameText];
  if (value === null) return [2, length, nameText];
  const isNumber = typeof value === "string" && value.trim() !== "" && !Number.isNaN(Number(value));
  return isNumber ? [0, Number(value), nameText] : [1, keyText(value), nameText];
}

function compareRanks(a, b) {
  const at = a.findIndex((rank, i) => rank !== b[i]);
  if (at < 0) return 0;
  return typeof a[at] === "string" ? collator.compare(a[at], b[at]) : Math.sign(a[at] - b[at]);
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
    const info = mapOf(result);
    const { key_type, prefixes } = mapOf(info.index_definition);
    if (key_type !== "HASH" || !prefixes.some((prefix) => key.startsWith(prefix))) continue;
    for (const { identifier, type, data_type } of info.attributes.map(mapOf)) {
      if (type === "VECTOR") types.set(identifier, data_type);
    }
  }
  return types;
}
