// Reads a document's values in the form that replies use.
import { arrayOf } from "../../json/compact_json.ts";
import { matchesPattern } from "../../json/patterns.ts";
import type { Attribute, IndexField } from "../definition.ts";
import type { DocumentSource } from "../documents/document_source.ts";

const encoder = new TextEncoder(), decoder = new TextDecoder();
const ROOT_NAME = encoder.encode("$");

/** The text of a JSON number, as opposed to a string of digits. */
export class JsonNumber extends Uint8Array {}

/**
 * Charges memory for a value of `bytes` before it is copied. With `isMore`, the bytes extend the
 * previous value. Throws if the query's budget is exceeded.
 */
export type Reserve = (bytes: number, isMore?: boolean) => void;

/**
 * Returns an attribute's value, or null if it is missing. With `isArray`, a JSON attribute becomes
 * an array of all matches. Otherwise a JSON string is unquoted.
 */
export function readValue(
  source: DocumentSource,
  attribute: Attribute,
  isArray: boolean,
  reserve: Reserve,
): Uint8Array | null {
  if (!source.isJson) {
    const value = source.peek(attribute);
    return value && (reserve(value.length), value.slice());
  }
  const matches = source.select(attribute, matchesPattern), [first] = matches;
  if (first === undefined || !isArray && first.type === "null") return null;
  if (isArray) {
    // A path may match a value many times, so the array can be much longer than the document.
    reserve(1);
    for (const { start, end } of matches) reserve(end - start + 1, true);
    return arrayOf(matches.map(({ bytes }) => bytes));
  }
  const value = first.isString
    ? encoder.encode(first.string)
    : first.isNumber
    ? new JsonNumber(first.bytes)
    : first.bytes.slice();
  reserve(value.length);
  return value;
}

/** All names and values, alternating. A JSON document is one value with the name `$`. */
export function readAll(source: DocumentSource, isArray: boolean, reserve: Reserve): Uint8Array[] {
  if (!source.isJson) return source.allFields(reserve);
  const { bytes } = source.root;
  reserve(ROOT_NAME.length);
  reserve(bytes.length + (isArray ? 2 : 0));
  return [ROOT_NAME, isArray ? arrayOf([bytes]) : bytes.slice()];
}

/** Returns a field's first value as a sort key, in lower case unless it is UNF or CASESENSITIVE. */
export function readSortText(source: DocumentSource, field: IndexField): string | null {
  let text: string | null;
  if (source.isJson) {
    const [match] = source.select(field), first = match?.isArray ? match.element(0) : match;
    text = first == null || first.type === "null"
      ? null
      : first.isString
      ? first.string
      : first.source;
  } else {
    const bytes = source.peek(field);
    text = bytes === null ? null : decoder.decode(bytes);
  }
  const keepsCase = field.flags.includes("UNF") || field.type === "TAG" && field.isCaseSensitive;
  return keepsCase ? text : text?.toLowerCase() ?? null;
}
