// Extracts what an index needs from a document: terms, numbers, coordinates and vectors.
import { JsonNode } from "../../json/json_node.ts";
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
import { scratchVector } from "../vectors/shared_vectors.ts";
import { decodeVector, encodeVector, vectorBytesOf } from "../vectors/vector_math.ts";
import type { DocumentSource } from "./document_source.ts";
import {
  type ByteRange,
  CHARACTERS,
  type Digest,
  DIGESTED_BYTES_MIN,
  digestOf,
  WORD_COUNT,
} from "./field_digest.ts";

export interface ParsedTerm {
  readonly field: number;
  readonly text: string;
  /** Whether the term needs a stem or a phonetic code. */
  readonly hasForms: boolean;
  count: number;
  /** The term's address in the index's memory, once it is in the dictionary. */
  address: number;
}

export type ParsedField = ParsedValues & {
  readonly digest: Digest | null;
  /** Whether `values` only holds new values, which are appended to those already indexed. */
  readonly keepsOld: boolean;
};

type ParsedValues =
  /** The words in order. Null separates the values of a multi-value field. */
  | { readonly type: "TEXT"; readonly values: readonly (ParsedTerm | null)[] }
  | { readonly type: "TAG"; readonly values: readonly [] }
  /** A GEO value is two consecutive numbers. */
  | { readonly type: "NUMERIC"; readonly values: readonly number[] }
  | { readonly type: "VECTOR"; readonly values: readonly Uint8Array[] };

export class ParsedDocument {
  readonly terms: ParsedTerm[] = [];
  /** The parsed values by field number, with null for a missing field. */
  readonly fields: (ParsedField | null)[] = [];
  /** The weighted number of words. */
  length = 0;
  /** The document's score from SCORE_FIELD, or NaN if it has none. */
  score = NaN;

  /**
   * `weights` has each field's weight, which is 0 for types other than TEXT. Without `hasCounts`,
   * each word counts once.
   */
  constructor(readonly weights: readonly number[], readonly hasCounts: boolean) {}
}

const LATITUDE_MAX = 85.05112878;
const NO_DIGEST = { digest: null, keptCount: 0 };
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
  readonly #weights: readonly number[];
  #lengthLeft = 0;

  constructor(readonly definition: IndexDefinition) {
    this.#tokenizer = new Tokenizer(definition);
    this.#weights = definition.fields.map((field) => field.type === "TEXT" ? field.weight : 0);
  }

  /**
   * Parses a document, and throws if it does not fit the schema. `oldDigest` returns the digest of
   * a field's indexed version, so that only changed values are parsed.
   */
  parse(
    source: DocumentSource,
    oldDigest: (field: number) => Digest | null,
  ): ParsedDocument {
    const document = new ParsedDocument(this.#weights, !hasOption(this.definition, "NOFREQS"));
    this.#lengthLeft = SEARCH_TEXT_LENGTH_MAX;
    this.definition.fields.forEach((field, number) => {
      const values = source.isJson
        ? jsonValues(source.select(field), field)
        : hashValues(source, field);
      document.fields.push(values && this.#parseField(values, number, document, oldDigest));
    });
    const { scoreField } = this.definition, score = scoreField && source.firstValue(scoreField);
    if (score) document.score = numberOf(decoder.decode(score));
    return document;
  }

  #parseField(
    all: readonly ByteRange[],
    number: number,
    document: ParsedDocument,
    oldDigest: (field: number) => Digest | null,
  ): ParsedField {
    const { definition } = this, field = definition.fields[number];
    const isNumeric = field.type === "NUMERIC" || field.type === "GEO";
    const isDigested = !isNumeric &&
      all.reduce((sum, { start, end }) => sum + end - start, 0) >= DIGESTED_BYTES_MIN;
    const { digest, keptCount } = isDigested
      ? digestOf(all, oldDigest(number), definition.id)
      : NO_DIGEST;
    const added = all.slice(keptCount), keepsOld = keptCount > 0;
    if (field.type === "VECTOR") {
      return {
        type: "VECTOR",
        values: added.map((each) => this.#vectorBlob(each, field)),
        digest,
        keepsOld,
      };
    }
    const texts = added.map(textOf);
    const characters = texts.reduce((sum, { length }) => sum + length, digest?.[CHARACTERS] ?? 0);
    if ((this.#lengthLeft -= characters) < 0) {
      fail(field, `the text exceeds ${SEARCH_TEXT_LENGTH_MAX} characters`);
    }
    if (digest !== null) digest[CHARACTERS] = characters;
    if (field.type !== "TEXT" && field.type !== "TAG") {
      const values = texts.flatMap((text) =>
        field.type === "GEO" ? positionOf(text) ?? NaN : numberOf(text)
      );
      if (values.some(Number.isNaN)) fail(field, `invalid ${field.type.toLowerCase()} value`);
      return { type: "NUMERIC", values, digest, keepsOld };
    }
    if (!isSearchable(field)) return { type: "TAG", values: [], digest, keepsOld };
    const terms = new Map<string, ParsedTerm>();
    const hasForms = isStemmed(field) || "phonetic" in field;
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
      return { type: "TAG", values: [], digest, keepsOld };
    }
    const values: (ParsedTerm | null)[] = [];
    let wordCount = digest?.[WORD_COUNT] ?? 0;
    for (const text of texts) {
      if (wordCount > 0) values.push(null);
      const isEmpty = text === "" && field.flags.includes("INDEXEMPTY");
      for (const word of isEmpty ? [""] : this.#tokenizer.words(text)) {
        const term = termOf(word);
        term.count++;
        values.push(term);
        wordCount++;
      }
    }
    document.length += wordCount * field.weight;
    if (digest !== null) digest[WORD_COUNT] = wordCount;
    return {
      type: "TEXT",
      values: hasOption(definition, "NOOFFSETS") ? [] : values,
      digest,
      keepsOld,
    };
  }

  #vectorBlob(value: ByteRange, field: VectorField): Uint8Array {
    const blob = value instanceof JsonNode ? jsonVector(value, field) : value.text.slice();
    const bytes = vectorBytesOf(field);
    if (blob.length !== bytes) fail(field, `the vector has ${blob.length} bytes, not ${bytes}`);
    const isFinite = decodeVector(blob, field, scratchVector(field.dimensions));
    if (!isFinite) fail(field, "the vector is not finite");
    return blob;
  }
}

/** Returns a hash field as a list of one value, which is valid until the next field is read. */
function hashValues(source: DocumentSource, field: IndexField): ByteRange[] | null {
  const text = source.peek(field);
  return text && [{ text, start: 0, end: text.length }];
}

/**
 * Returns the values to index from a path's matches. Nulls are skipped, and an array is replaced by
 * its elements unless it is a vector.
 */
function jsonValues(matches: readonly JsonNode[], field: IndexField): JsonNode[] | null {
  const present = matches.filter((node) => !isNull(node));
  if (present.length === 0) return null;
  if (field.type === "VECTOR") return present;
  return present.values().flatMap((node) => node.isArray ? node.children() : [node])
    .filter((node) => !isNull(node))
    .map((node, i) => {
      if (i === JSON_PATH_MATCHES_MAX) fail(field, `more than ${JSON_PATH_MATCHES_MAX} values`);
      if (field.type === "NUMERIC" ? node.isNumber : node.isString) return node;
      if (field.type === "TAG" && node.type === "boolean") return node;
      return fail(field, `a JSON ${node.type} cannot be indexed as ${field.type}`);
    }).toArray();
}

function textOf(value: ByteRange): string {
  if (!(value instanceof JsonNode)) return decoder.decode(value.text);
  return value.isString ? value.string : value.source;
}

/** The most bytes that a float64 normally takes as JSON, with its comma. */
const SHORT_ELEMENT_BYTES = 26;

function jsonVector(node: JsonNode, field: VectorField): Uint8Array {
  // Check the array's shape first, because parsing arbitrary JSON could create millions of objects.
  const isShort = node.end - node.start <= field.dimensions * SHORT_ELEMENT_BYTES;
  const mayBeVector = node.isArray && (isShort ||
    node.length === field.dimensions && node.children().every(({ isNumber }) => isNumber));
  const values: unknown[] = mayBeVector ? JSON.parse(node.source) : [];
  if (values.length !== field.dimensions || !values.every((value) => typeof value === "number")) {
    return fail(field, `expected an array of ${field.dimensions} numbers`);
  }
  return encodeVector(values, field.numbers) ??
    fail(field, `a number is not an ${field.numbers}`);
}

function isNull(node: JsonNode): boolean {
  return !node.isNumber && node.type === "null";
}

function fail({ alias }: IndexField, reason: string): never {
  throw new SearchError(`Invalid value in field '${alias}': ${reason}`);
}
