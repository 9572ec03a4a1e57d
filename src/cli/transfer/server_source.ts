// Reads the keys of a running server with SCAN, PTTL and DUMP, none of which blocks it for long.
// Several readers share one scan, so that the server and the tool work concurrently.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { readVariable } from "../../process/host.ts";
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
import { SeenKeys } from "./seen_keys.ts";
import { ErrorReply } from "../client/connection.ts";
import { RetryingConnection, type RetryingEndpoint } from "./retrying_connection.ts";

const SCAN_COUNT = "500";
/** The assumed size of the names from one SCAN, or of one number for each of them. */
const SCAN_BYTES = 32_768;
const PASSWORD_VARIABLE = "MAYFLY_SOURCE_PASSWORD";
/** Names a file of CA certificates to trust for the source, in addition to the system's. */
const CA_FILE_VARIABLE = "MAYFLY_SOURCE_TLS_CA_CERT_FILE";
/** The highest database number in a server's default configuration. */
export const DATABASE_MAX = 15;
/** The highest database that is read. Some reverse proxies accept any number. */
const SCANNED_DATABASE_MAX = 16_383;
/** Errors from SELECT that mean there are no more databases. */
export const NO_DATABASE = /out of range|invalid DB index|not allowed in cluster mode/i;
const PTTL = batchWord("PTTL"), PEXPIRETIME = batchWord("PEXPIRETIME"), DUMP = batchWord("DUMP");
const [MEMORY, USAGE, SAMPLES, ALL] = ["MEMORY", "USAGE", "SAMPLES", "0"].map(latin1Bytes);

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
  budget = new ReplyBudget();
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
      keys.entry(this.readsExpiryTimes ? PEXPIRETIME : PTTL, 2);
      keys.key(bytes, start, end);
      keys.command(DUMP, 2);
      keys.keyAgain();
    }
    this.#cursor = cursor === "0" ? null : cursor;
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
    const { keys, link } = this, { budget } = this.#source, part = this.#part, sizes: number[] = [];
    if (budget.bytesMax === Infinity) return await this.#dump(keys, take);
    part.clear();
    for (let i = 0; i < keys.count; i++) {
      addCommand(part, [MEMORY, USAGE, keys.keyOf(i), SAMPLES, ALL]);
    }
    const onSize = (entry: number): void => {
      // A key of unknown size is read alone.
      sizes[entry] = link.replies.kind === ERROR ? budget.bytesMax : link.replies.number;
    };
    await budget.run(SCAN_BYTES, () => link.send(part, this.#database, 1, onSize));
    for (let i = 0, bytes = 0; i < keys.count; bytes = 0) {
      part.clear();
      // With half of the budget, the server can answer one part while another is processed.
      do {
        part.copyEntry(keys, i);
        bytes += Math.max(0, sizes[i++]);
      } while (i < keys.count && bytes + sizes[i] <= budget.bytesMax / 2);
      await budget.run(bytes, () => this.#dump(part, take));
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
      const baseMs = this.#source.readsExpiryTimes ? 0 : this.link.sentAtMs;
      const atMs = ttlMs < 0 ? 0 : Math.min(baseMs + Math.max(1, ttlMs), Number.MAX_SAFE_INTEGER);
      if (!isTemplateHash(payload[0], versionAt(payload, payload.length - FOOTER_BYTES))) {
        return take(keys.keyOf(entry), payload, atMs);
      }
      // This encoding cannot be decoded. It has no field TTLs, so HGETALL returns everything.
      addCommand(hashes, ["HGETALL", keys.keyOf(entry)]);
      hashTimes.push(atMs);
    });
    await this.link.send(hashes, this.#database, 1, async (entry) => {
      if (replies.kind === ERROR) this.#source.onRefused(hashes.keyTextOf(entry), replies.text());
      else if (replies.number > 0) {
        await take(hashes.keyOf(entry), await this.#readHash(), hashTimes[entry]);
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
