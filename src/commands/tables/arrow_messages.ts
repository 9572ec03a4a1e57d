// The messages of an Arrow IPC stream, as Arrow's Message.fbs and Schema.fbs define them.
import type { TableColumn } from "../../tables/schema.ts";
import {
  DIGITS_PER_UNIT,
  isDecimal,
  isFloat,
  isInteger,
  isUnsigned,
  type ValueType,
  VARIABLE,
  widthOf,
} from "../../tables/value_type.ts";
import { type FlatValue, FlatWriter } from "./flat_writer.ts";

const METADATA_V5 = 4;
const SCHEMA_HEADER = 1;
const BATCH_HEADER = 3;
const CONTINUATION = -1;
/** The continuation and the length that precede a message. */
const PREFIX_WORDS = 2;
/** The words of a field's node, and of a buffer. Each is two int64. */
export const PAIR_WORDS = 4;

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
): Int32Array {
  const writer = new FlatWriter(PREFIX_WORDS);
  const pair = (): number => writer.table(metadata.map((text) => () => writer.text(text)));
  writeMessage(writer, SCHEMA_HEADER, () =>
    writer.table([
      0,
      () => writer.vector(fields.map((field) => () => writeField(writer, field))),
      () => writer.vector([pair]),
    ]));
  return Int32Array.from(writer.words);
}

export function batchTemplate(fields: readonly ArrowField[]): BatchTemplate {
  const writer = new FlatWriter(PREFIX_WORDS);
  const types = fields.flatMap(typesIn);
  const bufferCount = types.reduce((sum, type) => sum + bufferCountOf(type), 0);
  let batch = 0;
  let nodes = 0;
  let buffers = 0;
  const writeNodes = (): number => {
    nodes = writer.structs(types.length, PAIR_WORDS);
    return nodes;
  };
  const writeBuffers = (): number => {
    buffers = writer.structs(bufferCount, PAIR_WORDS);
    return buffers;
  };
  const message = writeMessage(writer, BATCH_HEADER, () => {
    batch = writer.table([0, writeNodes, writeBuffers]);
    return batch;
  });
  return {
    words: Int32Array.from(writer.words),
    bodyBytesAt: FlatWriter.fieldOf(message, 3),
    rowCountAt: FlatWriter.fieldOf(batch, 0),
    nodesAt: nodes + 1,
    buffersAt: buffers + 1,
  };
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

/** Returns the position of the message's table. */
function writeMessage(writer: FlatWriter, headerType: number, header: () => number): number {
  const message = writer.root(() => writer.table([METADATA_V5, headerType, header, 0]));
  writer.words[0] = CONTINUATION;
  writer.words[1] = 4 * (writer.words.length - PREFIX_WORDS);
  return message;
}

function writeField(writer: FlatWriter, field: ArrowField): number {
  const [typeId, ...details] = typeOf(writer, field);
  const children = childrenOf(field.type).map((child) => () => writeField(writer, child));
  const isNullable = field.type.isRequired ? 0 : 1;
  return writer.table([
    () => writer.text(field.name),
    isNullable,
    typeId,
    () => writer.table(details),
    null,
    () => writer.vector(children),
  ]);
}

/** Returns the member of the union, and the fields of its table. */
function typeOf(writer: FlatWriter, { type, length }: ArrowField): [number, ...FlatValue[]] {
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
      return [TYPE.timestamp, unit, zone === undefined ? null : () => writer.text(zone)];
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
