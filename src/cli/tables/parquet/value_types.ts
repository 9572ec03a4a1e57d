// Parquet's types of single values, and how each becomes cells without a loss.
import type { DecodedArray, SchemaElement } from "hyparquet";
import { parseFloat16 } from "hyparquet/src/convert.js";
import { Cells } from "../cells.ts";
import {
  BOOLEAN,
  type ColumnType,
  DATE,
  INTEGER,
  ONLY_NULLS,
  STRING,
  TIMESTAMP,
  unsupported,
} from "../column.ts";
import { integerCells, type Scale, signedInteger, WHOLE } from "../exact_numbers.ts";

export interface ValueType extends ColumnType {
  /** Converts values of the physical type, among which is no null. */
  encode(values: DecodedArray): Cells;
}

const SECONDS_PER_DAY = 86_400;
const NANOSECONDS_PER_DAY = 86_400_000_000_000n;
/** The Julian day of 1970-01-01. */
const EPOCH_DAY = 2_440_588n;
const UNIT_DIGITS = { MILLIS: 3, MICROS: 6, NANOS: 9 } as const;
const UUID_GROUPS = /^(.{8})(.{4})(.{4})(.{4})/;
const FLOAT32: ColumnType = { name: "float32", kind: "float", format: "FP32" };
const FLOAT64: ColumnType = { name: "float64", kind: "float", format: "FP64" };
const DECIMAL: ColumnType = { name: "decimal", kind: "decimal", format: "BYTES" };

/** The types of values that have no annotation. */
const PHYSICAL_TYPES: Readonly<Record<string, ValueType>> = {
  BOOLEAN: { ...BOOLEAN, encode: (values) => integerCells(Uint8Array.from(values, Number), WHOLE) },
  INT32: { ...INTEGER, encode: (values) => integerCells(values, WHOLE) },
  INT64: { ...INTEGER, encode: (values) => integerCells(values, WHOLE) },
  INT96: timestamps("NANOS", (values) => Array.from(values as bigint[], nanosecondsOf)),
  FLOAT: { ...FLOAT32, encode: (values) => Cells.ofFloats(values as Float32Array) },
  DOUBLE: { ...FLOAT64, encode: (values) => Cells.ofFloats(values as Float64Array) },
  BYTE_ARRAY: { ...STRING, name: "bytes", encode: byteCells },
  FIXED_LEN_BYTE_ARRAY: { ...STRING, name: "bytes", encode: byteCells },
};

/** Returns the type of a leaf of the schema. Older files have only its converted type. */
export function valueTypeOf(element: SchemaElement): ValueType {
  const { type: physical = "unknown", logical_type: logical } = element;
  if (logical?.type === "TIMESTAMP") return timestamps(logical.unit);
  if (logical?.type === "DECIMAL") return decimals(logical.scale);
  if (logical?.type === "INTEGER") return logical.isSigned ? PHYSICAL_TYPES.INT64 : UNSIGNED;
  const annotation: string | undefined = logical?.type ?? element.converted_type;
  if (annotation === undefined) return PHYSICAL_TYPES[physical] ?? refused(physical);
  if (annotation === "DECIMAL") return decimals(element.scale ?? 0);
  if (annotation.startsWith("INT_")) return PHYSICAL_TYPES.INT64;
  if (annotation.startsWith("UINT_")) return UNSIGNED;
  return ANNOTATED_TYPES[annotation] ?? refused(annotation);
}

const UNSIGNED: ValueType = {
  ...INTEGER,
  encode: (values) =>
    integerCells(
      values instanceof BigInt64Array
        ? new BigUint64Array(values)
        : new Uint32Array(values as Int32Array),
      WHOLE,
    ),
};

const TEXT: ValueType = { ...STRING, encode: byteCells };

const ANNOTATED_TYPES: Readonly<Record<string, ValueType>> = {
  STRING: TEXT,
  UTF8: TEXT,
  ENUM: TEXT,
  JSON: TEXT,
  UUID: { ...STRING, name: "UUID", encode: uuidCells },
  DATE: {
    ...DATE,
    encode: (days) =>
      integerCells(new Float64Array(days as Int32Array).map((day) => day * SECONDS_PER_DAY), WHOLE),
  },
  TIMESTAMP_MILLIS: timestamps("MILLIS"),
  TIMESTAMP_MICROS: timestamps("MICROS"),
  FLOAT16: {
    ...FLOAT32,
    name: "float16",
    encode: (values) => Cells.ofFloats(Float32Array.from(values, (half) => parseFloat16(half)!)),
  },
  NULL: { ...ONLY_NULLS, encode: byteCells },
};

function refused(name: string): ValueType {
  return { ...unsupported(name.toLowerCase()), encode: byteCells };
}

function timestamps(
  unit: keyof typeof UNIT_DIGITS,
  ticksOf: (values: DecodedArray) => DecodedArray = (values) => values,
): ValueType {
  const scale: Scale = { digits: UNIT_DIGITS[unit], isTrimmed: true };
  return { ...TIMESTAMP, encode: (values) => integerCells(ticksOf(values), scale) };
}

function decimals(digits: number): ValueType {
  const scale: Scale = { digits, isTrimmed: false };
  return {
    ...DECIMAL,
    encode: (values) =>
      integerCells(Array.isArray(values) ? values.map(signedInteger) : values, scale),
  };
}

/** Converts Spark's timestamp, which is a Julian day above 64 bits of nanoseconds. */
function nanosecondsOf(value: bigint): bigint {
  const inDay = BigInt.asUintN(64, value);
  if (inDay >= NANOSECONDS_PER_DAY) throw new Error("a timestamp's time of day is out of range");
  return ((value >> 64n) - EPOCH_DAY) * NANOSECONDS_PER_DAY + inDay;
}

function byteCells(values: DecodedArray): Cells {
  const cells = new Cells("BYTES");
  for (const value of values) cells.addBytes(value);
  return cells;
}

function uuidCells(values: DecodedArray): Cells {
  const cells = new Cells("BYTES");
  for (const value of values) cells.addText(value.toHex().replace(UUID_GROUPS, "$1-$2-$3-$4-"));
  return cells;
}
