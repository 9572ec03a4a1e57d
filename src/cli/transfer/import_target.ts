// The server that an import writes to, and the import's counters.
import { isDeepStrictEqual } from "node:util";
import { UnreadableValue } from "../../rdb/collection.ts";
import { indexName, type SavedIndex } from "../../rdb/saved_index.ts";
import { CommandBatch } from "./command_batch.ts";
import type { Definitions, LargeKey } from "./import_source.ts";
import { readServerIndexes } from "./server_backup.ts";
import { DATABASE_MAX } from "./server_source.ts";
import { addCommand } from "./import_commands.ts";
import { compareKeys, compareLargeKey, compareLibrary } from "./key_comparison.ts";
import { textOf, type Words } from "./log_reader.ts";
import { collectionIn, commandPages, isCollection, PAYLOAD_BYTES_MAX } from "./value_commands.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import {
  isUnfinished,
  markedBatch,
  replacing,
  takesDefaultTtl,
  UNFINISHED_AT_MS,
} from "./unfinished_keys.ts";
import { ERROR, INTEGER, LIST, STATUS } from "../client/reply_reader.ts";
import { ErrorReply } from "../client/connection.ts";
import { RetryingConnection, type RetryingEndpoint } from "./retrying_connection.ts";

/**
 * The number of batches in flight. Connections are assigned to the server's workers at random, so
 * with fewer of them, all might land on one worker.
 */
export const CONNECTIONS = 8;
const NO_KEY = -2;
const BAD_FORMAT = "ERR Bad data format";
export const EXPANDS_TOO_MUCH = "decompresses to more than";
/**
 * Errors that do not affect a value that is stored in pieces. A producer's record may outlive its
 * stream entry, and the pieces also arrive if the user may not run transactions.
 */
export const HARMLESS = /No such message|no permissions to run the '(?:multi|exec)'/;
export const NO_SUCH_DATABASE = `the target has only the databases 0 to ${DATABASE_MAX}`;
export const UNREADABLE_MODULE_DATA = "the data of these module types is not supported";
export const EXISTS = "it already exists (pass --replace, or --skip existing)";
const INDEX_EXISTS = "the index already exists (drop it, or pass --skip existing)";

/** Returns true if the caller will send the entry again, so that its error is not counted. */
type Retry = (entry: number, error: string) => boolean;
const NEVER: Retry = () => false;

export interface TargetOptions {
  /** Whether an exception is thrown if the target is out of memory or disk space. */
  readonly stopsWhenFull?: boolean;
  /** Whether existing keys, libraries and indexes may differ from the source's. */
  readonly skipsExisting?: boolean;
  /** Whether keys and libraries are only compared, and never written. */
  readonly verify?: boolean;
  readonly toleranceMs?: number;
}

/** Throws if the error means that the target accepts no writes, whatever their keys. */
export function checkTargetError(target: string, reason: string): void {
  if (/^(?:OOM|MISCONF|NOAUTH) /.test(reason)) throw new ErrorReply(target, "a write", reason);
}

/** Loads function libraries and creates search indexes. Existing indexes are kept. */
export async function storeDefinitions(
  { codes, indexes = [], unreadable = [] }: Definitions,
  target: Pick<ImportTarget, "loadLibrary" | "createIndex">,
  replaces: boolean,
  { skipped }: ImportTally,
): Promise<void> {
  for (const code of codes) await target.loadLibrary(code, replaces);
  for (const index of indexes) await target.createIndex(index);
  for (const name of unreadable) skipped.add(UNREADABLE_MODULE_DATA, name);
}

export class ImportTally {
  stored = 0;
  /** Tables restored as files, or found equal by `--verify`. */
  tables = 0;
  /** Function libraries loaded. */
  libraries = 0;
  /** Search indexes created. */
  indexes = 0;
  /** Whether one of them came from RediSearch. */
  needsDialect = false;
  /** Keys, libraries and indexes that already existed, and are equal or may differ. */
  kept = 0;

  constructor(readonly skipped: SkippedKeys = new SkippedKeys()) {}
}

export class ImportTarget {
  readonly link: RetryingConnection;
  readonly #tally: ImportTally;
  readonly #node: RetryingEndpoint;
  #hasDefaultTtls: boolean | undefined;
  /** The target's own indexes, which are read when the first is found to exist. */
  #indexes: readonly SavedIndex[] | undefined;

  constructor(node: RetryingEndpoint, tally: ImportTally, readonly options: TargetOptions = {}) {
    this.link = new RetryingConnection(node);
    this.#node = node;
    this.#tally = tally;
  }

  close(): void {
    this.link.close();
  }

  /** Sends a batch with one command per key, or a large key. */
  async store(
    batch: CommandBatch | LargeKey,
    database: number,
    willRetry: Retry = NEVER,
  ): Promise<void> {
    if (!(batch instanceof CommandBatch)) return await this.#storeLarge(batch, database, willRetry);
    const { replies } = this.link, tally = this.#tally;
    if (database > DATABASE_MAX) {
      for (let i = 0; i < batch.count; i++) tally.skipped.add(NO_SUCH_DATABASE, batch.keyTextOf(i));
      return;
    }
    if (this.options.verify) return await this.#keep(batch.commands(), database, willRetry);
    // Only the last entry can be oversized, because a batch ends with the entry that fills it.
    const [last] = batch.length > PAYLOAD_BYTES_MAX ? batch.commands(batch.count - 1) : [];
    if (textOf(last?.[0]) === "RESTORE" && isCollection(last[3])) {
      await this.#restoreInPieces(last, database);
      batch.removeLast();
    }
    this.#hasDefaultTtls ??= await this.#askForDefaultTtls();
    const commands = this.#hasDefaultTtls ? batch.commands() : null;
    const expanding: number[] = [], marked: number[] = [], existing: number[] = [];
    const fail = (entry: number, reason: string): void => {
      if (!willRetry(entry, reason)) tally.skipped.add(reason, batch.keyTextOf(entry));
    };
    const sendForKeys = async (
      name: string,
      entries: number[],
      onReply: (entry: number) => void,
    ): Promise<void> => {
      if (entries.length === 0) return;
      const next = new CommandBatch();
      for (const entry of entries) addCommand(next, [name, batch.keyOf(entry)]);
      await this.link.send(next, database, 1, (i) => onReply(entries[i]));
    };
    await this.link.send(commands ? markedBatch(commands) : batch, database, 1, (entry) => {
      if (replies.kind === STATUS) {
        if (commands && takesDefaultTtl(commands[entry])) marked.push(entry);
        else tally.stored++;
      } else if (replies.kind !== ERROR) existing.push(entry);
      else {
        const reason = replies.text();
        if (this.options.stopsWhenFull) checkTargetError(this.link.name, reason);
        if (reason.startsWith("BUSYKEY")) existing.push(entry);
        else if (reason.includes(EXPANDS_TOO_MUCH) && isCollection(batch.commands(entry)[0][3])) {
          expanding.push(entry);
        } else fail(entry, reason);
      }
    });
    await sendForKeys("PERSIST", marked, (entry) => {
      if (replies.kind === ERROR) fail(entry, replies.text());
      else tally.stored++;
    });
    const unfinished: number[] = [], kept: number[] = [];
    await sendForKeys("PEXPIRETIME", existing, (entry) => {
      if (replies.kind === INTEGER && isUnfinished(replies.number)) unfinished.push(entry);
      else if (replies.kind !== ERROR || !willRetry(entry, replies.text())) kept.push(entry);
    });
    const all = existing.length > 0 ? batch.commands() : [];
    await this.#keep(kept.map((i) => all[i]), database, (i, error) => willRetry(kept[i], error));
    if (unfinished.length > 0) {
      const again = new CommandBatch();
      for (const entry of unfinished) addCommand(again, replacing(all[entry]));
      await this.store(again, database, (i, error) => willRetry(unfinished[i], error));
    }
    for (const entry of expanding) await this.#restoreInPieces(batch.commands(entry)[0], database);
  }

  /** Counts the existing keys of the commands as kept, or as skipped if they differ. */
  async #keep(commands: Uint8Array[][], database: number, willRetry?: Retry): Promise<void> {
    const tally = this.#tally, { skipsExisting, toleranceMs } = this.options;
    if (skipsExisting || commands.length === 0) return void (tally.kept += commands.length);
    const differences = await compareKeys(this.link, commands, database, toleranceMs);
    for (const [i, difference] of differences.entries()) {
      if (difference === null || !willRetry?.(i, difference)) {
        this.#countExisting(commands[i][1], database, difference);
      }
    }
  }

  #countExisting(key: Uint8Array, database: number, difference: string | null): void {
    if (difference === null) return void this.#tally.kept++;
    const reason = this.options.verify ? difference : `${EXISTS}: ${difference}`;
    this.#tally.skipped.add(reason, new TextDecoder().decode(key), database);
  }

  /** Returns whether the target has a default TTL or TTL rules, and true if it does not say. */
  async #askForDefaultTtls(): Promise<boolean> {
    const pairs = await this.link.query(["CONFIG", "GET", "default-ttl", "ttl-rule"]);
    return !Array.isArray(pairs) ||
      pairs.some((value, i) => i % 2 === 1 && value !== "" && value !== "0");
  }

  /** Stores the value of a RESTORE command that the target would reject as too large. */
  async #restoreInPieces(restore: Uint8Array[], database: number): Promise<void> {
    const large = largeKeyOf(restore);
    if (large === null) this.#tally.skipped.add(BAD_FORMAT, new TextDecoder().decode(restore[1]));
    else await this.#storeLarge(large, database, NEVER);
  }

  async #storeLarge(large: LargeKey, database: number, willRetry: Retry): Promise<void> {
    const { link, options: { verify, skipsExisting, stopsWhenFull, toleranceMs } } = this;
    const failure = database > DATABASE_MAX
      ? NO_SUCH_DATABASE
      : verify
      ? EXISTS
      : await this.#rebuild(large, database);
    if (failure === "") this.#tally.stored++;
    else if (failure === EXISTS) {
      const difference = skipsExisting
        ? null
        : await compareLargeKey(link, large, database, toleranceMs);
      if (difference === null || !willRetry(0, difference)) {
        this.#countExisting(large.key, database, difference);
      }
    } else if (!willRetry(0, failure)) {
      if (stopsWhenFull) checkTargetError(link.name, failure);
      this.#tally.skipped.add(failure, new TextDecoder().decode(large.key));
    }
  }

  /**
   * Builds a key with ordinary commands, so not atomically. After a connection failure it starts
   * over. The key is marked as unfinished until it is complete. Returns "", EXISTS or an error reply.
   */
  #rebuild(
    { key, collection, expiresAtMs, replaces }: LargeKey,
    database: number,
  ): Promise<string> {
    const { link } = this, { replies } = link, batch = new CommandBatch();
    let mayWriteKey = replaces, failure = "";
    const send = async (...commands: Words[]) => {
      const sent = link.write(commands.reduce(addCommand, batch).from(0));
      sent.catch(() => {});
      for (let parts = batch.count; parts > 0; parts--) {
        if (!replies.next()) await link.readPart();
        if (replies.kind === LIST) parts += Math.max(0, replies.number);
        if (replies.kind === ERROR && !HARMLESS.test(replies.text())) failure ||= replies.text();
      }
      await sent;
      batch.clear();
    };
    const sendElements = async (): Promise<void> => {
      const mark: Words = ["PEXPIREAT", key, UNFINISHED_AT_MS];
      let exists = false;
      for await (const commands of commandPages(key, collection)) {
        for (const words of commands) {
          if (failure !== "") return;
          // Any command that may create the key also marks it, atomically.
          (exists ? [words] : [["MULTI"], words, mark, ["EXEC"]]).reduce(addCommand, batch);
          // A hash disappears again if all its fields so far expire.
          exists ||= words[0] !== "HSETEX";
          if (batch.isFull) await send();
        }
      }
      if (batch.count > 0) await send();
    };
    return link.withRetries(async () => {
      batch.clear();
      await link.select(database);
      if (!mayWriteKey) {
        await send(["PEXPIRETIME", key]);
        if (failure !== "") return failure;
        mayWriteKey = replies.number === NO_KEY || isUnfinished(replies.number);
        if (!mayWriteKey) return EXISTS;
      }
      await send(["DEL", key]);
      await sendElements().catch(async (error) => {
        if (error instanceof UnreadableValue) await send(["DEL", key]);
        throw error;
      });
      const last = expiresAtMs === 0 ? ["PERSIST", key] : ["PEXPIREAT", key, String(expiresAtMs)];
      if (failure === "") await send(last);
      if (failure !== "") await send(["DEL", key]);
      return failure;
    });
  }

  /** Loads a function library. An existing library of that name is kept, unless `replaces`. */
  async loadLibrary(code: Uint8Array, replaces: boolean): Promise<void> {
    const text = new TextDecoder().decode(code), { verify, skipsExisting } = this.options;
    const load = ["FUNCTION", "LOAD", ...replaces ? ["REPLACE"] : [], text];
    let reason: string | null = verify ? EXISTS : await this.#define(load);
    if (reason === EXISTS) {
      const difference = skipsExisting ? null : await compareLibrary(this.link, text);
      if (verify) reason = difference;
      else if (difference === null) return void this.#tally.kept++;
    }
    if (reason === null) this.#tally.libraries++;
    else this.#tally.skipped.add(reason, text.split("\n", 1)[0]);
  }

  /** Creates a search index with its aliases. An existing index of that name keeps its schema. */
  async createIndex(index: SavedIndex): Promise<void> {
    const tally = this.#tally;
    const { database, commands: [create, ...additions] } = index;
    const reason = await this.#define(create, database);
    if (reason === null) {
      tally.indexes++;
      tally.needsDialect ||= index.isFromRedis === true;
    } else if (reason === EXISTS && (this.options.skipsExisting || await this.#hasEqual(index))) {
      tally.kept++;
    } else {
      return tally.skipped.add(
        reason === EXISTS ? INDEX_EXISTS : reason,
        indexName(index),
        database,
      );
    }
    for (const command of additions) {
      const failure = await this.#define(command, database);
      if (failure !== null) tally.skipped.add(failure, command[1], database);
    }
  }

  /** Returns false also if the target does not tell its definitions. */
  async #hasEqual({ database, commands: [create] }: SavedIndex): Promise<boolean> {
    this.#indexes ??= await readServerIndexes(this.#node);
    return this.#indexes.some((own) =>
      own.database === database && isDeepStrictEqual(own.commands[0], create)
    );
  }

  /** Returns null on success, and otherwise EXISTS or the error reply. */
  async #define(command: readonly string[], database: number = 0): Promise<string | null> {
    const reply = await this.link.query(command, database);
    if (!(reply instanceof ErrorReply)) return null;
    return /already exists/.test(reply.reason) ? EXISTS : reply.reason;
  }
}

/** Returns the key of a RESTORE command, or null if its payload is not a valid collection. */
export function largeKeyOf(restore: readonly Uint8Array[]): LargeKey | null {
  const [, key, time, payload] = restore;
  const collection = collectionIn(payload);
  if (collection === null) return null;
  const replaces = textOf(restore.at(-1)) === "REPLACE";
  return { key, collection, expiresAtMs: Number(textOf(time)), replaces };
}
