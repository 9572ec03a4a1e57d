// The import of an RDB file at startup. It runs in a worker and is loaded on demand.
import { CommandBatch } from "./command_batch.ts";
import { type RestoreHost, restoreTables } from "./dump_tables.ts";
import { addCommand } from "./import_commands.ts";
import { openFile } from "./file_source.ts";
import { DIALECT_NOTE, type LargeKey } from "./import_source.ts";
import { commandPages } from "./value_commands.ts";
import { EXPANDS_TOO_MUCH, HARMLESS, largeKeyOf, UNREADABLE_MODULE_DATA } from "./import_target.ts";
import { ProgressLine } from "./progress_line.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import { copyablePart } from "./table_selection.ts";
import { type SpoolFile, TableSpool } from "./table_spool.ts";
import { counted } from "../../config/counted.ts";
import { evictionClassOf, isCacheClass } from "../../config/eviction_classes.ts";
import { NO_EVICTION } from "../../config/eviction_policies.ts";
import type { Settings } from "../../config/settings.ts";
import { limitLoadedStore, type Store } from "../../store/store.ts";
import type { ImportedMessage } from "../../process/worker_messages.ts";

const UNSUPPORTED_TYPE = /^ERR DUMP payload contains .* not supported$/;
/** A longer key would push the reason and the remedy out of the log line. */
const SHOWN_KEY_LENGTH_MAX = 100;
/** The keys of a full server fall into other shards and pages here, so they can take a little more. */
const EXCESS_FRACTION_MAX = 1 / 16;
const decoder = new TextDecoder();

/** The worker that imports. */
export interface ImportHost extends RestoreHost {
  readonly settings: Settings;
  readonly store: Store;
  /** Runs commands and returns their replies in RESP2. */
  run(commands: readonly Uint8Array[][]): Promise<Uint8Array>;
  yieldToClients(): Promise<void>;
  /** Opens the temporary file for the tables' strings. */
  openScratchFile(): SpoolFile;
}

/**
 * Stores all keys, tables and function libraries of the file, or returns an error, after which the server must
 * not serve. Only values of unsupported types and unsupported search indexes are skipped, and only
 * declared caches are evicted.
 */
export async function importDump(host: ImportHost, path: string): Promise<ImportedMessage> {
  const { settings, store, reportAlive, yieldToClients } = host;
  const { evictionPolicy } = settings;
  const skipped = new SkippedKeys();
  /** Returns the number of commands that succeeded. Each has one line as its reply. */
  const run = async (batch: CommandBatch, maySkip = UNSUPPORTED_TYPE): Promise<number> => {
    const replies = decoder.decode(await host.run(batch.commands())).split("\r\n");
    const before = skipped.count;
    for (const [entry, reply] of replies.entries()) {
      if (reply[0] !== "-") continue;
      const key = batch.keyTextOf(entry), reason = reply.slice(1);
      const large = reason.includes(EXPANDS_TOO_MUCH) ? largeKeyOf(batch.commands(entry)[0]) : null;
      if (large !== null) await storeLarge(host, large);
      else if (maySkip.test(reason)) skipped.add(reason, key);
      else throw keyError(key, reason);
    }
    return batch.count - (skipped.count - before);
  };
  const command = (...words: (string | Uint8Array)[]) => run(addCommand(new CommandBatch(), words));
  // Another policy would take a forgotten --maxmemory for a reason to drop keys.
  settings.evictionPolicy = NO_EVICTION;
  store.account.limitBytes = settings.maxmemoryBytes * (1 + EXCESS_FRACTION_MAX);
  let keys = 0;
  const notes: string[] = [];
  try {
    // Keys without a TTL must not get the default TTL.
    await command("CLIENT", "REPLAY", "ON");
    const progress = new ProgressLine(reportAlive);
    const source = openFile(path, { matches: null, database: null, replaces: true }, progress);
    using tables = new TableSpool(host.openScratchFile);
    const withoutTables = (batch: CommandBatch, database: number): CommandBatch =>
      tables.takeFrom(copyablePart(batch, database, skipped), database);
    try {
      await source.transfer(async (batch, database) => {
        await command("SELECT", String(database));
        keys +=
          await (batch instanceof CommandBatch
            ? run(withoutTables(batch, database))
            : storeLarge(host, batch));
        await yieldToClients();
      });
      keys += await restoreTables(host, tables, skipped);
      const { codes, indexes = [], unreadable = [] } = await source.definitions();
      for (const code of codes) await command("FUNCTION", "LOAD", code);
      for (const { database, commands } of indexes) {
        await command("SELECT", String(database));
        for (const words of commands) await run(addCommand(new CommandBatch(), words), /^/);
      }
      const needsDialect = indexes.some((index) => index.isFromRedis);
      if (needsDialect && settings.searchDialect === 0) notes.push(DIALECT_NOTE);
      for (const name of unreadable) skipped.add(UNREADABLE_MODULE_DATA, name);
    } finally {
      source.close();
    }
    const { evicted } = store.totals();
    if (evicted > 0) {
      notes.push(
        `evicted: ${counted(evicted, "key")} of declared caches, which exceeded maxmemory`,
      );
    }
    return { type: "imported", keys, warnings: [...skipped.lines(), ...notes], error: null };
  } catch (error) {
    return { type: "imported", keys: 0, warnings: [], error: (error as Error).message };
  } finally {
    limitLoadedStore(store, settings.maxmemoryBytes);
    settings.evictionPolicy = evictionPolicy;
    await command("CLIENT", "REPLAY", "OFF");
  }
}

function keyError(key: string, reason: string): Error {
  return new Error(`${JSON.stringify(key.slice(0, SHOWN_KEY_LENGTH_MAX))}: ${reason}`);
}

/** Builds a large key with ordinary commands. Returns 1, or throws the first error. */
async function storeLarge(
  host: ImportHost,
  { key, collection, expiresAtMs }: LargeKey,
): Promise<number> {
  const batch = new CommandBatch();
  const evictedBefore = host.store.totals().evicted;
  const flush = async (): Promise<void> => {
    const errors = decoder.decode(await host.run(batch.commands())).match(/(?<=^-).*/gm);
    const error = errors?.find((text) => !HARMLESS.test(text));
    if (error !== undefined) throw keyError(decoder.decode(key), error);
    batch.clear();
    await host.yieldToClients();
  };
  for await (const commands of commandPages(key, collection)) {
    for (const words of commands) if (addCommand(batch, words).isFull) await flush();
  }
  addCommand(batch, expiresAtMs === 0 ? ["PERSIST", key] : ["PEXPIREAT", key, String(expiresAtMs)]);
  await flush();
  // If the key itself was evicted midway, it has only the later elements.
  const keyClass = evictionClassOf(host.settings.cacheRules, key, 0, key.length);
  if (isCacheClass(keyClass, false) && host.store.totals().evicted > evictedBefore) {
    addCommand(batch, ["DEL", key]);
    await flush();
  }
  return 1;
}
