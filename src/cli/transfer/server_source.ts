// Reads the keys of a running server with SCAN, PTTL and DUMP, none of which blocks it for long.
// Several readers share one scan, so that the server and the tool work concurrently.
import { readVariable } from "../../process/host.ts";
import { readFunctions } from "../../rdb/functions.ts";
import { endpointWith } from "../client/client_options.ts";
import { batchWord, CommandBatch } from "./command_batch.ts";
import type { FunctionLibraries } from "./import_source.ts";
import { readPasswordFile } from "../../startup/password_file.ts";
import { ERROR } from "../client/reply_reader.ts";
import { SeenKeys } from "./seen_keys.ts";
import { ErrorReply } from "../client/connection.ts";
import { RetryingConnection, type RetryingEndpoint } from "./retrying_connection.ts";

const SCAN_COUNT = "500";
const PASSWORD_VARIABLE = "MAYFLY_SOURCE_PASSWORD";
/** Names a file of CA certificates to trust for the source, in addition to the system's. */
const CA_FILE_VARIABLE = "MAYFLY_SOURCE_TLS_CA_CERT_FILE";
/** The highest database number in a server's default configuration. */
export const DATABASE_MAX = 15;
const LIBRARY_BYTES_MAX = 2 ** 30;
/** Errors from SELECT that mean there are no more databases. */
const NO_DATABASE = /out of range|invalid DB index|not allowed in cluster mode/i;
const NO_FUNCTIONS = /unknown (?:command|subcommand)/i;
const PTTL = batchWord("PTTL"), DUMP = batchWord("DUMP");

/** Selects the keys to read. */
export interface SourceFilter {
  /** The only database to read, or null for all. */
  readonly database: number | null;
  /** A SCAN pattern. Null selects all keys. */
  readonly match: string | null;
  /** A further test that keys must pass. */
  readonly filter?: (key: Uint8Array) => boolean;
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

/** Returns the libraries of all sources, deduplicated by their first line, which has the name. */
export async function functionsOf(sources: readonly ServerSource[]): Promise<FunctionLibraries> {
  const found = await Promise.all(sources.map((source) => source.functions()));
  const nameOf = (code: Uint8Array) => new TextDecoder().decode(code).split("\n", 1)[0];
  const byName = Map.groupBy(found.flatMap(({ codes }) => codes), nameOf);
  const refusal = found.find(({ refusal }) => refusal !== null)?.refusal ?? null;
  return { codes: Array.from(byName.values(), ([code]) => code), refusal };
}

export class ServerSource {
  /** Called for each key that the source refuses to dump. */
  onRefused: (key: string, reason: string) => void = () => {};
  readonly #link: RetryingEndpoint;
  readonly #filter: SourceFilter;
  readonly #seen = new SeenKeys();
  readonly #readers: SourceReader[] = [];
  #database: number;
  /** The SCAN cursor in the current database, or null once that scan is complete. */
  #cursor: string | null = "0";
  #lastFind: Promise<unknown> = Promise.resolve();

  constructor(link: RetryingEndpoint, choice: SourceFilter) {
    this.#link = link;
    this.#filter = choice;
    this.#database = choice.database ?? 0;
  }

  /** Connects a new reader. */
  async reader(): Promise<SourceReader> {
    const reader = new SourceReader(this, new RetryingConnection(this.#link));
    this.#readers.push(reader);
    await reader.link.open();
    return reader;
  }

  close(): void {
    for (const { link } of this.#readers) link.close();
  }

  async functions(): Promise<FunctionLibraries> {
    const { link } = this.#readers[0], { replies } = link;
    try {
      await link.withRetries(() => link.request(["FUNCTION", "DUMP"]));
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      return { codes: [], refusal: NO_FUNCTIONS.test(error.reason) ? null : error.reason };
    }
    const payload = replies.bytes.subarray(replies.start, replies.end);
    const codes = readFunctions(payload, LIBRARY_BYTES_MAX);
    return typeof codes === "string" ? { codes: [], refusal: codes } : { codes, refusal: null };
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
        if (this.#filter.database !== null || this.#database === DATABASE_MAX) return null;
        this.#database++;
        this.#cursor = "0";
        this.#seen.clear();
      }
      try {
        await link.withRetries(() => this.#scan(link, keys));
      } catch (error) {
        const isLast = error instanceof ErrorReply && NO_DATABASE.test(error.reason);
        if (!isLast || this.#filter.database !== null) throw error;
        this.#cursor = null;
        this.#database = DATABASE_MAX;
      }
    }
    return this.#database;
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
      if (!this.#seen.add(bytes, start, end)) continue;
      keys.entry(PTTL, 2);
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
  readonly #keys = new CommandBatch();
  #database = 0;

  constructor(source: ServerSource, readonly link: RetryingConnection) {
    this.#source = source;
  }

  /** Gets the next keys, all from one database, and returns its number, or null at the end. */
  async find(): Promise<number | null> {
    const database = await this.#source.find(this.link, this.#keys);
    this.#database = database ?? 0;
    return database;
  }

  /** Dumps the keys from the last `find()`, skipping any that have been deleted since. */
  async read(take: KeyConsumer): Promise<void> {
    const { replies } = this.link, keys = this.#keys;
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
      const expiresAtMs = ttlMs < 0 ? 0 : this.link.sentAtMs + Math.max(1, ttlMs);
      return take(keys.keyOf(entry), payload, Math.min(expiresAtMs, Number.MAX_SAFE_INTEGER));
    });
  }
}
