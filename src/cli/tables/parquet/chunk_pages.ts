// Reads a Parquet column chunk one page at a time, and checks the pages' checksums.
//
// hyparquet decodes each page. Its own readers would hold a whole row group as JavaScript values,
// round decimals and times, and ignore the checksums.
import type { ColumnMetaData, Compressors, DecodedArray, PageHeader, SchemaTree } from "hyparquet";
import { parquetHeader } from "hyparquet/src/column.js";
import { DEFAULT_PARSERS } from "hyparquet/src/convert.js";
import { decompressPage, readDataPage, readDataPageV2 } from "hyparquet/src/datapage.js";
import { readPlain } from "hyparquet/src/plain.js";
import { getMaxDefinitionLevel } from "hyparquet/src/schema.js";
import { compressors } from "hyparquet-compressors";
import { brotliDecompressSync, crc32, gunzipSync, zstdDecompressSync } from "node:zlib";
import { readRange } from "../../transfer/file_range.ts";
import { Cells, NULL_INDEX } from "../cells.ts";
import type { Page } from "../column.ts";
import type { ValueType } from "./value_types.ts";

/** The values of one column in one row group. */
export interface Chunk {
  readonly start: number;
  readonly codec: ColumnMetaData["codec"];
  /** This includes nulls, and each element of a list. */
  readonly valueCount: number;
  readonly rowCount: number;
}

/** A page with one value per level. A value is null unless its definition level is the highest. */
export interface LevelPage extends Page {
  readonly definitionLevels: ArrayLike<number>;
  readonly repetitionLevels: ArrayLike<number>;
}

/** A header's length is not stored, and its statistics may hold long values. */
const HEADER_BYTES_START = 1024;
const HEADER_BYTES_MAX = 16 * 1_048_576;
/** hyparquet unpacks indexes of up to 24 bits correctly. */
const DICTIONARY_VALUES_MAX = 2 ** 24;

const COMPRESSORS: Compressors = {
  ...compressors,
  GZIP: (input, length) => gunzipSync(input, outputOptions(length)),
  BROTLI: (input, length) => brotliDecompressSync(input, outputOptions(length)),
  ZSTD: (input, length) => zstdDecompressSync(input, outputOptions(length)),
};

function outputOptions(length: number): { maxOutputLength: number } {
  return { maxOutputLength: length + 1 };
}

/** Yields the chunk's data pages. `schemaPath` leads from the schema's root to the column's leaf. */
export function* chunkPages(
  file: Deno.FsFile,
  { start, codec, valueCount }: Chunk,
  schemaPath: SchemaTree[],
  type: ValueType,
): Generator<LevelPage> {
  const { element, path } = schemaPath.at(-1)!;
  const decoder = {
    pathInSchema: path,
    type: element.type!,
    element,
    schemaPath,
    codec,
    parsers: DEFAULT_PARSERS,
    compressors: COMPRESSORS,
  };
  const encode = (values: DecodedArray): Cells =>
    values.length === 0 ? new Cells(type.format) : type.encode(values);
  const levelMax = getMaxDefinitionLevel(schemaPath);
  const pages = storedPages(file, start);
  let dictionary = new Cells(type.format);
  for (let left = valueCount; left > 0;) {
    const { header, bytes } = pages.next().value;
    const unpack = (): Uint8Array =>
      decompressPage(bytes, header.uncompressed_page_size, codec, COMPRESSORS);
    if (header.type === "DICTIONARY_PAGE") {
      const count = header.dictionary_page_header!.num_values;
      if (count > DICTIONARY_VALUES_MAX) throw new Error(`a dictionary has ${count} values`);
      dictionary = encode(readPlain(readerOf(unpack()), decoder.type, count, element.type_length));
      continue;
    }
    const details = header.data_page_header ?? header.data_page_header_v2;
    if (details === undefined) continue;
    const count = details.num_values;
    if (!(count >= 0 && count <= left)) throw new Error("a page has a wrong number of values");
    left -= count;
    if (count === 0) continue;
    const { dataPage, definitionLevels = [], repetitionLevels } = header.data_page_header
      ? readDataPage(unpack(), header.data_page_header, decoder)
      : readDataPageV2(bytes, header, decoder);
    const stored = details.encoding.endsWith("_DICTIONARY") ? dataPage as number[] : null;
    const cells = stored === null ? encode(dataPage) : dictionary;
    const indexes = stored === null && cells.count === count
      ? null
      : indexesOf(count, definitionLevels, levelMax, stored, cells.count);
    yield { cells, indexes, definitionLevels, repetitionLevels };
  }
}

/** Returns the index of each value among `cellCount` cells. `stored` has those of a dictionary. */
function indexesOf(
  count: number,
  levels: ArrayLike<number>,
  levelMax: number,
  stored: ArrayLike<number> | null,
  cellCount: number,
): Int32Array {
  const indexes = new Int32Array(count);
  let next = 0;
  for (let i = 0; i < count; i++) {
    if (levelMax > 0 && levels[i] !== levelMax) indexes[i] = NULL_INDEX;
    else {
      const index = stored === null ? next : stored[next];
      if (!(index >= 0 && index < cellCount)) throw new Error("a page refers to a missing value");
      indexes[i] = index;
      next++;
    }
  }
  return indexes;
}

function* storedPages(
  file: Deno.FsFile,
  start: number,
): Generator<{ header: PageHeader; bytes: Uint8Array }, never> {
  const fileBytes = file.statSync().size;
  for (let at = start;;) {
    const { header, end } = readHeader(file, at, fileBytes);
    const pageEnd = end + header.compressed_page_size;
    if (!(pageEnd >= end && pageEnd <= fileBytes)) {
      throw new Error(`the page at byte ${at} has a wrong length`);
    }
    const bytes = readRange(file, end, pageEnd);
    if (header.crc !== undefined && header.crc >>> 0 !== crc32(bytes)) {
      throw new Error(`the page at byte ${at} has a wrong checksum`);
    }
    yield { header, bytes };
    at = pageEnd;
  }
}

function readHeader(
  file: Deno.FsFile,
  start: number,
  fileBytes: number,
): { header: PageHeader; end: number } {
  for (let length = HEADER_BYTES_START; start < fileBytes; length *= 16) {
    const reader = readerOf(readRange(file, start, Math.min(start + length, fileBytes)));
    try {
      return { header: parquetHeader(reader), end: start + reader.offset };
    } catch {
      if (length >= HEADER_BYTES_MAX) break;
    }
  }
  throw new Error(`the page at byte ${start} has no valid header`);
}

function readerOf(bytes: Uint8Array): { view: DataView; offset: number } {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 };
}
