// A running server or cluster as the source of an import or export.
import { readFunctions } from "../../rdb/functions.ts";
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import { countStrayKeys, READ_STRAY_KEYS, strayKeyFilter } from "../cluster/stray_keys.ts";
import { CommandBatch } from "./command_batch.ts";
import { addPayload } from "./import_commands.ts";
import type { Definitions, ImportSource, SkippedPart, StoreBatch } from "./import_source.ts";
import { ReplyBudget } from "./reply_budget.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import { DATABASE_MAX, NO_DATABASE, ServerSource, type SourceFilter } from "./server_source.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import type { SourceNodes } from "./source_nodes.ts";

const LIBRARY_BYTES_MAX = 2 ** 30;
/** A larger collection is read in pages, and so not atomically. */
const VALUE_BYTES_MAX = 2 ** 28;
const CLOCK_SKEW_MS_MAX = 500;
const UNKNOWN_COMMAND = /unknown (?:command|subcommand)/i;
const STRAY_KEY = "another node owns the slot (see export --stray-keys, or --skip stray-keys)";
const EVICTED = "during the scan: raise the source's maxmemory, or ignore this with --skip evicted";
const INDEX =
  "search indexes are not copied (create them again, copy search-default-dialect, and pass --skip indexes)";

export interface LiveOptions extends SourceFilter {
  readonly replaces?: boolean;
  readonly skip?: readonly SkippedPart[];
}

export class LiveSource implements ImportSource {
  /** Always 0, because a server never returns expired keys. */
  readonly expired = 0;
  readonly part = NaN;
  /** One server, or each primary of a cluster. */
  readonly sources: readonly ServerSource[];
  /** The evictions that `verify()` found. Report it last, so that the other data is kept. */
  loss: Error | null = null;
  /** Called for each search index, because a scan cannot copy it. */
  onIndex = (name: string): void => this.skipped.add(INDEX, name);

  /** `skipped` collects everything that is not read, unless the options exclude it. */
  constructor(
    readonly servers: SourceNodes,
    readonly options: LiveOptions,
    readonly skipped: SkippedKeys = new SkippedKeys(),
  ) {
    const onRefused = (key: string, reason: string): void => {
      if (!reason.startsWith("MOVED ")) skipped.add(reason, key);
      else if (!options.skip?.includes("stray-keys")) skipped.add(STRAY_KEY, key);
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
      const probe = String(await link.query(["PEXPIRETIME", ""])),
        time = await link.query(["TIME"]);
      source.readsExpiryTimes = !/unknown command|to run the/.test(probe) && Array.isArray(time) &&
        Math.abs(time[0] * 1000 + time[1] / 1000 - Date.now()) < CLOCK_SKEW_MS_MAX;
    }
    return this;
  }

  close(): void {
    for (const source of this.sources) source[Symbol.dispose]();
  }

  /** Also reports the stray keys of a mayfly cluster, which an ordinary scan does not return. */
  async verify(): Promise<void> {
    const losses = (await this.servers.verify()).join(", "), { skip = [] } = this.options;
    if (losses !== "" && !skip.includes("evicted")) this.loss = new Error(`${losses} ${EVICTED}`);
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

  /** `known` has the libraries of the nodes that need not be asked for them. */
  async definitions(known?: ReadonlyMap<Endpoint, readonly Uint8Array[]>): Promise<Definitions> {
    const { skip = [], match } = this.options, byName = new Map<string, Uint8Array>();
    if (!skip.includes("indexes") && match === null) await this.#reportIndexes();
    for (const node of skip.includes("functions") ? [] : this.servers.nodes) {
      const codes = known?.get(node) ?? await librariesOf(node), decoder = new TextDecoder();
      if (typeof codes === "string") this.skipped.add(`${codes} (see --skip)`, "functions");
      for (const code of typeof codes === "string" ? [] : codes) {
        // The first line has the library's name.
        const text = decoder.decode(code), [name] = text.split("\n", 1);
        if (decoder.decode(byName.get(name) ?? code) === text) byName.set(name, code);
        else this.skipped.add(`the library differs on ${node.name}`, name);
      }
    }
    return { codes: [...byName.values()] };
  }

  async #reportIndexes(): Promise<void> {
    using link = new RetryingConnection(this.servers.nodes[0]);
    const { database } = this.options, names = new Set<string>();
    for (let number = database ?? 0; number <= (database ?? DATABASE_MAX); number++) {
      const reply = await link.query(["FT._LIST"], number);
      if (reply instanceof ErrorReply) {
        const hasNone = UNKNOWN_COMMAND.test(reply.reason) || NO_DATABASE.test(reply.reason);
        if (!hasNone) this.skipped.add(`${reply.reason} (see --skip)`, "indexes");
        break;
      }
      for (const name of reply as string[]) names.add(name);
    }
    for (const name of names) this.onIndex(name);
  }

  async transfer(store: StoreBatch): Promise<void> {
    for (const source of this.sources) await this.#transfer(source, store);
  }

  async #transfer(source: ServerSource, store: StoreBatch): Promise<void> {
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

/** Returns the code of the server's function libraries, or the reason why it cannot be read. */
async function librariesOf(node: Endpoint): Promise<readonly Uint8Array[] | string> {
  using link = new RetryingConnection(node);
  const reply = await link.query(["FUNCTION", "DUMP"]), { bytes, start, end } = link.replies;
  if (reply instanceof ErrorReply) return UNKNOWN_COMMAND.test(reply.reason) ? [] : reply.reason;
  return readFunctions(bytes.subarray(start, end), LIBRARY_BYTES_MAX);
}
