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
  type Reading,
  reasonOf,
  rowCountOf,
  unsupported,
} from "../column.ts";
import { OpenVector } from "../open_vector.ts";
import { PARQUET_MAGIC } from "../table_folder.ts";
import { type Chunk, chunkPages } from "./chunk_pages.ts";
import { listPages } from "./list_pages.ts";
import { storedIntegersOf, type ValueType, valueTypeOf } from "./value_types.ts";
import { writerSchemaOf } from "./writer_schema.ts";

/** The footer's length, and the magic bytes. */
const TRAILER_BYTES = 8;
const ENCRYPTED_MAGIC = "PARE";
/** Before 1.2.9, parquet-mr left a dictionary's header out of its chunk's size. */
const SHORT_CHUNK_WRITER = /^parquet-mr(?:$| version 1\.[0-2]\.)/;
const DICTIONARY_HEADER_BYTES_MAX = 100;

export interface ParquetContents {
  readonly rowCount: number;
  readonly columns: readonly Column[];
  /** The name and the version of the program that wrote the file. */
  readonly writer: string;
  /** The types that the writer's metadata gives to columns that the file does not store. */
  readonly declaredTypes: ReadonlyMap<string, ColumnType>;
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
  const { types, generated } = writerSchemaOf(metadata);
  const stored = root.children.map((node) =>
    columnOf(root, node, chunks.get(node.element.name) ?? [], types.get(node.element.name))
  );
  const storedByName = Map.groupBy(stored, (column) => column.name);
  for (const [name, same] of storedByName) {
    if (same.length > 1) throw new Error(`it has several columns named ${JSON.stringify(name)}`);
  }
  const rowCount = metadata.row_groups.reduce((sum, group) => sum + Number(group.num_rows), 0);
  if (rowCount !== Number(metadata.num_rows)) throw new Error("its footer has a wrong row count");
  return {
    rowCount,
    columns: [...generated.filter(({ name }) => !storedByName.has(name)), ...stored],
    writer: metadata.created_by ?? "",
    declaredTypes: new Map([...types].filter(([name]) => !storedByName.has(name))),
  };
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

function chunksByColumn(metadata: FileMetaData): Map<string, Chunk[]> {
  const { row_groups: groups, created_by: writer = "" } = metadata;
  const slackBytes = SHORT_CHUNK_WRITER.test(writer) ? DICTIONARY_HEADER_BYTES_MAX : 0;
  const chunks = new Map<string, Chunk[]>();
  for (const { columns, num_rows: rowCount } of groups) {
    for (const { meta_data: chunk, file_path: path, crypto_metadata: cipher } of columns) {
      if (path) throw new Error(`its rows are stored in ${path}`);
      if (chunk === undefined || cipher !== undefined) throw new Error("it is encrypted");
      const start = Number(chunk.dictionary_page_offset || chunk.data_page_offset);
      chunks.getOrInsert(chunk.path_in_schema[0], []).push({
        start,
        end: start + Number(chunk.total_compressed_size) + slackBytes,
        codec: chunk.codec,
        valueCount: Number(chunk.num_values),
        rowCount: Number(rowCount),
        hasOnlyNulls: chunk.statistics?.null_count === chunk.num_values,
      });
    }
  }
  return chunks;
}

function columnOf(
  root: SchemaTree,
  node: SchemaTree,
  chunks: readonly Chunk[],
  declared?: ColumnType,
): Column {
  const path = [root, node];
  while (path.at(-1)!.children.length === 1) path.push(path.at(-1)!.children[0]);
  const isFlat = isFlatColumn(path);
  const leaf = path.at(-1)!.element;
  const values = valueTypeOf(leaf, isFlat ? declared : declared?.element);
  const integers = storedIntegersOf(leaf);
  const listEnd = path.findLastIndex(isRepeated) + 1;
  const elementLevel = getMaxDefinitionLevel(path.slice(0, listEnd));
  return {
    name: node.element.name,
    type: isFlat ? values : nestedTypeOf(path, values, declared),
    // The nulls of a nested column include its empty lists.
    hasOnlyNulls: isFlat && chunks.length > 0 && chunks.every((chunk) => chunk.hasOnlyNulls),
    integerBytes: integers?.bytes,
    *pages(file: Deno.FsFile, { keepsIntegers, list }: Reading = {}): Generator<Page> {
      for (const chunk of chunks) {
        const pages = chunkPages(file, chunk, path, keepsIntegers ? integers! : values);
        const rows = isFlat ? pages : listPages(pages, elementLevel, list ?? new OpenVector());
        yield* withRowCount(rows, chunk.rowCount);
      }
    },
  };
}

function isRepeated({ element }: SchemaTree): boolean {
  return element.repetition_type === "REPEATED";
}

/** A list is a repeated leaf, or an annotated group with one or two levels below it. */
function nestedTypeOf(
  [, ...nodes]: readonly SchemaTree[],
  values: ValueType,
  declared?: ColumnType,
): ColumnType {
  const { element, children } = nodes[0];
  const annotation = element.logical_type?.type ?? element.converted_type ?? "struct";
  if (children.length > 0 && annotation !== "LIST") return unsupported(annotation.toLowerCase());
  const isNested = nodes.length > 3 || nodes.at(-1)!.children.length > 0 ||
    nodes.filter(isRepeated).length !== 1;
  if (isNested) return unsupported("list of nested values");
  return {
    name: `list of ${values.name}`,
    kind: values.kind === "float" ? "vector" : "unsupported",
    format: "BYTES",
    element: values,
    ...declared?.form && { form: declared.form },
  };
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
