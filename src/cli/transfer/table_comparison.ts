// Compares tables by digests, which are the same whether a table is in strings or in files.
import { createHash } from "node:crypto";
import { TABLE_PREFIX } from "../../config/table_prefix.ts";
import type { TableColumn } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import { typeText } from "../../table_format/value_type.ts";
import type { Endpoint } from "../client/connection.ts";
import { CommandBatch } from "./command_batch.ts";
import { keyMatcher, openFile } from "./file_source.ts";
import type { ImportSource, SkippedPart } from "./import_source.ts";
import { MISSING } from "./key_comparison.ts";
import { LiveSource } from "./live_source.ts";
import { ProgressLine } from "./progress_line.ts";
import { findSourceNodes } from "./source_nodes.ts";
import { NEEDS_SYNC } from "./table_selection.ts";
import { type CopiedTable, TableSpool } from "./table_spool.ts";

const TABLE_KEYS: string = `${TABLE_PREFIX}*`;

/** A table's digest, or the reason why it has none. */
export type TableDigest = string | TableError;

/** Reads the tables of an RDB file or a server, and returns the digests of those with these labels. */
export async function readDigests(
  from: Endpoint | string,
  database: number | null,
  labels: ReadonlySet<string>,
): Promise<Map<string, TableDigest>> {
  if (typeof from === "string") {
    const choice = { database, matches: keyMatcher(TABLE_KEYS), replaces: false };
    return await digestsIn(openFile(from, choice, new ProgressLine(null)), labels);
  }
  const nodes = await findSourceNodes(from);
  const read = async (skip: readonly SkippedPart[]): Promise<Map<string, TableDigest>> =>
    digestsIn(await new LiveSource(nodes, { database, match: TABLE_KEYS, skip }).open(), labels);
  // A scan comes first, because Redis would fork for a file.
  const scanned = await read(["point-in-time"]);
  const needsSync = scanned.values().some((it) => it instanceof Error && it.message === NEEDS_SYNC);
  return needsSync ? await read([]) : scanned;
}

/** Closes the source. */
async function digestsIn(
  source: ImportSource,
  labels: ReadonlySet<string>,
): Promise<Map<string, TableDigest>> {
  using spool = new TableSpool();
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

function columnText({ name, type, length }: TableColumn): string {
  return `${name} ${typeText(type, length)}`;
}
