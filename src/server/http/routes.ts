// The table of HTTP routes. The router, the guard, the tracing spans and the OpenAPI document all
// follow from it.
//
// Schemas, the document and the dashboard take several megabytes in each worker, so they are loaded
// on first use.
import type { RouteConfig } from "@hono/zod-openapi";
import { jsonReply, VALUES_FRAME } from "./json/json_reply.ts";
import { withJsonText } from "./json/json_request.ts";
import { putPlainKeys } from "./json/plain_bodies.ts";
import { deleteKey, getKey, KEY_ROUTE, putKey } from "./key_routes.ts";
import type * as Docs from "./openapi_parts.ts";
import {
  applyQuery,
  COMMAND_OPTIONS,
  DELETE_OPTIONS,
  READ_OPTIONS,
  WRITE_OPTIONS,
} from "./query_options.ts";
import { andThen, type Answer, type RequestContext } from "./request_context.ts";
import { PROXY_READY_PATH, SOCKET_PATH } from "./request_guard.ts";
import * as server from "./server_routes.ts";
import * as simple from "./simple_routes.ts";
import { lateImport } from "../../runtime/late_import.ts";

export interface Route {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** The path may have one parameter in braces, which also matches slashes. The first match counts. */
  readonly path: string;
  /** Whether the route needs no credentials. */
  readonly isOpen?: boolean;
  /**
   * Whether the route is dispatched without Hono. Only for routes where that saves more than a
   * tenth of a request's CPU time.
   */
  readonly isHot?: boolean;
  /** A GET handler also gets HEAD requests. */
  readonly handle: (c: RequestContext) => Answer;
  /** The route's part of the OpenAPI document. */
  readonly describe?: (docs: typeof Docs) => Omit<RouteConfig, "method" | "path">;
}

const bulk = lateImport("the JSON routes", () => import("./bulk_routes.ts"));
const tables = lateImport("the table routes", () => import("./tables/table_routes.ts"));
const dashboard = lateImport("the dashboard", () => import("./dashboard_route.ts"));
const documents = lateImport(
  "the API documents",
  async () => (await import("./openapi_document.ts")).createDocuments(ROUTES),
);

function withBody(
  name: "mset" | "deleteKeys" | "command",
  unsupported: readonly string[],
): Route["handle"] {
  return (c) =>
    applyQuery(c, unsupported) ?? withJsonText(c, async (text) => (await bulk())[name](c, text));
}

/**
 * Handles POST /v1/mget. Plain keys go from the body straight into a batch. Other bodies are parsed
 * and validated.
 */
function mget(c: RequestContext): Answer {
  return applyQuery(c, READ_OPTIONS) ??
    withJsonText(c, (text) => c.tools.downloads.budget.admit(text.length, () => runMget(c, text)));
}

function runMget(c: RequestContext, text: string): Answer {
  const { runner, writers } = c.tools, writer = writers.takeJson(VALUES_FRAME);
  const commandOf = () => ["MGET", ...JSON.parse(text).keys];
  const waiting = runner.runPlain(c.session, text, writer, putPlainKeys, commandOf);
  if (waiting !== undefined) return andThen(waiting, () => jsonReply(c, writer, false));
  writers.releaseJson(writer);
  return bulk().then((routes) => routes.mget(c, text));
}

const dashboardFile: Route["handle"] = async (c) =>
  (await dashboard()).dashboardFile(c) ?? simple.unsupported();

const describePut: Route["describe"] = (d) => ({
  tags: ["put and get"],
  summary: "Store a string under a key, with an optional ttl in seconds",
  request: d.body(d.schemas.SimplePut),
  responses: {
    200: d.json(d.schemas.SimpleResult, "stored"),
    400: d.plain("`Bad request`: invalid JSON, or too long"),
    507: d.failure("out of memory"),
  },
});

export const ROUTES: readonly Route[] = [
  { method: "POST", path: "/put", isHot: true, handle: simple.put, describe: describePut },
  { method: "PUT", path: "/put", handle: simple.put, describe: describePut },
  {
    method: "GET",
    path: "/get",
    isHot: true,
    handle: simple.get,
    describe: (d) => ({
      tags: ["put and get"],
      summary: "Get a string; a missing key returns 200 with status ERROR",
      request: { query: d.DATABASE.extend({ key: d.z.string() }) },
      responses: {
        200: d.json(d.schemas.SimpleResult, "the value, or `Key not found.`"),
        400: d.plain("`Key parameter is required`, or `Bad request` for one that is too long"),
        409: d.failure("the key does not hold a string"),
      },
    }),
  },
  {
    method: "GET",
    path: "/v1/keys",
    handle: async (c) => applyQuery(c) ?? (await bulk()).scan(c),
    describe: (d) => ({
      tags: ["keys"],
      summary: "Scan the keys; repeat with the returned cursor until it is 0",
      request: {
        query: d.DATABASE.extend({
          match: d.z.string().optional().describe("a glob pattern, as for KEYS"),
          cursor: d.z.string().optional().describe("0 to start a scan"),
          count: d.z.string().optional().describe("approximate page size; 100 by default"),
          type: d.z.string().optional(),
        }),
      },
      responses: {
        200: d.json(d.schemas.KeysResult, "a page of keys"),
        400: d.failure("an invalid parameter"),
        507: d.failure("the reply is too large"),
      },
    }),
  },
  { method: "GET", path: KEY_ROUTE, isHot: true, handle: getKey, describe: (d) => d.GET_KEY },
  { method: "PUT", path: KEY_ROUTE, handle: putKey, describe: (d) => d.PUT_KEY },
  { method: "DELETE", path: KEY_ROUTE, handle: deleteKey, describe: (d) => d.DELETE_KEY },
  {
    method: "POST",
    path: "/v1/mget",
    handle: mget,
    describe: (d) => ({
      tags: ["bulk"],
      summary: "Get the values of many keys; null for missing ones",
      request: d.body(d.schemas.KeysBody),
      responses: {
        200: d.json(d.schemas.ValuesResult, "the values, in the order of the keys"),
        507: d.failure("the reply is too large"),
      },
    }),
  },
  {
    method: "POST",
    path: "/v1/mset",
    handle: withBody("mset", WRITE_OPTIONS),
    describe: (d) => ({
      tags: ["bulk"],
      summary: "Store many keys atomically",
      request: d.body(d.schemas.EntriesBody),
      responses: {
        200: d.json(d.schemas.StoredResult, "the number of stored keys"),
        507: d.failure(
          "out of memory; nothing was stored, unless the keys were forwarded to several shard groups",
        ),
      },
    }),
  },
  {
    method: "POST",
    path: "/v1/delete",
    handle: withBody("deleteKeys", DELETE_OPTIONS),
    describe: (d) => ({
      tags: ["bulk"],
      summary: "Delete many keys",
      request: d.body(d.schemas.KeysBody),
      responses: { 200: d.json(d.schemas.DeletedResult, "the number of deleted keys") },
    }),
  },
  {
    method: "POST",
    path: "/v1/command",
    handle: withBody("command", COMMAND_OPTIONS),
    describe: (d) => ({
      tags: ["commands"],
      summary: "Run any command, or a list of them that share a session",
      request: d.body(d.schemas.CommandBody),
      responses: {
        200: d.json(
          d.z.union([d.schemas.CommandResult, d.z.array(d.schemas.CommandResult)]),
          "the result; for a list, a result or an error for each command",
        ),
        400: d.failure("the request is invalid, or the command failed"),
        409: d.failure("the key holds another type"),
        412: d.failure("the key already exists (BUSYKEY)"),
        507: d.failure("out of memory, or the reply is too large"),
      },
    }),
  },
  {
    method: "POST",
    path: "/v1/tables/{name}/rows",
    handle: (c) =>
      applyQuery(c) ?? withJsonText(c, async (text) => (await tables()).readRows(c, text)),
    describe: (d) => d.READ_ROWS,
  },
  {
    method: "GET",
    path: "/v1/tables/{name}",
    handle: async (c) => applyQuery(c) ?? (await tables()).describeTable(c),
    describe: (d) => d.GET_TABLE,
  },
  {
    method: "GET",
    path: "/v1/tables",
    handle: async (c) => applyQuery(c) ?? (await tables()).listTables(c),
    describe: (d) => d.LIST_TABLES,
  },
  {
    method: "GET",
    path: "/stats",
    handle: server.stats,
    describe: (d) => ({
      tags: ["server"],
      summary: "Server statistics, as from the STATS command",
      responses: { 200: d.json(d.schemas.Stats, "counters, service times, memory") },
    }),
  },
  {
    method: "GET",
    path: "/metrics",
    handle: server.metrics,
    describe: (d) => ({
      tags: ["server"],
      summary: "Metrics for Prometheus, or OpenMetrics if Accept requests it",
      responses: { 200: d.plain("one sample per line") },
    }),
  },
  {
    method: "GET",
    path: "/healthz",
    isOpen: true,
    handle: server.health,
    describe: (d) => ({
      tags: ["server"],
      summary: "Liveness probe; needs no password",
      responses: { 200: d.json(d.schemas.Health, "the server is running") },
    }),
  },
  {
    method: "GET",
    path: "/readyz",
    isOpen: true,
    handle: server.ready,
    describe: (d) => ({
      tags: ["server"],
      summary: "Readiness probe; needs no password",
      responses: {
        200: d.json(d.schemas.Health, "the server is ready"),
        503: d.json(d.schemas.Health, "not ready, with the reason"),
      },
    }),
  },
  {
    method: "GET",
    path: PROXY_READY_PATH,
    isOpen: true,
    handle: server.proxyReady,
    describe: (d) => ({
      tags: ["server"],
      summary: "Readiness probe of the model proxy, which ignores the store; needs no password",
      responses: {
        200: d.json(d.schemas.Health, "the proxy accepts requests"),
        503: d.json(d.schemas.Health, "not ready, with the reason"),
      },
    }),
  },
  {
    method: "GET",
    path: SOCKET_PATH,
    // A browser cannot send credentials here, so a client may send AUTH as its first message.
    isOpen: true,
    handle: server.upgrade,
    describe: (d) => ({
      tags: ["commands"],
      summary: "WebSocket: JSON messages, which may be pipelined and are answered in order",
      description:
        'A message is {"id": 1, "command": ["GET", "a"]}, and its reply {"id": 1, "result": ...} or {"id": 1, ' +
        '"error": ...}. {"subscribe": "stats"} sends {"stats": ...} every second, and {"subscribe": "dashboard"} ' +
        "the dashboard's data, starting with the last 15 minutes.",
      request: d.body(d.schemas.SocketRequest),
      responses: { 101: { description: "switching protocols" }, 426: d.failure("no WebSocket") },
    }),
  },
  { method: "GET", path: "/openapi.json", handle: async () => (await documents()).json() },
  { method: "GET", path: "/docs", handle: async () => (await documents()).page() },
  // The dashboard's files hold no data, and its page asks for the password.
  { method: "GET", path: "/", isOpen: true, handle: dashboardFile },
  { method: "GET", path: "/dashboard/{file}", isOpen: true, handle: dashboardFile },
];
