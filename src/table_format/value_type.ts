// The types of a table's values, which are a subset of Arrow's.

/** The width of a value that is stored among a row's bytes of varying length. */
export const VARIABLE = -1;

const WIDTHS = {
  null: 0,
  bool: 1,
  int8: 1,
  int16: 2,
  int32: 4,
  int64: 8,
  uint8: 1,
  uint16: 2,
  uint32: 4,
  uint64: 8,
  float16: 2,
  float32: 4,
  float64: 8,
  decimal128: 16,
  decimal256: 32,
  date32: 4,
  date64: 8,
  time32: 4,
  time64: 8,
  timestamp: 8,
  duration: 8,
  string: VARIABLE,
  bytes: VARIABLE,
  list: VARIABLE,
  struct: VARIABLE,
  map: VARIABLE,
} as const;

export type TypeName = keyof typeof WIDTHS;

export interface ValueType {
  readonly name: TypeName;
  /** The digits after the point of a decimal, or of the seconds of a time: 0, 3, 6 or 9. */
  readonly digits?: number;
  readonly precision?: number;
  /** The time zone of a timestamp that is an instant. */
  readonly zone?: string;
  /**
   * Arrow's variant with 64-bit offsets, or with lists of one length, or a string that is a UUID in lower
   * case. It is stored alike.
   */
  readonly form?: "large" | "fixed" | "uuid";
  readonly element?: ValueType;
  /** A struct's fields, or a map's key and value. */
  readonly fields?: readonly Field[];
  /** Only in a nested type: the length of a fixed list, and whether the value is never null. */
  readonly size?: number;
  readonly isRequired?: true;
}

export interface Field {
  readonly name: string;
  readonly type: ValueType;
}

/** The most lists, structs and maps around a value. Arrow's readers limit a schema's depth too. */
export const LEVELS_MAX = 32;
const UNITS: readonly string[] = ["s", "ms", "us", "ns"];
export const DIGITS_PER_UNIT = 3;

export function isTypeName(name: unknown): name is TypeName {
  return typeof name === "string" && Object.hasOwn(WIDTHS, name);
}

export function widthOf({ name }: ValueType): number {
  return WIDTHS[name];
}

export function isInteger({ name }: ValueType): boolean {
  return /^u?int/.test(name);
}

export function isUnsigned({ name }: ValueType): boolean {
  return name.startsWith("uint");
}

export function isFloat({ name }: ValueType): boolean {
  return name.startsWith("float");
}

export function isDecimal({ name }: ValueType): boolean {
  return name.startsWith("decimal");
}

export function hasUnit({ name }: ValueType): boolean {
  return /^time|^duration/.test(name);
}

export function isDate({ name }: ValueType): boolean {
  return name.startsWith("date");
}

/** Whether its values have no parts. */
export function isScalar({ element, fields }: ValueType): boolean {
  return element === undefined && fields === undefined;
}

/** Whether it is a struct, a map, or a list of other than single values. */
export function isNested(type: ValueType): boolean {
  return !isScalar(type.element ?? type);
}

/** Returns the types of a value's parts. */
export function partsOf({ element, fields = [] }: ValueType): readonly ValueType[] {
  return element === undefined ? fields.map(({ type }) => type) : [element];
}

/** Returns the type with other types for its parts. */
export function withParts(type: ValueType, parts: readonly ValueType[]): ValueType {
  if (type.element !== undefined) return { ...type, element: parts[0] };
  const fields = type.fields?.map(({ name }, i) => ({ name, type: parts[i] }));
  return fields === undefined ? type : { ...type, fields };
}

/** Returns the type as people read it, such as `timestamp[us, UTC]`. `length` is a list's, or a vector's. */
export function typeText(type: ValueType, length: number | undefined = type.size): string {
  const { name, digits = 0, precision, zone, element, fields } = type;
  if (element !== undefined) return `${typeText(element)}[${length ?? ""}]`;
  if (name === "map") return `map<${partsOf(type).map((part) => typeText(part)).join(", ")}>`;
  if (fields !== undefined) {
    const text = `struct<${fields.map(fieldText).join(", ")}>`;
    return length === undefined ? text : `${text} of size ${length}`;
  }
  if (isDecimal(type)) return `decimal(${precision}, ${digits})`;
  if (!hasUnit(type)) return name;
  return `${name}[${UNITS[digits / DIGITS_PER_UNIT]}${zone === undefined ? "" : `, ${zone}`}]`;
}

function fieldText({ name, type }: Field): string {
  return `${/^\w+$/.test(name) ? name : JSON.stringify(name)}: ${typeText(type)}`;
}
