// The columns' types in `ARROW:schema`, which pyarrow, Polars and arrow-rs add to a Parquet file.
//
// The value is an IPC message, as Arrow's Message.fbs and Schema.fbs define it. Arrow's libraries
// decode all of a schema or none of it, so one type that they lack would fail the whole file.
import { type Field, isTypeName, LEVELS_MAX } from "../../../table_format/value_type.ts";
import {
  type ColumnType,
  decimalType,
  INT128,
  ONLY_NULLS,
  timeType,
  UINT128,
  unsupported,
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
const FLOATS = ["float16", "float32", "float64"] as const;
/** A map takes two levels. */
const DEPTH_MAX = 2 * LEVELS_MAX;

/** The types of single values, by their number. A category has the number of its values' type. */
const TYPES: Readonly<Record<number, (details: FlatTable) => ColumnType>> = {
  2: (details) => integerType(details.int32(0), details.byte(1) !== 0),
  3: (details) => ({ name: FLOATS[details.byte(0)] ?? "null" }),
  4: () => ({ name: "bytes" }),
  5: () => ({ name: "string" }),
  6: () => ({ name: "bool" }),
  7: (details) => decimalType(details.int32(0), details.int32(1)),
  8: (details) => ({ name: details.byte(0, MILLISECONDS) === MILLISECONDS ? "date64" : "date32" }),
  9: (details) => timeType(digitsOf(details, MILLISECONDS)),
  10: (details) => {
    const zone = details.text(1);
    return { name: "timestamp", digits: digitsOf(details, 0), ...zone && { zone } };
  },
  11: () => unsupported("interval"),
  15: () => ({ name: "bytes" }),
  18: (details) => ({ name: "duration", digits: digitsOf(details, MILLISECONDS) }),
  19: () => ({ name: "bytes", form: "large" }),
  20: () => ({ name: "string", form: "large" }),
  23: () => ({ name: "bytes" }),
  24: () => ({ name: "string" }),
};

type Container = (children: readonly Field[], details: FlatTable) => ColumnType;

const LIST: Container = ([child]) => ({ name: "list", element: child?.type ?? ONLY_NULLS });
const CONTAINERS: Readonly<Record<number, Container>> = {
  12: LIST,
  13: (fields) => ({ name: "struct", fields }),
  16: (children, details) => ({
    ...LIST(children, details),
    form: "fixed",
    size: details.int32(0),
  }),
  17: ([entries]) => ({ name: "map", fields: entries?.type.fields ?? [] }),
  21: (children, details) => ({ ...LIST(children, details), form: "large" }),
  25: LIST,
  26: LIST,
};

/** Returns the columns' types, with `null` for an unknown part. Throws if the message is corrupt. */
export function arrowTypes(base64: string): Map<string, ColumnType> {
  const bytes = Uint8Array.fromBase64(base64);
  const hasContinuation = bytes.subarray(0, 4).every((byte) => byte === CONTINUATION);
  const message = FlatTable.rootOf(bytes.subarray(hasContinuation ? 8 : 4));
  if (message.byte(MESSAGE.headerType) !== SCHEMA_HEADER) throw new Error("it is no schema");
  // Each field has an offset of four bytes, unless damage has made fields share their children.
  let fieldsLeft = bytes.length / 4;
  const fieldOf = (field: FlatTable, depth: number): Field => {
    if (--fieldsLeft < 0) throw new RangeError("its fields form no tree");
    const typeId = field.byte(FIELD.typeId);
    const container = depth < DEPTH_MAX ? CONTAINERS[typeId] : undefined;
    const type = container === undefined
      ? extensionOf(field) ?? TYPES[typeId]?.(field.table(FIELD.type)) ?? ONLY_NULLS
      : container(
        Array.from(field.tables(FIELD.children), (child) => fieldOf(child, depth + 1)),
        field.table(FIELD.type),
      );
    return { name: field.text(FIELD.name), type };
  };
  const fields = message.table(MESSAGE.header).tables(SCHEMA.fields).map((it) => fieldOf(it, 0));
  return new Map(fields.filter(({ type }) => type.name !== "null").map((it) => [it.name, it.type]));
}

function integerType(bits: number, isSigned: boolean): ColumnType {
  if (bits === 128) return isSigned ? INT128 : UINT128;
  const name = `${isSigned ? "" : "u"}int${bits}`;
  return isTypeName(name) ? { name } : ONLY_NULLS;
}

/** An extension gives its values another meaning, as pandas' periods do to integers. */
function extensionOf(field: FlatTable): ColumnType | undefined {
  const name = field.tables(FIELD.metadata)
    .find((pair) => pair.text(PAIR.key) === "ARROW:extension:name")?.text(PAIR.value);
  if (name === undefined) return undefined;
  return name === "arrow.uuid" ? { name: "string", form: "uuid" } : unsupported(name);
}

function digitsOf(details: FlatTable, defaultUnit: number): number {
  const unit = details.byte(0, defaultUnit);
  if (unit > 3) throw new Error("a time has an unknown unit");
  return DIGITS_PER_UNIT * unit;
}
