// Reads the pages of a Parquet file, checks their checksums, and decompresses them.
import type { CompressionCodec, Compressors, DataReader, PageHeader } from "hyparquet";
import { parquetHeader } from "hyparquet/src/column.js";
import { decompressPage } from "hyparquet/src/datapage.js";
import { compressors } from "hyparquet-compressors";
import { crc32, gunzipSync, zstdDecompressSync } from "node:zlib";
import { readRange } from "../../transfer/file_range.ts";

export interface StoredPage {
  readonly header: PageHeader;
  /** The levels that a page of version 2 keeps in front of its compressed values. */
  readonly levels: Uint8Array;
  readonly body: Uint8Array;
}

/** A header's length is not stored, and its statistics may hold long values. */
const HEADER_BYTES_START = 1024;
const HEADER_BYTES_MAX = 16 * 1_048_576;

const COMPRESSORS: Compressors = {
  ...compressors,
  GZIP: (input, length) => gunzipSync(input, outputOptions(length)),
  ZSTD: (input, length) => zstdDecompressSync(input, outputOptions(length)),
};

function outputOptions(length: number): { maxOutputLength: number } {
  return { maxOutputLength: length + 1 };
}

/** Yields the pages from the offset `start` on. The caller knows where they end. */
export function* storedPages(
  file: Deno.FsFile,
  start: number,
  codec: CompressionCodec,
): Generator<StoredPage, never> {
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
    yield decompressed(header, bytes, codec);
    at = pageEnd;
  }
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

export function readerOf(bytes: Uint8Array): DataReader {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 };
}
