// Decodes a Parquet column chunk, one page at a time.
//
// hyparquet's own readers would hold a whole row group as JavaScript values, round decimals and
// times, and ignore the pages' checksums.
import type { CompressionCodec, DecodedArray, Encoding, SchemaTree } from "hyparquet";
import { DEFAULT_PARSERS } from "hyparquet/src/convert.js";
import { readDataPage } from "hyparquet/src/datapage.js";
import { getMaxDefinitionLevel, getMaxRepetitionLevel } from "hyparquet/src/schema.js";
import { Cells, NULL_INDEX } from "../cells.ts";
import type { Page } from "../column.ts";
import { readRuns } from "./hybrid_runs.ts";
import { readerOf, type StoredPage, storedPages } from "./stored_pages.ts";
import type { ValueType } from "./value_types.ts";

/** The values of one column in one row group. */
export interface Chunk {
  readonly start: number;
  readonly codec: CompressionCodec;
  /** This includes nulls, and each element of a list. */
  readonly valueCount: number;
  readonly rowCount: number;
}

/** A page with one value per level. A value is null unless its definition level is the highest. */
export interface LevelPage extends Page {
  readonly definitionLevels: Int32Array;
  readonly repetitionLevels: Int32Array;
}

const LENGTH_BYTES = 4;

/** Yields the chunk's data pages. `schemaPath` leads from the schema's root to the column's leaf. */
export function* chunkPages(
  file: Deno.FsFile,
  { start, codec, valueCount }: Chunk,
  schemaPath: SchemaTree[],
  type: ValueType,
): Generator<LevelPage> {
  const decode = (bytes: Uint8Array, encoding: Encoding, count: number): Cells =>
    count === 0
      ? new Cells(type.format)
      : type.encode(readValues(bytes, encoding, count, schemaPath.at(-1)!));
  const definitionMax = getMaxDefinitionLevel(schemaPath);
  const pages = storedPages(file, start, codec);
  let dictionary = new Cells(type.format);
  for (let left = valueCount; left > 0;) {
    const page = pages.next().value;
    const { header } = page;
    if (header.type === "DICTIONARY_PAGE") {
      const count = header.dictionary_page_header!.num_values;
      if (!(count <= 8 * page.body.length)) throw new Error("a dictionary has a wrong length");
      dictionary = decode(page.body, "PLAIN", count);
      continue;
    }
    const details = header.data_page_header ?? header.data_page_header_v2;
    if (details === undefined) continue;
    const { num_values: count, encoding } = details;
    if (!(count >= 0 && count <= left)) throw new Error("a page has a wrong number of values");
    left -= count;
    if (count === 0) continue;
    const levelMaxima = [getMaxRepetitionLevel(schemaPath), definitionMax];
    const { levels: [repetitionLevels, definitionLevels], rest } = split(page, levelMaxima, count);
    const storedCount = countOf(definitionLevels, definitionMax);
    const isIndexed = encoding.endsWith("_DICTIONARY") && storedCount > 0;
    const cells = isIndexed ? dictionary : decode(rest, encoding, storedCount);
    const stored = isIndexed ? readIndexes(rest, storedCount, dictionary) : null;
    const indexes = storedCount === count
      ? stored
      : withNulls(stored, definitionLevels, definitionMax);
    yield { cells, indexes, definitionLevels, repetitionLevels };
  }
}

/** Returns a data page's repetition and definition levels, and the bytes of its values. */
function split(
  { header, levels: separate, body }: StoredPage,
  levelMaxima: readonly number[],
  count: number,
): { levels: Int32Array[]; rest: Uint8Array } {
  const { data_page_header: first, data_page_header_v2: second } = header;
  const boundary = second?.repetition_levels_byte_length;
  const parts = [separate.subarray(0, boundary), separate.subarray(boundary)];
  const encodings = [first?.repetition_level_encoding, first?.definition_level_encoding];
  let rest = body;
  const levels = levelMaxima.map((max, i) => {
    if (first !== undefined && max > 0) {
      if (encodings[i] !== "RLE") throw new Error(`levels in ${encodings[i]} are not supported`);
      parts[i] = afterLength(rest);
      rest = rest.subarray(LENGTH_BYTES + parts[i].length);
    }
    return readRuns(parts[i], 32 - Math.clz32(max), count);
  });
  return { levels, rest };
}

/** Returns the part of `bytes` whose length is at their start. */
function afterLength(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(LENGTH_BYTES, LENGTH_BYTES + readerOf(bytes).view.getUint32(0, true));
}

/** Decodes values of the leaf's physical type. A schema without levels makes hyparquet read none. */
function readValues(
  bytes: Uint8Array,
  encoding: Encoding,
  count: number,
  { element, path }: SchemaTree,
): DecodedArray {
  if (encoding === "RLE" && element.type === "BOOLEAN") {
    return readRuns(afterLength(bytes), 1, count);
  }
  if (encoding === "RLE") throw new Error(`${element.type} in RLE is not supported`);
  const header = {
    num_values: count,
    encoding,
    definition_level_encoding: "RLE",
    repetition_level_encoding: "RLE",
  } as const;
  return readDataPage(bytes, header, {
    pathInSchema: path,
    type: element.type!,
    element,
    schemaPath: [],
    codec: "UNCOMPRESSED",
    parsers: DEFAULT_PARSERS,
  }).dataPage;
}

function readIndexes(bytes: Uint8Array, count: number, dictionary: Cells): Int32Array {
  const indexes = readRuns(bytes.subarray(1), bytes[0], count);
  for (let i = 0; i < count; i++) {
    if (indexes[i] >>> 0 >= dictionary.count) throw new Error("a page refers to a missing value");
  }
  return indexes;
}

function countOf(levels: Int32Array, level: number): number {
  let count = 0;
  for (let i = 0; i < levels.length; i++) if (levels[i] === level) count++;
  return count;
}

/** Returns an index for each level. `stored` has those of the values, unless they are in order. */
function withNulls(stored: Int32Array | null, levels: Int32Array, levelMax: number): Int32Array {
  const indexes = new Int32Array(levels.length).fill(NULL_INDEX);
  let next = 0;
  for (let i = 0; i < levels.length; i++) {
    if (levels[i] !== levelMax) continue;
    indexes[i] = stored === null ? next : stored[next];
    next++;
  }
  return indexes;
}
