// One worker's descriptors for the files of tables.
//
// Without persistence, the files are unlinked. Deno lets no thread use another's descriptor, so every
// worker opens such a file before it loses its name, and keeps it open until it is deleted.
import { readdirSync } from "node:fs";
import type { OpenTableFile, TableFolder } from "../../commands/tables/table_folder.ts";
import type { Bus } from "../../process/bus.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { NO_SUCH_FILE, TableError, unreadableFile } from "../../table_format/table_error.ts";
import type { BoundedStore } from "../../wal/disk/data_bounds.ts";
import { diskSpaceOf } from "../../wal/disk/disk_space.ts";
import { bytesForOtherFiles } from "../../wal/disk/space_policy.ts";
import { Descriptor, FileUse } from "./file_descriptor.ts";
import { RangeWriter } from "./range_writer.ts";

/** What the first worker reports to all. `path` is that of a temporary file. */
export interface FileEvent {
  readonly kind: "created" | "finished" | "deleted";
  readonly fileName: string;
  readonly path?: string;
}

/** Two writes of a load are in flight. A new buffer for each would cause full garbage collections. */
const SPARE_BUFFERS_MAX = 2;
const SPARE_BUFFER_BYTES = 2 ** 19 + 2 ** 16;

/** A file goes to disk while it is written, so that its commit need not wait for all of it. */
const SYNC_AHEAD_BYTES = 2 ** 23;

/** Returns the name of a file until it is finished. No backup copies it, and a start deletes it. */
export function partialNameOf(fileName: string): string {
  return fileName.replace(/^snapshot-(.*)\.mfs$/, "$1.tmp");
}

export class WorkerFolder implements TableFolder {
  /** The least recently used comes first. */
  readonly #descriptors = new Map<string, Descriptor>();
  /** Those of the unlinked files that are not finished. */
  readonly #writers = new Map<string, RangeWriter>();
  readonly #listeners: ((fileName: string) => void)[] = [];
  readonly #spareBuffers: Uint8Array[] = [];
  #syncing: Promise<void> | null = null;

  /** `path` is null if the files are temporary. `openMax` named files stay open. */
  constructor(
    readonly path: string | null,
    readonly openMax: number,
    bus: Bus,
    readonly store: BoundedStore,
  ) {
    bus.answer("table-file", (event) => this.#follow(event as FileEvent));
  }

  hasFiles(): boolean {
    return this.path !== null &&
      readdirSync(this.path).some((it) => it.startsWith("snapshot-table-"));
  }

  open(fileName: string, mayWait: boolean = true): OpenTableFile {
    const descriptors = this.#descriptors;
    const descriptor = descriptors.get(fileName) ?? this.#openNamed(fileName);
    descriptors.delete(fileName);
    descriptors.set(fileName, descriptor);
    return new FileUse(descriptor, mayWait);
  }

  async write(fileName: string, offset: number, bytes: Uint8Array): Promise<void> {
    const isShort = bytes.length <= SPARE_BUFFER_BYTES;
    const buffer = isShort
      ? this.#spareBuffers.pop() ?? new Uint8Array(SPARE_BUFFER_BYTES)
      : new Uint8Array(bytes.length);
    buffer.set(bytes);
    try {
      if (this.#isShortOfSpace()) {
        throw new Error("the disk has filled, and the WAL needs the rest");
      }
      using own = this.path === null
        ? null
        : new RangeWriter(`${this.path}/${partialNameOf(fileName)}`);
      const writer = own ?? this.#writers.get(fileName);
      if (writer === undefined) throw new Error("it was deleted");
      await awaitInRuntime(writer.write(buffer.subarray(0, bytes.length), offset));
      const endsStretch = offset % SYNC_AHEAD_BYTES + bytes.length >= SYNC_AHEAD_BYTES;
      if (own !== null && endsStretch) this.#syncAhead(own);
    } catch (error) {
      const reason = error instanceof Deno.errors.NotFound
        ? "it was deleted, as happens when the server restarts"
        : (error as Error).message;
      throw new TableError(`the version's file cannot be written: ${reason}`);
    } finally {
      if (isShort && this.#spareBuffers.length < SPARE_BUFFERS_MAX) this.#spareBuffers.push(buffer);
    }
  }

  onDeleted(listener: (fileName: string) => void): void {
    this.#listeners.push(listener);
  }

  /** The sync that finishes the file reports any error, through its own descriptor. */
  #syncAhead(writer: RangeWriter): void {
    this.#syncing ??= writer.sync().catch(() => {}).then(() => {
      this.#syncing = null;
    });
  }

  #isShortOfSpace(): boolean {
    const { path, store } = this;
    return path !== null && bytesForOtherFiles(diskSpaceOf(path), store.uncompressedBytes()) < 0;
  }

  #openNamed(fileName: string): Descriptor {
    if (this.path === null) throw unreadableFile(fileName, NO_SUCH_FILE);
    if (this.#descriptors.size >= this.openMax) {
      this.#close(this.#descriptors.keys().next().value!);
    }
    try {
      return new Descriptor(fileName, `${this.path}/${fileName}`, true);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      throw unreadableFile(fileName, code === "ENOENT" ? NO_SUCH_FILE : message);
    }
  }

  #close(fileName: string): void {
    this.#descriptors.get(fileName)?.release();
    this.#descriptors.delete(fileName);
  }

  /** Returns null, or the reason for which a new file cannot be opened. */
  #follow({ kind, fileName, path }: FileEvent): string | null {
    if (kind === "created") {
      try {
        this.#descriptors.set(fileName, new Descriptor(fileName, path!, false));
        this.#writers.set(fileName, new RangeWriter(path!));
        return null;
      } catch (error) {
        return (error as Error).message;
      }
    }
    this.#writers.get(fileName)?.[Symbol.dispose]();
    this.#writers.delete(fileName);
    if (kind === "finished") return null;
    this.#close(fileName);
    if (this.#writers.size === 0) this.#spareBuffers.length = 0;
    for (const listener of this.#listeners) listener(fileName);
    return null;
  }
}
