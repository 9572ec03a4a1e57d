// Writes a table's values for people, and for clients without Arrow.
import { shortSingle } from "../../bytes/float_text.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { ListValue, MapValue } from "../../table_format/list_value.ts";
import { integerAt, numberReader } from "../../table_format/number_values.ts";
import { decimalText, timeText } from "../../table_format/value_text.ts";
import {
  isDecimal,
  isInteger,
  isScalar,
  LEVELS_MAX,
  partsOf,
  type ValueType,
  widthOf,
} from "../../table_format/value_type.ts";
import type { WordViews } from "../../table_format/word_buffer.ts";

const INT64_MAX: bigint = 2n ** 63n - 1n;
/** The most that a null takes in a reply. */
const NIL_BYTES = 5;
/** The most that a character of a name becomes, apart from JSON's escapes. */
const UTF8_BYTES_MAX = 3;
/** A reader for each level of a value. */
const lists = Array.from({ length: LEVELS_MAX }, () => new ListValue());
const maps = Array.from({ length: LEVELS_MAX }, () => new MapValue());

/** Writes the value in `[start, end)`, which is no null. A struct becomes a map of its fields. */
export function writeReadable(
  writer: ReplyWriter,
  type: ValueType,
  memory: WordViews,
  start: number,
  end: number,
  level: number = 0,
): void {
  if (isScalar(type)) writeScalar(writer, type, memory, start, end);
  else writeParts(writer, type, memory, start, end, level);
}

function writeParts(
  writer: ReplyWriter,
  { name, element, fields = [] }: ValueType,
  memory: WordViews,
  start: number,
  end: number,
  level: number,
): void {
  const list = lists[level];
  if (element !== undefined) {
    list.open(memory.view, start, end, widthOf(element));
    writer.array(list.count);
    for (let i = 0; i < list.count; i++) writePart(writer, element, memory, list, i, level);
  } else if (name === "map") {
    const { keys, values } = maps[level];
    maps[level].open(memory.view, start, end, fields);
    writer.map(keys.count);
    for (let i = 0; i < keys.count; i++) {
      writePart(writer, fields[0].type, memory, keys, i, level);
      writePart(writer, fields[1].type, memory, values, i, level);
    }
  } else {
    list.openStruct(memory.view, start, end, fields);
    writer.map(fields.length);
    for (let i = 0; i < fields.length; i++) {
      writer.bulkText(fields[i].name);
      writePart(writer, fields[i].type, memory, list, i, level);
    }
  }
}

function writePart(
  writer: ReplyWriter,
  type: ValueType,
  memory: WordViews,
  list: ListValue,
  index: number,
  level: number,
): void {
  if (list.isNull(index)) writer.nil();
  else writeReadable(writer, type, memory, list.startOf(index), list.startOf(index + 1), level + 1);
}

/** Whether a value's reply repeats the names of fields, or has nulls that are stored as single bits. */
export function hasUnstoredParts(type: ValueType): boolean {
  return type.name === "struct" ||
    partsOf(type).some((part) => part.name === "null" || hasUnstoredParts(part));
}

/** Returns about the most that those names and nulls take for the value in `[start, end)`. */
export function unstoredBytesOf(
  { name, element, fields = [] }: ValueType,
  view: DataView,
  start: number,
  end: number,
  level: number = 0,
): number {
  const list = lists[level];
  const bytesAt = (type: ValueType, parts: ListValue, i: number): number =>
    isScalar(type) || parts.isNull(i)
      ? 0
      : unstoredBytesOf(type, view, parts.startOf(i), parts.startOf(i + 1), level + 1);
  const bytesIn = (type: ValueType, parts: ListValue): number => {
    let bytes = type.name === "null" ? NIL_BYTES * parts.count : 0;
    for (let i = 0; !isScalar(type) && i < parts.count; i++) bytes += bytesAt(type, parts, i);
    return bytes;
  };
  if (element !== undefined) {
    list.open(view, start, end, widthOf(element));
    return bytesIn(element, list);
  }
  if (name === "map") {
    maps[level].open(view, start, end, fields);
    return bytesIn(fields[0].type, maps[level].keys) + bytesIn(fields[1].type, maps[level].values);
  }
  list.openStruct(view, start, end, fields);
  return fields.reduce(
    (sum, field, i) => sum + UTF8_BYTES_MAX * field.name.length + bytesAt(field.type, list, i),
    0,
  );
}

function writeScalar(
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
