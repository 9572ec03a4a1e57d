// The columns that a table's `column=value` folders stand for.
//
// A folder's name has no type, so a column has the type in the files' metadata. Without one, it has
// the first type that all of its values fit. In a key or a category, no guess may change the
// folder's text.
import { unescape } from "node:querystring";
import {
  CATEGORY,
  type Column,
  type ColumnType,
  constantColumn,
  nameOf,
  unsupported,
} from "./column.ts";
import { partitionCell } from "./partition_values.ts";
import { type Partition, SNOWFLAKE_NULL } from "./table_folder.ts";

/** A file of a table, with what its footer says. */
export interface PartitionedFile {
  readonly partition: Partition;
  /** The name and the version of the program that wrote it. */
  readonly writer: string;
  readonly declaredTypes: ReadonlyMap<string, ColumnType>;
}

const HIVE_NULL = "__HIVE_DEFAULT_PARTITION__";
/** The unit of a timestamp, unless the metadata has one or a value needs nanoseconds. */
const TIME_DIGITS = 6;
const NS_DIGITS = 9;
const INTEGER: ColumnType = { name: "int64" };
const STRING: ColumnType = { name: "string" };
const GUESSED_TYPES: readonly ColumnType[] = [
  INTEGER,
  { name: "bool" },
  { name: "date32" },
  { name: "timestamp", isInferred: true },
  STRING,
];
const VERBATIM_TYPES: readonly ColumnType[] = [INTEGER, STRING];

/** Returns the partition columns of each file. */
export function partitionColumns(
  files: readonly PartitionedFile[],
  keyColumns: readonly string[],
): Column[][] {
  const columns: Column[][] = files.map(() => []);
  for (const escaped of new Set(files.flatMap(({ partition }) => [...partition.keys()]))) {
    const name = unescape(escaped);
    const recorded = files.map(({ declaredTypes }) => declaredTypes.get(name));
    const declared = recorded.map((type) => type === CATEGORY ? undefined : type);
    const isVerbatim = keyColumns.includes(name) || recorded.includes(CATEGORY);
    const texts = textsOf(files, escaped);
    const fallback = declared.find((type, i) => type !== undefined && texts[i] !== null) ??
      guessedType(texts, isVerbatim ? VERBATIM_TYPES : GUESSED_TYPES);
    for (const [i, text] of texts.entries()) {
      columns[i].push(columnOf(name, declared[i] ?? fallback, text));
    }
  }
  return columns;
}

/** Returns each file's value. Where a null has Hive's name, the other writers' names are strings. */
function textsOf(files: readonly PartitionedFile[], escapedName: string): (string | null)[] {
  const hasHiveNull = files.some(({ partition }) => partition.get(escapedName) === HIVE_NULL);
  return files.map(({ partition, writer, declaredTypes }) => {
    const text = partition.get(escapedName) ?? HIVE_NULL;
    if (text === HIVE_NULL) return null;
    const isOtherNull = text === (writer.startsWith("DuckDB") ? "NULL" : SNOWFLAKE_NULL) &&
      !hasHiveNull && !declaredTypes.has(unescape(escapedName));
    return isOtherNull ? null : unescape(text);
  });
}

function guessedType(texts: readonly (string | null)[], types: readonly ColumnType[]): ColumnType {
  const fits = (text: string, type: ColumnType): boolean =>
    // Strings such as "True" and "TRUE" would become one value.
    (type.name !== "bool" || text === text.toLowerCase()) &&
    columnOf("", type, text).type.unsupported === undefined;
  const distinct = [...new Set(texts)].filter((text) => text !== null);
  return types.find((type) => distinct.every((text) => fits(text, type)))!;
}

/** A value that contradicts its type is an error only if the column is loaded. */
function columnOf(name: string, declared: ColumnType, text: string | null): Column {
  const types = declared.name === "timestamp"
    ? [declared.digits ?? TIME_DIGITS, NS_DIGITS].map((digits) => ({ ...declared, digits }))
    : [declared];
  for (const type of types) {
    const cell = text === null ? null : partitionCell(text, type);
    if (text === null || cell !== null) return constantColumn(name, type, cell);
  }
  const contradiction = `${nameOf(types[0])} in the metadata, but ${
    JSON.stringify(text)
  } in a folder`;
  const refused = unsupported(declared.unsupported ?? contradiction);
  return constantColumn(name, refused, partitionCell(text!, STRING));
}
