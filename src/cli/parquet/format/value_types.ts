// Parquet's types of single values, and how each becomes cells without a loss.
import type { DecodedArray, SchemaElement } from "hyparquet";
import { parseFloat16 } from "hyparquet/src/convert.js";
import { isAscii, isUtf8 } from "node:buffer";
import { Cells } from "../cells.ts";
import {
  BOOLEAN,
  BYTES,
  type ColumnType,
  DATE,
  DECIMAL,
  DURATION,
  FLOAT16,
  FLOAT32,
  FLOAT64,
  INTEGER,
  ONLY_NULLS,
  STRING,
  TIME,
  TIMESTAMP,
  unsupported,
  UUID,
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
/** Arrow's widest decimal has 76 digits, and those of PostgreSQL have 1,000. */
const SCALE_MAX = 1000;
const INT128_BYTES = 16;

/** The types of values that have no annotation. */
const PHYSICAL_TYPES: Readonly<Record<string, ValueType>> = {
  BOOLEAN: { ...BOOLEAN, encode: (values) => integerCells(Uint8Array.from(values, Number), WHOLE) },
  INT32: integers(32, true),
  INT64: integers(64, true),
  INT96: ticks({ ...TIMESTAMP, digits: 9 }, (all) => Array.from(all as bigint[], nanosecondsOf)),
  FLOAT: { ...FLOAT32, encode: (values) => Cells.ofFloats(values as Float32Array) },
  DOUBLE: { ...FLOAT64, encode: (values) => Cells.ofFloats(values as Float64Array) },
  BYTE_ARRAY: { ...BYTES, encode: byteCells },
  FIXED_LEN_BYTE_ARRAY: { ...BYTES, encode: byteCells },
};

/**
 * Returns the type of a leaf of the schema. `declared` is its type in the writer's own schema, which
 * counts where Parquet has no annotation for it.
 */
export function valueTypeOf(element: SchemaElement, declared?: ColumnType): ValueType {
  const stored = storedTypeOf(element);
  if (declared === undefined) return stored;
  if (stored.name === declared.name) {
    const { zone, form } = declared;
    const isInstant = zone !== undefined && stored.hasZone !== false;
    if (isInstant || form !== undefined) {
      return { ...stored, ...isInstant ? { zone } : { form: form! } };
    }
  }
  if (stored.name === BYTES.name) return fixedBytesAs(declared, element.type_length) ?? stored;
  // fastparquet annotates a duration as a time of day, in microseconds whatever its unit was.
  if (declared.name === DURATION.name && element.converted_type === "TIME_MICROS") {
    return ticks({ ...DURATION, digits: UNIT_DIGITS.MICROS });
  }
  if (stored.name !== INTEGER.name) return stored;
  if (declared.kind === "unsupported") return { ...declared, encode: byteCells };
  return declared.digits !== undefined && declared.name !== DECIMAL.name ? ticks(declared) : stored;
}

/** Returns the type that leaves a leaf's integers or booleans as they are, and their width. */
export function storedIntegersOf({ type }: SchemaElement): ValueType & { bytes: number } | null {
  if (type !== "INT32" && type !== "INT64" && type !== "BOOLEAN") return null;
  const format = type === "INT64" ? type : "INT32";
  const encode = (values: DecodedArray): Cells =>
    Cells.sharing(format, Array.isArray(values) ? new Int32Array(values) : values);
  return { ...INTEGER, format, encode, bytes: type === "INT64" ? 8 : 4 };
}

/** Older files have only a converted type. */
function storedTypeOf(element: SchemaElement): ValueType {
  const { type: physical = "unknown", logical_type: logical } = element;
  if (logical?.type === "TIMESTAMP") {
    const hasZone = logical.isAdjustedToUTC;
    return ticks({ ...TIMESTAMP, digits: UNIT_DIGITS[logical.unit], hasZone });
  }
  if (logical?.type === "TIME") return ticks({ ...TIME, digits: UNIT_DIGITS[logical.unit] });
  if (logical?.type === "DECIMAL") return decimals(logical.scale, logical.precision);
  if (logical?.type === "INTEGER") return integers(logical.bitWidth, logical.isSigned);
  const annotation: string | undefined = logical?.type ?? element.converted_type;
  if (annotation === undefined) return PHYSICAL_TYPES[physical] ?? refused(physical);
  if (annotation === "DECIMAL") return decimals(element.scale ?? 0, element.precision);
  const [, unsigned, bits] = /^(U?)INT_(\d+)$/.exec(annotation) ?? [];
  if (bits !== undefined) return integers(Number(bits), unsigned === "");
  return ANNOTATED_TYPES[annotation] ?? refused(annotation);
}

/** Returns the declared type if it is stored as plain bytes of this length. */
function fixedBytesAs(declared: ColumnType, length?: number): ValueType | null {
  if (declared.name === FLOAT16.name && length === 2) return ANNOTATED_TYPES.FLOAT16;
  if (length !== INT128_BYTES) return null;
  if (declared.name === UUID.name) return ANNOTATED_TYPES.UUID;
  if (declared.bits !== 8 * INT128_BYTES) return null;
  // Polars stores these integers in little-endian order, unlike Parquet's decimals.
  const integerOf = (bytes: Uint8Array): bigint => {
    const value = signedInteger(bytes.toReversed());
    return declared.isSigned ? value : BigInt.asUintN(8 * INT128_BYTES, value);
  };
  return {
    ...declared,
    encode: (values) => integerCells((values as Uint8Array[]).map(integerOf), WHOLE),
  };
}

function integers(bits: number, isSigned: boolean): ValueType {
  const unsigned = (values: DecodedArray): DecodedArray =>
    values instanceof BigInt64Array
      ? new BigUint64Array(values)
      : new Uint32Array(values as Int32Array);
  return {
    ...INTEGER,
    bits,
    isSigned,
    encode: (values) => integerCells(isSigned ? values : unsigned(values), WHOLE),
  };
}

const TEXT: ValueType = { ...STRING, encode: textCells };

const ANNOTATED_TYPES: Readonly<Record<string, ValueType>> = {
  STRING: TEXT,
  UTF8: TEXT,
  ENUM: TEXT,
  JSON: TEXT,
  UUID: { ...UUID, encode: uuidCells },
  DATE: {
    ...DATE,
    encode: (days) =>
      integerCells(new Float64Array(days as Int32Array).map((day) => day * SECONDS_PER_DAY), WHOLE),
  },
  TIME_MILLIS: ticks({ ...TIME, digits: UNIT_DIGITS.MILLIS }),
  TIME_MICROS: ticks({ ...TIME, digits: UNIT_DIGITS.MICROS }),
  TIMESTAMP_MILLIS: ticks({ ...TIMESTAMP, digits: UNIT_DIGITS.MILLIS }),
  TIMESTAMP_MICROS: ticks({ ...TIMESTAMP, digits: UNIT_DIGITS.MICROS }),
  FLOAT16: {
    ...FLOAT16,
    encode: (values) => Cells.ofFloats(Float32Array.from(values, (half) => parseFloat16(half)!)),
  },
  NULL: { ...ONLY_NULLS, encode: byteCells },
};

function refused(name: string): ValueType {
  return { ...unsupported(name.toLowerCase()), encode: byteCells };
}

/** Returns a time or a duration, whose integers become seconds. */
function ticks(
  type: ColumnType,
  ticksOf: (values: DecodedArray) => DecodedArray = (values) => values,
): ValueType {
  const scale: Scale = { digits: type.digits!, isTrimmed: true };
  return { ...type, encode: (values) => integerCells(ticksOf(values), scale) };
}

function decimals(digits: number, precision?: number): ValueType {
  if (!(digits >= 0 && digits <= SCALE_MAX)) return refused(`decimal with a scale of ${digits}`);
  const scale: Scale = { digits, isTrimmed: false };
  return {
    ...DECIMAL,
    digits,
    ...precision && { precision },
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

function textCells(values: DecodedArray): Cells {
  const cells = byteCells(values);
  if (isAscii(cells.encoded) || (values as Uint8Array[]).every((text) => isUtf8(text))) {
    return cells;
  }
  throw new Error("a string is not valid UTF-8");
}

function uuidCells(values: DecodedArray): Cells {
  const cells = new Cells("BYTES");
  for (const value of values) cells.addText(value.toHex().replace(UUID_GROUPS, "$1-$2-$3-$4-"));
  return cells;
}
