// Restores the tables of the RDB file that a server imports at startup.
import { counted } from "../../config/counted.ts";
import { TableError } from "../../tables/table_error.ts";
import type { Words } from "./log_reader.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { type RestoreLink, TableRestore } from "./table_restore.ts";
import type { CopiedTable, SpooledTable, TableSpool } from "./table_spool.ts";

/** Small tables wait mostly for the syncs of their files, which can overlap. */
const CLIENTS = 8;
const decoder = new TextDecoder();

/** Runs commands as one client, and returns their replies in RESP2. */
export type RunCommands = (commands: readonly Words[]) => Promise<Uint8Array>;

export interface RestoreHost {
  connect(): RunCommands;
  reportAlive(): void;
  yieldToClients(): Promise<void>;
}

/**
 * Returns the number of restored tables. Throws if the server refuses one. A table that lacks pages is
 * restored all the same, because it replaces nothing.
 */
export async function restoreTables(
  host: RestoreHost,
  spool: TableSpool,
  skipped: SkippedKeys,
): Promise<number> {
  const tables = spool.tables.values();
  let count = 0;
  await Promise.all(Array.from({ length: CLIENTS }, async () => {
    const link = linkTo(host);
    for (const table of tables) {
      const { name, database } = table;
      const copied = openOrReport(spool, table, skipped);
      if (copied === null || copied.versions.length === 0) continue;
      const damagedCount = await link.ask(["SELECT", `${database}`])
        .then(() => new TableRestore(link, name, copied).run())
        .catch((error) => {
          throw new Error(`the table '${name}': ${TableError.from(error).message}`);
        });
      count++;
      const pages = counted(damagedCount, "missing or damaged page");
      if (damagedCount > 0) skipped.add(`the table has ${pages}`, name, database);
    }
  }));
  return count;
}

function openOrReport(
  spool: TableSpool,
  table: SpooledTable,
  skipped: SkippedKeys,
): CopiedTable | null {
  try {
    return spool.open(table);
  } catch (error) {
    skipped.add(TableError.from(error).message, table.name, table.database);
    return null;
  }
}

function linkTo(host: RestoreHost): RestoreLink {
  const run = host.connect();
  return {
    async ask(command: Words): Promise<void> {
      const reply = decoder.decode(await run([command]));
      if (reply[0] === "-") throw TableError.of(reply.slice(1).trimEnd());
    },
    pause(): Promise<void> {
      host.reportAlive();
      return host.yieldToClients();
    },
  };
}
