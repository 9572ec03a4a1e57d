// Writes a table's values for people, and for clients without Arrow.
import { shortSingle } from "../../bytes/float_text.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { isDecimal, isInteger, type ValueType, widthOf } from "../../tables/value_type.ts";
import type { WordViews } from "../../tables/word_buffer.ts";
import { integerAt, numberReader } from "../../tables/number_values.ts";

const DAY_MS = 86_400_000;
const INT64_MAX: bigint = 2n ** 63n - 1n;

/** Writes the value in `[start, end)`, which is neither a null nor a list. */
export function writeReadable(
  writer: ReplyWriter,
  type: ValueType,
  { u8, view }: WordViews,
  start: number,
  end: number,
): void {
  const { name, digits = 0 } = type;
  if (name === "null") return writer.nil();
  if (name === "string" || name === "bytes") return writer.bulk(u8, start, end);
  if (name === "bool") return writer.boolean(u8[start] !== 0);
  if (name === "float32") return writer.double(shortSingle(view.getFloat32(start, true)));
  if (name === "float16" || name === "float64") {
    return writer.double(numberReader(type, false)!(view, start));
  }
  if (isInteger(type)) {
    const value = numberReader(type, false)!(view, start);
    if (Number.isSafeInteger(value)) return writer.integer(value);
    const exact = name === "int64" ? view.getBigInt64(start, true) : view.getBigUint64(start, true);
    return exact > INT64_MAX ? writer.bigNumber(String(exact)) : writer.bigInteger(exact);
  }
  const ticks = widthOf(type) === 4
    ? BigInt(view.getInt32(start, true))
    : integerAt(view, start, type);
  const isNumber = isDecimal(type) || name === "duration";
  writer.bulkText(isNumber ? decimalText(ticks, digits) : timeText(type, ticks));
}

function decimalText(unscaled: bigint, digits: number): string {
  const text = String(unscaled < 0n ? -unscaled : unscaled).padStart(digits + 1, "0");
  const fraction = digits === 0 ? "" : `.${text.slice(-digits)}`;
  return `${unscaled < 0n ? "-" : ""}${text.slice(0, text.length - digits)}${fraction}`;
}

/** Returns ISO 8601, or the number of ticks for a time beyond its range. */
function timeText({ name, digits = 0, zone }: ValueType, ticks: bigint): string {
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
