// The server that an import writes to, and the import's counters.
import { CommandBatch } from "./command_batch.ts";
import type { Definitions } from "./import_source.ts";
import { DATABASE_MAX } from "./server_source.ts";
import { addCommand } from "./import_commands.ts";
import { textOf, type Words } from "./log_reader.ts";
import { commandsFor, isCollection, PAYLOAD_BYTES_MAX } from "./value_commands.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import { ERROR, LIST, STATUS } from "../client/reply_reader.ts";
import { ErrorReply } from "../client/connection.ts";
import { RetryingConnection, type RetryingEndpoint } from "./retrying_connection.ts";

/**
 * The number of batches in flight. Connections are assigned to the server's workers at random, so
 * with fewer of them, all might land on one worker.
 */
export const CONNECTIONS = 8;
const BAD_FORMAT = "ERR Bad data format";
const EXPANDS_TOO_MUCH = "decompresses to more than";
export const NO_SUCH_DATABASE = `the target has only the databases 0 to ${DATABASE_MAX}`;
export const UNREADABLE_MODULE_DATA = "the data of these module types is not supported";

/** Throws if the error means that the target accepts no writes, whatever their keys. */
export function checkTargetError(target: string, reason: string): void {
  if (/^(?:OOM|MISCONF|NOAUTH) /.test(reason)) throw new ErrorReply(target, "a write", reason);
}

/** Loads function libraries and creates search indexes. Existing indexes are kept. */
export async function storeDefinitions(
  { codes, commands = [], unreadable = [] }: Definitions,
  target: Pick<ImportTarget, "loadLibrary" | "changeIndex">,
  replaces: boolean,
  { skipped }: ImportTally,
): Promise<void> {
  for (const code of codes) await target.loadLibrary(code, replaces);
  for (const command of commands) await target.changeIndex(command);
  for (const name of unreadable) skipped.add(UNREADABLE_MODULE_DATA, name);
}

export class ImportTally {
  stored = 0;
  /** Function libraries loaded. */
  libraries = 0;
  /** Search indexes created. */
  indexes = 0;
  /** Keys, libraries and indexes skipped because they already existed. */
  kept = 0;
  readonly skipped = new SkippedKeys();
}

export class ImportTarget {
  readonly link: RetryingConnection;
  readonly #tally: ImportTally;

  /** With `stopsWhenFull`, an exception is thrown if the target is out of memory or disk space. */
  constructor(options: RetryingEndpoint, tally: ImportTally, readonly stopsWhenFull = false) {
    this.link = new RetryingConnection(options);
    this.#tally = tally;
  }

  close(): void {
    this.link.close();
  }

  /**
   * Sends a batch with one command per key. An error is not counted if `willRetry` returns true.
   */
  async store(
    batch: CommandBatch,
    database: number,
    willRetry: (entry: number, error: string) => boolean = () => false,
  ): Promise<void> {
    const { replies } = this.link, tally = this.#tally;
    if (database > DATABASE_MAX) {
      for (let i = 0; i < batch.count; i++) tally.skipped.add(NO_SUCH_DATABASE, batch.keyTextOf(i));
      return;
    }
    // Only the last entry can be oversized, because a batch ends with the entry that fills it.
    const [last] = batch.length > PAYLOAD_BYTES_MAX ? batch.commands(batch.count - 1) : [];
    if (textOf(last?.[0]) === "RESTORE" && isCollection(last[3])) {
      await this.#storeInPieces(last, database);
      batch.removeLast();
    }
    const expanding: number[] = [];
    await this.link.send(batch, database, 1, (entry) => {
      if (replies.kind === STATUS) tally.stored++;
      else if (replies.kind !== ERROR) tally.kept++;
      else {
        const reason = replies.text();
        if (this.stopsWhenFull) checkTargetError(this.link.name, reason);
        if (reason.startsWith("BUSYKEY")) tally.kept++;
        else if (reason.includes(EXPANDS_TOO_MUCH) && isCollection(batch.commands(entry)[0][3])) {
          expanding.push(entry);
        } else if (!willRetry(entry, reason)) tally.skipped.add(reason, batch.keyTextOf(entry));
      }
    });
    for (const entry of expanding) {
      await this.#storeInPieces(batch.commands(entry)[0], database);
    }
  }

  /**
   * Rebuilds the value of a RESTORE command with ordinary commands, so not atomically. After a
   * connection failure it starts over.
   */
  async #storeInPieces(restore: Uint8Array[], database: number): Promise<void> {
    const { link } = this, { replies } = link, tally = this.#tally, batch = new CommandBatch();
    const [, key, expiresAtMs, payload] = restore;
    let mayWriteKey = textOf(restore.at(-1)) === "REPLACE", failure = "";
    const send = async (...commands: Words[]) => {
      const sent = link.write(commands.reduce(addCommand, batch).from(0));
      sent.catch(() => {});
      for (let parts = batch.count; parts > 0; parts--) {
        if (!replies.next()) await link.readPart();
        if (replies.kind === LIST) parts += Math.max(0, replies.number);
        // Ignore XIDMPRECORD's error for a deleted entry, because a producer's record may outlive
        // it.
        if (replies.kind === ERROR && !/No such message/.test(replies.text())) {
          failure ||= replies.text();
        }
      }
      await sent;
      batch.clear();
    };
    await link.withRetries(async () => {
      batch.clear();
      await link.select(database);
      await send([mayWriteKey ? "DEL" : "EXISTS", key]);
      if (failure === "" && !(mayWriteKey ||= replies.number === 0)) return void tally.kept++;
      const commands = commandsFor(key, payload);
      if (commands === null) failure ||= BAD_FORMAT;
      for (const words of commands ?? []) {
        if (failure !== "") break;
        if (addCommand(batch, words).isFull) await send();
      }
      if (mayWriteKey && textOf(expiresAtMs) !== "0") {
        addCommand(batch, ["PEXPIREAT", key, expiresAtMs]);
      }
      if (batch.count > 0) await send();
      if (failure === "") return void tally.stored++;
      if (mayWriteKey) await send(["DEL", key]);
      if (this.stopsWhenFull) checkTargetError(link.name, failure);
      tally.skipped.add(failure, new TextDecoder().decode(key));
    });
  }

  /** Loads a function library. An existing library of that name is kept, unless `replaces`. */
  async loadLibrary(code: Uint8Array, replaces: boolean): Promise<void> {
    const text = new TextDecoder().decode(code), words = replaces ? ["REPLACE"] : [];
    const isLoaded = await this.#define(
      ["FUNCTION", "LOAD", ...words, text],
      text.split("\n", 1)[0],
    );
    if (isLoaded) this.#tally.libraries++;
  }

  /** Runs a command that creates a search index or adds to its definition. */
  async changeIndex(command: readonly string[]): Promise<void> {
    if (await this.#define(command, command[1]) && command[0] === "FT.CREATE") {
      this.#tally.indexes++;
    }
  }

  async #define(command: readonly string[], name: string): Promise<boolean> {
    const { link } = this;
    try {
      await link.withRetries(() => link.select(0).then(() => link.request(command)));
      return true;
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      if (/already exists/.test(error.reason)) this.#tally.kept++;
      else this.#tally.skipped.add(error.reason, name);
      return false;
    }
  }
}
