// The columns of one version of a table. They never change.
import { BIN_BITS_MAX } from "./page_format.ts";
import { isCount, parseStored } from "./stored_json.ts";
import {
  DIGITS_PER_UNIT,
  hasUnit,
  isDecimal,
  isInteger,
  isTypeName,
  type ValueType,
} from "./value_type.ts";

export const COLUMNS_MAX = 4096;
export const KEY_COLUMNS_MAX = 16;
/** A row of 1 MiB fits with any number of columns. */
export const ROW_BYTES_MAX = 4 * 2 ** 20;
export const DECIMAL128_DIGITS_MAX = 38;
export const DECIMAL256_DIGITS_MAX = 76;
/** The column that a reply in Arrow's format adds. */
export const STATUS_COLUMN = "_status";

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

export interface Schema {
  readonly format: number;
  /** Each page has two to the power of this many bins. */
  readonly binBits: number;
  readonly keys: readonly TableColumn[];
  readonly columns: readonly TableColumn[];
}

export function parseSchema(bytes: Uint8Array, what: string): Schema {
  return parseStored<Schema>(
    bytes,
    what,
    ({ binBits, keys, columns }) =>
      isCount(binBits, BIN_BITS_MAX) && keys.length > 0 && keys.length <= KEY_COLUMNS_MAX &&
      columns.length <= COLUMNS_MAX &&
      keys.every((key) => isColumn(key) && isKeyType(key.type)) && columns.every(isColumn),
  );
}

export function isKeyType(type: ValueType): boolean {
  return type.name === "string" || isInteger(type);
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
