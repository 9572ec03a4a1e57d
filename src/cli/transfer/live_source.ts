// A running server or cluster as the source of an import or export. Each server is asked for a file of
// one point in time, one after the other. A server that sends no readable file is scanned.
import { slotOf } from "../../bytes/slots.ts";
import { readFunctions } from "../../rdb/functions.ts";
import { indexName, type SavedIndex } from "../../rdb/saved_index.ts";
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import { countStrayKeys, READ_STRAY_KEYS, strayKeyFilter } from "../cluster/stray_keys.ts";
import { CommandBatch } from "./command_batch.ts";
import { type FileSource, type KeyChoice, keyMatcher } from "./file_source.ts";
import { addPayload } from "./import_commands.ts";
import type { Definitions, ImportSource, SkippedPart, StoreBatch } from "./import_source.ts";
import { ReplyBudget } from "./reply_budget.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import { readServerIndexes, type Reception, ServerBackup } from "./server_backup.ts";
import { DATABASE_MAX, NO_DATABASE, ServerSource, type SourceFilter } from "./server_source.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import type { SourceNodes } from "./source_nodes.ts";
import { watchWrites } from "./write_watch.ts";
import { partsOf } from "./table_inventory.ts";

const LIBRARY_BYTES_MAX = 2 ** 30;
/** A larger collection is read in pages, and so not atomically. */
const VALUE_BYTES_MAX = 2 ** 28;
const CLOCK_SKEW_MS_MAX = 500;
const UNKNOWN_COMMAND = /unknown (?:command|subcommand)/i;
const STRAY_KEY = "another node owns the slot (see export --stray-keys, or --skip stray-keys)";
const EVICTED = "during the copy: raise the source's maxmemory, or ignore this with --skip evicted";
const NO_POINT_IN_TIME = "keys may be missing or repeated: stop the writers, give the user " +
  "+sync +replconf %R~*, or pass --skip point-in-time";
const INDEX =
  "search indexes are not copied (create them again, copy search-default-dialect, and pass --skip indexes)";

export interface LiveOptions extends SourceFilter {
  readonly replaces?: boolean;
  readonly skip?: readonly SkippedPart[];
}

/** A server's file during an import, and the number of transfers that are reading it. */
interface OpenBackup {
  readonly file: FileSource;
  readerCount: number;
}

export class LiveSource implements ImportSource {
  /** Counts only the keys of files, because a scan returns no expired key. */
  expired = 0;
  readonly part = NaN;
  /** One server, or each primary of a cluster. */
  readonly sources: readonly ServerSource[];
  /** The evictions that `verify()` found. Report it last, so that the other data is kept. */
  loss: Error | null = null;
  /** Called for each search index whose definition the server does not send. */
  onIndex = (name: string): void => this.skipped.add(INDEX, name);
  reception: Reception = {};
  /** The files that have arrived. Their definitions outlast their keys. */
  readonly #backups = new Map<Endpoint, ServerBackup>();
  readonly #imports = new Map<ServerSource, Promise<OpenBackup | null>>();
  /** For each server that is scanned for lack of a file: reports the writes that it has taken. */
  readonly #writeChecks: (() => Promise<void>)[] = [];

  /** `skipped` collects everything that is not read, unless the options exclude it. */
  constructor(
    readonly servers: SourceNodes,
    readonly options: LiveOptions,
    readonly skipped: SkippedKeys = new SkippedKeys(),
  ) {
    const onRefused = (key: string, reason: string): void => {
      if (!reason.startsWith("MOVED ")) skipped.add(reason, key);
      else this.#reportStray(key);
    };
    this.sources = servers.nodes.map((node) =>
      Object.assign(new ServerSource(node, options), { onRefused })
    );
  }

  /** Sets each server's budget, and prefers expiry times to TTLs if its clock is right. */
  async open(): Promise<this> {
    for (const source of this.sources) {
      using link = new RetryingConnection(source.node);
      await link.open();
      const info = String(await link.query(["INFO"]));
      source.budget = ReplyBudget.fromInfo(info);
      // A small server is not asked for the size of each key.
      const isSmall = Number(/^used_memory:(\d+)/m.exec(info)?.[1]) <= VALUE_BYTES_MAX;
      if (!isSmall) source.valueBytesMax = VALUE_BYTES_MAX;
      const probe = String(await link.query(["PEXPIRETIME", ""]));
      const offsetMs = await readClockOffset(link);
      source.readsExpiryTimes = !/unknown command|to run the/.test(probe) && offsetMs === 0;
      source.clockOffsetMs = offsetMs ?? 0;
    }
    return this;
  }

  close(): void {
    for (const source of this.sources) source[Symbol.dispose]();
    for (const backup of this.#backups.values()) backup[Symbol.dispose]();
  }

  /** Whether some server has sent no file. Valid after the transfer. */
  get hasScanned(): boolean {
    return this.#backups.size < this.sources.length;
  }

  /** Returns the server's data at one point in time, or null if the caller must scan it next. */
  async receive(source: ServerSource): Promise<ServerBackup | null> {
    if (this.options.skip?.includes("point-in-time")) return null;
    const { node } = source;
    try {
      const backup = await ServerBackup.receive(source, this.options, this.reception);
      this.#backups.set(node, backup);
      return backup;
    } catch (error) {
      const findWrites = await watchWrites(node);
      const cause = (error as Error).message.replace(/, with args.*/s, "");
      this.#writeChecks.push(async () => {
        const writes = await findWrites();
        if (writes === null) return;
        const scan = `the server was scanned for lack of a file (${cause}), and ${writes}`;
        this.skipped.add(`one point in time: ${scan}, so ${NO_POINT_IN_TIME}`, node.name);
      });
      return null;
    }
  }

  /** Selects the keys of a server's file. That of a Redis Cluster's node also has its stray keys. */
  choiceFor({ node }: ServerSource): KeyChoice {
    const { database, match } = this.options;
    const { owners } = this.servers;
    const matches = keyMatcher(match);
    if (owners === undefined) return { database, matches };
    const isWanted = (key: Uint8Array): boolean => {
      if (matches?.(key) === false) return false;
      if (owners[slotOf(key)] === node) return true;
      // The group of a table's name writes all its pages.
      const table = partsOf(key)?.name;
      if (table !== undefined && owners[slotOf(new TextEncoder().encode(table))] === node) {
        return true;
      }
      this.#reportStray(new TextDecoder().decode(key));
      return false;
    };
    return { database, matches: isWanted };
  }

  #reportStray(key: string): void {
    if (!this.options.skip?.includes("stray-keys")) this.skipped.add(STRAY_KEY, key);
  }

  /** Also reports the stray keys of a mayfly cluster, which an ordinary scan does not return. */
  async verify(): Promise<void> {
    const losses = (await this.servers.verify()).join(", "), { skip = [] } = this.options;
    if (losses !== "" && !skip.includes("evicted")) this.loss = new Error(`${losses} ${EVICTED}`);
    for (const check of this.#writeChecks) await check();
    for (const node of skip.includes("stray-keys") ? [] : this.servers.nodes) {
      // Ignore an error, because servers other than mayfly do not know this command.
      if (await countStrayKeys(node).catch(() => 0) === 0) continue;
      const choice = { ...this.options, filter: await strayKeyFilter(node) };
      using strays = new ServerSource({ ...node, setup: READ_STRAY_KEYS }, choice);
      const reader = await strays.reader(),
        { keys } = reader,
        reason = `on ${node.name}, ${STRAY_KEY}`;
      while (await reader.find() !== null) {
        for (let i = 0; i < keys.count; i++) this.skipped.add(reason, keys.keyTextOf(i));
      }
    }
  }

  async definitions(): Promise<Definitions> {
    const { skip = [], match } = this.options, byName = new Map<string, Uint8Array>();
    const indexes = skip.includes("indexes") || match !== null ? [] : await this.#findIndexes();
    for (const node of skip.includes("functions") ? [] : this.servers.nodes) {
      const codes = this.#backups.get(node)?.libraries ?? await librariesOf(node);
      const decoder = new TextDecoder();
      if (typeof codes === "string") this.skipped.add(`${codes} (see --skip)`, "functions");
      for (const code of typeof codes === "string" ? [] : codes) {
        // The first line has the library's name.
        const text = decoder.decode(code), [name] = text.split("\n", 1);
        if (decoder.decode(byName.get(name) ?? code) === text) byName.set(name, code);
        else this.skipped.add(`the library differs on ${node.name}`, name);
      }
    }
    return { codes: [...byName.values()], indexes };
  }

  /** Returns the indexes of one node, since all have the same. Reports those that it cannot read. */
  async #findIndexes(): Promise<SavedIndex[]> {
    const { database } = this.options;
    const listed = await this.#listIndexes();
    const [backup] = this.#backups.values();
    const all = backup?.indexes ??
      (listed.length === 0 ? [] : await readServerIndexes(this.servers.nodes[0]));
    const saved = all.filter((index) => database === null || index.database === database);
    const copied = new Set(saved.map((index) => `${index.database} ${indexName(index)}`));
    const missing = listed.filter(([number, name]) => !copied.has(`${number} ${name}`));
    for (const name of new Set(missing.map(([, name]) => name))) this.onIndex(name);
    return saved;
  }

  async #listIndexes(): Promise<[database: number, name: string][]> {
    using link = new RetryingConnection(this.servers.nodes[0]);
    const { database } = this.options;
    const listed: [number, string][] = [];
    for (let number = database ?? 0; number <= (database ?? DATABASE_MAX); number++) {
      const reply = await link.query(["FT._LIST"], number);
      if (reply instanceof ErrorReply) {
        const hasNone = UNKNOWN_COMMAND.test(reply.reason) || NO_DATABASE.test(reply.reason);
        if (!hasNone) this.skipped.add(`${reply.reason} (see --skip)`, "indexes");
        break;
      }
      for (const name of reply as string[]) listed.push([number, name]);
    }
    return listed;
  }

  async transfer(store: StoreBatch): Promise<void> {
    for (const source of this.sources) {
      const backup = await this.#imports.getOrInsertComputed(source, () => this.#open(source));
      await (backup === null ? this.#scan(source, store) : this.#read(backup, store));
    }
  }

  async #open(source: ServerSource): Promise<OpenBackup | null> {
    const { replaces = false } = this.options;
    const file = (await this.receive(source))?.open({ ...this.choiceFor(source), replaces });
    return file === undefined ? null : { file, readerCount: 0 };
  }

  /** The last reader frees the file's disk space. */
  async #read(backup: OpenBackup, store: StoreBatch): Promise<void> {
    const { file } = backup;
    backup.readerCount++;
    await file.transfer(store);
    backup.readerCount--;
    if (backup.readerCount > 0) return;
    this.expired += file.expired;
    file.expired = 0;
    file.close();
  }

  async #scan(source: ServerSource, store: StoreBatch): Promise<void> {
    const reader = await source.reader(), batch = new CommandBatch();
    const { replaces = false } = this.options;
    const flush = async (database: number) => {
      if (batch.count > 0) await store(batch, database);
      batch.clear();
    };
    for (;;) {
      const database = await reader.find();
      if (database === null) break;
      await reader.read((key, payload, expiresAtMs) => {
        addPayload(batch, key, payload, expiresAtMs, replaces);
        if (batch.isFull) return flush(database);
      });
      await flush(database);
    }
    await reader.readLarge(
      (large, database) => store({ ...large, replaces }, database),
      (key, payload, expiresAtMs, database) => {
        addPayload(batch, key, payload, expiresAtMs, replaces);
        return flush(database);
      },
    );
  }
}

/** Returns our clock minus the server's, 0 if they may be close, or null if it does not tell. */
async function readClockOffset(link: RetryingConnection): Promise<number | null> {
  const askedAtMs = Date.now();
  const time = await link.query(["TIME"]);
  if (!Array.isArray(time)) return null;
  const serverMs = Math.round(time[0] * 1000 + time[1] / 1000);
  // The server read its clock between the request and now, so a slow reply is no offset.
  const offsetMs = Math.min(Math.max(askedAtMs, serverMs), Date.now()) - serverMs;
  return Math.abs(offsetMs) < CLOCK_SKEW_MS_MAX ? 0 : offsetMs;
}

/** Returns the code of the server's function libraries, or the reason why it cannot be read. */
async function librariesOf(node: Endpoint): Promise<readonly Uint8Array[] | string> {
  using link = new RetryingConnection(node);
  const reply = await link.query(["FUNCTION", "DUMP"]), { bytes, start, end } = link.replies;
  if (reply instanceof ErrorReply) return UNKNOWN_COMMAND.test(reply.reason) ? [] : reply.reason;
  return readFunctions(bytes.subarray(start, end), LIBRARY_BYTES_MAX);
}
