// The cells of a collection's table, and the formats of their binary values.
import { element } from "./dom.js";
import { ttlText } from "./number_texts.js";
import { bytesOf, formattedJson, hexText, isBinary, keyText, quotedBytes } from "./value_texts.js";
import { VECTOR_TYPES, vectorText, vectorTypesOf } from "./vectors.js";

/** A longer value is collapsed. */
const SUMMARY_CHARACTERS = 120;
/** A value up to this length, such as any number, stays on one line. */
const UNBROKEN_CHARACTERS = 26;
/** Vectors as their search index declares them, and other bytes with escapes. */
const DEFAULT_FORMAT = "Default";

/** Returns the formats for the rows of `readPage()`: none unless they have a binary value. */
export function formatsOf(rows) {
  const values = rows.flat().flatMap(valuesOf).filter(isBinary);
  if (values.length === 0) return [];
  const types = new Set(values.flatMap((value) => vectorTypesOf(bytesOf(value))));
  return [DEFAULT_FORMAT, "Hex", ...Object.keys(VECTOR_TYPES).filter((type) => types.has(type))];
}

/** A field's name is a button that calls `onField(field)`, unless that is null. */
export function cellOf(cell, format, onField) {
  const { field } = cell;
  if (field === undefined) return element("td", { className: "mono" }, ...contentOf(cell, format));
  const name = keyText(field.name);
  if (onField === null) return element("td", { className: "mono" }, textNode(name));
  const button = element(
    "button",
    { type: "button", className: "link", title: "Edit this field", onclick: () => onField(field) },
    name.length <= SUMMARY_CHARACTERS ? textNode(name) : `${name.slice(0, SUMMARY_CHARACTERS)}…`,
  );
  return element("td", { className: "mono" }, button);
}

function valuesOf(cell) {
  if (typeof cell === "number" || cell.field !== undefined) return [];
  return Array.isArray(cell) ? cell.map(([, value]) => value) : [cell.value ?? cell];
}

function contentOf(cell, format) {
  if (typeof cell === "number") return [ttlText(cell)];
  if (!Array.isArray(cell)) return [textNode(valueText(cell, format))];
  return cell.map(([name, value]) =>
    element("div", {}, element("b", {}, keyText(name)), " ", textNode(valueText(value, format)))
  );
}

/** A value whose length does not fit the chosen type keeps its escapes. */
function valueText(cell, format) {
  const { value = cell, vectorType } = cell;
  if (!isBinary(value) && vectorType === undefined) return value;
  if (format === "Hex") return hexText(bytesOf(value));
  const type = format in VECTOR_TYPES ? format : vectorType;
  return (type && vectorText(bytesOf(value), type)) ?? quotedBytes(value);
}

/** Returns a value's text for a cell. A long one is collapsed. */
export function textNode(text) {
  if (text.length <= UNBROKEN_CHARACTERS) return element("span", { className: "whole" }, text);
  if (text.length <= SUMMARY_CHARACTERS) return text;
  const summary = element("summary", {}, `${text.slice(0, SUMMARY_CHARACTERS)}…`);
  const details = element("details", {}, summary);
  const expand = () => details.append(element("pre", {}, formattedJson(text) ?? text));
  details.addEventListener("toggle", expand, { once: true });
  return details;
}
