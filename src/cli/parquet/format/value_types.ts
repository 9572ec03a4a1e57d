// The type of a leaf of Parquet's schema, from its annotation, its physical type and its writer's schema.
import type { SchemaElement } from "hyparquet";
import { DECIMAL128_DIGITS_MAX } from "../../../table_format/schema.ts";
import { hasUnit, isInteger, type TypeName, widthOf } from "../../../table_format/value_type.ts";
import type { Cells } from "../cells.ts";
import { type ColumnType, decimalType, INT128, timeType, UINT128, unsupported } from "../column.ts";
import { gregorianCells, type LegacyCalendar } from "./spark_calendar.ts";
import {
  bigEndianCells,
  halfCells,
  int96Cells,
  intervalCells,
  textCells,
  unsignedCells,
  uuidCells,
  varyingCells,
} from "./value_decoders.ts";

export interface LeafType {
  readonly type: ColumnType;
  /** Converts cells of the physical type, unless they already are those of `type`. */
  readonly decode?: (stored: Cells) => Cells;
}

const UNIT_DIGITS = { MILLIS: 3, MICROS: 6, NANOS: 9 } as const;
/** Arrow's widest decimal has 76 digits, and those of PostgreSQL have 1,000. */
const SCALE_MAX = 1000;

const BYTES: LeafType = { type: { name: "bytes" }, decode: varyingCells };
const TEXT: LeafType = { type: { name: "string" }, decode: textCells };
const UUID: LeafType = { type: { name: "string", form: "uuid" }, decode: uuidCells };
const HALF: LeafType = { type: { name: "float16" }, decode: halfCells };

/** The types of values that have no annotation. */
const PHYSICAL_TYPES: Readonly<Record<string, LeafType>> = {
  BOOLEAN: { type: { name: "bool" } },
  INT32: { type: { name: "int32" } },
  INT64: { type: { name: "int64" } },
  INT96: { type: { name: "timestamp", digits: UNIT_DIGITS.NANOS, isInferred: true } },
  FLOAT: { type: { name: "float32" } },
  DOUBLE: { type: { name: "float64" } },
  BYTE_ARRAY: BYTES,
  FIXED_LEN_BYTE_ARRAY: BYTES,
};

/** An annotation's type, and the physical types that it may annotate, as `physicalText()` writes them. */
type Annotated = readonly [physical: RegExp, type: LeafType];

const ANNOTATIONS: Readonly<Record<string, Annotated>> = {
  STRING: [/BYTE_ARRAY/, TEXT],
  UTF8: [/BYTE_ARRAY/, TEXT],
  ENUM: [/BYTE_ARRAY/, TEXT],
  JSON: [/BYTE_ARRAY/, TEXT],
  GEOMETRY: [/^BYTE_ARRAY/, BYTES],
  GEOGRAPHY: [/^BYTE_ARRAY/, BYTES],
  UUID: [/\(16\)/, UUID],
  FLOAT16: [/\(2\)/, HALF],
  INTERVAL: [/\(12\)/, { type: { name: "duration", digits: 3 }, decode: intervalCells }],
  DATE: [/INT32/, { type: { name: "date32" } }],
  TIME_MILLIS: [/INT32/, { type: timeType(UNIT_DIGITS.MILLIS) }],
  TIME_MICROS: [/INT64/, { type: timeType(UNIT_DIGITS.MICROS) }],
  TIME_NANOS: [/INT64/, { type: timeType(UNIT_DIGITS.NANOS) }],
  TIMESTAMP_MILLIS: [/INT64/, olderTimestamp(UNIT_DIGITS.MILLIS)],
  TIMESTAMP_MICROS: [/INT64/, olderTimestamp(UNIT_DIGITS.MICROS)],
  NULL: [/./, { type: { name: "null" } }],
};

/** `declared` is the leaf's type in the writer's own schema. */
export function leafTypeOf(
  element: SchemaElement,
  declared?: ColumnType,
  calendar?: LegacyCalendar,
): LeafType {
  const stored = storedTypeOf(element);
  const leaf = declared === undefined ? stored : refined(stored, declared, element);
  const { type } = leaf;
  const isInt96 = element.type === "INT96";
  const decode = isInt96 ? (cells: Cells) => int96Cells(cells, type.digits!) : leaf.decode;
  // Spark's timestamps without a zone never use its legacy calendar.
  const isLegacy = isInt96
    ? calendar?.hasInt96
    : calendar?.hasOthers && (type.name === "date32" || type.zone !== undefined);
  if (!isLegacy) return { type, ...decode && { decode } };
  return {
    type,
    decode: (cells) => gregorianCells(decode?.(cells) ?? cells, type, calendar!.isUtc),
  };
}

/** Returns the name of a node's annotation. Older files have only a converted type. */
export function annotationOf(element: SchemaElement): string | undefined {
  const { logical_type: logical, converted_type: converted } = element;
  return logical?.type ?? converted ?? (logical && "an unknown annotation");
}

function storedTypeOf(element: SchemaElement): LeafType {
  const annotation = annotationOf(element);
  const physical = physicalText(element);
  if (annotation === undefined) {
    return PHYSICAL_TYPES[element.type ?? ""] ?? { type: unsupported(physical) };
  }
  const [pattern, type] = annotatedOf(element, annotation) ?? [];
  return pattern?.test(physical) ? type! : { type: unsupported(`${annotation} on ${physical}`) };
}

function physicalText({ type, type_length: length }: SchemaElement): string {
  return type === "FIXED_LEN_BYTE_ARRAY" ? `${type}(${length})` : type ?? "an unknown type";
}

function annotatedOf(element: SchemaElement, annotation: string): Annotated | undefined {
  const { logical_type: logical } = element;
  if (logical?.type === "TIMESTAMP") {
    const zone = logical.isAdjustedToUTC ? { zone: "UTC" } : {};
    // Twelve bytes are a little-endian integer too.
    const type = { name: "timestamp", digits: UNIT_DIGITS[logical.unit], ...zone } as const;
    return [/INT64|\(12\)/, { type }];
  }
  if (logical?.type === "TIME") return ANNOTATIONS[`TIME_${logical.unit}`];
  if (logical?.type === "DECIMAL") return decimals(element, logical.scale, logical.precision);
  if (annotation === "DECIMAL") return decimals(element, element.scale ?? 0, element.precision);
  const name = logical?.type === "INTEGER"
    ? `${logical.isSigned ? "" : "u"}int${logical.bitWidth}`
    : annotation.replace("_", "").toLowerCase();
  const isInteger = /^u?int(?:8|16|32|64)$/.test(name);
  return isInteger
    ? [/INT32|INT64/, { type: { name: name as TypeName } }]
    : ANNOTATIONS[annotation];
}

/** The format defines these as UTC, but some writers have used them for local times too. */
function olderTimestamp(digits: number): LeafType {
  return { type: { name: "timestamp", digits, zone: "UTC", isInferred: true } };
}

function decimals(element: SchemaElement, digits: number, precision?: number): Annotated {
  const type = digits >= 0 && digits <= SCALE_MAX
    ? decimalType(precision || DECIMAL128_DIGITS_MAX, digits)
    : unsupported(`decimal with a scale of ${digits}`);
  const decode = (cells: Cells): Cells => bigEndianCells(cells, widthOf(type));
  return [/INT32|INT64|BYTE_ARRAY/, /^INT/.test(element.type!) ? { type } : { type, decode }];
}

/** Adds what the writer's schema says, where Parquet has no annotation for it. */
function refined(stored: LeafType, declared: ColumnType, element: SchemaElement): LeafType {
  const { type } = stored;
  if (type.unsupported !== undefined) return stored;
  if (type.name === "timestamp" && declared.name === type.name) {
    return { type: refinedTimestamp(type, declared, element.type === "INT96") };
  }
  if (type.name === declared.name && declared.form === "large") {
    return { ...stored, type: { ...type, form: "large" } };
  }
  if (type.name === "bytes") return fixedBytesAs(declared, physicalText(element)) ?? stored;
  // fastparquet annotates a duration as a time of day, in microseconds whatever its unit was.
  if (declared.name === "duration" && element.converted_type === "TIME_MICROS") {
    return { type: { name: "duration", digits: UNIT_DIGITS.MICROS } };
  }
  const isTicks = declared.name === "date64" || hasUnit(declared) && declared.digits !== undefined;
  const isOther = isTicks || declared.unsupported !== undefined;
  return isInteger(type) && isOther ? { type: declared } : stored;
}

function refinedTimestamp(stored: ColumnType, declared: ColumnType, isInt96: boolean): ColumnType {
  const { zone: storedZone, ...type } = stored;
  const zone = stored.isInferred ? declared.zone : storedZone && (declared.zone ?? storedZone);
  return {
    ...type,
    ...isInt96 && { digits: declared.digits ?? type.digits! },
    ...zone && { zone },
  };
}

/** Returns the declared type if it is stored as plain bytes of this length. */
function fixedBytesAs(declared: ColumnType, physical: string): LeafType | null {
  if (declared.name === "float16" && physical.endsWith("(2)")) return HALF;
  if (!physical.endsWith("(16)")) return null;
  if (declared.form === "uuid") return UUID;
  // Polars stores these integers in little-endian order, unlike Parquet's decimals.
  if (declared === UINT128) return { type: declared, decode: unsignedCells };
  return declared === INT128 ? { type: declared } : null;
}
