// The definition of a search index. The WAL and snapshots store it as JSON, so new properties must
// be optional.
import type { JsonPath } from "../json/json_path.ts";

export type VectorType = "FLOAT32" | "FLOAT64" | "FLOAT16" | "BFLOAT16" | "INT8" | "UINT8";
export type Metric = "COSINE" | "IP" | "L2";

/** Where a value is in a document. */
export interface Attribute {
  /** A hash field, or the text of a JSONPath. */
  readonly name: string;
  /** The parsed path, for JSON documents. */
  readonly path?: JsonPath;
}

interface BaseField extends Attribute {
  /** The field's name in queries. */
  readonly alias: string;
  /** Options without a value, such as SORTABLE or NOSTEM. */
  readonly flags: readonly string[];
}

export interface TextField extends BaseField {
  readonly type: "TEXT";
  readonly weight: number;
  readonly phonetic?: string;
}

export interface TagField extends BaseField {
  readonly type: "TAG";
  /** The character at which values are split into tags. Empty if they are not split. */
  readonly separator: string;
  readonly isCaseSensitive: boolean;
}

export interface NumericField extends BaseField {
  readonly type: "NUMERIC" | "GEO";
}

export interface VectorField extends BaseField {
  readonly type: "VECTOR";
  readonly algorithm: "FLAT" | "HNSW" | "SVS-VAMANA";
  readonly numbers: VectorType;
  readonly dimensions: number;
  readonly metric: Metric;
  /** Further attributes by name, such as M. */
  readonly attributes: Readonly<Record<string, number | string>>;
}

export type IndexField = TextField | TagField | NumericField | VectorField;

export interface IndexDefinition {
  /** A random ID, which distinguishes an index from a later one with the same name. */
  readonly id: number;
  /** Distinguishes a stored definition from one of release 0.1, which has no version. */
  readonly version: 2;
  readonly isJson?: boolean;
  readonly prefixes: readonly string[];
  /** The schema. FT.ALTER only appends, so a field keeps its position. */
  readonly fields: readonly IndexField[];
  /** The stop words, or null for the default list. */
  readonly stopwords: readonly string[] | null;
  readonly language?: string;
  /** The score of a document that has no number in `scoreField`. */
  readonly score?: number;
  readonly scoreField?: Attribute;
  /** An expression that a key must pass to be indexed. */
  readonly filter?: string;
  /** Options without a value, such as NOFREQS. */
  readonly options?: readonly string[];
  /** The number of changes so far that have required the existing keys to be scanned again. */
  readonly scanNumber?: number;
  readonly aliases?: readonly string[];
}

/** An error that is reported to the client with its message. */
export class SearchError extends Error {}

export const NUMBER_BYTES: Readonly<Record<VectorType, number>> = {
  FLOAT32: 4,
  FLOAT64: 8,
  FLOAT16: 2,
  BFLOAT16: 2,
  INT8: 1,
  UINT8: 1,
};

const encoder = new TextEncoder(), decoder = new TextDecoder();

export function encodeDefinition(definition: IndexDefinition): Uint8Array {
  return encoder.encode(JSON.stringify(definition));
}

/** Decodes a stored definition, and converts one that release 0.1 has stored. */
export function decodeDefinition(text: Uint8Array): IndexDefinition {
  const stored: Omit<IndexDefinition, "version"> & { readonly version?: 2 } = JSON.parse(
    decoder.decode(text),
  );
  const fields = stored.version === undefined ? stored.fields.map(withFirstMeaning) : stored.fields;
  return { ...stored, version: 2, fields };
}

/**
 * Returns the field with the options that state how release 0.1 treated it, whatever it was created
 * with: vectors are searched exactly, words are not stemmed, replies keep their case, and every
 * field is indexed.
 */
function withFirstMeaning(field: IndexField): IndexField {
  const kept = new Set(field.flags);
  kept.delete("NOINDEX");
  if (field.type === "TEXT") kept.add("NOSTEM");
  if (isFoldable(field) && kept.has("SORTABLE")) kept.add("UNF");
  const flags = [...kept];
  return field.type === "VECTOR" ? { ...field, flags, algorithm: "FLAT" } : { ...field, flags };
}

export function isSearchable(field: IndexField): boolean {
  return !field.flags.includes("NOINDEX");
}

export function isStemmed(field: IndexField): boolean {
  return field.type === "TEXT" && !field.flags.includes("NOSTEM");
}

function isFoldable(field: IndexField): boolean {
  return field.type === "TEXT" || field.type === "TAG" && !field.isCaseSensitive;
}

/** Whether RediSearch keeps a lower-case copy of the field, which some replies then contain. */
export function sortsFolded(definition: IndexDefinition, field: IndexField): boolean {
  return isFoldable(field) && !definition.isJson &&
    field.flags.includes("SORTABLE") && !field.flags.includes("UNF");
}

export function hasOption(definition: IndexDefinition, option: string): boolean {
  return definition.options?.includes(option) === true;
}

export function fieldByAlias(definition: IndexDefinition, alias: string): IndexField | undefined {
  return definition.fields.find((field) => field.alias === alias);
}
