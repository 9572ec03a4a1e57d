// The columns of one version of a table. They never change.
import { isDirectory, type StoredDirectory } from "./page_directory.ts";
import { isCount, parseStored, STRINGS_FORMAT } from "./stored_json.ts";
import {
  DIGITS_PER_UNIT,
  hasUnit,
  isDecimal,
  isInteger,
  isTypeName,
  typeText,
  type ValueType,
} from "./value_type.ts";

export const SCHEMA_BYTES_MAX: number = 40 * 2 ** 20;
export const COLUMNS_MAX = 4096;
export const KEY_COLUMNS_MAX = 16;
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
  /** It has cells that are not null, but all are NaN, or lists of only nulls and NaN. */
  readonly isBlank?: true;
  /** The length of its lists, if they all have the same. */
  readonly length?: number;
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
    hasValidLiveColumns(schema);
}

export function isKeyType(type: ValueType): boolean {
  return type.name === "string" || isInteger(type);
}

function isLiveType({ name, element }: ValueType, length: number | undefined): boolean {
  return name === "list" ? element?.name === "float32" && length! > 0 : LIVE_TYPES.includes(name);
}

export function hasSameType(a: TableColumn, b: TableColumn): boolean {
  return typeText(a.type, a.length) === typeText(b.type, b.length);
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
  const hasLength = length === undefined ? type.form !== "fixed" : isCount(length, ROW_BYTES_MAX);
  if (typeof name !== "string" || !isCount(nullCount) || !hasLength) return false;
  return type.name === "list" ? isScalar(type.element!) : length === undefined && isScalar(type);
}

function isScalar(type: ValueType): boolean {
  const { name, digits, precision, zone, element } = type;
  if (!isTypeName(name) || name === "list" || element !== undefined) return false;
  if (isDecimal(type)) {
    return isCount(precision!, DECIMAL256_DIGITS_MAX) && isCount(digits!, DECIMAL256_DIGITS_MAX);
  }
  return !hasUnit(type) ||
    isCount(digits! / DIGITS_PER_UNIT, 3) && typeof (zone ?? "") === "string";
}
