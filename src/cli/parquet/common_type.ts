// The type that holds the values which one column has in different files.
import {
  type Field,
  hasUnit,
  isDate,
  isDecimal,
  isFloat,
  isInteger,
  isScalar,
  isUnsigned,
  partsOf,
  type TypeName,
  typeText,
  type ValueType,
  widthOf,
  withParts,
} from "../../table_format/value_type.ts";
import { digitsOf } from "./cell_conversion.ts";
import { type ColumnType, decimalType } from "./column.ts";

/** The width of the integers that a float of each width holds exactly. */
const EXACT_INTEGER_BYTES: Readonly<Record<number, number>> = { 2: 1, 4: 2, 8: 4 };

/**
 * Returns the narrowest type for the values of both, or null. Beside floats, a 64-bit integer is a
 * float64 only if its value allows that, because pandas turns integers with nulls into floats.
 */
export function commonType(a: ColumnType, b: ColumnType): ColumnType | null {
  const common = a.name === "null" || b.name === "null"
    ? a.name === "null" ? b : a
    : isScalar(a) && isScalar(b)
    ? commonScalar(a, b)
    : commonContainer(a, b);
  if (common === null) return null;
  return a.isRequired && b.isRequired ? { ...common, isRequired: true } : nullable(common);
}

function nullable({ isRequired: _, ...type }: ColumnType): ColumnType {
  return type;
}

function commonContainer(a: ColumnType, b: ColumnType): ColumnType | null {
  if (a.name !== b.name) return null;
  if (a.name === "struct") {
    const fields = commonFields(a.fields!, b.fields!);
    return fields && { ...a, fields };
  }
  const others = partsOf(b);
  const parts = partsOf(a).map((part, i) => commonType(part, others[i]));
  if (!parts.every((part) => part !== null)) return null;
  const { form: _form, size: _size, ...plain } = a;
  // A list of single values has no size, because a table measures it.
  const isFixed = a.size === undefined ? parts.every(isScalar) : a.size === b.size;
  return withParts(a.form !== "fixed" || isFixed ? a : plain, parts);
}

/** As with columns, a file that lacks a field has nulls in it. */
function commonFields(a: readonly Field[], b: readonly Field[]): Field[] | null {
  const [first, second] = [a, b].map((fields) => new Map(fields.map((it) => [it.name, it.type])));
  const none: ColumnType = { name: "null" };
  const fields: Field[] = [];
  for (const name of new Set([...first.keys(), ...second.keys()])) {
    const type = commonType(first.get(name) ?? none, second.get(name) ?? none);
    if (type === null) return null;
    fields.push({ name, type });
  }
  return fields;
}

function commonScalar(a: ColumnType, b: ColumnType): ColumnType | null {
  const both = (test: (type: ColumnType) => boolean): boolean => test(a) && test(b);
  if (both(({ name }) => name === "string" || name === "bytes")) {
    if (a.name !== b.name) return { name: "bytes" };
    return a.form === "uuid" && b.form !== "uuid" ? { name: "string" } : a;
  }
  if (both(isDate)) return a.name === "date64" ? a : b;
  if (both((type) => isDate(type) || type.name === "timestamp")) return commonTimestamp(a, b);
  if (typeText(a) === typeText(b)) return a;
  if (both(({ name }) => name === "duration") || both(({ name }) => /^time\d/.test(name))) {
    return a.digits! > b.digits! ? a : b;
  }
  if (both(isInteger)) return commonInteger(a, b);
  if (both((type) => isInteger(type) || isDecimal(type))) return commonDecimal(a, b);
  if (!both((type) => isInteger(type) || isFloat(type))) return null;
  const [float, other] = isFloat(a) ? [a, b] : [b, a];
  if (isFloat(other)) return widthOf(a) > widthOf(b) ? a : b;
  return widthOf(other) <= EXACT_INTEGER_BYTES[widthOf(float)] ? float : { name: "float64" };
}

function commonInteger(a: ColumnType, b: ColumnType): ColumnType {
  const [narrow, wide] = [a, b].sort((x, y) => widthOf(x) - widthOf(y));
  const isHeld = isUnsigned(a) === isUnsigned(b) ||
    isUnsigned(narrow) && widthOf(narrow) < widthOf(wide);
  if (isHeld) return wide;
  return widthOf(wide) < 8 ? { name: `int${16 * widthOf(wide)}` as TypeName } : commonDecimal(a, b);
}

function commonDecimal(a: ColumnType, b: ColumnType): ColumnType {
  const wholeDigitsOf = (type: ColumnType): number =>
    isDecimal(type)
      ? type.precision! - type.digits!
      : Math.ceil((8 * widthOf(type) - Number(!isUnsigned(type))) * Math.log10(2));
  const digits = Math.max(digitsOf(a), digitsOf(b));
  return decimalType(Math.max(wholeDigitsOf(a), wholeDigitsOf(b)) + digits, digits);
}

/** A date is its midnight without a zone. An inferred zone, or lack of one, yields to a stated one. */
function commonTimestamp(a: ColumnType, b: ColumnType): ColumnType | null {
  const stated = [a, b].filter(({ isInferred }) => !isInferred);
  const zones = (stated.length > 0 ? stated : [a, b]).map(({ zone }) => zone);
  const hasZone = !zones.includes(undefined);
  if (!hasZone && stated.some(({ zone }) => zone !== undefined)) return null;
  return {
    name: "timestamp",
    digits: Math.max(digitsOf(a), digitsOf(b)),
    ...hasZone && { zone: zones[0] === zones.at(-1) ? zones[0]! : "UTC" },
    ...stated.length === 0 && { isInferred: true },
  };
}

/** Returns whether `convertedCells()` can give the values of `type` the type `to`, or else refuse each. */
export function isConvertible(type: ColumnType, to: ValueType): boolean {
  if (type.unsupported !== undefined) return false;
  if (type.name === "null") return true;
  if (!isScalar(type) || !isScalar(to)) {
    const parts = partsOf(type);
    const partOf = (index: number): ValueType | undefined =>
      to.name === "struct"
        ? to.fields!.find(({ name }) => name === type.fields![index].name)?.type
        : partsOf(to)[index];
    return type.name === to.name && parts.length === partsOf(to).length &&
      parts.every((part, i) => partOf(i) !== undefined && isConvertible(part, partOf(i)!));
  }
  if (isFloat(to) && isDecimal(type)) return type.digits === 0;
  if (to.name === "string" || to.name === "null") return type.name === to.name;
  if (to.name === "date64") return isDate(type);
  return commonScalar(to, type) !== null;
}

/** Returns whether every value of the type `old` is one of `type` too. */
export function holdsAll(type: ValueType, old: ValueType): boolean {
  if (!isScalar(type) && !isScalar(old)) {
    const parts = partsOf(type);
    return type.name === old.name && (old.size ?? type.size) === type.size &&
      (old.fields ?? []).every(({ name }, i) => type.fields![i]?.name === name) &&
      partsOf(old).every((part, i) => holdsAll(parts[i], part));
  }
  if (old.name === "null") return true;
  // Snowflake gives a decimal the precision that its values need.
  if (isDecimal(type) && isDecimal(old)) return type.digits! >= old.digits!;
  // A reader gets these in another form, though no value is lost.
  if (isDecimal(type) !== isDecimal(old) || hasUnit(type) !== hasUnit(old)) return false;
  if (isFloat(type) && isInteger(old) && widthOf(old) === 8) return false;
  const common = commonType(type, old);
  // Another zone has the same instants, but changes the hours and days that a model derives.
  return common !== null && type.zone === old.zone && typeText(common) === typeText(type);
}
