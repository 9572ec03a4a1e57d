// Conversion of the index definitions that RediSearch stores in an RDB file into commands.
//
//   data    when it was saved | index count | index*
//   index   name | flags | field count, field* | rule | [stop words] | [synonyms] | timeout | aliases
//
// A file holds no index contents. Redis also rebuilds them from the keys.
import type { RdbFileReader } from "./file_reader.ts";
import { ModuleReader } from "./module.ts";
import { RdbReader } from "./reader.ts";
import type { SavedIndex } from "./saved_index.ts";

const SEARCH_TYPE = "ft_index0";
/** The encodings of RediSearch 2.8 to 8.8. */
const VERSION_MIN = 22, VERSION_MAX = 26;
const VERSION_INDEX_ALL = 24;
/** This version dropped the initial capacity and block size of vector fields. */
const VERSION_VAMANA = 25;

const HAS_STOPWORDS = 0x8, HAS_SYNONYMS = 0x100, IS_TEMPORARY = 0x200, IS_WIDE = 0x80;
/** Index options that are set if their bit in the index's flags is 0. */
const INVERTED_OPTIONS = { NOOFFSETS: 0x1, NOFIELDS: 0x2, NOFREQS: 0x10, NOHL: 0x40 };
const FIELD_TYPES = { TEXT: 1, NUMERIC: 2, GEO: 4, TAG: 8, VECTOR: 0x10, GEOSHAPE: 0x20 };
const FIELD_OPTIONS = {
  NOSTEM: 0x2,
  WITHSUFFIXTRIE: 0x40,
  INDEXEMPTY: 0x100,
  INDEXMISSING: 0x200,
  SORTABLE: 0x1,
  UNF: 0x20,
  NOINDEX: 0x4,
};
const IS_PHONETIC = 0x8, IS_CASE_SENSITIVE = 0x1;
const LANGUAGES = ("english arabic basque catalan chinese danish dutch finnish french german " +
  "greek hindi hungarian italian indonesian irish lithuanian nepali norwegian portuguese " +
  "romanian russian spanish swedish tamil turkish armenian serbian yiddish tagalog").split(" ");
const FLAT = 0, HNSW = 1;
const NUMBER_TYPES = ["FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16", "INT8", "UINT8"];
const METRICS = ["L2", "IP", "COSINE"];

export interface FileIndexes {
  readonly indexes: SavedIndex[];
  /** The module types whose data cannot be read. */
  readonly unreadable: string[];
}

/** Returns the indexes of a file that has been read to its end: mayfly's own, and RediSearch's. */
export function indexesOf(file: RdbFileReader, skipsIndexes: boolean = false): FileIndexes {
  const found: FileIndexes = { indexes: skipsIndexes ? [] : [...file.indexes], unreadable: [] };
  for (const record of file.moduleData) {
    const view = new DataView(record.buffer, record.byteOffset, record.length);
    const reader = ModuleReader.open(new RdbReader(view, 0, record.length, Infinity));
    if (reader === null) continue;
    const { name, version } = reader;
    // Redis 7 saves a record even for a module that has nothing to save.
    if (reader.holdsOnlyCounts() || skipsIndexes && name === SEARCH_TYPE) continue;
    const isKnown = name === SEARCH_TYPE && version >= VERSION_MIN && version <= VERSION_MAX;
    reader.unsigned();
    const indexes = isKnown ? reader.list(() => readIndex(reader)) : [];
    if (isKnown && reader.end()) found.indexes.push(...indexes);
    else found.unreadable.push(`${name}, version ${version}`);
  }
  return found;
}

function readIndex(reader: ModuleReader): SavedIndex {
  const name = reader.text(), flags = reader.unsigned();
  const schema = reader.list(() => readField(reader)).flat(), options = readRule(reader);
  if (flags & HAS_STOPWORDS) options.push(...counted("STOPWORDS", reader.texts()));
  const synonyms =
    (flags & HAS_SYNONYMS ? reader.list(() => [reader.text(), ...reader.texts()]) : [])
      .flatMap(([term, ...groups]) => groups.map((group) => ["FT.SYNUPDATE", name, group, term]));
  const timeoutMs = reader.unsigned();
  if (flags & IS_TEMPORARY) options.push("TEMPORARY", String(Math.ceil(timeoutMs / 1000)));
  if (flags & IS_WIDE) options.push("MAXTEXTFIELDS");
  const commands = [
    ["FT.CREATE", name, ...options, ...namesOf(INVERTED_OPTIONS, ~flags), "SCHEMA", ...schema],
    ...reader.texts().map((alias) => ["FT.ALIASUPDATE", alias, name]),
    ...synonyms,
  ];
  // RediSearch indexes only the first database.
  return { database: 0, commands, isFromRedis: true };
}

function readRule(reader: ModuleReader): string[] {
  const words = ["ON", reader.text(), ...counted("PREFIX", reader.texts())];
  for (const option of ["FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"]) {
    if (reader.unsigned() === 0) continue;
    const value = reader.text();
    // Older versions store the default names, such as __score.
    if (`${value.toUpperCase()}_FIELD` !== `__${option}`) words.push(option, value);
  }
  words.push("SCORE", String(reader.double()), "LANGUAGE", LANGUAGES[reader.unsigned()] ?? "?");
  if (reader.version >= VERSION_INDEX_ALL && reader.unsigned() !== 0) {
    words.push("INDEXALL", "ENABLE");
  }
  return words;
}

function readField(reader: ModuleReader): string[] {
  const name = reader.text();
  const words = reader.unsigned() === 0 ? [name] : [reader.text(), "AS", name];
  const [type = "?"] = namesOf(FIELD_TYPES, reader.unsigned()), options = reader.unsigned();
  words.push(type);
  // Skip the field's position in the sorting vector.
  reader.unsigned();
  if (type === "TEXT") {
    reader.unsigned();
    words.push("WEIGHT", String(reader.double()));
    if (options & IS_PHONETIC) words.push("PHONETIC", "dm:en");
  } else if (type === "TAG") {
    if (reader.unsigned() & IS_CASE_SENSITIVE) words.push("CASESENSITIVE");
    const separator = reader.text();
    if (separator !== "") words.push("SEPARATOR", separator);
  } else if (type === "VECTOR") words.push(...readVector(reader));
  else if (type === "GEOSHAPE") reader.unsigned();
  return [...words, ...namesOf(FIELD_OPTIONS, options)];
}

function readVector(reader: ModuleReader): string[] {
  const numbers = (count: number) => Array.from({ length: count }, () => reader.unsigned());
  const isOld = reader.version < VERSION_VAMANA;
  // The definition starts with two numbers: the vector's size and the algorithm. For a graph, that
  // algorithm is "tiered", and two more numbers follow: the graph's algorithm and a threshold.
  const algorithm = numbers(2)[1] === FLAT ? FLAT : numbers(2)[0];
  const [type, dimensions, metric] = numbers(4);
  const words = [
    ...["TYPE", NUMBER_TYPES[type] ?? "?", "DIM", String(dimensions)],
    ...["DISTANCE_METRIC", METRICS[metric] ?? "?"],
  ];
  if (isOld) numbers(algorithm === FLAT ? 2 : 1);
  if (algorithm === FLAT) return counted("FLAT", words);
  const attributes = algorithm === HNSW
    ? ["M", "EF_CONSTRUCTION", "EF_RUNTIME"]
    : [null, "GRAPH_MAX_DEGREE", "CONSTRUCTION_WINDOW_SIZE", null, "SEARCH_WINDOW_SIZE"];
  for (const attribute of attributes) {
    const value = reader.unsigned();
    if (attribute !== null && value !== 0) words.push(attribute, String(value));
  }
  words.push("EPSILON", String(reader.double()));
  return counted(algorithm === HNSW ? "HNSW" : "SVS-VAMANA", words);
}

function counted(option: string, words: readonly string[]): string[] {
  return [option, String(words.length), ...words];
}

function namesOf(bits: Readonly<Record<string, number>>, flags: number): string[] {
  return Object.keys(bits).filter((name) => flags & bits[name]);
}
