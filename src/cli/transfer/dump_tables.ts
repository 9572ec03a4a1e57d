// Restores the tables of the RDB file that a server imports at startup.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { counted } from "../../config/counted.ts";
import { TableError } from "../../table_format/table_error.ts";
import { randomId } from "../../table_format/table_keys.ts";
import type { RawReply } from "../client/connection.ts";
import { type ClaimClient, LoadClaim } from "../tables/load_claim.ts";
import type { Words } from "./log_reader.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { restoreEach, restoreTable } from "./table_restore.ts";
import type { CopiedTable, SpooledTable, TableSpool } from "./table_spool.ts";

export interface RestoreHost {
  /** Runs a command, and returns its reply as JSON has it. Calls may overlap. */
  ask(
    database: number,
    command: Words,
  ): Promise<{ readonly result: unknown } | { readonly error: string }>;
  reportAlive(): void;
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
  let count = 0;
  await restoreEach(spool, async (table) => {
    const { name, database } = table;
    const copied = openOrReport(spool, table, skipped);
    if (copied === null || copied.versions.length === 0) return;
    await using claim = new LoadClaim(clientOf(host, database), name, randomId(), false);
    const damagedCount = await restoreTable(claim, copied, host.reportAlive).catch((error) => {
      throw new Error(`the table '${name}': ${(error as Error).message}`);
    });
    count++;
    const pages = counted(damagedCount, "missing or damaged page");
    if (damagedCount > 0) skipped.add(`the table has ${pages}`, name, database);
  });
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

function clientOf(host: RestoreHost, database: number): ClaimClient {
  return {
    async ask(_name: string, command: Words): Promise<RawReply> {
      // A command that waits reads its arguments again, when the next chunk may have replaced them.
      const reply = await host.ask(database, command.map((word) => word.slice()));
      if ("error" in reply) throw TableError.of(reply.error);
      return rawReplyOf(reply.result);
    },
  };
}

function rawReplyOf(value: unknown): RawReply {
  if (Array.isArray(value)) return value.map(rawReplyOf);
  return typeof value === "string" ? latin1Bytes(value) : value as RawReply;
}
