// The value of a table's erased key: a list of the rows that are erased, but still in their files.
//
// It starts with a random stamp of two words. Each erasure appends a block for each version:
//
//   words 0, 1   the version's number and the time of its load, each modulo 2^32
//   words 2, 3   the rows that the version had before this erasure, as a float64
//   word 4       the block's length in words
//   word 5       the number of columns in which the rows have nulls
//   then         for each such column, its index and its nulls
//   then         for each row, the number of its key's words, and these words
//
// A rewrite lowers its version's row count, which alone outdates the blocks of the removed rows.
// Trimming them gives the log a new stamp.
import { joinBytes, type PiecewiseBytes, readPieces } from "../bytes/piecewise_bytes.ts";
import type { Version } from "./manifest.ts";
import { TableError } from "./table_error.ts";
import { WordBuffer } from "./word_buffer.ts";

/** It holds 1.4 million integer IDs of one version. A worker's sets take at most twice as much. */
export const ERASURE_LOG_BYTES_MAX: number = 16 * 2 ** 20;
export const LOG_STAMP_BYTES = 8;
const ROWS_BEFORE_AT = 8;
const LENGTH_WORD = 4;
const NULLS_WORD = 5;
const HEADER_WORDS = 6;

export interface ErasureLog extends PiecewiseBytes {
  readonly lengthBytes: number;
}

export interface ErasedRow {
  readonly key: Int32Array;
  /** The indexes of the columns in which it is null. */
  readonly nullColumns: readonly number[];
}

/** A block's place in the log, and its header. */
export interface LogBlock {
  readonly offset: number;
  readonly bytes: number;
  readonly number: number;
  readonly loadedAt: number;
  readonly rowsBefore: number;
}

const header = WordBuffer.of(4 * HEADER_WORDS);

export function newLogStamp(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(LOG_STAMP_BYTES));
}

export function blockBytes(
  { number, loadedAtMs }: Version,
  rowsBefore: number,
  rows: readonly ErasedRow[],
): Uint8Array {
  const nulls = new Map<number, number>();
  let keyWords = 0;
  for (const { key, nullColumns } of rows) {
    keyWords += 1 + key.length;
    for (const column of nullColumns) nulls.set(column, (nulls.get(column) ?? 0) + 1);
  }
  let at = HEADER_WORDS + 2 * nulls.size;
  const { u8, i32, view } = new WordBuffer(new Uint8Array(4 * (at + keyWords)));
  i32.set([number, loadedAtMs, 0, 0, i32.length, nulls.size, ...[...nulls].flat()]);
  view.setFloat64(ROWS_BEFORE_AT, rowsBefore, true);
  for (const { key } of rows) {
    i32[at] = key.length;
    i32.set(key, at + 1);
    at += 1 + key.length;
  }
  return u8;
}

/** Yields the blocks from `offset` on. Throws at one that is malformed. */
export function* blocksOf(log: ErasureLog, offset: number = LOG_STAMP_BYTES): Generator<LogBlock> {
  if (offset > log.lengthBytes) throw malformedLog();
  while (offset < log.lengthBytes) {
    if (offset + 4 * HEADER_WORDS > log.lengthBytes) throw malformedLog();
    readPieces(log, offset, 4 * HEADER_WORDS, header.u8);
    const { i32, view } = header;
    const bytes = 4 * i32[LENGTH_WORD];
    if (bytes < 4 * HEADER_WORDS || offset + bytes > log.lengthBytes) throw malformedLog();
    const rowsBefore = view.getFloat64(ROWS_BEFORE_AT, true);
    yield { offset, bytes, number: i32[0], loadedAt: i32[1], rowsBefore };
    offset += bytes;
  }
}

/** Whether a block's rows are in the version's present file. */
export function isBlockOf(block: LogBlock, { number, loadedAtMs, rowCount }: Version): boolean {
  return block.number === (number | 0) && block.loadedAt === (loadedAtMs | 0) &&
    block.rowsBefore <= rowCount;
}

/** Returns a block's pairs of a column and its nulls, and its keys with their lengths. Throws if it is malformed. */
export function readBlock(
  log: ErasureLog,
  { offset, bytes }: LogBlock,
): { nulls: Int32Array; keys: Int32Array } {
  const { u8, i32 } = new WordBuffer(new Uint8Array(bytes));
  readPieces(log, offset, bytes, u8);
  const keysAt = HEADER_WORDS + 2 * (i32[NULLS_WORD] >>> 0);
  let at = keysAt;
  while (at < i32.length && i32[at] > 0) at += 1 + i32[at];
  if (at !== i32.length) throw malformedLog();
  return { nulls: i32.subarray(HEADER_WORDS, keysAt), keys: i32.subarray(keysAt) };
}

/** Returns a log with only the blocks that these versions need, or null if it has no others. */
export function trimmedLog(log: ErasureLog, versions: readonly Version[]): Uint8Array | null {
  const byNumber = new Map(versions.map((version) => [version.number | 0, version]));
  const parts = [newLogStamp()];
  let hasOthers = false;
  for (const block of blocksOf(log)) {
    const version = byNumber.get(block.number);
    if (version !== undefined && isBlockOf(block, version)) {
      parts.push(new Uint8Array(block.bytes));
      readPieces(log, block.offset, block.bytes, parts.at(-1)!);
    } else hasOthers = true;
  }
  return hasOthers ? joinBytes(parts) : null;
}

function malformedLog(): TableError {
  return new TableError("the table is damaged: its list of erased IDs is malformed");
}
