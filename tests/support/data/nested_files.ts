// Writes a Parquet file whose column nests a map, a list and a struct.
import type { SchemaElement } from "hyparquet-writer";
import { ids, writeParquet } from "./parquet_files.ts";

const OPTIONAL = { repetition_type: "OPTIONAL" } as const;
const SCHEMA: SchemaElement[] = [
  { name: "root", num_children: 2 },
  { name: "day", type: "INT32", converted_type: "DATE", ...OPTIONAL },
  { name: "shops", converted_type: "MAP", num_children: 1, ...OPTIONAL },
  { name: "key_value", repetition_type: "REPEATED", num_children: 2 },
  { name: "key", type: "BYTE_ARRAY", converted_type: "UTF8", repetition_type: "REQUIRED" },
  { name: "value", converted_type: "LIST", num_children: 1, ...OPTIONAL },
  { name: "list", repetition_type: "REPEATED", num_children: 1 },
  { name: "element", num_children: 2, ...OPTIONAL },
  { name: "paid", type: "BOOLEAN", ...OPTIONAL },
  { name: "n", type: "INT64", ...OPTIONAL },
];

/** The key `day` counts the rows from 1970-01-01. */
export function nestedFile(folder: { readonly path: string }, rowCount: number): string {
  const rows = ids(0, rowCount);
  const shops = rows.map((n) =>
    n % 4n === 3n ? null : { a: [{ paid: n % 2n === 0n, n }, null], b: n % 3n === 0n ? [] : null }
  );
  const options = { schema: SCHEMA, codec: "UNCOMPRESSED" } as const;
  return writeParquet(folder, "nested.parquet", { day: rows.map(Number), shops }, options);
}
