// Turns a version's pages into the bytes of its file.
import { crc32 } from "node:zlib";
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import {
  descriptionBytes,
  FILE_FORMAT,
  FILE_MARK,
  type FileContents,
  sealPage,
  TRAILER_BYTES,
  unitsOf,
} from "./file_format.ts";
import type { Directory } from "./page_directory.ts";
import { WordBuffer } from "./word_buffer.ts";

export const CHUNK_BYTES: number = 2 ** 19;

/** A range of the file. Its bytes are valid until the next page is added. */
export interface FileChunk {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export class FileBuilder {
  readonly #starts: Uint32Array;
  #chunk: WordBuffer = WordBuffer.of(0);
  #chunkBytes: number = 0;
  #offset: number = 0;
  #page: number = 0;

  constructor(readonly directory: Directory, readonly unitBits: number) {
    this.#starts = new Uint32Array(directory.pageCount + 1);
  }

  /** Whether it is time to `take()` a chunk. */
  get isFull(): boolean {
    return this.#chunkBytes >= CHUNK_BYTES;
  }

  /** Adds the next page's header and rows. For null it adds a page that readers find damaged. */
  add(page: Uint8Array | null, unitsMin: number = 0): void {
    const at = this.#chunkBytes;
    const length = page?.length ?? 0;
    const units = Math.max(unitsMin, unitsOf(length, this.unitBits));
    const bytes = units * 2 ** this.unitBits;
    this.#chunk = this.#chunk.withCapacity(at + bytes, at);
    this.#chunk.u8.fill(0, at + length, at + bytes);
    if (page !== null) {
      this.#chunk.u8.set(page, at);
      sealPage(this.#chunk, at, bytes);
    }
    this.#chunkBytes += bytes;
    this.#starts[this.#page + 1] = this.#starts[this.#page] + units;
    this.#page++;
  }

  /** Returns the pages that were added since the last call. */
  take(): FileChunk {
    const chunk = { offset: this.#offset, bytes: this.#chunk.u8.subarray(0, this.#chunkBytes) };
    this.#offset += this.#chunkBytes;
    this.#chunkBytes = 0;
    return chunk;
  }

  /** Yields the rest of the file, once all pages have been added. */
  *finish(contents: FileContents): Generator<FileChunk> {
    const { directory: { pageCount, binBits, sliceCount, firstSlices }, unitBits } = this;
    if (this.#chunkBytes > 0) yield this.take();
    const unitCount = this.#starts[pageCount];
    const numbers = { pageCount, binBits, sliceCount, unitBits, unitCount };
    const description = descriptionBytes({ ...contents, ...numbers });
    let indexCrc = 0;
    for (const words of [firstSlices, this.#starts]) {
      for (const chunk of this.#chunksOf(bytesOf(words))) {
        indexCrc = crc32(chunk.bytes, indexCrc);
        yield chunk;
      }
    }
    const trailer = new Uint32Array(TRAILER_BYTES / 4);
    trailer.set([FILE_MARK, FILE_FORMAT, indexCrc, description.length, crc32(description)]);
    trailer[trailer.length - 1] = crc32(bytesOf(trailer.subarray(0, -1)));
    yield* this.#chunksOf(joinBytes([description, bytesOf(trailer)]));
  }

  *#chunksOf(all: Uint8Array): Generator<FileChunk> {
    for (let at = 0; at < all.length; at += CHUNK_BYTES) {
      const chunk = { offset: this.#offset, bytes: all.subarray(at, at + CHUNK_BYTES) };
      this.#offset += chunk.bytes.length;
      yield chunk;
    }
  }
}

function bytesOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
