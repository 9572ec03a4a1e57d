// The schemas of the requests and responses of /v1/tables.
import { z } from "@hono/zod-openapi";
import { LOAD_PHASES, VERSION_STATES } from "../../../table_format/manifest.ts";
import { KEY_COLUMNS_MAX } from "../../../table_format/schema.ts";
import { TABLE_NAME } from "../../../table_format/table_keys.ts";
import { CommandArgument, Reply, UnicodeText } from "../json/json_schemas.ts";

export const ARROW_TYPE = "application/vnd.apache.arrow.stream";

/** The route checks the IDs itself, because a schema would collect the errors of all their parts. */
export const RowsOptions = z.object({
  ids: z.array(z.unknown()),
  columns: z.array(UnicodeText).min(1).optional().describe("all but the key's by default"),
  version: z.int().positive().optional().describe("a kept version; the served one by default"),
}).strict();

export const RowsBody = RowsOptions.extend({
  ids: z.array(z.union([CommandArgument, z.array(CommandArgument).min(1).max(KEY_COLUMNS_MAX)]))
    .describe("An ID of several columns is a list. An integer may be a string of its digits."),
}).openapi("TableQuery", { example: { ids: [7, 8], columns: ["spend"] } });

export const RowsResult = z.object({
  rows: z.array(z.record(z.string(), Reply).nullable()).describe(
    "One per ID, in order, or null if it has no value. NaN and infinities are the strings nan, inf and -inf.",
  ),
  version: z.int(),
  statuses: z.array(z.int().min(0).max(2)).describe(
    "1 for a row of the table, 0 for an unknown ID, and 2 if a live value is unreadable",
  ),
}).openapi("TableRows");

const Flag = z.int().min(0).max(1);
const Column = z.object({
  name: z.string(),
  type: z.string(),
  nulls: z.int().nullable(),
  live: Flag,
});

export const TableStatus = z.object({
  name: z.string(),
  served: z.int().nullable(),
  max_age_seconds: z.int().nullable(),
  keep: z.int().describe(
    "the number of versions that are kept in addition to a staged one and the last whole load",
  ),
  loading: Flag,
  load_percent: z.int().nullable(),
  load_phase: z.enum(LOAD_PHASES).nullable(),
  load_idle_seconds: z.int().nullable().describe("the time since the load's last progress"),
  abandoned: Flag,
  disk_reads: z.int().describe("the pages that reads took from the table's files"),
  last_whole_load: z.int().nullable().describe(
    "the kept load that the served version descends from",
  ),
  versions: z.array(z.object({
    version: z.int(),
    state: z.enum(VERSION_STATES),
    resident: Flag.describe("1 if it is in memory"),
    rewrite_pending: Flag.describe("1 if its file still holds erased rows"),
    is_update: Flag,
    loaded_at_ms: z.int(),
    age_seconds: z.int(),
    rows: z.int(),
    bytes: z.int(),
    pages: z.int(),
    bad_pages: z.int(),
    live_key: z.string().nullable(),
    key: z.array(Column),
    columns: z.array(Column),
  })),
}).openapi("Table", { description: "The reply of TABLE.INFO." });

export const TablesResult = z.object({
  tables: z.array(z.union([TableStatus, z.object({ name: z.string(), error: z.string() })])),
}).openapi("Tables");

export const NameParameter = z.object({
  name: z.string().regex(TABLE_NAME).openapi({
    param: { name: "name", in: "path" },
    example: "users",
  }),
});
