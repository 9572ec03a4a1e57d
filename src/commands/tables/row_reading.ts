// What a worker derives from a schema in order to read rows. Versions with the same columns share it,
// so that thousands of such tables take little memory, and stay in the processor's cache.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import type { PageDirectory } from "../../table_format/page_directory.ts";
import type { RowShape } from "../../table_format/page_format.ts";
import { RowLayout } from "../../table_format/row_layout.ts";
import type { Schema, TableColumn } from "../../table_format/schema.ts";
import type { Selection } from "./selection.ts";

const SCHEMAS_MAX = 256;
const SELECTIONS_MAX = 64;

export interface RowReading {
  /** Its null counts are only 0 or 1. */
  readonly schema: Schema;
  readonly layout: RowLayout;
  readonly shape: RowShape;
  /** By the text of a call's options. */
  readonly selections: BoundedMap<string, Selection>;
}

/** What a read needs of a version, wherever its pages are. */
export interface ReadableVersion extends RowReading {
  /** That of its keys' hashes. */
  readonly seed: number;
  readonly directory: PageDirectory;
}

/** By the schema's JSON. */
const readings = new BoundedMap<string, RowReading>(SCHEMAS_MAX);

export function rowReadingOf({ keys, columns, live }: Schema): RowReading {
  const schema: Schema = { keys, columns: columns.map(withoutCounts), ...live && { live } };
  return readings.getOrInsertComputed(JSON.stringify(schema), () => {
    const layout = new RowLayout(schema);
    const { rowWords, headWords, cellWords } = layout;
    const shape = { rowWords, headWords, cellWords };
    return { schema, layout, shape, selections: new BoundedMap(SELECTIONS_MAX) };
  });
}

function withoutCounts(column: TableColumn): TableColumn {
  return { ...column, nullCount: Math.min(1, column.nullCount) };
}
