// Reads the pages of a Parquet file, checks their checksums, and decompresses them.
import type { CompressionCodec, Compressors, DataReader, PageHeader } from "hyparquet";
import { parquetHeader } from "hyparquet/src/column.js";
import { decompressPage } from "hyparquet/src/datapage.js";
import { compressors } from "hyparquet-compressors";
import { brotliDecompressSync, crc32, gunzipSync, zstdDecompressSync } from "node:zlib";
import { type ReadableFile, readRange } from "../../transfer/file_range.ts";
import { decompressBlock, decompressFramesOrBlock } from "./lz4_blocks.ts";

/** The offsets between which a column chunk's pages are stored, and their compression. */
export interface PageRange {
  readonly start: number;
  readonly end: number;
  readonly codec: CompressionCodec;
}

export interface StoredPage {
  readonly header: PageHeader;
  /** The levels that a page of version 2 keeps in front of its compressed values. */
  readonly levels: Uint8Array;
  readonly body: Uint8Array;
}

/** A header's length is not stored, and its statistics may hold long values. */
const HEADER_BYTES_START = 1024;
const HEADER_BYTES_MAX = 16 * 1_048_576;
/** The faster decoder of Snappy copies its input and its output, and never frees that memory. */
const WASM_PAGE_BYTES_MAX = 8 * 1_048_576;
const ZLIB_CHUNK_BYTES_MIN = 64;
export const LENGTH_BYTES = 4;

const COMPRESSORS: Compressors = {
  SNAPPY: (input, length) =>
    decompressPage(input, length, "SNAPPY", length > WASM_PAGE_BYTES_MAX ? {} : compressors),
  GZIP: (input, length) => gunzipSync(input, outputOptions(length)),
  BROTLI: (input, length) => brotliDecompressSync(input, outputOptions(length)),
  ZSTD: (input, length) => zstdDecompressSync(input, outputOptions(length)),
  LZ4: decompressFramesOrBlock,
  LZ4_RAW: decompressBlock,
};

/** An output that fits into one chunk is not copied. */
function outputOptions(length: number): { maxOutputLength: number; chunkSize: number } {
  return { maxOutputLength: length + 1, chunkSize: Math.max(length + 1, ZLIB_CHUNK_BYTES_MIN) };
}

/** Yields the pages of a range. The caller knows how many it needs. */
export function* storedPages(file: ReadableFile, range: PageRange): Generator<StoredPage, never> {
  const limit = Math.min(range.end, file.statSync().size);
  for (let at = range.start;;) {
    const { header, end } = readHeader(file, at, limit);
    const pageEnd = end + header.compressed_page_size;
    if (!(pageEnd >= end && pageEnd <= limit)) {
      throw new Error(`the page at byte ${at} has a wrong length`);
    }
    yield decompressed(header, checked(header, readRange(file, end, pageEnd), at), range.codec);
    at = pageEnd;
  }
}

function checked({ crc }: PageHeader, bytes: Uint8Array, at: number): Uint8Array {
  if (crc === undefined || crc >>> 0 === crc32(bytes)) return bytes;
  throw new Error(`the page at byte ${at} has a wrong checksum`);
}

function decompressed(header: PageHeader, bytes: Uint8Array, codec: CompressionCodec): StoredPage {
  const details = header.data_page_header_v2;
  const levelBytes = details === undefined
    ? 0
    : details.repetition_levels_byte_length + details.definition_levels_byte_length;
  const rest = bytes.subarray(levelBytes);
  const length = header.uncompressed_page_size - levelBytes;
  const isCompressed = details?.is_compressed !== false && length !== 0;
  const body = isCompressed ? decompressPage(rest, length, codec, COMPRESSORS) : rest;
  return { header, levels: bytes.subarray(0, levelBytes), body };
}

function readHeader(
  file: ReadableFile,
  start: number,
  limit: number,
): { header: PageHeader; end: number } {
  for (let length = HEADER_BYTES_START; start < limit; length *= 16) {
    const reader = readerOf(readRange(file, start, Math.min(start + length, limit)));
    try {
      return { header: parquetHeader(reader), end: start + reader.offset };
    } catch {
      if (length >= HEADER_BYTES_MAX) break;
    }
  }
  throw new Error(`the page at byte ${start} has no valid header`);
}

export function readerOf(bytes: Uint8Array): DataReader {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 };
}

/** Returns the part of `bytes` whose length is at their start. */
export function afterLength(bytes: Uint8Array): Uint8Array {
  const end = LENGTH_BYTES + readerOf(bytes).view.getUint32(0, true);
  if (end > bytes.length) throw new Error("a page ends too early");
  return bytes.subarray(LENGTH_BYTES, end);
}
