// The columns of one Parquet file, as its footer describes them.
import type { FileMetaData, SchemaTree } from "hyparquet";
import { parquetMetadata, parquetSchema } from "hyparquet/src/metadata.js";
import { getMaxDefinitionLevel, isFlatColumn } from "hyparquet/src/schema.js";
import { latin1 } from "../../../bytes/latin1.ts";
import { readRange } from "../../transfer/file_range.ts";
import {
  type Column,
  type ColumnType,
  type Page,
  reasonOf,
  rowCountOf,
  unsupported,
} from "../column.ts";
import { PARQUET_MAGIC } from "../table_folder.ts";
import { type Chunk, chunkPages } from "./chunk_pages.ts";
import { withPandasColumns } from "./pandas_columns.ts";
import { type ValueType, valueTypeOf } from "./value_types.ts";
import { vectorPages } from "./vector_pages.ts";

/** The footer's length, and the magic bytes. */
const TRAILER_BYTES = 8;
const ENCRYPTED_MAGIC = "PARE";

export interface ParquetContents {
  readonly rowCount: number;
  readonly columns: readonly Column[];
}

/** Reads the footer. Throws if it is missing or corrupt. */
export function readParquetFooter(file: Deno.FsFile): ParquetContents {
  try {
    return contentsOf(parquetMetadata(footerOf(file), { geoparquet: false }));
  } catch (cause) {
    throw new Error(reasonOf(cause), { cause });
  }
}

function contentsOf(metadata: FileMetaData): ParquetContents {
  const root = parquetSchema(metadata);
  const chunks = chunksByColumn(metadata);
  const stored = root.children.map((node) =>
    columnOf(root, node, chunks.get(node.element.name) ?? [])
  );
  for (const [name, same] of Map.groupBy(stored, (column) => column.name)) {
    if (same.length > 1) throw new Error(`it has several columns named ${JSON.stringify(name)}`);
  }
  const rowCount = metadata.row_groups.reduce((sum, group) => sum + Number(group.num_rows), 0);
  if (rowCount !== Number(metadata.num_rows)) throw new Error("its footer has a wrong row count");
  return { rowCount, columns: withPandasColumns(stored, metadata) };
}

function footerOf(file: Deno.FsFile): ArrayBuffer {
  const { size } = file.statSync();
  const trailer = readRange(file, Math.max(0, size - TRAILER_BYTES), size);
  const magic = latin1(trailer.subarray(4));
  if (magic === ENCRYPTED_MAGIC) throw new Error("it is encrypted");
  if (magic !== PARQUET_MAGIC) {
    throw new Error(
      "it has no Parquet footer, so it is unfinished, truncated or of another format",
    );
  }
  const start = size - TRAILER_BYTES - new DataView(trailer.buffer).getUint32(0, true);
  if (start < 0) throw new Error("its footer has a wrong length");
  return readRange(file, start, size).buffer as ArrayBuffer;
}

function chunksByColumn({ row_groups: groups }: FileMetaData): Map<string, Chunk[]> {
  const chunks = new Map<string, Chunk[]>();
  for (const { columns, num_rows: rowCount } of groups) {
    for (const { meta_data: chunk, file_path: path, crypto_metadata: cipher } of columns) {
      if (path) throw new Error(`its rows are stored in ${path}`);
      if (chunk === undefined || cipher !== undefined) throw new Error("it is encrypted");
      chunks.getOrInsert(chunk.path_in_schema[0], []).push({
        start: Number(chunk.dictionary_page_offset || chunk.data_page_offset),
        codec: chunk.codec,
        valueCount: Number(chunk.num_values),
        rowCount: Number(rowCount),
      });
    }
  }
  return chunks;
}

function columnOf(root: SchemaTree, node: SchemaTree, chunks: readonly Chunk[]): Column {
  const path = [root, node];
  while (path.at(-1)!.children.length === 1) path.push(path.at(-1)!.children[0]);
  const values = valueTypeOf(path.at(-1)!.element);
  const isFlat = isFlatColumn(path);
  const listEnd = path.findLastIndex(isRepeated) + 1;
  const elementLevel = getMaxDefinitionLevel(path.slice(0, listEnd));
  return {
    name: node.element.name,
    type: isFlat ? values : nestedTypeOf(path, values),
    *pages(file: Deno.FsFile): Generator<Page> {
      for (const chunk of chunks) {
        const pages = chunkPages(file, chunk, path, values);
        yield* withRowCount(isFlat ? pages : vectorPages(pages, elementLevel), chunk.rowCount);
      }
    },
  };
}

function isRepeated({ element }: SchemaTree): boolean {
  return element.repetition_type === "REPEATED";
}

/** A list is a repeated leaf, or an annotated group with one or two levels below it. */
function nestedTypeOf([, ...nodes]: readonly SchemaTree[], values: ValueType): ColumnType {
  const { element, children } = nodes[0];
  const annotation = element.logical_type?.type ?? element.converted_type ?? "struct";
  if (children.length > 0 && annotation !== "LIST") return unsupported(annotation.toLowerCase());
  const isNested = nodes.length > 3 || nodes.at(-1)!.children.length > 0 ||
    nodes.filter(isRepeated).length !== 1;
  if (isNested) return unsupported("list of nested values");
  const name = `list of ${values.name}`;
  return values.kind === "float" ? { name, kind: "vector", format: "BYTES" } : unsupported(name);
}

/** Passes the pages on. A chunk with other than `rowCount` rows would shift the rows after it. */
function* withRowCount(pages: Iterable<Page>, rowCount: number): Generator<Page> {
  let left = rowCount;
  for (const page of pages) {
    left -= rowCountOf(page);
    if (left < 0) break;
    yield page;
  }
  if (left !== 0) throw new Error(`a row group does not have its ${rowCount} values`);
}
