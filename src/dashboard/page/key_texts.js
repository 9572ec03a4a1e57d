// The texts of the key panel: a key's facts, its TTL, and its value in each format.
import { JSON_TYPE } from "./key_api.js";
import { bytesText, ttlText, wholeText } from "./number_texts.js";
import { ENTRY_KEY, entryText } from "./proxy_entry.js";
import { bytesOf, formattedJson, hexLines, isBinary } from "./value_texts.js";
import { VECTOR_TYPES, vectorText, vectorTypesOf } from "./vectors.js";

const HEX_BYTES_MAX = 2048;
const UNITS = { hash: "field", set: "member", zset: "member", list: "element", stream: "entry" };

/** The formats in which a value can be shown, the default first. Bytes do not reveal a number's type. */
export function formatsOf({ key, type, value, isComplete }) {
  if (type === JSON_TYPE) return ["JSON"];
  const isText = typeof value === "string";
  return [
    ...ENTRY_KEY.test(key) ? ["Proxy entry"] : [],
    ...isText && isComplete && formattedJson(value) !== null ? ["JSON"] : [],
    ...isText ? ["Text"] : [],
    "Hex",
    ...isComplete && isBinary(value) ? vectorTypesOf(bytesOf(value)) : [],
  ];
}

export function previewText({ key, value, length }, format) {
  if (format === "JSON") return formattedJson(value) ?? value;
  const bytes = bytesOf(value);
  if (format === "Proxy entry") return entryText(key, bytes, length);
  if (format in VECTOR_TYPES) return vectorText(bytes, format);
  const shown = format === "Hex" ? bytes.subarray(0, HEX_BYTES_MAX) : bytes;
  const text = format === "Hex" ? hexLines(shown) : value;
  return shown.length >= length
    ? text
    : `${text}\n… and ${wholeText(length - shown.length)} more bytes`;
}

export function factsText({ type, length, encoding, memoryBytes }) {
  const unit = UNITS[type] ?? "byte";
  const plural = unit === "entry" ? "entries" : `${unit}s`;
  return [
    type === JSON_TYPE ? "JSON" : type,
    ...length === null ? [] : [`${wholeText(length)} ${length === 1 ? unit : plural}`],
    `encoding ${encoding}`,
    `${bytesText(memoryBytes)} in memory`,
    "",
  ].join(" · ");
}

export function persistText({ expiresAtMs, isChanged }) {
  if (expiresAtMs !== Infinity) {
    return "The key still expires, because a cache rule limits its age.";
  }
  return isChanged ? "The key's TTL is removed." : "The key has no TTL.";
}

export function expiryText(expiresAtMs) {
  if (expiresAtMs === Infinity) return "no TTL";
  return expiresAtMs === null ? "" : `expires in ${ttlText(expiresAtMs)}`;
}
