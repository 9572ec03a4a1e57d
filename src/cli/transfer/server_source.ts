// Reads the keys of a running server with SCAN, PTTL and DUMP, none of which blocks it for long.
// Several readers share one scan, so that the server and the tool work concurrently.
import { readVariable } from "../../process/host.ts";
import { UnreadableValue } from "../../rdb/collection.ts";
import { FOOTER_BYTES, versionAt } from "../../rdb/footer.ts";
import { isTemplateHash } from "../../rdb/foreign_types.ts";
import { beginHash } from "../../rdb/hash.ts";
import { RDB_VERSION, withFooter } from "../../rdb/payload.ts";
import { RdbWriter } from "../../rdb/writer.ts";
import { endpointWith } from "../client/client_options.ts";
import { batchWord, CommandBatch } from "./command_batch.ts";
import { addCommand } from "./import_commands.ts";
import { readPasswordFile } from "../../startup/password_file.ts";
import { ERROR } from "../client/reply_reader.ts";
import { ReplyBudget } from "./reply_budget.ts";
import type { LargeKey } from "./import_source.ts";
import { ServerCollection } from "./server_collection.ts";
import { SeenKeys } from "./seen_keys.ts";
import { ErrorReply } from "../client/connection.ts";
import { RetryingConnection, type RetryingEndpoint } from "./retrying_connection.ts";

const SCAN_COUNT = "500";
/** The assumed size of the names from one SCAN, or of one number for each of them. */
const SCAN_BYTES = 32_768;
/** A key that cannot be read in pages is dumped after all, up to this size. */
const DUMPED_BYTES_MAX = 2 ** 30;
const NO_PRODUCERS = "the stream was copied, but is too large to read its IDMP records";
const PASSWORD_VARIABLE = "MAYFLY_SOURCE_PASSWORD";
/** Names a file of CA certificates to trust for the source, in addition to the system's. */
const CA_FILE_VARIABLE = "MAYFLY_SOURCE_TLS_CA_CERT_FILE";
/** The highest database number in a server's default configuration. */
export const DATABASE_MAX = 15;
/** The highest database that is read. Some reverse proxies accept any number. */
export const SCANNED_DATABASE_MAX = 16_383;
/** Errors from SELECT that mean there are no more databases. */
export const NO_DATABASE = /out of range|invalid DB index|not allowed in cluster mode/i;
const PTTL = batchWord("PTTL"), PEXPIRETIME = batchWord("PEXPIRETIME"), DUMP = batchWord("DUMP");
const [MEMORY, USAGE, SAMPLES, ALL] = ["MEMORY", "USAGE", "SAMPLES", "0"].map(batchWord);

/** Selects the keys to read. */
export interface SourceFilter {
  /** The only database to read, or null for all. */
  readonly database: number | null;
  /** A SCAN pattern. Null selects all keys. */
  readonly match: string | null;
  /** A further test that keys must pass. */
  readonly filter?: (key: Uint8Array) => boolean;
  /** Whether a key may be returned twice. Memory then does not grow with the number of keys. */
  readonly mayRepeat?: boolean;
}

/**
 * Receives a key and its DUMP payload, whose buffers are reused afterwards. `expiresAtMs` is 0 if
 * the key has no TTL.
 */
export type KeyConsumer = (
  key: Uint8Array,
  payload: Uint8Array,
  expiresAtMs: number,
  database: number,
) => void | Promise<void>;

/** Parses `redis://user@host:port/database`, or `rediss://` for TLS. Throws if it is invalid. */
export function parseAddress(address: string): { link: RetryingEndpoint; database: number | null } {
  const url = new URL(address), host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  if (url.password !== "") {
    throw new Error(`a password in the URL is visible to other users: use ${PASSWORD_VARIABLE}`);
  }
  const target = { host, port: Number(url.port || 6379) };
  const tlsCaCertFile = readVariable(CA_FILE_VARIABLE) || undefined;
  const options = url.protocol !== "rediss:" ? target : {
    ...target,
    tls: true as const,
    ...tlsCaCertFile === undefined ? {} : { tlsCaCertFile },
  };
  const password = sourcePassword();
  const user = decodeURIComponent(url.username);
  const named = /^\/(\d+)$/.exec(url.pathname)?.[1];
  const login = password === null ? null : ["AUTH", ...user === "" ? [] : [user], password];
  return {
    link: { ...endpointWith(options, login), name: address },
    database: named === undefined ? null : Number(named),
  };
}

/** Returns the source's password from the environment, or null if none is configured. */
function sourcePassword(): string | null {
  const path = readVariable(`${PASSWORD_VARIABLE}_FILE`);
  if (!path) return readVariable(PASSWORD_VARIABLE) || null;
  const read = readPasswordFile(path);
  if ("ok" in read) return read.ok;
  throw new Error(read.error.replace("--requirepass-file", `${PASSWORD_VARIABLE}_FILE`));
}

export class ServerSource implements Disposable {
  /** Whether to read expiry times. A TTL would be shortened by the time that its request waits. */
  readsExpiryTimes = false;
  /** Our clock minus the server's, or 0 if they are close. */
  clockOffsetMs = 0;
  budget = new ReplyBudget();
  /** `read()` leaves larger keys in `largeKeys`, for `readLarge()`. */
  valueBytesMax = Infinity;
  readonly largeKeys: { readonly key: Uint8Array; readonly database: number }[] = [];
  /** Called for each key that the source refuses to dump. */
  onRefused: (key: string, reason: string) => void = () => {};
  readonly #filter: SourceFilter;
  readonly #seen = new SeenKeys();
  readonly #readers: SourceReader[] = [];
  #database: number;
  /** The SCAN cursor in the current database, or null once that scan is complete. */
  #cursor: string | null = "0";
  #lastFind: Promise<unknown> = Promise.resolve();

  constructor(readonly node: RetryingEndpoint, choice: SourceFilter) {
    this.#filter = choice;
    this.#database = choice.database ?? 0;
  }

  /** Connects a new reader. */
  async reader(): Promise<SourceReader> {
    const reader = new SourceReader(this, new RetryingConnection(this.node));
    this.#readers.push(reader);
    await reader.link.open();
    return reader;
  }

  [Symbol.dispose](): void {
    for (const { link } of this.#readers) link.close();
  }

  /**
   * Fills `keys` with the next unread keys and returns their database, or null at the end.
   * Concurrent calls are serialized.
   */
  find(link: RetryingConnection, keys: CommandBatch): Promise<number | null> {
    const found = this.#lastFind.then(() => this.#find(link, keys));
    this.#lastFind = found.catch(() => {});
    return found;
  }

  async #find(link: RetryingConnection, keys: CommandBatch): Promise<number | null> {
    keys.clear();
    while (keys.count === 0) {
      if (this.#cursor === null) {
        if (this.#filter.database !== null || this.#database === Infinity) return null;
        this.#database = await this.#nextDatabase(link);
        if (this.#database === Infinity) return null;
        this.#cursor = "0";
        this.#seen.clear();
      }
      try {
        await this.budget.run(SCAN_BYTES, () => link.withRetries(() => this.#scan(link, keys)));
      } catch (error) {
        const isLast = error instanceof ErrorReply && NO_DATABASE.test(error.reason);
        if (!isLast || this.#filter.database !== null) throw error;
        this.#cursor = null;
        this.#database = Infinity;
      }
    }
    return this.#database;
  }

  /** Returns the next database that may have keys, or Infinity. */
  async #nextDatabase(link: RetryingConnection): Promise<number> {
    if (this.#database < DATABASE_MAX) return this.#database + 1;
    const info = await link.query(["INFO", "keyspace"]);
    const numbers = typeof info === "string"
      ? info.match(/(?<=^db)\d+/gm) ?? []
      : [this.#database + 1];
    const next = Math.min(...numbers.map(Number).filter((number) => number > this.#database));
    if (next <= SCANNED_DATABASE_MAX || next === Infinity) return next;
    throw new Error(`${link.name} has a database ${next}, which cannot be read: pass --db`);
  }

  /** Runs one SCAN. It is safe to retry: keys added before a failure are not added again. */
  async #scan(link: RetryingConnection, keys: CommandBatch): Promise<void> {
    const { match } = this.#filter, { replies } = link;
    await link.select(this.#database);
    const filter = match === null ? [] : ["MATCH", match];
    await link.request(["SCAN", this.#cursor!, ...filter, "COUNT", SCAN_COUNT]);
    await link.readPart();
    const cursor = replies.text();
    await link.readPart();
    for (let left = replies.number; left > 0; left--) {
      if (!replies.next()) await link.readPart();
      const { bytes, start, end } = replies;
      if (this.#filter.filter?.(bytes.subarray(start, end)) === false) continue;
      if (!this.#filter.mayRepeat && !this.#seen.add(bytes, start, end)) continue;
      this.addDump(keys, bytes, start, end);
    }
    this.#cursor = cursor === "0" ? null : cursor;
  }

  /** Adds the commands that read the TTL and the value of the key `bytes[start..end)`. */
  addDump(keys: CommandBatch, bytes: Uint8Array, start: number, end: number): void {
    keys.entry(this.readsExpiryTimes ? PEXPIRETIME : PTTL, 2);
    keys.key(bytes, start, end);
    keys.command(DUMP, 2);
    keys.keyAgain();
  }

  /** Converts the reply to the first of those commands to an expiry time, or 0 for none. */
  expiryTimeOf(reply: number, sentAtMs: number): number {
    const baseMs = this.readsExpiryTimes ? 0 : sentAtMs;
    return reply < 0 ? 0 : Math.min(baseMs + Math.max(1, reply), Number.MAX_SAFE_INTEGER);
  }
}

/** Reads the keys that its source's scan returns, over its own connection. */
export class SourceReader {
  readonly #source: ServerSource;
  /** The keys from the last `find()`. */
  readonly keys = new CommandBatch();
  readonly #part = new CommandBatch();
  readonly #hashes = new CommandBatch();
  #database = 0;

  constructor(source: ServerSource, readonly link: RetryingConnection) {
    this.#source = source;
  }

  /** Gets the next keys, all from one database, and returns its number, or null at the end. */
  async find(): Promise<number | null> {
    const database = await this.#source.find(this.link, this.keys);
    this.#database = database ?? 0;
    return database;
  }

  /** Dumps the keys from the last `find()`, skipping any that have been deleted since. */
  async read(take: KeyConsumer): Promise<void> {
    const { keys } = this, { budget, valueBytesMax, largeKeys } = this.#source, part = this.#part;
    if (Math.min(budget.bytesMax, valueBytesMax) === Infinity) return await this.#dump(keys, take);
    const sizes = await this.#readSizes();
    for (let i = 0, bytes = 0; i < keys.count; bytes = 0) {
      // With half of the budget, the server can answer one part while another is processed.
      for (part.clear(); i < keys.count; i++) {
        // Under a budget, a key of unknown size is read alone.
        const size = sizes[i] ?? (budget.bytesMax === Infinity ? 0 : budget.bytesMax);
        if (sizes[i] !== null && size > valueBytesMax) {
          largeKeys.push({ key: keys.keyOf(i).slice(), database: this.#database });
          continue;
        }
        if (part.count > 0 && bytes + size > budget.bytesMax / 2) break;
        part.copyEntry(keys, i);
        bytes += size;
      }
      await budget.run(bytes, () => this.#dump(part, take));
    }
  }

  /** Returns the memory of each key, or null where it is unknown. Only a budget needs it exactly. */
  async #readSizes(): Promise<(number | null)[]> {
    const { keys, link } = this, { budget } = this.#source, part = this.#part;
    const options = budget.bytesMax === Infinity ? [] : [SAMPLES, ALL],
      sizes: (number | null)[] = [];
    part.clear();
    for (let i = 0; i < keys.count; i++) {
      const key = keys.keyOf(i);
      part.entry(MEMORY, 3 + options.length);
      part.word(USAGE);
      part.key(key, 0, key.length);
      for (const option of options) part.word(option);
    }
    const onSize = (entry: number): void => {
      sizes[entry] = link.replies.kind === ERROR ? null : Math.max(0, link.replies.number);
    };
    await budget.run(SCAN_BYTES, () => link.send(part, this.#database, 1, onSize));
    return sizes;
  }

  /**
   * Reads the keys that `read()` has left, one at a time. `take` gets those that cannot be read in
   * pages, also after `takeLarge` has thrown an UnreadableValue.
   */
  async readLarge(
    takeLarge: (key: LargeKey, database: number) => Promise<void>,
    take: KeyConsumer,
  ): Promise<void> {
    const { link } = this, source = this.#source;
    while (source.largeKeys.length > 0) {
      const { key, database } = source.largeKeys.pop()!, name = new TextDecoder().decode(key);
      const ask = (...words: string[]): Promise<unknown> =>
        link.queryBytes([[...words, key]], database);
      const mayDump = async (): Promise<boolean> =>
        !(Number(await ask("MEMORY", "USAGE")) > DUMPED_BYTES_MAX);
      try {
        const sentAtMs = Date.now(),
          ttl = await ask(source.readsExpiryTimes ? "PEXPIRETIME" : "PTTL");
        if (ttl instanceof ErrorReply) throw new UnreadableValue(ttl.reason);
        if (ttl === -2) continue;
        const collection = await ServerCollection.open(link, database, key);
        if (typeof collection !== "string" && !(collection.hasProducers && await mayDump())) {
          await takeLarge({
            key,
            collection,
            expiresAtMs: source.expiryTimeOf(Number(ttl), sentAtMs),
          }, database);
          if (collection.hasProducers) source.onRefused(name, NO_PRODUCERS);
          continue;
        }
      } catch (error) {
        if (!(error instanceof UnreadableValue)) throw error;
        if (!await mayDump()) {
          source.onRefused(name, error.message);
          continue;
        }
      }
      this.#database = database;
      this.#part.clear();
      source.addDump(this.#part, key, 0, key.length);
      await this.#dump(this.#part, take);
    }
  }

  async #dump(keys: CommandBatch, take: KeyConsumer): Promise<void> {
    const { replies } = this.link, hashes = this.#hashes, hashTimes: number[] = [];
    hashes.clear();
    let ttlMs = 0, refusal = "";
    await this.link.send(keys, this.#database, 2, (entry, command) => {
      if (command === 0) {
        refusal = replies.kind === ERROR ? replies.text() : "";
        ttlMs = replies.number;
        return;
      }
      if (replies.kind === ERROR) refusal ||= replies.text();
      if (refusal !== "") return this.#source.onRefused(keys.keyTextOf(entry), refusal);
      if (replies.number < 0 || ttlMs === -2) return;
      const payload = replies.bytes.subarray(replies.start, replies.end);
      const atMs = this.#source.expiryTimeOf(ttlMs, this.link.sentAtMs);
      if (!isTemplateHash(payload[0], versionAt(payload, payload.byteLength - FOOTER_BYTES))) {
        return take(keys.keyOf(entry), payload, atMs, this.#database);
      }
      // This encoding cannot be decoded. It has no field TTLs, so HGETALL returns everything.
      addCommand(hashes, ["HGETALL", keys.keyOf(entry)]);
      hashTimes.push(atMs);
    });
    await this.link.send(hashes, this.#database, 1, async (entry) => {
      if (replies.kind === ERROR) this.#source.onRefused(hashes.keyTextOf(entry), replies.text());
      else if (replies.number > 0) {
        await take(hashes.keyOf(entry), await this.#readHash(), hashTimes[entry], this.#database);
      }
    });
  }

  /** Reads the rest of a reply to HGETALL, and returns it as a DUMP payload. */
  async #readHash(): Promise<Uint8Array> {
    const { replies } = this.link, writer = new RdbWriter();
    beginHash(writer, replies.number / 2, 0);
    for (let left = replies.number; left > 0; left--) {
      if (!replies.next()) await this.link.readPart();
      writer.string(replies.bytes, replies.start, replies.end);
    }
    return withFooter(writer, RDB_VERSION);
  }
}
