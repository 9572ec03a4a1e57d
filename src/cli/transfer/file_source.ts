// An RDB file as the source of an import.
import { globMatches } from "../../bytes/glob.ts";
import { UnreadableValue } from "../../rdb/collection.ts";
import { fileCollection, type ReadRange } from "../../rdb/file_collection.ts";
import { RdbFileReader } from "../../rdb/file_reader.ts";
import { indexesOf } from "../../rdb/search_indexes.ts";
import { CommandBatch } from "./command_batch.ts";
import { readRange } from "./file_range.ts";
import { addRestore, addSet } from "./import_commands.ts";
import type { Definitions, ImportSource, SkippedPart, StoreBatch } from "./import_source.ts";
import type { ProgressLine } from "./progress_line.ts";
import { Spool } from "./spool.ts";

export interface KeyChoice {
  /** Selects keys. Null selects all keys. */
  readonly matches: ((key: Uint8Array) => boolean) | null;
  /** The only database to import, or null for all. */
  readonly database: number | null;
}

export interface FileImportOptions extends KeyChoice {
  readonly replaces: boolean;
  readonly skip?: readonly SkippedPart[];
  /** Keys that have expired by this time are skipped. The default is the current time. */
  readonly nowMs?: number;
  /** Replaces the size above which a collection is read in pages. */
  readonly valueBytesMax?: number;
}

/** Reads into the buffer. Returns the number of bytes read, or null at the end of the file. */
type Read = (into: Uint8Array) => number | null;

const STRING = 0;

/** Returns the test for a glob pattern, or null for no pattern. */
export function keyMatcher(match: string | null): KeyChoice["matches"] {
  if (match === null) return null;
  const pattern = new TextEncoder().encode(match);
  // As in SCAN, a lone star also matches the empty key.
  return (key) => match === "*" || globMatches(pattern, key);
}

/** Returns whether the reader's current key is chosen. */
export function isSelected(reader: RdbFileReader, { database, matches }: KeyChoice): boolean {
  return (database === null || database === reader.database) &&
    (matches === null || matches(reader.key));
}

/**
 * Opens an RDB file and validates all of it first, so that nothing is imported from a corrupt file.
 * A pipe is not validated in advance.
 */
export function openFile(
  path: string,
  choice: FileImportOptions,
  line: ProgressLine,
): ImportSource {
  const fail = (error: unknown): never => {
    throw new Error(`${path} cannot be read: ${(error as Error).message}`);
  };
  let file: Deno.FsFile;
  try {
    file = Deno.openSync(path, { read: true });
  } catch (error) {
    return fail(error);
  }
  const read: Read = (into) => file.readSync(into), close = () => file.close();
  try {
    const { isFile, size } = file.statSync();
    // A pipe cannot be read twice.
    if (isFile) {
      const reader = new RdbFileReader(read);
      for (let count = 0; reader.next(); count++) line.check(count, reader.readBytes / size);
      file.seekSync(0, Deno.SeekMode.Start);
    }
    const range: ReadRange = (start, end) => readRange(file, start, end);
    return new FileSource(read, choice, {
      size,
      isChecked: isFile,
      fail,
      close,
      ...isFile && { range },
    });
  } catch (error) {
    close();
    return fail(error);
  }
}

interface OpenedFile {
  readonly size: number;
  /** Whether the whole file has already been validated. */
  readonly isChecked: boolean;
  /** Whether other data may follow the keys. */
  readonly isPreamble?: boolean;
  /** Our clock minus that of the file's writer. */
  readonly clockOffsetMs?: number;
  /** Without this, each large collection is copied to a temporary file. */
  readonly range?: ReadRange;
  fail(error: unknown): never;
  close(): void;
}

export class FileSource implements ImportSource {
  readonly #reader: RdbFileReader;
  readonly #options: FileImportOptions;
  readonly #file: OpenedFile;
  /** Set if the reader's current key is large or of another database, and so ends the batch. */
  #hasUnusedKey = false;
  #isAtEnd = false;
  /** The copy of the current key, if it is large and the file has no `range`. */
  #spool: Spool | null = null;
  expired = 0;

  constructor(read: Read, choice: FileImportOptions, file: OpenedFile) {
    this.#reader = new RdbFileReader(read, !file.isChecked);
    this.#reader.isPreamble = file.isPreamble ?? false;
    this.#reader.clockOffsetMs = file.clockOffsetMs ?? 0;
    if (choice.valueBytesMax !== undefined) this.#reader.valueBytesMax = choice.valueBytesMax;
    if (file.range === undefined) {
      this.#reader.onUnbuffered = (bytes) => (this.#spool ??= new Spool()).write(bytes);
    }
    this.#options = choice;
    this.#file = file;
  }

  get part(): number {
    return this.#reader.readBytes / this.#file.size;
  }

  /** In a snapshot for a replica: the database that the stream of changes starts in. */
  get streamDatabase(): number {
    return Math.max(0, Number(this.#reader.properties.get("repl-stream-db") ?? 0));
  }

  definitions(): Definitions {
    const { skip = [], database } = this.#options;
    const { indexes, unreadable } = indexesOf(this.#reader, skip.includes("indexes"));
    return {
      codes: skip.includes("functions") ? [] : this.#reader.libraries,
      indexes: indexes.filter((index) => database === null || index.database === database),
      unreadable,
    };
  }

  close(): void {
    this.#takeSpool()?.[Symbol.dispose]();
    this.#file.close();
  }

  async transfer(store: StoreBatch): Promise<void> {
    const batch = new CommandBatch();
    for (;;) {
      const database = this.#fill(batch);
      if (database === null) return;
      await (batch.count > 0 ? store(batch, database) : this.#storeLarge(store));
    }
  }

  async #storeLarge(store: StoreBatch): Promise<void> {
    const { key, expiresAtMs, database } = this.#reader, layout = this.#reader.layout!;
    using spool = this.#takeSpool();
    const read: ReadRange = this.#file.range ??
      ((start, end) => spool!.peek(start - layout.start, end - layout.start));
    try {
      const collection = fileCollection(layout, read), { replaces } = this.#options;
      await store({ key, collection, expiresAtMs, replaces }, database);
    } catch (error) {
      if (!(error instanceof UnreadableValue)) throw error;
      this.#file.fail(
        new Error(`${JSON.stringify(new TextDecoder().decode(key))}: ${error.message}`),
      );
    }
  }

  #takeSpool(): Spool | null {
    const spool = this.#spool;
    this.#spool = null;
    return spool;
  }

  /**
   * Fills a batch with keys of one database and returns its number, or null at the end. The batch
   * stays empty if the next key is large.
   */
  #fill(batch: CommandBatch): number | null {
    const choice = this.#options, nowMs = choice.nowMs ?? Date.now();
    batch.clear();
    let database = -1;
    while (!batch.isFull && this.#nextKey()) {
      const reader = this.#reader;
      if (!isSelected(reader, choice)) continue;
      if (reader.expiresAtMs !== 0 && reader.expiresAtMs <= nowMs) {
        this.expired++;
        continue;
      }
      if (database >= 0 && (database !== reader.database || reader.layout !== null)) {
        this.#hasUnusedKey = true;
        break;
      }
      database = reader.database;
      if (reader.layout !== null) return database;
      this.#add(batch);
    }
    return batch.count === 0 ? null : database;
  }

  /** Advances to the next key. Returns false at the end, and on every later call. */
  #nextKey(): boolean {
    if (this.#hasUnusedKey) {
      this.#hasUnusedKey = false;
      return true;
    }
    this.#takeSpool()?.[Symbol.dispose]();
    try {
      this.#isAtEnd ||= !this.#reader.next();
    } catch (error) {
      this.#isAtEnd = true;
      this.#file.fail(error);
    }
    return !this.#isAtEnd;
  }

  #add(batch: CommandBatch): void {
    const reader = this.#reader, { replaces } = this.#options;
    if (reader.type !== STRING) {
      const write = (into: Uint8Array, at: number) => reader.writePayload(into, at);
      return addRestore(batch, reader, reader.payloadBytes, write, replaces);
    }
    reader.openText();
    addSet(batch, reader, reader.textIn, reader.textStart, reader.textEnd, replaces);
  }
}
