// What pandas keeps in a Parquet file's metadata instead of its schema.
import type { FileMetaData } from "hyparquet";
import { type Column, GENERATED_PAGE_ROWS, INTEGER, type Page, unsupported } from "../column.ts";
import { integerCells, WHOLE } from "../exact_numbers.ts";

/** An evenly spaced index, which pandas does not store as a column. */
interface RangeIndex {
  readonly name: string | null;
  readonly start: number;
  readonly stop: number;
  readonly step: number;
}

interface PandasMetadata {
  readonly index_columns?: readonly (string | RangeIndex)[];
  readonly columns?: readonly { readonly field_name?: string; readonly numpy_type?: string }[];
}

/** The schema calls these integers, and lacks their unit. */
const UNIT_TYPES = /^(?:timedelta|period|duration)/;

/** Returns whether pandas or Dask has made up this name for an index. */
export function isUnnamedIndex(name: string): boolean {
  return /^__(?:index_level_\d+|null_dask_index)__$/.test(name);
}

/** Returns the columns with the types that pandas gives them, and with a named range index. */
export function withPandasColumns(stored: readonly Column[], metadata: FileMetaData): Column[] {
  const json = metadata.key_value_metadata?.find(({ key }) => key === "pandas")?.value ?? "{}";
  const { columns = [], index_columns: indexes = [] }: PandasMetadata = JSON.parse(json);
  const types = new Map(columns.map((column) => [column.field_name, column.numpy_type ?? ""]));
  const typed = stored.map((column) => {
    const name = types.get(column.name) ?? "";
    return UNIT_TYPES.test(name) ? { ...column, type: unsupported(name) } : column;
  });
  const ranges = indexes.filter((index) => typeof index !== "string")
    .filter(({ name }) => name !== null && !stored.some((column) => column.name === name))
    .filter((range) => describes(range, Number(metadata.num_rows)));
  return [...ranges.map(rangeColumn), ...typed];
}

/** A tool that filters or splits the rows may keep the metadata of all of them. */
function describes({ start, stop, step }: RangeIndex, rowCount: number): boolean {
  return [start, stop].every(Number.isSafeInteger) && Math.ceil((stop - start) / step) === rowCount;
}

function rangeColumn({ name, start, stop, step }: RangeIndex): Column {
  return {
    name: String(name),
    type: INTEGER,
    *pages(): Generator<Page> {
      for (let first = start; (stop - first) / step > 0; first += step * GENERATED_PAGE_ROWS) {
        const length = Math.min(GENERATED_PAGE_ROWS, Math.ceil((stop - first) / step));
        const values = Array.from({ length }, (_, i) => first + i * step);
        yield { cells: integerCells(values, WHOLE), indexes: null };
      }
    },
  };
}
