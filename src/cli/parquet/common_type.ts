// The types that one column may have in different files of a table.
import { Cells } from "./cells.ts";
import { type Column, type ColumnType, FLOAT64, type Page } from "./column.ts";

/** The values of the types in one group mean the same in each of them. */
const COMPATIBLE_NAMES: readonly RegExp[] = [
  // pandas turns integers with nulls into floats.
  /^(?:integer|float\d+)$/,
  /^(?:integer|decimal)$/,
  /^(?:date|timestamp)$/,
  /^(?:string|bytes)$/,
  /^(?:string|UUID)$/,
  /^list of float\d+$/,
];

export function haveCommonType(a: ColumnType, b: ColumnType): boolean {
  if (a.hasZone !== undefined && b.hasZone !== undefined && a.hasZone !== b.hasZone) return false;
  return a.name === b.name ||
    COMPATIBLE_NAMES.some((names) => names.test(a.name) && names.test(b.name));
}

/** Returns a name that differs for types whose values are written or meant differently. */
export function fullNameOf({ name, digits, hasZone }: ColumnType): string {
  if (name === "decimal") return `decimal with a scale of ${digits}`;
  if (name !== "timestamp" || hasZone === undefined) return name;
  return `timestamp ${hasZone ? "with" : "without"} a zone`;
}

/** Converts a column of float32. Read as float64, its short decimals would be other numbers. */
export function widened(column: Column): Column {
  return {
    name: column.name,
    type: FLOAT64,
    *pages(file: Deno.FsFile): Generator<Page> {
      for (const { cells, indexes } of column.pages(file)) {
        const narrow = indexes === null ? cells : cells.select(indexes);
        const wide = new Float64Array(narrow.count);
        for (let i = 0; i < wide.length; i++) wide[i] = narrow.floatOf(i);
        yield { cells: Cells.ofFloats(wide), indexes: null };
      }
    },
  };
}
