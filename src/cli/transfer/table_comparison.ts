// Compares tables by digests, which are the same whether a table is in strings or in files.
import { createHash } from "node:crypto";
import { TABLE_PREFIX } from "../../config/table_prefix.ts";
import type { TableColumn } from "../../tables/schema.ts";
import { TableError } from "../../tables/table_error.ts";
import { typeText } from "../../tables/value_type.ts";
import { askOnce, type Endpoint, ErrorReply } from "../client/connection.ts";
import { CommandBatch } from "./command_batch.ts";
import { keyMatcher, openFile } from "./file_source.ts";
import type { ImportSource } from "./import_source.ts";
import { MISSING } from "./key_comparison.ts";
import { LiveSource } from "./live_source.ts";
import { ProgressLine } from "./progress_line.ts";
import { findSourceNodes } from "./source_nodes.ts";
import { type CopiedTable, TableSpool } from "./table_spool.ts";

/** A table's digest, or the reason why it has none. */
export type TableDigest = string | TableError;

/** Returns whether a server keeps its tables in files. Redis and 0.12.0 keep strings. */
export async function keepsFiles(server: Endpoint): Promise<boolean> {
  const reason = await askOnce(server, ["TABLE.LOAD", "RESTORE"]).then(() => "", (error) => {
    if (error instanceof ErrorReply) return error.reason;
    throw error;
  });
  return reason.includes("wrong number of arguments");
}

/** Reads the tables of an RDB file or a server, and returns the digests of those with these labels. */
export async function readDigests(
  from: Endpoint | string,
  database: number | null,
  labels: ReadonlySet<string>,
): Promise<Map<string, TableDigest>> {
  using spool = new TableSpool();
  const source = await openTables(from, database);
  try {
    await source.transfer((batch, number) => {
      if (batch instanceof CommandBatch) spool.takeFrom(batch, number, labels);
      return Promise.resolve();
    });
  } finally {
    source.close();
  }
  const digests = new Map<string, TableDigest>();
  for (const [label, table] of spool.tables) {
    try {
      if (table.manifest !== null) digests.set(label, digestOf(spool.open(table)));
    } catch (error) {
      digests.set(label, TableError.from(error));
    }
  }
  return digests;
}

/** Covers what a restore keeps. The counts of rows and nulls follow from the pages. */
export function digestOf({ manifest: { maxAgeS }, versions }: CopiedTable): string {
  const hash = createHash("sha1").update(`${maxAgeS}`);
  for (const copied of versions) {
    const { version: { number, state, loadedAtMs, pageCount }, schema } = copied;
    const { keys, columns, live } = schema;
    const types = [keys, columns, live?.columns ?? []].map((list) => list.map(columnText));
    hash.update(JSON.stringify([number, state, loadedAtMs, types, live?.literals, live?.parts]));
    for (let page = 0; page < pageCount; page++) hash.update(copied.pageAt(page) ?? "damaged");
  }
  return hash.digest("hex");
}

/** Returns null if the tables are equal. */
export function differenceOf(
  expected: TableDigest,
  actual: TableDigest | undefined,
): string | null {
  if (expected instanceof TableError) return `in the source, ${expected.message}`;
  if (actual instanceof TableError) return `in the target, ${actual.message}`;
  if (actual === undefined) return `the table is ${MISSING}`;
  return actual === expected ? null : "the table's versions or rows differ";
}

async function openTables(from: Endpoint | string, database: number | null): Promise<ImportSource> {
  const match = `${TABLE_PREFIX}*`;
  if (typeof from === "string") {
    const choice = { database, matches: keyMatcher(match), replaces: false };
    return openFile(from, choice, new ProgressLine(null));
  }
  // Strings are scanned, because Redis would fork for a file.
  const skip = await keepsFiles(from) ? [] : ["point-in-time"] as const;
  return await new LiveSource(await findSourceNodes(from), { database, match, skip }).open();
}

function columnText({ name, type, length }: TableColumn): string {
  return `${name} ${typeText(type, length)}`;
}
