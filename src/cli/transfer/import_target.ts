// The server that an import writes to, and the import's counters.
import type { CommandBatch } from "./command_batch.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import { ERROR, STATUS } from "../client/reply_reader.ts";
import { ErrorReply } from "../client/connection.ts";
import { RetryingConnection, type RetryingEndpoint } from "./retrying_connection.ts";

export class ImportTally {
  stored = 0;
  /** Function libraries loaded. */
  libraries = 0;
  /** Keys and libraries skipped because they already existed. */
  kept = 0;
  readonly skipped = new SkippedKeys();
}

export class ImportTarget {
  readonly link: RetryingConnection;
  readonly #tally: ImportTally;

  constructor(options: RetryingEndpoint, tally: ImportTally) {
    this.link = new RetryingConnection(options);
    this.#tally = tally;
  }

  close(): void {
    this.link.close();
  }

  /** Sends a batch with one command per key. Errors that `willRetry` accepts are not counted. */
  async store(
    batch: CommandBatch,
    database: number,
    willRetry: (entry: number, error: string) => boolean = () => false,
  ): Promise<void> {
    const { replies } = this.link, tally = this.#tally;
    await this.link.send(batch, database, 1, (entry) => {
      if (replies.kind === STATUS) tally.stored++;
      else if (replies.kind !== ERROR) tally.kept++;
      else {
        const reason = replies.text();
        if (reason.startsWith("BUSYKEY")) tally.kept++;
        else if (!willRetry(entry, reason)) tally.skipped.add(reason, batch.keyTextOf(entry));
      }
    });
  }

  /** Loads a function library. An existing library of that name is kept, unless `replaces`. */
  async loadLibrary(code: Uint8Array, replaces: boolean): Promise<void> {
    const text = new TextDecoder().decode(code), words = replaces ? ["REPLACE"] : [];
    try {
      await this.link.withRetries(() => this.link.request(["FUNCTION", "LOAD", ...words, text]));
      this.#tally.libraries++;
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      if (/already exists/.test(error.reason)) this.#tally.kept++;
      else this.#tally.skipped.add(error.reason, text.split("\n", 1)[0]);
    }
  }
}
