// The type that a file's column has in a versioned table, and which types hold others.
import { DECIMAL128_DIGITS_MAX, DECIMAL256_DIGITS_MAX } from "../../tables/schema.ts";
import {
  hasUnit,
  isDecimal,
  isFloat,
  isInteger,
  isTypeName,
  isUnsigned,
  type TypeName,
  typeText,
  type ValueType,
  widthOf,
} from "../../tables/value_type.ts";
import type { ColumnType } from "../parquet/column.ts";

/** The unit of a timestamp in a folder's name, unless the metadata has one. */
const FOLDER_TIME_DIGITS = 6;
/** The width of the integers that a float of each width holds exactly. */
const EXACT_INTEGER_BYTES: Readonly<Record<number, number>> = { 2: 1, 4: 2, 8: 4 };

/** Returns the type that pyarrow reads, or null if a table has none like it. */
export function tableTypeOf(type: ColumnType): ValueType | null {
  const { name, digits, hasZone, form, element } = type;
  if (element !== undefined) {
    const elements = tableTypeOf(element);
    return elements && { name: "list", element: elements, ...form && { form } };
  }
  switch (name) {
    case "integer":
      return named(`${type.isSigned === false ? "u" : ""}int${type.bits ?? 64}`);
    case "boolean":
      return { name: "bool" };
    case "decimal":
      return decimalOf(type.precision ?? DECIMAL128_DIGITS_MAX, digits ?? 0);
    case "date":
      return { name: digits === undefined ? "date32" : "date64" };
    case "time":
      return digits === undefined ? null : { name: digits > 3 ? "time64" : "time32", digits };
    case "timestamp": {
      const zone = type.zone ?? (hasZone ? "UTC" : undefined);
      return { name, digits: digits ?? FOLDER_TIME_DIGITS, ...zone && { zone } };
    }
    case "duration":
      return { name, digits: digits ?? 0 };
    case "string":
    case "bytes":
      return { name, ...form && { form } };
    case "UUID":
      return { name: "string" };
    default:
      return type.kind === "unsupported" ? null : named(name);
  }
}

/**
 * Returns the narrowest type for the values of both, or null. Beside floats, a 64-bit integer is a
 * float64 only if its value allows that, because pandas turns integers with nulls into floats.
 */
export function commonType(a: ValueType, b: ValueType): ValueType | null {
  if (a.name === "null" || b.name === "null") return a.name === "null" ? b : a;
  if (a.element !== undefined && b.element !== undefined) {
    const element = commonType(a.element, b.element);
    return element && { ...a, element };
  }
  if (typeText(a) === typeText(b)) return a;
  const [narrow, wide] = [a, b].sort((x, y) => widthOf(x) - widthOf(y));
  if (isInteger(a) && isInteger(b)) {
    const isHeld = isUnsigned(a) === isUnsigned(b) ||
      isUnsigned(narrow) && widthOf(narrow) < widthOf(wide);
    return isHeld ? wide : named(`int${16 * widthOf(wide)}`);
  }
  if (isFloat(a) && isFloat(b)) return wide;
  const float = [a, b].find(isFloat);
  const integer = [a, b].find(isInteger);
  if (float !== undefined && integer !== undefined) {
    return widthOf(integer) <= EXACT_INTEGER_BYTES[widthOf(float)] ? float : { name: "float64" };
  }
  const digits = Math.max(a.digits ?? 0, b.digits ?? 0);
  if (isDecimal(a) && isDecimal(b)) {
    return decimalOf(Math.max(a.precision! - a.digits!, b.precision! - b.digits!) + digits, digits);
  }
  if (a.name === b.name && hasUnit(a) && (a.zone === undefined) === (b.zone === undefined)) {
    return { ...a, digits, ...a.zone !== b.zone && { zone: "UTC" } };
  }
  return [a, b].every(({ name }) => name === "string" || name === "bytes")
    ? { name: "bytes" }
    : null;
}

/** Returns whether every value of the type `old` is one of `type` too. */
export function holdsAll(type: ValueType, old: ValueType): boolean {
  if (type.element !== undefined && old.element !== undefined) {
    return holdsAll(type.element, old.element);
  }
  // Snowflake gives a decimal the precision that its values need.
  if (isDecimal(type) && isDecimal(old)) return type.digits! >= old.digits!;
  if (isFloat(type) && isInteger(old) && widthOf(old) === 8) return false;
  const common = commonType(type, old);
  // Another zone has the same instants, but changes the hours and days that a model derives.
  return common !== null && type.zone === old.zone && typeText(common) === typeText(type);
}

function named(name: string): ValueType | null {
  return isTypeName(name) ? { name } : null;
}

function decimalOf(precision: number, digits: number): ValueType | null {
  const name: TypeName = precision > DECIMAL128_DIGITS_MAX ? "decimal256" : "decimal128";
  return Math.max(precision, digits) > DECIMAL256_DIGITS_MAX ? null : { name, precision, digits };
}
