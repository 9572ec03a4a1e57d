// What pandas keeps in a Parquet file's metadata instead of its schema.
import { DECIMAL128_DIGITS_MAX } from "../../../table_format/schema.ts";
import {
  CATEGORY,
  type Column,
  type ColumnType,
  decimalType,
  GENERATED_PAGE_ROWS,
  type Page,
  unsupported,
} from "../column.ts";
import { Cells } from "../cells.ts";

/** An evenly spaced index, which pandas does not store as a column. */
interface RangeIndex {
  readonly name: string | null;
  readonly start: number;
  readonly stop: number;
  readonly step: number;
}

interface PandasColumn {
  readonly name: unknown;
  readonly field_name?: string;
  readonly pandas_type?: string;
  readonly numpy_type?: string;
  readonly metadata?: { readonly scale?: number } | null;
}

export interface PandasMetadata {
  readonly index_columns?: readonly (string | RangeIndex)[];
  readonly columns?: readonly PandasColumn[];
  /** fastparquet lists these separately. */
  readonly partition_columns?: readonly PandasColumn[];
}

/** A string of JSON, or a number that only Python's JSON has. */
const STRING_OR_NON_FINITE = /("[^"\\]*(?:\\.[^"\\]*)*")|NaN|-?Infinity/g;
const DURATION_NAME = /^(?:timedelta64|duration)\[(s|ms|us|ns)\]/;
const UNIT_DIGITS: Readonly<Record<string, number>> = { s: 0, ms: 3, us: 6, ns: 9 };

/** The types by their `pandas_type`. */
const TYPES: ReadonlyMap<string, ColumnType> = new Map([
  ["bool", { name: "bool" }],
  ["float16", { name: "float16" }],
  ["float32", { name: "float32" }],
  ["float64", { name: "float64" }],
  ["unicode", { name: "string" }],
  ["bytes", { name: "bytes" }],
  ["categorical", CATEGORY],
  ["date", { name: "date32" }],
  ["datetime", { name: "timestamp" }],
  ["datetimetz", { name: "timestamp", zone: "UTC" }],
  ["time", unsupported("time")],
]);

/** Returns whether pandas or Dask has made up this name for an index. */
export function isUnnamedIndex(name: string): boolean {
  return /^__(?:index_level_\d+|null_dask_index)__$/.test(name);
}

export function parsePandasMetadata(json: string): PandasMetadata {
  return JSON.parse(json.replace(STRING_OR_NON_FINITE, (_, text?: string) => text ?? "null"));
}

export function pandasTypes(metadata: PandasMetadata): Map<string, ColumnType> {
  const types = new Map<string, ColumnType>();
  for (const column of [...metadata.columns ?? [], ...metadata.partition_columns ?? []]) {
    const type = typeOf(column);
    if (type !== undefined) types.set(column.field_name ?? String(column.name), type);
  }
  return types;
}

function typeOf(column: PandasColumn): ColumnType | undefined {
  const name = column.pandas_type ?? "";
  const dtype = column.numpy_type ?? "";
  const [, unit] = DURATION_NAME.exec(dtype) ?? [];
  if (unit !== undefined) return { name: "duration", digits: UNIT_DIGITS[unit] };
  if (/^(?:period|interval|timedelta)/.test(dtype)) return unsupported(dtype);
  if (/^(?:str|string|large_string)\b/.test(dtype)) return { name: "string" };
  if (/^u?int\d+$/i.test(name)) return { name: "int64" };
  if (name === "decimal") return decimalType(DECIMAL128_DIGITS_MAX, column.metadata?.scale ?? 0);
  return TYPES.get(name);
}

/** Returns a column for each range index that has a name. */
export function rangeColumns(metadata: PandasMetadata, rowCount: number): Column[] {
  return (metadata.index_columns ?? []).filter((index) => typeof index !== "string")
    .filter((range) => range.name !== null && describes(range, rowCount))
    .map(rangeColumn);
}

/** A tool that filters or splits the rows may keep the metadata of all of them. */
function describes({ start, stop, step }: RangeIndex, rowCount: number): boolean {
  return [start, stop, step].every(Number.isSafeInteger) &&
    Math.ceil((stop - start) / step) === rowCount;
}

function rangeColumn({ name, start, stop, step }: RangeIndex): Column {
  return {
    name: String(name),
    type: { name: "int64" },
    *pages(): Generator<Page> {
      for (let first = start; (stop - first) / step > 0; first += step * GENERATED_PAGE_ROWS) {
        const length = Math.min(GENERATED_PAGE_ROWS, Math.ceil((stop - first) / step));
        const values = BigInt64Array.from({ length }, (_, i) => BigInt(first + i * step));
        yield { cells: Cells.sharing(values), indexes: null };
      }
    },
  };
}
