// The keys of a mayfly server at one point in time, which it sends as an RDB file in reply to SYNC.
import { fileCollection } from "../../rdb/file_collection.ts";
import { RdbFileReader } from "../../rdb/file_reader.ts";
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import type { LargeKey } from "./import_source.ts";
import { ReplicationLink } from "./replication_link.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import type { KeyConsumer, SourceFilter } from "./server_source.ts";
import { Spool } from "./spool.ts";

/** The server offers backups, but not to this user. */
export class BackupDenied extends Error {}

export class ServerBackup implements Disposable {
  readonly #spool: Spool;

  /**
   * Receives the selected keys into a temporary file in `folder`. Returns null if the server is
   * Redis or an earlier release.
   */
  static async receive(
    node: Endpoint,
    { database, match }: SourceFilter,
    folder: string,
  ): Promise<ServerBackup | null> {
    const options = ["rdb-match", match ?? "*"];
    if (database !== null) options.push("rdb-database", String(database));
    using link = new ReplicationLink(node);
    const spool = new Spool(folder);
    try {
      await link.receiveFile(options, spool);
      return new ServerBackup(spool);
    } catch (error) {
      spool[Symbol.dispose]();
      if (!(error instanceof ErrorReply)) throw error;
      if (/^ERR Unrecognized REPLCONF/.test(error.reason) || !await isMayfly(node)) return null;
      throw error.reason.startsWith("NOPERM") ? new BackupDenied(error.reason) : error;
    }
  }

  private constructor(spool: Spool) {
    this.#spool = spool;
  }

  /**
   * Passes each key to `take`, or to `takeLarge` if it is a collection above `valueBytesMax`.
   * Returns the code of the function libraries.
   */
  async read(
    take: KeyConsumer,
    takeLarge: (key: LargeKey, database: number) => Promise<void>,
    valueBytesMax: number,
  ): Promise<readonly Uint8Array[]> {
    const spool = this.#spool;
    let at = 0;
    const reader = new RdbFileReader((into) => {
      const count = spool.peekInto(into, at);
      at += count;
      return count;
    });
    // The mark that has ended the transfer follows the file.
    reader.isPreamble = true;
    reader.valueBytesMax = Math.min(reader.valueBytesMax, valueBytesMax);
    let buffer = new Uint8Array(0);
    while (reader.next()) {
      const { key, layout, expiresAtMs, database } = reader;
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
    return reader.libraries;
  }

  [Symbol.dispose](): void {
    this.#spool[Symbol.dispose]();
  }
}

/** Needs no permission, because a server checks that a command exists before anything else. */
async function isMayfly(node: Endpoint): Promise<boolean> {
  using link = new RetryingConnection(node);
  const reply = await link.query(["MGETX"]);
  return reply instanceof ErrorReply && reply.reason.includes("wrong number of arguments");
}
