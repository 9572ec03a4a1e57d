// Decodes a Parquet column chunk, in steps of a bounded number of values.
//
// hyparquet's own readers would hold a whole row group as JavaScript values, round decimals and
// times, and ignore the pages' checksums.
import type { Encoding, SchemaTree } from "hyparquet";
import { getMaxDefinitionLevel, getMaxRepetitionLevel } from "hyparquet/src/schema.js";
import type { ReadableFile } from "../../transfer/file_range.ts";
import { Cells, NULL_INDEX } from "../cells.ts";
import type { Page } from "../column.ts";
import { RunReader } from "./hybrid_runs.ts";
import { valueReader } from "./page_values.ts";
import {
  afterLength,
  LENGTH_BYTES,
  type PageRange,
  type StoredPage,
  storedPages,
} from "./stored_pages.ts";

/** The values of one column in one row group. */
export interface Chunk extends PageRange {
  /** This includes nulls, and each element of a list. */
  readonly valueCount: number;
  /** This is false if the footer has no statistics. */
  readonly hasOnlyNulls: boolean;
}

/** A page with one value per level. A value is null unless its definition level is the highest. */
export interface LevelPage extends Page {
  readonly definitionLevels: Int32Array;
  readonly repetitionLevels: Int32Array;
}

/** The encoded levels of a page, and the highest level that its column can have. */
interface Levels {
  readonly bytes: Uint8Array;
  readonly max: number;
}

interface Dictionary {
  readonly cells: Cells;
  /** The room for the indexes of each step in turn. */
  readonly indexes: Int32Array;
}

/** DuckDB writes pages of 100 MB, which take several times as much once they are decoded. */
const STEP_VALUES = 8192;
/** By level: a step that has only this level, as one without nulls does. */
const EQUAL_LEVELS: Int32Array[] = [];

/** Yields the chunk's values, as their physical type. `schemaPath` leads from the schema's root to the column's leaf. */
export function* chunkPages(
  file: ReadableFile,
  chunk: Chunk,
  schemaPath: SchemaTree[],
): Generator<LevelPage> {
  const pages = storedPages(file, chunk);
  let dictionary: Dictionary | null = null;
  for (let left = chunk.valueCount; left > 0;) {
    const page = pages.next().value;
    const { header } = page;
    if (header.type === "DICTIONARY_PAGE") {
      if (dictionary !== null) throw new Error("a row group has several dictionaries");
      const cells = readDictionary(page, schemaPath.at(-1)!);
      dictionary = { cells, indexes: new Int32Array(Math.min(STEP_VALUES, left)) };
    } else if (header.type === "DATA_PAGE" || header.type === "DATA_PAGE_V2") {
      const { num_values: count, encoding } = header.data_page_header ??
        header.data_page_header_v2!;
      if (!(count >= 0 && count <= left)) throw new Error("a page has a wrong number of values");
      left -= count;
      if (count > 0) yield* steps(page, { count, encoding, dictionary }, schemaPath);
    }
  }
}

function readDictionary({ header, body }: StoredPage, leaf: SchemaTree): Cells {
  const { num_values: count, encoding } = header.dictionary_page_header!;
  if (!(count >= 0 && count <= 8 * body.length)) throw new Error("a dictionary has a wrong length");
  if (!/^PLAIN/.test(encoding)) throw new Error("a dictionary has a wrong encoding");
  if (count === 0) return new Cells();
  return valueReader(body, "PLAIN", leaf, () => count)(count);
}

/** How the values of a data page are stored. `count` includes the nulls. */
interface Layout {
  readonly count: number;
  readonly encoding: Encoding;
  readonly dictionary: Dictionary | null;
}

function* steps(
  page: StoredPage,
  { count, encoding, dictionary }: Layout,
  schemaPath: SchemaTree[],
): Generator<LevelPage> {
  const { levels: [repetition, definition], rest } = split(page, schemaPath);
  const countStored = (): number =>
    levelSteps(definition, count).reduce((sum, step) => sum + countOf(step, definition.max), 0);
  const openValues = (): (count: number) => Page => {
    if (encoding.endsWith("_DICTIONARY")) return indexReader(rest, dictionary);
    const read = valueReader(rest, encoding, schemaPath.at(-1)!, countStored);
    return (count) => ({ cells: read(count), indexes: null });
  };
  const repetitions = levelSteps(repetition, count);
  // A page of nulls may lack even the header of its encoding.
  let readValues: ((count: number) => Page) | undefined;
  for (const definitionLevels of levelSteps(definition, count)) {
    const storedCount = countOf(definitionLevels, definition.max);
    let stored: Page = { cells: new Cells(), indexes: null };
    if (storedCount > 0) {
      readValues ??= openValues();
      stored = readValues(storedCount);
    }
    const indexes = storedCount === definitionLevels.length
      ? stored.indexes
      : withNulls(stored.indexes, definitionLevels, definition.max);
    const repetitionLevels: Int32Array = repetitions.next().value;
    yield { cells: stored.cells, indexes, definitionLevels, repetitionLevels };
  }
}

/** Returns a data page's repetition and definition levels, and the bytes of its values. */
function split(
  { header, levels: separate, body }: StoredPage,
  schemaPath: SchemaTree[],
): { levels: Levels[]; rest: Uint8Array } {
  const { data_page_header: first, data_page_header_v2: second } = header;
  const boundary = second?.repetition_levels_byte_length;
  const parts = [separate.subarray(0, boundary), separate.subarray(boundary)];
  const encodings = [first?.repetition_level_encoding, first?.definition_level_encoding];
  const maxima = [getMaxRepetitionLevel(schemaPath), getMaxDefinitionLevel(schemaPath)];
  let rest = body;
  const levels = maxima.map((max, i) => {
    if (first !== undefined && max > 0) {
      if (encodings[i] !== "RLE") throw new Error(`levels in ${encodings[i]} are not supported`);
      parts[i] = afterLength(rest);
      rest = rest.subarray(LENGTH_BYTES + parts[i].length);
    }
    return { bytes: parts[i], max };
  });
  return { levels, rest };
}

function* levelSteps({ bytes, max }: Levels, count: number): Generator<Int32Array> {
  const runs = new RunReader(bytes, 32 - Math.clz32(max));
  for (let left = count; left > 0; left -= STEP_VALUES) {
    const length = Math.min(left, STEP_VALUES);
    if (max === 0 || runs.skipRun(length, max)) {
      EQUAL_LEVELS[max] ??= new Int32Array(STEP_VALUES).fill(max);
      yield EQUAL_LEVELS[max].subarray(0, length);
    } else yield runs.read(length, max);
  }
}

function indexReader(bytes: Uint8Array, dictionary: Dictionary | null): (count: number) => Page {
  if (!dictionary?.cells.count) throw new Error("a page refers to a missing dictionary");
  const { cells, indexes } = dictionary;
  const runs = new RunReader(bytes.subarray(1), bytes[0]);
  return (count) => ({ cells, indexes: runs.read(count, cells.count - 1, indexes) });
}

function countOf(levels: Int32Array, level: number): number {
  if (levels.buffer === EQUAL_LEVELS[level]?.buffer) return levels.length;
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
