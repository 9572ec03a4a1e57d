// The text of decimals, and of dates and times in ISO 8601.
import { isDate, type ValueType } from "./value_type.ts";

/** The length of `+275760-09-13T00:00:00.000000001Z`. */
export const TIME_TEXT_BYTES_MAX = 33;
const DAY_MS = 86_400_000;
const DAY_NS = 86_400_000_000_000n;
const NS_DIGITS = 9;

const DAY = String.raw`(?:\d{4}|[+-]\d{6})-\d\d-\d\d`;
/** The start of a text that `timeText()` has written. */
const WRITTEN_DATE = new RegExp(`^${DAY}`);
const WRITTEN_TIMESTAMP = new RegExp(String.raw`^${DAY}T\d\d:\d\d:\d\d(?=(\.\d*)?)`);
/** Temporal also takes forms that it changes, such as a leap second, or a time where a date is due. */
const ISO_TIME = new RegExp(
  String.raw`^${DAY}([T ]\d\d:\d\d(?::[0-5]\d(?:\.\d{1,9})?)?(Z|[+-]\d\d(?::?\d\d)?)?)?$`,
);

export function decimalText(unscaled: bigint, digits: number): string {
  const text = String(unscaled < 0n ? -unscaled : unscaled).padStart(digits + 1, "0");
  const fraction = digits === 0 ? "" : `.${text.slice(-digits)}`;
  return `${unscaled < 0n ? "-" : ""}${text.slice(0, text.length - digits)}${fraction}`;
}

/** Returns ISO 8601, or the number of ticks for a time beyond its range. */
export function timeText({ name, digits = 0, zone }: ValueType, ticks: bigint): string {
  const perSecond = 10n ** BigInt(digits);
  const rest = (ticks % perSecond + perSecond) % perSecond;
  const ms = name === "date32"
    ? Number(ticks) * DAY_MS
    : name === "date64"
    ? Number(ticks)
    : Number((ticks - rest) / perSecond) * 1000;
  const iso: string | null = new Date(ms).toJSON();
  if (iso === null) return String(ticks);
  const [day, clock] = iso.split("T");
  if (name === "date32" || name === "date64") return day;
  const time = clock.slice(0, "00:00:00".length) +
    (rest === 0n ? "" : `.${String(rest).padStart(digits, "0")}`);
  return name === "timestamp" ? `${day}T${time}${zone === undefined ? "" : "Z"}` : time;
}

/** Returns the lengths of the starts of `text` that look like a date's or a timestamp's `timeText()`. */
export function timeLengthsIn(type: ValueType, text: string): number[] {
  const [whole, fraction = ""] = (isDate(type) ? WRITTEN_DATE : WRITTEN_TIMESTAMP).exec(text) ?? [];
  if (whole === undefined) return [];
  const { digits = 0, zone } = type;
  const hasFraction = digits > 0 && fraction.length > digits;
  const lengths = hasFraction ? [whole.length, whole.length + 1 + digits] : [whole.length];
  if (zone === undefined) return lengths;
  return lengths.filter((length) => text[length] === "Z").map((length) => length + 1);
}

export interface IsoTime {
  /** Since 1970. A text without an offset counts as UTC. */
  readonly nanoseconds: bigint;
  readonly hasClock: boolean;
  readonly hasOffset: boolean;
}

/** Returns null unless the text is a date, or a date and a time of day. */
export function parseIsoTime(text: string): IsoTime | null {
  const [whole, clock, offset] = ISO_TIME.exec(text) ?? [];
  if (whole === undefined) return null;
  try {
    const instant = Temporal.Instant.from(`${text}${clock ? "" : "T00:00"}${offset ? "" : "Z"}`);
    return { nanoseconds: instant.epochNanoseconds, hasClock: !!clock, hasOffset: !!offset };
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

/**
 * Returns the days of a date32, or the ticks of a timestamp, or null if the text is no exact value of the
 * type. It must have an offset if the type has a zone, and otherwise none.
 */
export function parseTime(type: ValueType, text: string): bigint | null {
  const time = parseIsoTime(text);
  const bits = isDate(type) ? 32 : 64;
  if (time === null) {
    const ticks = /^-?\d+$/.test(text) ? BigInt.asIntN(bits, BigInt(text)) : null;
    return ticks !== null && timeText(type, ticks) === text ? ticks : null;
  }
  if (time.hasClock === isDate(type) || time.hasOffset !== (type.zone !== undefined)) return null;
  const tickNs = isDate(type) ? DAY_NS : 10n ** BigInt(NS_DIGITS - type.digits!);
  const ticks = BigInt.asIntN(bits, time.nanoseconds / tickNs);
  return ticks * tickNs === time.nanoseconds ? ticks : null;
}
