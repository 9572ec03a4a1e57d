// The import of an RDB file at startup. It runs in a worker and is loaded on demand.
import { CommandBatch } from "./command_batch.ts";
import { addCommand } from "./import_commands.ts";
import { openFile } from "./file_source.ts";
import { ProgressLine } from "./progress_line.ts";
import { EVICTION_POLICIES } from "../../config/eviction_policies.ts";
import type { Settings } from "../../config/settings.ts";
import type { ImportedMessage } from "../../process/worker_messages.ts";

const decoder = new TextDecoder();

/** The worker that imports. */
export interface ImportHost {
  readonly settings: Settings;
  /** Runs commands and returns their replies in RESP2. */
  run(commands: readonly Uint8Array[][]): Promise<Uint8Array>;
  reportAlive(): void;
  yieldToClients(): Promise<void>;
}

/** Stores all keys and function libraries of the file, or none. */
export async function importDump(host: ImportHost, path: string): Promise<ImportedMessage> {
  const { settings, reportAlive, yieldToClients } = host;
  const { evictionPolicy } = settings;
  /** Throws for the first error reply. Each command has one line as its reply. */
  const run = async (batch: CommandBatch): Promise<void> => {
    const replies = decoder.decode(await host.run(batch.commands())).split("\r\n");
    const failed = replies.findIndex((reply) => reply[0] === "-");
    if (failed >= 0) {
      throw new Error(`${JSON.stringify(batch.keyTextOf(failed))}: ${replies[failed].slice(1)}`);
    }
  };
  const command = (...words: (string | Uint8Array)[]) => run(addCommand(new CommandBatch(), words));
  // Eviction would drop keys silently.
  settings.evictionPolicy = EVICTION_POLICIES.indexOf("noeviction");
  let keys = 0;
  try {
    const progress = new ProgressLine(reportAlive);
    const source = openFile(path, { matches: null, database: null, replaces: true }, progress);
    try {
      await source.transfer(async (batch, database) => {
        await command("SELECT", String(database));
        await run(batch);
        keys += batch.count;
        await yieldToClients();
      });
      for (const code of (await source.functions()).codes) await command("FUNCTION", "LOAD", code);
    } finally {
      source.close();
    }
    return { type: "imported", keys, error: null };
  } catch (error) {
    await command("FLUSHALL");
    await command("FUNCTION", "FLUSH");
    return { type: "imported", keys: 0, error: (error as Error).message };
  } finally {
    settings.evictionPolicy = evictionPolicy;
  }
}
