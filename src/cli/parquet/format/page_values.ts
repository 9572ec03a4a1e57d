// Decodes the values of a Parquet page that has no dictionary, as their physical type.
import type { DataReader, DecodedArray, Encoding, SchemaElement, SchemaTree } from "hyparquet";
import { DEFAULT_PARSERS } from "hyparquet/src/convert.js";
import { readDataPage } from "hyparquet/src/datapage.js";
import { deltaBinaryUnpack } from "hyparquet/src/delta.js";
import { readPlain } from "hyparquet/src/plain.js";
import { readVarInt } from "hyparquet/src/thrift.js";
import { joinBytes } from "../../../bytes/piecewise_bytes.ts";
import { Cells, VARYING } from "../cells.ts";
import { RunReader } from "./hybrid_runs.ts";
import { afterLength, readerOf } from "./stored_pages.ts";

/** Returns the next `count` values of a page. */
export type ValueReader = (count: number) => Cells;

const INT96_BYTES = 12;
const DELTA_BLOCK_MULTIPLE = 128;
const DELTA_MINIBLOCK_MULTIPLE = 32;

/** `countAll` returns the number of the page's values, which some encodings need in advance. */
export function valueReader(
  bytes: Uint8Array,
  encoding: Encoding,
  leaf: SchemaTree,
  countAll: () => number,
): ValueReader {
  const { type } = leaf.element;
  if (encoding === "PLAIN" && type !== "BOOLEAN") return plainReader(bytes, leaf);
  if (encoding === "RLE") {
    if (type !== "BOOLEAN") throw new Error(`${type} in RLE is not supported`);
    const runs = new RunReader(afterLength(bytes), 1);
    return (count) => Cells.sharing(runs.read(count, 1));
  }
  // The decoders of these encodings return their own type, whatever the column's.
  const isFitting = encoding === "DELTA_BINARY_PACKED"
    ? type === "INT32" || type === "INT64"
    : !encoding.startsWith("DELTA_") || type?.endsWith("BYTE_ARRAY");
  if (!isFitting) throw new Error(`${type} in ${encoding} is not supported`);
  const values = decodeAll(bytes, encoding, countAll(), leaf);
  let at = 0;
  return (count) => {
    at += count;
    return cellsOf(values.slice(at - count, at), leaf.element);
  };
}

function plainReader(bytes: Uint8Array, { element }: SchemaTree): ValueReader {
  const reader = readerOf(bytes);
  const width = byteWidthOf(element);
  return (count) => {
    const start = reader.offset;
    const values = width === VARYING ? readPlain(reader, element.type!, count, undefined) : null;
    reader.offset += count * width;
    if (reader.offset > bytes.length) throw new Error("a page ends too early");
    if (values !== null) return cellsOf(values, element);
    return Cells.sharing(bytes.subarray(start, reader.offset), width);
  };
}

/** Returns the length of values that are a fixed number of bytes, and otherwise VARYING. */
function byteWidthOf({ type, type_length: length = 0 }: SchemaElement): number {
  if (type !== "FIXED_LEN_BYTE_ARRAY") return type === "INT96" ? INT96_BYTES : VARYING;
  if (length > 0) return length;
  throw new Error("its values have no length");
}

/** A boolean takes a word. */
function cellsOf(values: DecodedArray, element: SchemaElement): Cells {
  if (element.type === "BOOLEAN") return Cells.sharing(new Int32Array(values as number[]));
  if (!Array.isArray(values)) return Cells.sharing(values);
  const width = byteWidthOf(element);
  if (width === VARYING) {
    const cells = new Cells();
    for (const value of values) cells.addBytes(value);
    return cells;
  }
  if (values.some(({ length }) => length !== width)) throw new Error("a value has a wrong length");
  return Cells.sharing(joinBytes(values), width);
}

/** A schema without levels makes hyparquet read none. */
function decodeAll(
  bytes: Uint8Array,
  encoding: Encoding,
  count: number,
  { element, path }: SchemaTree,
): DecodedArray {
  if (encoding === "DELTA_BINARY_PACKED") checkDeltaHeader(readerOf(bytes), count);
  else if (encoding.startsWith("DELTA_")) checkLengths(bytes, encoding, count);
  const header = {
    num_values: count,
    encoding,
    definition_level_encoding: "RLE",
    repetition_level_encoding: "RLE",
  } as const;
  const { dataPage: values } = readDataPage(bytes, header, {
    pathInSchema: path,
    type: element.type!,
    element,
    schemaPath: [],
    codec: "UNCOMPRESSED",
    parsers: DEFAULT_PARSERS,
  });
  // The count of a page's values decides where each of its streams starts.
  if (encoding === "BYTE_STREAM_SPLIT" && bytes.length !== count * widthOf(values)) {
    throw new Error("a page has a wrong number of values");
  }
  return values;
}

function widthOf(values: DecodedArray): number {
  return Array.isArray(values) ? values[0].length : values.BYTES_PER_ELEMENT;
}

/** Checks a page of strings: the lengths that they share with the one before, then their own. */
function checkLengths(bytes: Uint8Array, encoding: Encoding, count: number): void {
  const reader = readerOf(bytes);
  const readLengths = (): Int32Array => {
    const lengths = new Int32Array(count);
    checkDeltaHeader({ ...reader }, count);
    deltaBinaryUnpack(reader, count, lengths);
    return lengths;
  };
  const shared = encoding === "DELTA_BYTE_ARRAY" ? readLengths() : new Int32Array(count);
  const own = readLengths();
  let left = bytes.length - reader.offset;
  for (let i = 0; i < count; i++) {
    const previous = i === 0 ? 0 : shared[i - 1] + own[i - 1];
    left -= own[i];
    if (own[i] < 0 || left < 0 || shared[i] < 0 || shared[i] > previous) {
      throw new Error("a string has a wrong length");
    }
  }
}

function checkDeltaHeader(reader: DataReader, count: number): void {
  const blockCount = readVarInt(reader);
  const miniblockCount = blockCount / readVarInt(reader);
  const isValid = blockCount > 0 && blockCount % DELTA_BLOCK_MULTIPLE === 0 &&
    miniblockCount % DELTA_MINIBLOCK_MULTIPLE === 0 && readVarInt(reader) === count;
  if (!isValid) throw new Error("a page of differences has a wrong header");
}
