// The columns of one version of a table. They never change.
import { isDirectory, type StoredDirectory } from "./page_directory.ts";
import { isSparkVector } from "./spark_vector.ts";
import { isCount, parseStored, STRINGS_FORMAT } from "./stored_json.ts";
import {
  DIGITS_PER_UNIT,
  hasUnit,
  isDecimal,
  isInteger,
  isNested,
  isScalar,
  isTypeName,
  LEVELS_MAX,
  partsOf,
  typeText,
  type ValueType,
} from "./value_type.ts";

export const SCHEMA_BYTES_MAX: number = 40 * 2 ** 20;
export const COLUMNS_MAX = 4096;
export const KEY_COLUMNS_MAX = 16;
/** The fields of all nested columns in a table, or in a reply. Each takes memory in a reply's plan. */
export const NESTED_FIELDS_MAX = 16_384;
/** A field counts once more for this many characters of its name. */
const FIELD_NAME_LENGTH = 64;
/** A row of 1 MiB fits with any number of columns. */
export const ROW_BYTES_MAX = 4 * 2 ** 20;
export const DECIMAL128_DIGITS_MAX = 38;
export const DECIMAL256_DIGITS_MAX = 76;
/** The column with each row's status, which a reply adds. */
export const STATUS_COLUMN = "_status";
export const LIVE_TYPES: readonly string[] = [
  "bool",
  "int64",
  "float32",
  "float64",
  "string",
  "bytes",
];
/** The fixed text of a template. It bounds the cost of finding an ambiguous key. */
export const LITERAL_LENGTH_MAX = 256;

export interface TableColumn {
  readonly name: string;
  readonly type: ValueType;
  /** The nulls that were loaded. */
  readonly nullCount: number;
  /** It has cells that are not null, but all are NaN, or contain only nulls and NaN. */
  readonly isBlank?: true;
  /** The length of its lists of single values, or of Spark's vectors, if all but the empty have one. */
  readonly length?: number;
  /** The empty lists beside those of `length`. */
  readonly emptyCount?: number;
}

/** Columns that are fields of ordinary hashes. */
export interface LiveColumns {
  /** The template of the hashes' keys: the text before each placeholder, and after the last. */
  readonly literals: readonly string[];
  /** For each placeholder, the position of its column in the table's key. Each occurs once. */
  readonly parts: readonly number[];
  readonly columns: readonly TableColumn[];
  /** The ascending places in a reply of those that the file lacks. By default they come last. */
  readonly places?: readonly number[];
}

export interface Schema {
  readonly keys: readonly TableColumn[];
  /** Those of the file. */
  readonly columns: readonly TableColumn[];
  readonly live?: LiveColumns;
  /** Whether the version's source was a folder with a `_SUCCESS`. */
  readonly hasSuccess?: true;
}

/** The value of a schema's key, for a version whose pages are strings. */
export interface StringSchema extends Schema, StoredDirectory {
  readonly format: number;
}

export function parseSchema(bytes: Uint8Array, what: string): StringSchema {
  const isValid = (schema: StringSchema): boolean => isDirectory(schema) && isSchema(schema);
  return parseStored(bytes, what, STRINGS_FORMAT, isValid);
}

/** It may also throw for a value of another shape. */
export function isSchema(schema: Schema): boolean {
  const { keys, columns } = schema;
  return keys.length > 0 && keys.length <= KEY_COLUMNS_MAX && columns.length <= COLUMNS_MAX &&
    keys.every((key) => isColumn(key) && isKeyType(key.type)) && columns.every(isColumn) &&
    nestedFieldCount(columns) <= NESTED_FIELDS_MAX && hasValidLiveColumns(schema);
}

export function isKeyType(type: ValueType): boolean {
  return ["string", "bytes", "date32", "timestamp"].includes(type.name) || isInteger(type);
}

export function nestedFieldCount(columns: readonly Pick<TableColumn, "type">[]): number {
  return columns.reduce((sum, { type }) => sum + (isNested(type) ? fieldCountOf(type) : 0), 0);
}

function fieldCountOf(type: ValueType): number {
  const nameLength = type.fields?.reduce((sum, { name }) => sum + name.length, 0) ?? 0;
  const own = 1 + Math.floor(nameLength / FIELD_NAME_LENGTH);
  return partsOf(type).reduce((sum, part) => sum + fieldCountOf(part), own);
}

function isLiveType({ name, element }: ValueType, length: number | undefined): boolean {
  return name === "list" ? element?.name === "float32" && length! > 0 : LIVE_TYPES.includes(name);
}

export function hasSameType(a: TableColumn, b: TableColumn): boolean {
  return typeTextOf(a) === typeTextOf(b);
}

export function typeTextOf({ type, length }: TableColumn): string {
  return typeText(type, length);
}

function hasValidLiveColumns({ keys, columns, live }: Schema): boolean {
  if (live === undefined) return true;
  const { literals, parts, places = [] } = live;
  const stored = new Map(columns.map((column) => [column.name, column]));
  const isLiveColumn = (column: TableColumn): boolean =>
    isColumn(column) && isLiveType(column.type, column.length) &&
    hasSameType(column, stored.get(column.name) ?? column);
  return parts.length === keys.length && keys.every((_, i) => parts.includes(i)) &&
    literals.length === parts.length + 1 && literals.every((text) => typeof text === "string") &&
    literals.join("").length <= LITERAL_LENGTH_MAX && live.columns.length <= COLUMNS_MAX &&
    live.columns.every(isLiveColumn) && places.every((place) => isCount(place));
}

function isColumn({ name, type, nullCount, length }: TableColumn): boolean {
  if (typeof name !== "string" || !isCount(nullCount) || !isTableType(type)) return false;
  if (length === undefined) return type.form !== "fixed" || isNested(type) && hasSize(type);
  if (isSparkVector(type)) return isCount(length, 2 ** 31);
  return isCount(length, ROW_BYTES_MAX) && type.name === "list" && !isNested(type);
}

function hasSize({ form, size }: ValueType): boolean {
  return form === "fixed" ? isCount(size!, ROW_BYTES_MAX) : size === undefined;
}

/** Whether a table can store the values of a type that is inside of `level` others. */
export function isTableType(type: ValueType, level: number = 0): boolean {
  const { name, digits, precision, zone, element, fields } = type;
  if (!isTypeName(name) || (name === "list") !== (element !== undefined)) return false;
  if ((name === "struct" || name === "map") !== (fields !== undefined)) return false;
  if (!isScalar(type)) {
    const parts = partsOf(type);
    return level < LEVELS_MAX && (name === "map" ? parts.length === 2 : parts.length > 0) &&
      (fields ?? []).every((field) => typeof field.name === "string") &&
      parts.every((part) => hasSize(part) && isTableType(part, level + 1));
  }
  if (isDecimal(type)) {
    return isCount(precision!, DECIMAL256_DIGITS_MAX) && isCount(digits!, DECIMAL256_DIGITS_MAX);
  }
  return !hasUnit(type) ||
    isCount(digits! / DIGITS_PER_UNIT, 3) && typeof (zone ?? "") === "string";
}
