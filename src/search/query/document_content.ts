// Reads a document's values in the form that replies use.
import { arrayOf } from "../../json/compact_json.ts";
import { matchesPattern } from "../../json/patterns.ts";
import type { Attribute, IndexField } from "../definition.ts";
import type { DocumentSource } from "../documents/document_source.ts";

const encoder = new TextEncoder(), decoder = new TextDecoder();
const ROOT_NAME = encoder.encode("$");

/** Returns null if the attribute is missing. Unless `isArray`, a JSON string is unquoted. */
export function readValue(
  source: DocumentSource,
  attribute: Attribute,
  isArray: boolean,
): Uint8Array | null {
  if (!source.isJson) return source.peek(attribute)?.slice() ?? null;
  const matches = source.select(attribute, matchesPattern), [first] = matches;
  if (first === undefined) return null;
  if (isArray) return arrayOf(matches.map(({ bytes }) => bytes));
  return first.isString
    ? encoder.encode(first.string)
    : first.type === "null"
    ? null
    : first.bytes.slice();
}

/** All names and values, alternating. A JSON document is one value with the name `$`. */
export function readAll(source: DocumentSource, isArray: boolean): Uint8Array[] {
  if (!source.isJson) return source.allFields();
  const { bytes } = source.root;
  return [ROOT_NAME, isArray ? arrayOf([bytes]) : bytes.slice()];
}

/** The first value of a field. Case is ignored unless the field is UNF or CASESENSITIVE. */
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
