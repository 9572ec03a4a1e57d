// The building blocks with which the route table describes its routes, loaded with the OpenAPI
// document.
import { z } from "@hono/zod-openapi";
import * as schemas from "./json/json_schemas.ts";
import * as tables from "./tables/table_schemas.ts";

export { schemas, z };

const BINARY = { schema: z.string().openapi({ format: "binary" }) };
const ANY_BYTES = { "application/octet-stream": BINARY };

export const json = (schema: z.ZodType, description: string) => ({
  description,
  content: { "application/json": { schema } },
});
export const failure = (description: string) => ({
  description,
  content: { "application/problem+json": { schema: schemas.Problem } },
});
export const plain = (description: string) => ({
  description,
  content: { "text/plain": { schema: z.string() } },
});
/** A JSON request. Every route that takes one also takes a database. */
export const body = (schema: z.ZodType) => ({
  query: DATABASE,
  body: { required: true, content: { "application/json": { schema } } },
});

const flag = (description: string) =>
  z.string().optional().describe(`${description}. Off if false, 0, no or off`);

export const KEY = z.object({
  key: z.string().describe("percent-encoded; may contain any byte, including slashes").openapi({
    param: { name: "key", in: "path" },
    example: "model:7",
  }),
});
export const DATABASE = z.object({
  db: z.int().min(0).max(15).optional().describe(
    "the database; 0 by default. Others need the permission for SELECT",
  ),
});
const TAG_CONDITIONS = z.object({
  "if-match": z.string().optional(),
  "if-none-match": z.string().optional(),
});
const TAG_HEADERS = {
  ETag: { description: "a hash of the value", schema: { type: "string" as const } },
};
const VALUE_HEADERS = {
  ...TAG_HEADERS,
  "Mayfly-TTL": { description: "remaining TTL in seconds", schema: { type: "integer" as const } },
  "Mayfly-PTTL": {
    description: "remaining TTL in milliseconds",
    schema: { type: "integer" as const },
  },
};

/** Sent if a lease was requested, also with 404. */
const LEASE_HEADERS = {
  "Mayfly-State": { description: "hit, stale, lease or busy", schema: { type: "string" as const } },
  "Mayfly-Lease": { description: "the lease token", schema: { type: "integer" as const } },
};

export const GET_KEY = {
  tags: ["keys"],
  summary: "Get the value of a key; HEAD returns only the headers",
  request: {
    params: KEY,
    query: DATABASE.extend({
      lease: z.int().positive().optional().describe(
        "take a lease of this many milliseconds if there is no fresh value; empty for GETLEASE's default",
      ),
      wait: z.int().min(0).optional().describe(
        "milliseconds to wait for the value that another client computes",
      ),
    }),
    headers: TAG_CONDITIONS,
  },
  responses: {
    200: {
      description: "the value",
      headers: { ...VALUE_HEADERS, ...LEASE_HEADERS },
      content: ANY_BYTES,
    },
    304: { description: "the ETag matches If-None-Match" },
    404: failure("no such key"),
    409: failure("the key does not hold a string"),
    412: failure("the ETag does not match If-Match"),
  },
};

export const PUT_KEY = {
  tags: ["keys"],
  summary: "Store the body under a key",
  request: {
    params: KEY,
    query: DATABASE.extend({
      ttl: z.int().positive().optional().describe("TTL in seconds"),
      pttl: z.int().positive().optional().describe("TTL in milliseconds"),
      softex: z.int().positive().optional().describe("seconds after which the value is stale"),
      softpx: z.int().positive().optional().describe(
        "milliseconds after which the value is stale",
      ),
      lease: z.int().positive().optional().describe("only if this lease token is valid"),
      keepttl: flag("keep the TTL"),
      nx: flag("only if the key does not exist; like If-None-Match: *"),
      xx: flag("only if the key exists; like If-Match: *"),
    }),
    headers: z.object({
      "if-match": z.string().optional().describe("only if the value has this ETag"),
      "if-none-match": z.string().optional().describe("only *"),
    }),
    body: { content: ANY_BYTES },
  },
  responses: {
    201: { description: "created", headers: TAG_HEADERS },
    204: { description: "replaced", headers: TAG_HEADERS },
    412: failure("the precondition failed"),
    408: failure("the upload stalled"),
    409: failure("If-Match was given, and the key does not hold a string"),
    413: failure("the value is too long"),
    507: failure("out of memory"),
  },
};

export const DELETE_KEY = {
  tags: ["keys"],
  summary: "Delete a key",
  request: {
    params: KEY,
    query: DATABASE,
    headers: TAG_CONDITIONS,
  },
  responses: {
    204: { description: "deleted" },
    404: failure("no such key"),
    409: failure("a condition was given, and the key does not hold a string"),
    412: failure("the precondition failed"),
  },
};

export const READ_ROWS = {
  tags: ["tables"],
  summary: "Get rows of one version of a table by their IDs, as JSON or, by Accept, as Arrow",
  request: { ...body(tables.RowsBody), params: tables.NameParameter },
  responses: {
    200: {
      description: "the rows; Arrow has the column _status, and mayfly.version in its metadata",
      content: { "application/json": { schema: tables.RowsResult }, [tables.ARROW_TYPE]: BINARY },
    },
    400: failure("the request is invalid, a column is unknown, or an ID does not fit the key"),
    404: failure("the table or the version does not exist"),
    500: failure("the table is damaged, or an internal error"),
    507: failure("the reply is too large"),
  },
};

export const GET_TABLE = {
  tags: ["tables"],
  summary: "Get a table's versions and columns, and check its pages",
  request: { params: tables.NameParameter, query: DATABASE },
  responses: {
    200: json(tables.TableStatus, "the table's status"),
    404: failure("the table does not exist"),
    500: failure("the table's manifest is damaged, or an internal error"),
  },
};

export const LIST_TABLES = {
  tags: ["tables"],
  summary: "Get the status of all tables",
  request: { query: DATABASE },
  responses: {
    200: json(tables.TablesResult, "for each table, its status or the reason why it is unreadable"),
    507: failure("the reply is too large"),
  },
};
