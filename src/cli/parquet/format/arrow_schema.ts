// The columns' types in `ARROW:schema`, which pyarrow, Polars and arrow-rs add to a Parquet file.
//
// The value is an IPC message, as Arrow's Message.fbs and Schema.fbs define it. Arrow's libraries
// decode all of a schema or none of it, so one type that they lack would fail the whole file.
import {
  BOOLEAN,
  BYTES,
  type ColumnType,
  DATE,
  DECIMAL,
  DURATION,
  FLOAT16,
  FLOAT32,
  FLOAT64,
  INTEGER,
  STRING,
  TIME,
  TIMESTAMP,
  unsupported,
  UUID,
} from "../column.ts";
import { FlatTable } from "./flat_table.ts";

/** Since Arrow 0.15, this word precedes a message's length. */
const CONTINUATION = 0xff;
const MESSAGE = { headerType: 1, header: 2 } as const;
const SCHEMA_HEADER = 1;
const SCHEMA = { fields: 1 } as const;
const FIELD = { name: 0, typeId: 2, type: 3, children: 5, metadata: 6 } as const;
const PAIR = { key: 0, value: 1 } as const;
const MILLISECONDS = 1;
const DIGITS_PER_UNIT = 3;

/** The types of single values, by their number. A category has the number of its values' type. */
const TYPES: Readonly<Record<number, (details: FlatTable) => ColumnType>> = {
  2: (details) => ({ ...INTEGER, bits: details.int32(0), isSigned: details.byte(1) !== 0 }),
  3: (details) => [FLOAT16, FLOAT32, FLOAT64][details.byte(0)],
  4: () => BYTES,
  5: () => STRING,
  6: () => BOOLEAN,
  7: (details) => ({ ...DECIMAL, digits: details.int32(1), precision: details.int32(0) }),
  8: (details) => details.byte(0, MILLISECONDS) === MILLISECONDS ? { ...DATE, digits: 3 } : DATE,
  9: () => TIME,
  10: (details) => {
    const zone = details.text(1);
    return { ...TIMESTAMP, digits: digitsOf(details, 0), hasZone: !!zone, ...zone && { zone } };
  },
  11: () => unsupported("interval"),
  15: () => BYTES,
  18: (details) => ({ ...DURATION, digits: digitsOf(details, MILLISECONDS) }),
  19: () => ({ ...BYTES, form: "large" }),
  20: () => ({ ...STRING, form: "large" }),
  23: () => BYTES,
  24: () => STRING,
};

const LIST = unsupported("list");
const LISTS: Readonly<Record<number, ColumnType>> = {
  12: LIST,
  16: { ...LIST, form: "fixed" },
  21: { ...LIST, form: "large" },
};

/** Returns the type of each column of single values or of lists. Throws if the message is corrupt. */
export function arrowTypes(base64: string): Map<string, ColumnType> {
  const bytes = Uint8Array.fromBase64(base64);
  const hasContinuation = bytes.subarray(0, 4).every((byte) => byte === CONTINUATION);
  const message = FlatTable.rootOf(bytes.subarray(hasContinuation ? 8 : 4));
  if (message.byte(MESSAGE.headerType) !== SCHEMA_HEADER) throw new Error("it is no schema");
  const types = new Map<string, ColumnType>();
  for (const field of message.table(MESSAGE.header).tables(SCHEMA.fields)) {
    const type = listTypeOf(field) ?? singleTypeOf(field);
    if (type !== undefined) types.set(field.text(FIELD.name), type);
  }
  return types;
}

function singleTypeOf(field: FlatTable): ColumnType | undefined {
  return extensionOf(field) ?? TYPES[field.byte(FIELD.typeId)]?.(field.table(FIELD.type));
}

function listTypeOf(field: FlatTable): ColumnType | undefined {
  const list = LISTS[field.byte(FIELD.typeId)];
  const [child] = list === undefined ? [] : field.tables(FIELD.children);
  const element = child && singleTypeOf(child);
  return element === undefined ? list : { ...list, element };
}

/** An extension gives its values another meaning, as pandas' periods do to integers. */
function extensionOf(field: FlatTable): ColumnType | undefined {
  const name = field.tables(FIELD.metadata)
    .find((pair) => pair.text(PAIR.key) === "ARROW:extension:name")?.text(PAIR.value);
  if (name === undefined) return undefined;
  return name === "arrow.uuid" ? UUID : unsupported(name);
}

function digitsOf(details: FlatTable, defaultUnit: number): number {
  const unit = details.byte(0, defaultUnit);
  if (unit > 3) throw new Error("a time has an unknown unit");
  return DIGITS_PER_UNIT * unit;
}
