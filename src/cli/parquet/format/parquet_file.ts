// The columns of one Parquet file, as its footer describes them.
import type { FileMetaData } from "hyparquet";
import { parquetMetadata, parquetSchema } from "hyparquet/src/metadata.js";
import { latin1 } from "../../../bytes/latin1.ts";
import type { ValueType } from "../../../table_format/value_type.ts";
import { type ReadableFile, readRange } from "../../transfer/file_range.ts";
import { convertedCells } from "../cell_conversion.ts";
import {
  type Column,
  type ColumnType,
  convertedPages,
  type Page,
  type Reading,
  reasonOf,
  rowCountOf,
} from "../column.ts";
import { PARQUET_MAGIC } from "../table_folder.ts";
import { type Chunk, chunkPages, type LevelPage } from "./chunk_pages.ts";
import { columnShape, type Shape } from "./column_shape.ts";
import { nestedPages } from "./nested_pages.ts";
import { legacyCalendarOf } from "./spark_calendar.ts";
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

interface RowGroup {
  readonly rowCount: number;
  /** By the JSON of the names that lead to a leaf. */
  readonly chunks: ReadonlyMap<string, Chunk>;
}

/** Reads the footer. Throws if it is missing or corrupt. */
export function readParquetFooter(file: ReadableFile): ParquetContents {
  try {
    return contentsOf(parquetMetadata(footerOf(file), { geoparquet: false }));
  } catch (cause) {
    throw new Error(reasonOf(cause), { cause });
  }
}

function contentsOf(metadata: FileMetaData): ParquetContents {
  const root = parquetSchema(metadata);
  const groups = rowGroupsOf(metadata);
  const { types, generated } = writerSchemaOf(metadata);
  const calendar = legacyCalendarOf(metadata);
  const stored = root.children.map((node) => {
    const { name } = node.element;
    return columnOf(name, columnShape([root, node], types.get(name), calendar), groups);
  });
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

function footerOf(file: ReadableFile): ArrayBuffer {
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

function rowGroupsOf(metadata: FileMetaData): RowGroup[] {
  const { row_groups: groups, created_by: writer = "" } = metadata;
  const slackBytes = SHORT_CHUNK_WRITER.test(writer) ? DICTIONARY_HEADER_BYTES_MAX : 0;
  return groups.map(({ columns, num_rows: rowCount }) => {
    const chunks = new Map<string, Chunk>();
    for (const { meta_data: chunk, file_path: path, crypto_metadata: cipher } of columns) {
      if (path) throw new Error(`its rows are stored in ${path}`);
      if (chunk === undefined || cipher !== undefined) throw new Error("it is encrypted");
      const start = Number(chunk.dictionary_page_offset || chunk.data_page_offset);
      chunks.set(JSON.stringify(chunk.path_in_schema), {
        start,
        end: start + Number(chunk.total_compressed_size) + slackBytes,
        codec: chunk.codec,
        valueCount: Number(chunk.num_values),
        hasOnlyNulls: chunk.statistics?.null_count === chunk.num_values,
      });
    }
    return { rowCount: Number(rowCount), chunks };
  });
}

function columnOf(name: string, shape: Shape, groups: readonly RowGroup[]): Column {
  const isFlat = shape.parts.length === 0;
  return {
    name,
    type: shape.type,
    // The nulls of a nested column include its empty lists.
    hasOnlyNulls: isFlat && groups.length > 0 &&
      groups.every((group) => chunkOf(group, shape)?.hasOnlyNulls),
    *pages(file: ReadableFile, reading?: Reading): Generator<Page> {
      for (const group of groups) {
        const open = (leaf: Shape, type: ValueType): Iterator<LevelPage> =>
          convertedPages(leafPages(file, group, leaf), (it) => convertedCells(it, leaf.type, type));
        const rows = isFlat
          ? leafPages(file, group, shape)
          : nestedPages(shape, reading!.type, open, reading!.bytesMax);
        yield* withRowCount(rows, group.rowCount);
      }
    },
  };
}

function chunkOf({ chunks }: RowGroup, leaf: Shape): Chunk | undefined {
  return chunks.get(JSON.stringify(leaf.path.at(-1)!.path));
}

function leafPages(file: ReadableFile, group: RowGroup, leaf: Shape): Iterable<LevelPage> {
  const { path, decode } = leaf;
  const chunk = chunkOf(group, leaf);
  if (chunk === undefined) return [];
  const pages = chunkPages(file, chunk, path);
  return decode === undefined ? pages : convertedPages(pages, decode);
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
