// The data of a server at one point in time, which it sends as an RDB file in reply to SYNC.
import { GATHERED_VALUE_BYTES_MIN } from "../../limits.ts";
import { fileCollection } from "../../rdb/file_collection.ts";
import { RdbFileReader } from "../../rdb/file_reader.ts";
import type { SavedIndex } from "../../rdb/saved_index.ts";
import { indexesOf } from "../../rdb/search_indexes.ts";
import { askOnce, type Endpoint, ErrorReply } from "../client/connection.ts";
import { type FileImportOptions, FileSource, isSelected, type KeyChoice } from "./file_source.ts";
import type { LargeKey, SkippedPart } from "./import_source.ts";
import type { ProgressLine } from "./progress_line.ts";
import { ReplicationLink } from "./replication_link.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import { awaitRunningSave } from "./running_save.ts";
import {
  type KeyConsumer,
  SCANNED_DATABASE_MAX,
  type ServerSource,
  type SourceFilter,
} from "./server_source.ts";
import { Spool } from "./spool.ts";

/** Where the file waits, and what shows its progress. The default folder is the system's. */
export interface Reception {
  readonly folder?: string;
  readonly line?: ProgressLine;
  readonly warn?: (message: string) => void;
}

export class ServerBackup implements Disposable {
  readonly libraries: readonly Uint8Array[];
  readonly indexes: readonly SavedIndex[];
  readonly #spool: Spool;
  readonly #source: ServerSource;

  /** Receives the file and validates all of it. Throws if it is refused, cut or unreadable. */
  static async receive(
    source: ServerSource,
    { database, match, skip }: SourceFilter & { readonly skip?: readonly SkippedPart[] },
    { folder, line, warn }: Reception,
  ): Promise<ServerBackup> {
    const { node } = source;
    const options = ["rdb-match", match ?? "*"];
    if (database !== null) {
      // A file does not show that a database is missing.
      if (database !== 0) await askOnce(node, ["SELECT", String(database)]);
      options.push("rdb-database", String(database));
    }
    using link = new ReplicationLink(node);
    // Only mayfly takes these options, so the readers of the file select the keys again.
    const selectsKeys = await link.offer(options);
    if (selectsKeys && skip?.includes("tables")) await link.offer(["rdb-skip", "tables"]);
    const spool = new Spool(folder);
    try {
      if (!selectsKeys && await isEarlyMayfly(node)) {
        throw new Error("its release sends no file of one point in time");
      }
      const receive = (from: ReplicationLink, takesSavedFile: boolean): Promise<boolean> => {
        const show = (): void =>
          line?.show(`${node.name}: received ${Math.floor(from.snapshotBytes / 2 ** 20)} MiB`);
        return from.receiveFile(spool, show, takesSavedFile);
      };
      const onWait = (): void => warn?.(`${node.name} is saving: waiting for that save to end`);
      const hasWaited = selectsKeys || await awaitRunningSave(node, onWait);
      if (!await receive(link, hasWaited)) {
        warn?.(`${node.name} does not show when its save began (allow INFO): asking for another`);
        link[Symbol.dispose]();
        using second = new ReplicationLink(node);
        await receive(second, true);
      }
      return new ServerBackup(spool, source, line);
    } catch (error) {
      spool[Symbol.dispose]();
      throw error;
    }
  }

  private constructor(spool: Spool, source: ServerSource, line: ProgressLine | undefined) {
    const reader = readerOf(spool, true);
    for (let count = 0; reader.next(); count++) {
      if (reader.database > SCANNED_DATABASE_MAX) throw new Error("it has too many databases");
      line?.check(count, reader.readBytes / spool.unreadBytes);
    }
    this.libraries = reader.libraries;
    this.indexes = indexesOf(reader).indexes;
    this.#spool = spool;
    this.#source = source;
  }

  /** Returns the keys as the source of an import. Closing it disposes of the backup. */
  open(choice: FileImportOptions): FileSource {
    const spool = this.#spool;
    const { node, clockOffsetMs } = this.#source;
    return new FileSource(
      readFromStart(spool),
      { ...choice, valueBytesMax: this.#valueBytesMax },
      {
        size: spool.unreadBytes,
        isChecked: true,
        isPreamble: true,
        clockOffsetMs,
        range: (start, end) => spool.peek(start, end),
        fail: (error) => {
          throw new Error(`the file of ${node.name} cannot be read: ${(error as Error).message}`);
        },
        close: () => this[Symbol.dispose](),
      },
    );
  }

  /** Passes each unexpired key to `take`, or to `takeLarge` if it is a large collection. */
  async read(
    choice: KeyChoice,
    take: KeyConsumer,
    takeLarge: (key: LargeKey, database: number) => Promise<void>,
  ): Promise<void> {
    const spool = this.#spool;
    const reader = readerOf(spool, false);
    reader.clockOffsetMs = this.#source.clockOffsetMs;
    reader.valueBytesMax = this.#valueBytesMax;
    const nowMs = Date.now();
    let buffer = new Uint8Array(0);
    while (reader.next()) {
      const { key, layout, expiresAtMs, database } = reader;
      if (!isSelected(reader, choice) || expiresAtMs !== 0 && expiresAtMs <= nowMs) continue;
      if (layout !== null) {
        const collection = fileCollection(layout, (start, end) => spool.peek(start, end));
        await takeLarge({ key, collection, expiresAtMs }, database);
        continue;
      }
      const { payloadBytes } = reader;
      if (buffer.length < payloadBytes) buffer = new Uint8Array(payloadBytes);
      reader.writePayload(buffer, 0);
      take(key, buffer.subarray(0, payloadBytes), expiresAtMs, database);
    }
  }

  [Symbol.dispose](): void {
    this.#spool[Symbol.dispose]();
  }

  get #valueBytesMax(): number {
    return Math.min(GATHERED_VALUE_BYTES_MIN, this.#source.valueBytesMax);
  }
}

/** Returns the search indexes of a mayfly server, or none if it does not send them. */
export async function readServerIndexes(node: Endpoint): Promise<readonly SavedIndex[]> {
  using link = new ReplicationLink(node);
  try {
    if (!await link.offer(["rdb-filter-only", "indexes"])) return [];
    using spool = new Spool();
    await link.receiveFile(spool, () => {});
    const reader = readerOf(spool, true);
    while (reader.next());
    return reader.indexes;
  } catch {
    return [];
  }
}

function readFromStart(spool: Spool): (into: Uint8Array) => number {
  let at = 0;
  return (into) => {
    const count = spool.peekInto(into, at);
    at += count;
    return count;
  };
}

function readerOf(spool: Spool, verifiesChecksum: boolean): RdbFileReader {
  const reader = new RdbFileReader(readFromStart(spool), verifiesChecksum);
  // The mark that has ended the transfer follows the file.
  reader.isPreamble = true;
  return reader;
}

/** Tells a release without `rdb-match` from Redis, and from a user who may not run REPLCONF. */
async function isEarlyMayfly(node: Endpoint): Promise<boolean> {
  using link = new RetryingConnection(node);
  const reasonOf = async (...words: string[]): Promise<string> => {
    const reply = await link.query(words);
    return reply instanceof ErrorReply ? reply.reason : "";
  };
  // A server checks that a command exists before it checks permissions.
  return (await reasonOf("MGETX")).includes("wrong number of arguments") &&
    (await reasonOf("REPLCONF", "rdb-match", "*")).includes("Unrecognized");
}
