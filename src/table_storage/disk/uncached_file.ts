// Reads a table's file past the kernel's cache, so that the pages which clients read stay in it.
import fs from "node:fs";
import type { OpenTableFile } from "../../commands/tables/table_folder.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import type { ByteSource } from "../../table_format/file_reading.ts";

/** Direct reads are aligned to this, in the file and in memory. */
const BLOCK_BYTES = 4096;
const WASM_PAGES = 9;

/** Only the memory of WebAssembly is known to start at a block. Each running read has one of these. */
const spareBuffers: Uint8Array[] = [];

/** It uses the cache after all if the file has no name, or its file system refuses direct reads. */
export class UncachedFile implements ByteSource, Disposable {
  readonly fileName: string;
  readonly bytes: number;
  readonly #file: OpenTableFile;
  #fd: number | null = null;

  constructor(file: OpenTableFile) {
    this.fileName = file.fileName;
    this.bytes = file.bytes;
    this.#file = file;
    if (file.path === null || fs.constants.O_DIRECT === undefined) return;
    try {
      this.#fd = fs.openSync(file.path, fs.constants.O_DIRECT);
    } catch {
      // The other descriptor serves.
    }
  }

  *read(into: Uint8Array, offset: number): WaitingWork {
    let at = 0;
    while (at < into.length && this.#fd !== null) {
      const count = yield* resultOf(readDirect(this.#fd, into.subarray(at), offset + at));
      if (count === 0) this[Symbol.dispose]();
      at += count;
    }
    if (at < into.length) yield* this.#file.read(into.subarray(at), offset + at);
  }

  [Symbol.dispose](): void {
    if (this.#fd !== null) fs.close(this.#fd, () => {});
    this.#fd = null;
  }
}

/** Fills the start of `into`, and returns its length, or 0 after an error. */
async function readDirect(fd: number, into: Uint8Array, offset: number): Promise<number> {
  const aligned = spareBuffers.pop() ?? new Uint8Array(
    new WebAssembly.Memory({ initial: WASM_PAGES, maximum: WASM_PAGES }).buffer,
  );
  const head = offset % BLOCK_BYTES;
  const span = Math.min(
    aligned.length,
    Math.ceil((head + into.length) / BLOCK_BYTES) * BLOCK_BYTES,
  );
  const { promise, resolve } = Promise.withResolvers<number>();
  fs.read(fd, aligned, 0, span, offset - head, (error, count) => resolve(error ? 0 : count));
  const read = aligned.subarray(head, Math.min(await awaitInRuntime(promise), head + into.length));
  into.set(read);
  spareBuffers.push(aligned);
  return read.length;
}
