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
} as const;

export type TypeName = keyof typeof WIDTHS;

export interface ValueType {
  readonly name: TypeName;
  /** The digits after the point of a decimal, or of the seconds of a time: 0, 3, 6 or 9. */
  readonly digits?: number;
  readonly precision?: number;
  /** The time zone of a timestamp that is an instant. */
  readonly zone?: string;
  /** Arrow's variant with 64-bit offsets, or with lists of one length. It is stored alike. */
  readonly form?: "large" | "fixed";
  readonly element?: ValueType;
}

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

/** Returns the type as people read it, such as `timestamp[us, UTC]`. `length` is a list's. */
export function typeText(type: ValueType, length?: number): string {
  const { name, digits = 0, precision, zone, element } = type;
  if (element !== undefined) return `${typeText(element)}[${length ?? ""}]`;
  if (isDecimal(type)) return `decimal(${precision}, ${digits})`;
  if (!hasUnit(type)) return name;
  return `${name}[${UNITS[digits / DIGITS_PER_UNIT]}${zone === undefined ? "" : `, ${zone}`}]`;
}
