// Reads and checks the parts of a version's file. Each function throws a `TableError` for a damaged one.
import { crc32 } from "node:zlib";
import type { WaitingWork } from "../runtime/pacing.ts";
import { CHUNK_BYTES } from "./file_builder.ts";
import {
  CRC_BYTES,
  FILE_FORMAT,
  FILE_MARK,
  type FileDescription,
  type FileIndex,
  indexBytesOf,
  isDescription,
  isSealed,
  TRAILER_BYTES,
} from "./file_format.ts";
import { PAGE_SLICES_MAX } from "./page_directory.ts";
import { PageScheme } from "./page_format.ts";
import { SCHEMA_BYTES_MAX } from "./schema.ts";
import { jsonIn } from "./stored_json.ts";
import { type TableError, unreadableFile } from "./table_error.ts";
import { WordBuffer } from "./word_buffer.ts";

/** A page has several of the longest rows only by a rare chance. A reader allocates this much. */
const PAGE_BYTES_MAX = 2 ** 28;
const CHECKED_PAGES_PER_STEP = 2 ** 16;

/** A file on a disk, or behind a connection. */
export interface ByteSource {
  /** Its name in errors. */
  readonly fileName: string;
  readonly bytes: number;
  /** Fills `into`, or throws a `TableError`. */
  read(into: Uint8Array, offset: number): WaitingWork;
}

export interface Footer extends FileDescription {
  readonly indexCrc: number;
}

/** Reads only the end of the file, and checks its length. */
export function* readDescription(source: ByteSource): WaitingWork<Footer> {
  const damaged = (): TableError =>
    unreadableFile(source.fileName, "its footer is damaged, or it was truncated");
  if (source.bytes < TRAILER_BYTES) throw damaged();
  const trailer = new Uint8Array(TRAILER_BYTES);
  yield* source.read(trailer, source.bytes - TRAILER_BYTES);
  const [mark, format, indexCrc, length, textCrc, ownCrc] = new Uint32Array(trailer.buffer);
  if (mark !== FILE_MARK || ownCrc !== crc32(trailer.subarray(0, -CRC_BYTES))) throw damaged();
  if (format !== FILE_FORMAT) {
    throw unreadableFile(source.fileName, "it was written by a later release");
  }
  const start = source.bytes - TRAILER_BYTES - length;
  if (length > SCHEMA_BYTES_MAX || start < 0) throw damaged();
  const text = new Uint8Array(length);
  yield* source.read(text, start);
  const description = crc32(text) === textCrc ? jsonIn(text, isDescription) : null;
  if (description === null) throw damaged();
  const { unitCount, unitBits } = description;
  if (unitCount * 2 ** unitBits + indexBytesOf(description) !== start) throw damaged();
  return { ...description, indexCrc };
}

/** Reads the index into `memory`, which has `indexBytesOf()` bytes from a multiple of four on. */
export function* readIndex(
  source: ByteSource,
  footer: Footer,
  memory: Uint8Array = new Uint8Array(indexBytesOf(footer)),
): WaitingWork<FileIndex> {
  const { pageCount, sliceCount, unitBits, unitCount } = footer;
  const unit = 2 ** unitBits;
  let crc = 0;
  for (let at = 0; at < memory.length; at += CHUNK_BYTES) {
    const part = memory.subarray(at, at + CHUNK_BYTES);
    yield* source.read(part, unitCount * unit + at);
    crc = crc32(part, crc);
  }
  const { buffer, byteOffset, length } = memory;
  const firstSlices = new Int32Array(buffer, byteOffset, pageCount + 1);
  const starts = new Uint32Array(buffer, byteOffset + length / 2, pageCount + 1);
  let isIntact = crc === footer.indexCrc && firstSlices[0] === 0 && starts[0] === 0 &&
    firstSlices[pageCount] === sliceCount && starts[pageCount] === unitCount;
  let unitsMax = 0;
  for (let page = 0; isIntact && page < pageCount; page++) {
    const slices = firstSlices[page + 1] - firstSlices[page];
    const units = starts[page + 1] - starts[page];
    isIntact = slices > 0 && slices <= PAGE_SLICES_MAX && units > 0;
    unitsMax = Math.max(unitsMax, units);
    if ((page + 1) % CHECKED_PAGES_PER_STEP === 0) yield null;
  }
  const pageBytesMax = unitsMax * unit;
  if (isIntact && pageBytesMax <= PAGE_BYTES_MAX) return { firstSlices, starts, pageBytesMax };
  throw unreadableFile(source.fileName, "its index is damaged");
}

/** Reads pages in order, a chunk at a time. */
export class PageScan {
  readonly scheme: PageScheme;
  /** The number of the page that `next()` returns. */
  number: number;
  readonly #unit: number;
  readonly #starts: Uint32Array;
  #chunk: WordBuffer = WordBuffer.of(0);
  /** The chunk's first page, and the one after its last. */
  #first: number = 0;
  #end: number;

  constructor(
    readonly source: ByteSource,
    description: FileDescription,
    { starts }: FileIndex,
    firstPage: number = 0,
  ) {
    const { seed, pageCount, binBits, unitBits } = description;
    this.scheme = new PageScheme(seed, pageCount, binBits);
    this.#unit = 2 ** unitBits;
    this.#starts = starts;
    this.number = firstPage;
    this.#end = firstPage;
  }

  get isDone(): boolean {
    return this.number === this.scheme.pageCount;
  }

  /** Returns the next page's header and rows, which are valid until the next call, or null if it is damaged. */
  *next(): WaitingWork<Uint8Array | null> {
    const { scheme, number } = this;
    if (number === this.#end) yield* this.#readChunk();
    const { u8, i32 } = this.#chunk;
    const at = this.#bytesBetween(this.#first, number);
    const bytes = this.#bytesBetween(number, number + 1);
    this.number++;
    const isIntact = isSealed(this.#chunk, at, bytes, scheme.markOf(number)) &&
      scheme.isIntact(i32, at >> 2, bytes - CRC_BYTES >> 2, number);
    return isIntact ? u8.subarray(at, at + 4 * i32[(at >> 2) + scheme.headerWords - 1]) : null;
  }

  *#readChunk(): WaitingWork {
    const { scheme: { pageCount }, number: first } = this;
    let end = first + 1;
    while (end < pageCount && this.#bytesBetween(first, end + 1) <= CHUNK_BYTES) end++;
    const bytes = this.#bytesBetween(first, end);
    this.#chunk = this.#chunk.withCapacity(bytes);
    yield* this.source.read(this.#chunk.u8.subarray(0, bytes), this.#bytesBetween(0, first));
    this.#first = first;
    this.#end = end;
  }

  #bytesBetween(first: number, end: number): number {
    return (this.#starts[end] - this.#starts[first]) * this.#unit;
  }
}
