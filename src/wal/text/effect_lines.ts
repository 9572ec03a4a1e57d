// Conversion between effects and JSON lines, for `wal dump` and `wal load`.
//
//   {"sequence":7,"effect":"put","database":0,"key":"k","expiresAtMs":0,
//     "type":"string","value":"v"}
//   {"sequence":8,"effect":"remove","database":0,"key":{"base64":"/w=="}}
//   {"sequence":8,"effect":"range","database":0,"key":"k","offset":5,"value":"v"}
//   {"sequence":9,"effect":"expire","database":0,"key":"k","expiresAtMs":1790000000000}
//   {"sequence":10,"effect":"flush","database":-1}
//   {"sequence":10,"effect":"putSoft","database":0,"key":"k","expiresAtMs":0,
//     "softEndsAtMs":1790000000000,"type":"string","value":"v"}
//   {"sequence":11,"effect":"databases","table":[1,0,2,...]}
//   {"sequence":12,"effect":"put","database":0,"key":"h","expiresAtMs":0,"type":"hash","fields":[
//     {"name":"f","value":"v"},{"name":"g","expiresAtMs":1790000000000,"value":"w"}]}
//
// The other effects on hashes are `setFields`, `removeFields` (with a list of names),
// `expireFields`, and `mergeFields`, which includes the key's expiry time. The effects of a
// snapshot have sequence 0. Bytes that are not valid UTF-8 appear as {"base64":"..."}.
//
// The other collections have these effects, besides `put`:
//
//   set          addMembers, removeFields, mergeMembers       "members":["1","2"]
//   sorted set   setScores, removeFields, mergeScores         "members":[{"name":"a","score":1.5}]
//   list         setElements, removeElements, mergeElements   see `numbered_lines.ts`
//   stream       setRows, removeRows, mergeRows               see `row_lines.ts`
//
// `block_lines.ts` describes `setHashes`, which has many rows.
//
// The `merge` effects are the parts of large collections in snapshots. A score is a number, "inf"
// or "-inf", and a field without `expiresAtMs` never expires. A `rename` has `newDatabase` and
// `newKey`, and a `patch` has a binary `value`.
import { paddedCopy } from "../../bytes/padded_copy.ts";
import { DATABASE_COUNT } from "../../limits.ts";
import type { EffectReader } from "../encoding/effect_reader.ts";
import type { KeyBytes } from "../effects.ts";
import type { EffectWriter } from "../encoding/effect_writer.ts";
import {
  AGE_END,
  DATABASE,
  DATABASE_OR_ALL,
  DATABASES,
  DEADLINES,
  EFFECT_KINDS,
  EXPIRE,
  EXPIRY,
  FLUSH,
  isRelative,
  KEY,
  LIBRARY,
  OFFSET,
  OPEN_LIST,
  PATCH,
  PUT_SOFT,
  RANGE,
  REMOVE,
  RENAME,
  SEARCH_INDEX,
  SET_HASHES,
  SOFT_END,
  TABLE,
  TYPE,
  VALUE,
  VALUE_LAYOUTS,
} from "../effect_kinds.ts";
import { readBlock, writeBlock } from "./block_lines.ts";
import { readElements, writeElements } from "./element_lines.ts";
import { bytesOf, integerInRange, type LineLimits, writeBytes } from "./line_values.ts";
import { EFFECT_OVERHEAD_BYTES } from "../record.ts";

/** The numbers of effect kinds and value types, by their names in JSON lines. */
const KINDS = numbersByName(EFFECT_KINDS), TYPES = numbersByName(VALUE_LAYOUTS);

/**
 * Writes the effect that `reader` has read from `bytes` as one line. `write` is called several
 * times.
 */
export function writeEffectLine(
  reader: EffectReader,
  bytes: Uint8Array,
  sequence: number,
  write: (text: string) => void,
): void {
  const { name, parts } = EFFECT_KINDS[reader.kind]!;
  write(`{"sequence":${sequence},"effect":"${name}"`);
  if ((parts & (DATABASE | DATABASE_OR_ALL)) !== 0) write(`,"database":${reader.database}`);
  if ((parts & KEY) !== 0) {
    write(`,"key":`);
    writeBytes(bytes.subarray(reader.keyStart, reader.keyEnd), write);
  }
  if ((parts & EXPIRY) !== 0) write(`,"expiresAtMs":${reader.expiresAtMs}`);
  if ((parts & SOFT_END) !== 0) write(`,"softEndsAtMs":${reader.softEndsAtMs}`);
  if ((parts & AGE_END) !== 0) write(`,"ageEndsAtMs":${reader.ageEndsAtMs}`);
  if ((parts & TYPE) !== 0) {
    write(`,"type":${JSON.stringify(VALUE_LAYOUTS[reader.type]?.name ?? reader.type)}`);
  }
  if ((parts & OFFSET) !== 0) write(`,"offset":${reader.offset}`);
  const value = bytes.subarray(reader.valueStart, reader.valueEnd);
  if (reader.elements !== null) writeElements(reader.elements, reader, bytes, write);
  else if (reader.kind === SET_HASHES) writeBlock(bytes, reader, write);
  else if ((parts & VALUE) !== 0) {
    write(reader.kind === RENAME ? `,"newDatabase":${reader.newDatabase},"newKey":` : `,"value":`);
    writeBytes(value, write);
  } else if ((parts & TABLE) !== 0) write(`,"table":[${value.join(",")}]`);
  write("}\n");
}

/**
 * Parses a line and appends its effect to `writer`. Returns the line's sequence number, or an error
 * message.
 */
export function readEffectLine(
  line: string,
  writer: EffectWriter,
  limits: LineLimits,
): number | string {
  let fields: Record<string, unknown>;
  try {
    fields = JSON.parse(line);
  } catch (error) {
    return `it is not valid JSON: ${(error as Error).message}`;
  }
  if (typeof fields !== "object" || fields === null || Array.isArray(fields)) {
    return "it is not a JSON object";
  }
  const sequence = integerInRange(fields.sequence, 0, Number.MAX_SAFE_INTEGER);
  if (sequence === null) return `"sequence" is not a non-negative integer`;
  const kind = KINDS.get(fields.effect as string);
  if (kind === undefined) return `"effect" is not one of ${[...KINDS.keys()].join(", ")}`;
  if (sequence === 0 && isRelative(kind)) {
    return `a snapshot (sequence 0) cannot have a ${fields.effect}`;
  }
  if (kind === DATABASES) return readTable(fields, writer) ?? sequence;
  if (kind === LIBRARY) return readLibrary(fields, writer) ?? sequence;
  if (kind !== FLUSH) return readKeyed(kind, fields, writer, limits) ?? sequence;
  const database = integerInRange(fields.database, -1, DATABASE_COUNT - 1);
  if (database === null) return `"database" is not an integer from -1 to 15`;
  writer.reserve(EFFECT_OVERHEAD_BYTES);
  writer.flush(database);
  return unknownFieldError(fields, ["database"]) ?? sequence;
}

function readTable(fields: Record<string, unknown>, writer: EffectWriter): string | null {
  const { table } = fields;
  const wrong = `"table" is not a permutation of the numbers from 0 to 15`;
  if (!Array.isArray(table) || table.length !== DATABASE_COUNT) return wrong;
  for (const each of table) if (integerInRange(each, 0, DATABASE_COUNT - 1) === null) return wrong;
  if (new Set(table).size !== DATABASE_COUNT) return wrong;
  writer.reserve(EFFECT_OVERHEAD_BYTES + DATABASE_COUNT);
  writer.databases(Uint8Array.from(table));
  return unknownFieldError(fields, ["table"]);
}

function readLibrary(fields: Record<string, unknown>, writer: EffectWriter): string | null {
  const name = bytesOf(fields.key), code = bytesOf(fields.value);
  if (name === null) return `"key" is neither text nor {"base64":"..."}`;
  if (code === null) return `"value" is neither text nor {"base64":"..."}`;
  writer.reserve(EFFECT_OVERHEAD_BYTES + name.length + code.length);
  writer.library(name, code);
  return unknownFieldError(fields, ["key", "value"]);
}

function readKeyed(
  kind: number,
  fields: Record<string, unknown>,
  writer: EffectWriter,
  limits: LineLimits,
): string | null {
  const { keyBytesMax, valueBytesMax } = limits, { parts, elements } = EFFECT_KINDS[kind]!;
  const database = integerInRange(fields.database, 0, DATABASE_COUNT - 1);
  if (database === null) return `"database" is not an integer from 0 to 15`;
  if (kind === SET_HASHES) {
    return unknownFieldError(fields, ["database", "names", "omittedNames", "rows"]) ??
      readBlock(fields, database, writer, keyBytesMax);
  }
  const key = bytesOf(fields.key);
  if (key === null) return `"key" is neither text nor {"base64":"..."}`;
  if (key.length > keyBytesMax) return `"key" has ${key.length} bytes, at most ${keyBytesMax}`;
  // Padded, because keys are read in whole words.
  const padded = new Uint8Array((key.length + 7) & ~3);
  padded.set(key);
  const keyBytes = { database, view: new DataView(padded.buffer), start: 0, end: key.length };
  writer.reserve(EFFECT_OVERHEAD_BYTES + key.length);
  if (kind === REMOVE) {
    writer.remove(keyBytes);
    return unknownFieldError(fields, ["database", "key"]);
  }
  if (kind === RANGE) return readRange(fields, writer, keyBytes, valueBytesMax);
  if (kind === RENAME) return readRename(fields, writer, keyBytes, keyBytesMax);
  if (kind === SEARCH_INDEX || kind === PATCH) {
    const value = bytesOf(fields.value);
    if (value === null) return `"value" is neither text nor {"base64":"..."}`;
    writer.reserve(EFFECT_OVERHEAD_BYTES + key.length + value.length);
    if (kind === PATCH) writer.patch(keyBytes, value);
    else writer.searchIndex(database, key, value);
    return unknownFieldError(fields, ["database", "key", "value"]);
  }
  if (elements !== null && (parts & OPEN_LIST) === 0) {
    return unknownFieldError(fields, ["database", "key", elements.plural]) ??
      readElements(
        fields[elements.plural],
        elements,
        writer,
        limits,
        (count) => writer.elements(kind, keyBytes, count),
      );
  }
  const expiresAtMs = integerInRange(fields.expiresAtMs, 0, Number.MAX_SAFE_INTEGER);
  if (expiresAtMs === null) return `"expiresAtMs" is not a non-negative integer`;
  if (kind === EXPIRE) {
    writer.expire(keyBytes, expiresAtMs);
    return unknownFieldError(fields, ["database", "key", "expiresAtMs"]);
  }
  if (kind === DEADLINES) return readDeadlines(fields, writer, keyBytes, expiresAtMs);
  const words = new Int32Array(padded.buffer);
  if (elements !== null) {
    const list = writer.openList(kind, database, words, 0, key.length, expiresAtMs);
    return unknownFieldError(fields, ["database", "key", "expiresAtMs", elements.plural]) ??
      readElements(
        fields[elements.plural],
        elements,
        writer,
        limits,
        (count) => writer.endList(kind, list, count),
      );
  }
  const type = TYPES.get(fields.type as string);
  if (type === undefined) return `"type" is not one of: ${[...TYPES.keys()].join(", ")}`;
  const layout = VALUE_LAYOUTS[type]!.elements, isSoft = kind === PUT_SOFT;
  const softEndsAtMs = isSoft ? integerInRange(fields.softEndsAtMs, 1, Number.MAX_SAFE_INTEGER) : 0;
  if (softEndsAtMs === null) return `"softEndsAtMs" is not a positive integer`;
  if (isSoft && layout !== null) return `"type" must be string or json for putSoft`;
  if (layout !== null) {
    const put = writer.putElements(database, words, 0, key.length, type, expiresAtMs);
    const problem =
      unknownFieldError(fields, ["database", "key", "expiresAtMs", "type", layout.plural]) ??
        readElements(fields[layout.plural], layout, writer, limits, () => {});
    writer.endPut(put);
    return problem;
  }
  const value = bytesOf(fields.value);
  if (value === null) return `"value" is neither text nor {"base64":"..."}`;
  if (value.length > valueBytesMax) {
    return `"value" has ${value.length} bytes, at most ${valueBytesMax}`;
  }
  writer.reserve(EFFECT_OVERHEAD_BYTES + key.length + value.length);
  writer.put(database, words, 0, key.length, type, expiresAtMs, value.length, softEndsAtMs);
  writer.raw(value);
  const known = ["database", "key", "expiresAtMs", "type", "value"];
  return unknownFieldError(fields, isSoft ? [...known, "softEndsAtMs"] : known);
}

function readDeadlines(
  fields: Record<string, unknown>,
  writer: EffectWriter,
  key: KeyBytes,
  expiresAtMs: number,
): string | null {
  const softEndsAtMs = integerInRange(fields.softEndsAtMs, 0, Number.MAX_SAFE_INTEGER);
  const ageEndsAtMs = integerInRange(fields.ageEndsAtMs, 0, Number.MAX_SAFE_INTEGER);
  if (softEndsAtMs === null || ageEndsAtMs === null) {
    return `"softEndsAtMs" and "ageEndsAtMs" must be non-negative integers`;
  }
  writer.deadlines(key, { expiresAtMs, softEndsAtMs, ageEndsAtMs });
  return unknownFieldError(fields, [
    "database",
    "key",
    "expiresAtMs",
    "softEndsAtMs",
    "ageEndsAtMs",
  ]);
}

function readRename(
  fields: Record<string, unknown>,
  writer: EffectWriter,
  key: KeyBytes,
  keyBytesMax: number,
): string | null {
  const database = integerInRange(fields.newDatabase, 0, DATABASE_COUNT - 1);
  if (database === null) return `"newDatabase" is not an integer from 0 to 15`;
  const name = bytesOf(fields.newKey);
  if (name === null) return `"newKey" is neither text nor {"base64":"..."}`;
  if (name.length > keyBytesMax) return `"newKey" has ${name.length} bytes, at most ${keyBytesMax}`;
  writer.rename(key, { database, view: paddedCopy(name), start: 0, end: name.length });
  return unknownFieldError(fields, ["database", "key", "newDatabase", "newKey"]);
}

function readRange(
  fields: Record<string, unknown>,
  writer: EffectWriter,
  key: KeyBytes,
  valueBytesMax: number,
): string | null {
  const offset = integerInRange(fields.offset, 0, valueBytesMax);
  if (offset === null) return `"offset" is not an integer from 0 to ${valueBytesMax}`;
  const value = bytesOf(fields.value);
  if (value === null) return `"value" is neither text nor {"base64":"..."}`;
  if (offset + value.length > valueBytesMax) {
    return `"value" ends at byte ${offset + value.length}, at most ${valueBytesMax}`;
  }
  writer.reserve(EFFECT_OVERHEAD_BYTES + key.end + value.length);
  writer.range(key, offset, value.length);
  writer.raw(value);
  return unknownFieldError(fields, ["database", "key", "offset", "value"]);
}

/** Returns an error for the first unknown field, which may be a misspelling of a known one. */
function unknownFieldError(
  fields: Record<string, unknown>,
  known: readonly string[],
): string | null {
  for (const name of Object.keys(fields)) {
    if (name !== "sequence" && name !== "effect" && !known.includes(name)) {
      return `it has no field ${JSON.stringify(name)}`;
    }
  }
  return null;
}

function numbersByName(
  rows: Readonly<Record<number, { readonly name: string } | undefined>>,
): ReadonlyMap<string, number> {
  return new Map(Object.entries(rows).map(([number, row]) => [row!.name, Number(number)]));
}
