// Extracts what an index needs from a document: terms, numbers, coordinates and vectors.
import { JsonError, type JsonNode } from "../../json/json_node.ts";
import { JSON_PATH_MATCHES_MAX, SEARCH_TEXT_LENGTH_MAX } from "../../limits.ts";
import {
  hasOption,
  type IndexDefinition,
  type IndexField,
  isSearchable,
  isStemmed,
  SearchError,
  type VectorField,
} from "../definition.ts";
import { numberOf, tagsOf, Tokenizer } from "../text/tokenizer.ts";
import { decodeVector, encodeVector, vectorBytesOf } from "../vectors/vector_math.ts";
import type { DocumentSource } from "./document_source.ts";

export interface ParsedTerm {
  readonly field: number;
  readonly text: string;
  /** Whether it needs a stem or a phonetic code. */
  readonly hasForms: boolean;
  count: number;
  /** Its address, once it is in the dictionary. */
  address: number;
}

export type ParsedField =
  /** The words in order. Null separates the values of a multi-value field. */
  | { readonly type: "TEXT"; readonly values: readonly (ParsedTerm | null)[] }
  | { readonly type: "TAG"; readonly values: readonly [] }
  /** A GEO value is two consecutive numbers. */
  | { readonly type: "NUMERIC"; readonly values: readonly number[] }
  | { readonly type: "VECTOR"; readonly values: readonly Uint8Array[] };

export class ParsedDocument {
  readonly terms: ParsedTerm[] = [];
  /** Null for a missing field. */
  readonly fields: (ParsedField | null)[] = [];
  /** The number of words and the count of the most frequent one, both weighted. */
  length = 0;
  frequencyMax = 0;
}

const LATITUDE_MAX = 85.05112878;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Parses `longitude,latitude`. Returns null if it is invalid. */
export function positionOf(text: string): [number, number] | null {
  const parts = text.trim().split(/\s*,\s*|\s+/, 3).map(numberOf), [longitude, latitude] = parts;
  const isValid = parts.length === 2 && Math.abs(longitude) <= 180 &&
    Math.abs(latitude) <= LATITUDE_MAX;
  return isValid ? [longitude, latitude] : null;
}

export class DocumentParser {
  readonly #tokenizer: Tokenizer;
  #vector = new Float64Array(0);
  #lengthLeft = 0;

  constructor(readonly definition: IndexDefinition) {
    this.#tokenizer = new Tokenizer(definition);
  }

  /** Returns the reason if the document does not fit the schema. */
  parse(source: DocumentSource): ParsedDocument | string {
    const document = new ParsedDocument();
    this.#lengthLeft = SEARCH_TEXT_LENGTH_MAX;
    try {
      this.definition.fields.forEach((field, number) => {
        document.fields.push(this.#field(source, field, number, document));
      });
      return document;
    } catch (error) {
      if (error instanceof SearchError || error instanceof JsonError) return error.message;
      throw error;
    }
  }

  #field(
    source: DocumentSource,
    field: IndexField,
    number: number,
    document: ParsedDocument,
  ): ParsedField | null {
    if (field.type === "VECTOR") return this.#vectors(source, field);
    const texts = source.isJson ? jsonTexts(source.select(field), field) : hashTexts(source, field);
    if (texts === null) return null;
    for (const { length } of texts) this.#lengthLeft -= length;
    if (this.#lengthLeft < 0) fail(field, `the text exceeds ${SEARCH_TEXT_LENGTH_MAX} characters`);
    if (field.type !== "TEXT" && field.type !== "TAG") {
      const values = texts.flatMap((text) =>
        field.type === "GEO" ? positionOf(text) ?? NaN : numberOf(text)
      );
      if (values.some(Number.isNaN)) fail(field, `invalid ${field.type.toLowerCase()} value`);
      return { type: "NUMERIC", values };
    }
    if (!isSearchable(this.definition, field)) return { type: "TAG", values: [] };
    const terms = new Map<string, ParsedTerm>();
    const hasForms = isStemmed(this.definition, field) || "phonetic" in field;
    const termOf = (text: string) => {
      let term = terms.get(text);
      if (term === undefined) {
        terms.set(text, term = { field: number, text, hasForms, count: 0, address: 0 });
        document.terms.push(term);
      }
      return term;
    };
    if (field.type === "TAG") {
      for (const text of texts) for (const tag of tagsOf(text, field)) termOf(tag).count = 1;
      return { type: "TAG", values: [] };
    }
    const values: (ParsedTerm | null)[] = [], hasCounts = !hasOption(this.definition, "NOFREQS");
    for (const text of texts) {
      if (values.length > 0) values.push(null);
      const isEmpty = text === "" && field.flags.includes("INDEXEMPTY");
      for (const word of isEmpty ? [""] : this.#tokenizer.words(text)) {
        const term = termOf(word);
        term.count = hasCounts ? term.count + 1 : 1;
        values.push(term);
        document.length += field.weight;
        document.frequencyMax = Math.max(document.frequencyMax, term.count * field.weight);
      }
    }
    return { type: "TEXT", values: hasOption(this.definition, "NOOFFSETS") ? [] : values };
  }

  #vectors(source: DocumentSource, field: VectorField): ParsedField | null {
    const blob = source.isJson ? null : source.peek(field)?.slice() ?? null;
    const values = source.isJson
      ? jsonVectors(source.select(field), field)
      : blob === null
      ? []
      : [blob];
    if (this.#vector.length !== field.dimensions) this.#vector = new Float64Array(field.dimensions);
    for (const value of values) {
      const bytes = vectorBytesOf(field);
      if (value.length !== bytes) fail(field, `the vector has ${value.length} bytes, not ${bytes}`);
      if (!decodeVector(value, field, this.#vector)) fail(field, "the vector is not finite");
    }
    return values.length === 0 ? null : { type: "VECTOR", values };
  }
}

function hashTexts(source: DocumentSource, field: IndexField): string[] | null {
  const bytes = source.peek(field);
  return bytes === null ? null : [decoder.decode(bytes)];
}

/** An array counts as its elements, and nulls are skipped. */
function jsonTexts(matches: readonly JsonNode[], field: IndexField): string[] | null {
  const present = matches.filter((node) => !isNull(node));
  if (present.length === 0) return null;
  return present.values().flatMap((node) => node.isArray ? node.children() : [node])
    .filter((node) => !isNull(node))
    .map((node, i) => {
      if (i === JSON_PATH_MATCHES_MAX) fail(field, `more than ${JSON_PATH_MATCHES_MAX} values`);
      if (field.type === "NUMERIC" ? node.isNumber : node.isString) {
        return node.isString ? node.string : node.source;
      }
      if (field.type === "TAG" && node.type === "boolean") return node.source;
      return fail(field, `a JSON ${node.type} cannot be indexed as ${field.type}`);
    }).toArray();
}

/** A float64 as JSON, with its comma. */
const SHORT_ELEMENT_BYTES = 26;

function jsonVectors(matches: readonly JsonNode[], field: VectorField): Uint8Array[] {
  return matches.filter((node) => !isNull(node)).map((node) => {
    // Parsing anything else could create millions of objects.
    const isShort = node.end - node.start <= field.dimensions * SHORT_ELEMENT_BYTES;
    const mayBeVector = node.isArray && (isShort ||
      node.length === field.dimensions && node.children().every(({ isNumber }) => isNumber));
    const values: unknown[] = mayBeVector ? JSON.parse(node.source) : [];
    if (values.length !== field.dimensions || !values.every((value) => typeof value === "number")) {
      return fail(field, `expected an array of ${field.dimensions} numbers`);
    }
    return encodeVector(values, field.numbers) ??
      fail(field, `a number is not an ${field.numbers}`);
  });
}

function isNull(node: JsonNode): boolean {
  return !node.isNumber && node.type === "null";
}

function fail({ alias }: IndexField, reason: string): never {
  throw new SearchError(`Invalid value in field '${alias}': ${reason}`);
}
