// The long indexes of files, which the first worker reads into shared memory for all.
import { SHARED_INDEX_BYTES_MIN } from "../../commands/tables/version_memory.ts";
import { type FileIndex, indexBytesOf } from "../../table_format/file_format.ts";
import {
  type ByteSource,
  type Footer,
  readDescription,
  readIndex,
} from "../../table_format/file_reading.ts";
import { runLockFree } from "../background_work.ts";
import type { TableHost } from "../table_host.ts";
import { giveMemory, unitsOf } from "./table_memory.ts";

/** The index of a version that is not served is kept for this long after it was asked for. */
const UNSERVED_MS = 60_000;

interface Entry {
  readonly bytes: number;
  readonly index: Promise<FileIndex>;
  /** It is infinite until the index is shared. */
  keptUntilMs: number;
}

export class SharedIndexes {
  readonly #host: TableHost;
  readonly #entries = new Map<string, Entry>();

  constructor(host: TableHost) {
    this.#host = host;
    host.folder.onDeleted((fileName) => this.#drop(fileName));
  }

  /** Reads a file's footer and index, and shares a long index. Rejects with a `TableError`. */
  async read(fileName: string): Promise<[Footer, FileIndex]> {
    const { engine, folder } = this.#host;
    using file = folder.open(fileName);
    const footer = await runLockFree(engine, readDescription(file));
    const bytes = indexBytesOf(footer);
    if (bytes < SHARED_INDEX_BYTES_MIN) {
      return [footer, await runLockFree(engine, readIndex(file, footer))];
    }
    const entry = this.#entries.getOrInsertComputed(fileName, () => {
      // Reads need it even if memory is full. Eviction follows, or resident versions give way.
      engine.store.account.addTableFiles(unitsOf(bytes));
      return { bytes, index: this.#share(file, footer), keptUntilMs: Infinity };
    });
    try {
      const index = await entry.index;
      entry.keptUntilMs = engine.clock.nowMs() + UNSERVED_MS;
      return [footer, index];
    } catch (error) {
      this.#drop(fileName);
      throw error;
    }
  }

  dropUnless(isServed: (fileName: string) => boolean): void {
    const nowMs = this.#host.engine.clock.nowMs();
    for (const [fileName, { keptUntilMs }] of this.#entries) {
      if (keptUntilMs <= nowMs && !isServed(fileName)) this.#drop(fileName);
    }
  }

  async #share(file: ByteSource, footer: Footer): Promise<FileIndex> {
    const { engine, memory } = this.#host;
    const { fileName } = file;
    const bytes = new Uint8Array(new SharedArrayBuffer(indexBytesOf(footer)));
    const index = await runLockFree(engine, readIndex(file, footer, bytes));
    if (this.#entries.has(fileName)) await memory.announce({ fileName, index });
    return index;
  }

  #drop(fileName: string): void {
    const entry = this.#entries.get(fileName);
    if (entry === undefined) return;
    this.#entries.delete(fileName);
    giveMemory(this.#host.engine, entry.bytes);
    void this.#host.memory.announce({ fileName, index: null });
  }
}
