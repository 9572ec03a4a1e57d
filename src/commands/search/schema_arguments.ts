// Parses the arguments of FT.CREATE and FT.ALTER into a definition.
import type { JsonPath } from "../../json/json_path.ts";
import { parsePath } from "../../json/path_parser.ts";
import {
  type Attribute,
  type IndexDefinition,
  type IndexField,
  type Metric,
  NUMBER_BYTES,
  type VectorField,
  type VectorType,
} from "../../search/definition.ts";
import { DocumentFilter } from "../../search/documents/document_filter.ts";
import { numberOf } from "../../search/text/tokenizer.ts";
import { LANGUAGES } from "../../search/text/word_forms.ts";
import { ArgumentReader, fail, textOf } from "./argument_reader.ts";

/** A field's number must fit in one byte, because it is part of the dictionary key of each term. */
const FIELDS_MAX = 250;
/** The most vector fields in an index. Its header has a fixed area for each. */
const VECTOR_FIELDS_MAX = 16;
const DIMENSIONS_MAX = 32_768;
const PREFIXES_MAX = 100;
const STOPWORDS_MAX = 1024;
const NAME_LENGTH_MAX = 1000;

const INDEX_OPTIONS = ["MAXTEXTFIELDS", "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS"];
const UNSUPPORTED = ["TEMPORARY", "LANGUAGE_FIELD", "PAYLOAD_FIELD"];
const FIELD_FLAGS = [
  "SORTABLE",
  "UNF",
  "NOSTEM",
  "NOINDEX",
  "WITHSUFFIXTRIE",
  "INDEXEMPTY",
  "INDEXMISSING",
];
const VECTOR_COUNTS = [
  ...["INITIAL_CAP", "BLOCK_SIZE", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "GRAPH_MAX_DEGREE"],
  ...["CONSTRUCTION_WINDOW_SIZE", "SEARCH_WINDOW_SIZE", "TRAINING_THRESHOLD", "REDUCE"],
];
const COMPRESSIONS = ["LVQ8", "LVQ4", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"];

export interface SchemaChange {
  readonly definition: IndexDefinition;
  readonly skipsScan: boolean;
}

export function readLanguage(reader: ArgumentReader): string {
  const language = reader.text().toLowerCase();
  return LANGUAGES.has(language)
    ? language
    : fail(`ERR Invalid language: No such language: ${language.slice(0, 100)}`);
}

function readScore(reader: ArgumentReader): number {
  const score = numberOf(reader.text());
  return score >= 0 && score <= 1
    ? score
    : fail("ERR Invalid score: expected a number from 0 to 1");
}

/** FT.CREATE index [ON HASH | JSON] [PREFIX count prefix ...] [option ...] SCHEMA field ... */
export function readDefinition(reader: ArgumentReader): SchemaChange {
  let isJson = false, skipsScan = false, language = "english", score = 1;
  let prefixes: string[] = [], stopwords: string[] | null = null;
  let filter: string | null = null, scoreName: string | null = null;
  const options = new Set<string>();
  while (!reader.accept("SCHEMA")) {
    if (reader.isDone) fail("ERR No schema found");
    const option = reader.option();
    if (option === "ON") isJson = reader.choice(["HASH", "JSON"]) === "JSON";
    else if (option === "PREFIX") prefixes = reader.list(PREFIXES_MAX).map(textOf);
    else if (option === "STOPWORDS") stopwords = reader.list(STOPWORDS_MAX).map(textOf);
    else if (option === "LANGUAGE") language = readLanguage(reader);
    else if (option === "SCORE") score = readScore(reader);
    else if (option === "SCORE_FIELD") scoreName = reader.text();
    else if (option === "FILTER") filter = reader.text();
    else if (option === "SKIPINITIALSCAN") skipsScan = true;
    // INDEXALL is ignored, because every index already lists all its documents.
    else if (option === "INDEXALL") reader.choice(["ENABLE", "DISABLE"]);
    else if (INDEX_OPTIONS.includes(option)) options.add(option);
    else if (UNSUPPORTED.includes(option)) fail(`ERR FT.CREATE does not support ${option}`);
    else reader.failUnknown();
  }
  const definition: IndexDefinition = {
    id: crypto.getRandomValues(new Int32Array(1))[0] || 1,
    version: 2,
    isJson,
    // An empty prefix covers every key.
    prefixes: prefixes.includes("") ? [] : prefixes,
    fields: readFields(reader, [], isJson),
    stopwords,
    language,
    score,
    options: [...options],
    ...scoreName === null ? {} : { scoreField: attributeOf(scoreName, isJson) },
    ...filter === null ? {} : { filter },
  };
  // Compile the filter now, to reject an invalid expression before any write has to evaluate it.
  if (filter !== null) new DocumentFilter(filter, definition);
  return { definition, skipsScan };
}

/** FT.ALTER index [SKIPINITIALSCAN] SCHEMA ADD field ... */
export function readAlteration(reader: ArgumentReader, old: IndexDefinition): IndexDefinition {
  const scanNumber = (old.scanNumber ?? 0) + (reader.accept("SKIPINITIALSCAN") ? 0 : 1);
  if (!reader.accept("SCHEMA") || !reader.accept("ADD")) {
    fail("ERR FT.ALTER expects SCHEMA ADD field ...");
  }
  return { ...old, fields: readFields(reader, old.fields, old.isJson ?? false), scanNumber };
}

function readFields(
  reader: ArgumentReader,
  old: readonly IndexField[],
  isJson: boolean,
): IndexField[] {
  const fields = [...old];
  if (reader.isDone) fail("ERR Fields arguments are missing");
  while (!reader.isDone) {
    const field = withImpliedFlags(readField(reader, isJson), isJson);
    if (fields.some(({ alias }) => alias === field.alias)) {
      fail(`ERR Duplicate field in schema - ${field.alias}`);
    }
    if (fields.push(field) > FIELDS_MAX) fail(`ERR an index can have at most ${FIELDS_MAX} fields`);
  }
  if (fields.filter(({ type }) => type === "VECTOR").length > VECTOR_FIELDS_MAX) {
    fail(`ERR an index can have at most ${VECTOR_FIELDS_MAX} vector fields`);
  }
  return fields;
}

/**
 * Adds UNF to sortable TEXT and TAG fields of JSON indexes, because RediSearch keeps their case.
 */
function withImpliedFlags(field: IndexField, isJson: boolean): IndexField {
  const { flags } = field, isText = field.type === "TEXT" || field.type === "TAG";
  const impliesUnf = isJson && isText && flags.includes("SORTABLE") && !flags.includes("UNF");
  return impliesUnf ? { ...field, flags: [...flags, "UNF"] } : field;
}

function readField(reader: ArgumentReader, isJson: boolean): IndexField {
  const name = reader.text(), alias = reader.accept("AS") ? reader.text() : name;
  if (Math.max(name.length, alias.length) > NAME_LENGTH_MAX) {
    fail(`ERR a field name can have at most ${NAME_LENGTH_MAX} characters`);
  }
  const flags: string[] = [], base = { ...attributeOf(name, isJson), alias, flags };
  const type = reader.isDone ? "" : reader.option();
  const readOptions = (readOwn: () => unknown = () => false) => {
    while (FIELD_FLAGS.includes(reader.next) ? flags.push(reader.option()) : readOwn());
  };
  if (type === "TEXT") {
    const own: { weight: number; phonetic?: string } = { weight: 1 };
    readOptions(() => {
      if (reader.accept("WEIGHT")) own.weight = reader.number();
      else if (reader.accept("PHONETIC")) {
        own.phonetic = reader.choice(["dm:en", "dm:fr", "dm:pt", "dm:es"]);
      } else return false;
      return true;
    });
    return { type, ...base, ...own };
  }
  if (type === "TAG") {
    const own = { separator: isJson ? "" : ",", isCaseSensitive: false };
    readOptions(() => {
      if (reader.accept("CASESENSITIVE")) return own.isCaseSensitive = true;
      if (!reader.accept("SEPARATOR")) return false;
      return (own.separator = reader.text()).length === 1 || reader.failValue("a single character");
    });
    return { type, ...base, ...own };
  }
  if (type !== "NUMERIC" && type !== "GEO" && type !== "VECTOR") {
    fail(
      `ERR Invalid field type for field \`${name}\`: expected TEXT, TAG, NUMERIC, GEO or VECTOR`,
    );
  }
  const field = type === "VECTOR"
    ? { type, ...base, ...readVector(reader) } as const
    : { type, ...base } as const;
  readOptions();
  if (type === "VECTOR" && flags.includes("NOINDEX")) fail("ERR a vector field cannot be NOINDEX");
  return field;
}

function attributeOf(name: string, isJson: boolean): Attribute {
  return isJson ? { name, path: readPath(name) } : { name };
}

function readPath(source: string): JsonPath {
  const segments = /^\$\w/.test(source) ? dotlessPath(source) : parsePath(source).segments;
  // Reject regular expressions, because writes index documents without loading the regex engine.
  if (/"kind":"call","name":"(?:match|search)"/.test(JSON.stringify(segments))) {
    fail("ERR the path of an indexed field cannot use a regular expression");
  }
  return segments;
}

/**
 * Parses a path without a dot after `$`, such as `$a`. RediSearch reads that as `$.a`, but as a
 * legacy path it names the member `$a`. The result matches both.
 */
function dotlessPath(source: string): JsonPath {
  const [first, ...rest] = parsePath(`$.${source.slice(1)}`).segments;
  const [legacy] = parsePath(source).segments;
  return [{ ...first, selectors: [...first.selectors, ...legacy.selectors] }, ...rest];
}

function readVector(
  outer: ArgumentReader,
): Pick<VectorField, "algorithm" | "numbers" | "dimensions" | "metric" | "attributes"> {
  const algorithm = outer.choice(["FLAT", "HNSW", "SVS-VAMANA"]), count = outer.integer();
  if (count % 2 !== 0 || count > outer.args.length - outer.at) {
    fail("ERR Bad number of arguments for vector similarity index");
  }
  const reader = new ArgumentReader(outer.args.slice(0, outer.at + count), outer.at);
  const attributes: Record<string, number | string> = {};
  let numbers: VectorType | undefined,
    metric: VectorField["metric"] | undefined,
    dimensions: number | undefined;
  outer.at += count;
  while (!reader.isDone) {
    const option = reader.option();
    if (option === "TYPE") numbers = reader.choice(Object.keys(NUMBER_BYTES) as VectorType[]);
    else if (option === "DISTANCE_METRIC") metric = reader.choice<Metric>(["COSINE", "IP", "L2"]);
    else if (option === "DIM") dimensions = reader.integer(1, DIMENSIONS_MAX);
    else if (option === "EPSILON") attributes[option] = reader.number();
    else if (option === "COMPRESSION") attributes[option] = reader.choice(COMPRESSIONS);
    else if (VECTOR_COUNTS.includes(option)) attributes[option] = reader.integer();
    else reader.failUnknown();
  }
  const missing = (name: string) =>
    fail(
      `ERR Missing mandatory parameter: cannot create ${algorithm} index without specifying ${name} argument`,
    );
  return {
    algorithm,
    numbers: numbers ?? missing("TYPE"),
    dimensions: dimensions ?? missing("DIM"),
    metric: metric ?? missing("DISTANCE_METRIC"),
    attributes,
  };
}
