// The messages of an Arrow IPC stream, as Arrow's Message.fbs and Schema.fbs define them.
import { Builder, ByteBuffer } from "flatbuffers";
import type { TableColumn } from "../../table_format/schema.ts";
import {
  DIGITS_PER_UNIT,
  isDecimal,
  isFloat,
  isInteger,
  isUnsigned,
  type ValueType,
  VARIABLE,
  widthOf,
} from "../../table_format/value_type.ts";

const METADATA_V5 = 4;
const SCHEMA_HEADER = 1;
export const BATCH_HEADER = 3;
const CONTINUATION = -1;
/** The continuation and the length that precede a message. */
export const PREFIX_BYTES = 8;
/** The words of a field's node, and of a buffer. Each is two int64. */
export const PAIR_WORDS = 4;

/** The fields of the tables `Message` and `RecordBatch`. */
export const FIELD = { headerType: 1, header: 2, bodyBytes: 3, rowCount: 0, nodes: 1, buffers: 2 };

/** The members of the union `Type`. */
const TYPE = {
  null: 1,
  int: 2,
  float: 3,
  bytes: 4,
  string: 5,
  bool: 6,
  decimal: 7,
  date: 8,
  time: 9,
  timestamp: 10,
  list: 12,
  struct: 13,
  fixedList: 16,
  map: 17,
  duration: 18,
  largeBytes: 19,
  largeString: 20,
  largeList: 21,
} as const;

export type ArrowField = Pick<TableColumn, "name" | "type" | "length">;

/** A scalar, the offset of a child that has been written, or nothing. */
type FlatValue = number | { readonly offset: number } | null;

/** The header of a record batch, and the words at which each batch stores its numbers. */
export interface BatchTemplate {
  readonly words: Int32Array;
  readonly bodyBytesAt: number;
  readonly rowCountAt: number;
  readonly nodesAt: number;
  readonly buffersAt: number;
}

export function schemaMessage(
  fields: readonly ArrowField[],
  metadata: [string, string],
): Uint8Array {
  const builder = new Builder();
  const pair = table(builder, metadata.map((it) => text(builder, it)));
  const list = vector(builder, fields.map((field) => writeField(builder, field)));
  return message(builder, SCHEMA_HEADER, [0, list, vector(builder, [pair])]);
}

export function batchTemplate(fields: readonly ArrowField[]): BatchTemplate {
  const builder = new Builder();
  const types = fields.flatMap(typesIn);
  const bufferCount = types.reduce((sum, type) => sum + bufferCountOf(type), 0);
  const pairs = [types.length, bufferCount].map((count) => {
    builder.startVector(4 * PAIR_WORDS, count, 8);
    builder.pad(4 * PAIR_WORDS * count);
    return { offset: builder.endVector() };
  });
  const bytes = message(builder, BATCH_HEADER, [0, ...pairs]);
  const buffer = new ByteBuffer(bytes);
  const root = buffer.__indirect(PREFIX_BYTES);
  const batch = buffer.__indirect(fieldAt(buffer, root, FIELD.header));
  return {
    words: new Int32Array(bytes.buffer),
    bodyBytesAt: fieldAt(buffer, root, FIELD.bodyBytes) / 4,
    rowCountAt: fieldAt(buffer, batch, FIELD.rowCount) / 4,
    nodesAt: buffer.__vector(fieldAt(buffer, batch, FIELD.nodes)) / 4,
    buffersAt: buffer.__vector(fieldAt(buffer, batch, FIELD.buffers)) / 4,
  };
}

/** Returns the offset of a field in a table that has it. */
export function fieldAt(buffer: ByteBuffer, table: number, field: number): number {
  return table + buffer.__offset(table, 4 + 2 * field);
}

/** Returns the children of a field in Arrow, where a map is a list of structs. */
export function childrenOf({ name, element, fields = [] }: ValueType): readonly ArrowField[] {
  if (element !== undefined) return [{ name: "item", type: element }];
  if (name !== "map") return fields;
  return [{ name: "entries", type: { name: "struct", fields, isRequired: true } }];
}

function typesIn({ type }: ArrowField): ValueType[] {
  return [type, ...childrenOf(type).flatMap(typesIn)];
}

function bufferCountOf(type: ValueType): number {
  if (type.name === "null") return 0;
  if (type.name === "struct" || type.form === "fixed") return 1;
  if (type.name === "list" || type.name === "map") return 2;
  return widthOf(type) === VARIABLE ? 3 : 2;
}

function message(builder: Builder, headerType: number, header: readonly FlatValue[]): Uint8Array {
  builder.finish(table(builder, [METADATA_V5, headerType, table(builder, header), 0]).offset);
  const length = builder.offset();
  builder.addInt32(length);
  builder.addInt32(CONTINUATION);
  return builder.dataBuffer().bytes().slice(-PREFIX_BYTES - length);
}

/** Each scalar gets eight bytes, whose first are its value in any narrower type. */
function table(builder: Builder, values: readonly FlatValue[]): { offset: number } {
  builder.startObject(values.length);
  for (const [i, value] of values.entries()) {
    if (typeof value === "number") builder.addFieldInt64(i, BigInt(value), null);
    else if (value !== null) builder.addFieldOffset(i, value.offset, 0);
  }
  return { offset: builder.endObject() };
}

function vector(builder: Builder, tables: readonly { offset: number }[]): FlatValue {
  builder.startVector(4, tables.length, 4);
  for (const { offset } of tables.toReversed()) builder.addOffset(offset);
  return { offset: builder.endVector() };
}

function text(builder: Builder, value: string): FlatValue {
  return { offset: builder.createString(value) };
}

function writeField(builder: Builder, field: ArrowField): { offset: number } {
  const [typeId, ...details] = typeOf(builder, field);
  const children = childrenOf(field.type).map((child) => writeField(builder, child));
  const isNullable = field.type.isRequired ? 0 : 1;
  return table(builder, [
    text(builder, field.name),
    isNullable,
    typeId,
    table(builder, details),
    null,
    vector(builder, children),
  ]);
}

/** Returns the member of the union, and the fields of its table. */
function typeOf(builder: Builder, { type, length }: ArrowField): [number, ...FlatValue[]] {
  const { name, digits = 0, precision = 0, zone, form } = type;
  const bits = 8 * widthOf(type);
  const unit = digits / DIGITS_PER_UNIT;
  if (isInteger(type)) return [TYPE.int, bits, isUnsigned(type) ? 0 : 1];
  if (isFloat(type)) return [TYPE.float, Math.log2(bits / 16)];
  if (isDecimal(type)) return [TYPE.decimal, precision, digits, bits];
  switch (name) {
    case "date32":
    case "date64":
      return [TYPE.date, name === "date32" ? 0 : 1];
    case "time32":
    case "time64":
      return [TYPE.time, unit, bits];
    case "timestamp":
      return [TYPE.timestamp, unit, zone === undefined ? null : text(builder, zone)];
    case "duration":
      return [TYPE.duration, unit];
    case "string":
      return [form === "large" ? TYPE.largeString : TYPE.string];
    case "bytes":
      return [form === "large" ? TYPE.largeBytes : TYPE.bytes];
    case "list":
      if (form === "fixed") return [TYPE.fixedList, type.size ?? length!];
      return [form === "large" ? TYPE.largeList : TYPE.list];
    case "struct":
    case "map":
      return [TYPE[name]];
    default:
      return [name === "bool" ? TYPE.bool : TYPE.null];
  }
}
