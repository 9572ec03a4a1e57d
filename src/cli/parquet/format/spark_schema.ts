// The columns' types in Spark's metadata that Parquet's schema does not show.
import { type ColumnType, unsupported } from "../column.ts";

interface SparkField {
  readonly name: string;
  readonly type: SparkType;
}

/** A type's name, or an array, a map, a struct, or a user's type with its stored one. */
type SparkType = string | {
  readonly elementType?: SparkType;
  readonly keyType?: SparkType;
  readonly valueType?: SparkType;
  readonly fields?: readonly SparkField[];
  readonly sqlType?: SparkType;
};

/** Spark stores these as microseconds. Its other intervals count months. */
const DAY_TIME_INTERVAL = /^interval (?:day|hour|minute|second)/;
const DIGITS = 6;
/** It says nothing about the values of any other type. */
const AS_STORED: ColumnType = { name: "null" };

export function sparkTypes(json: string): Map<string, ColumnType> {
  const { fields }: { fields: readonly SparkField[] } = JSON.parse(json);
  const types = fields.map(({ name, type }) => [name, typeOf(type)] as const);
  return new Map(types.filter(([, type]) => type !== AS_STORED));
}

function typeOf(type: SparkType): ColumnType {
  if (type === "timestamp") return { name: "timestamp", digits: DIGITS, zone: "UTC" };
  if (typeof type === "string") {
    if (DAY_TIME_INTERVAL.test(type)) return { name: "duration", digits: DIGITS };
    return type.startsWith("interval") ? unsupported(type) : AS_STORED;
  }
  const { elementType, keyType, valueType, fields, sqlType } = type;
  const fieldOf = ({ name, type }: SparkField) => ({ name, type: typeOf(type) });
  if (elementType !== undefined) return { name: "list", element: typeOf(elementType) };
  if (fields !== undefined) return { name: "struct", fields: fields.map(fieldOf) };
  if (keyType !== undefined && valueType !== undefined) {
    const pair = [{ name: "key", type: keyType }, { name: "value", type: valueType }];
    return { name: "map", fields: pair.map(fieldOf) };
  }
  return sqlType === undefined ? AS_STORED : typeOf(sqlType);
}
