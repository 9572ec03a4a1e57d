// The routes of HTTP as one Hono application, and the OpenAPI document that is made of the same schemas.
//
// Each route is one row: how it is documented, and what answers it. The resource of a key is the one exception:
// its name may hold any byte, slashes too, so the handler reads the path itself.
import { createRoute, OpenAPIHono, type RouteConfig, z } from "@hono/zod-openapi";
import { VERSION } from "../../version.ts";
import { BulkRoutes } from "./bulk_routes.ts";
import { DASHBOARD_PATHS, DashboardAssets } from "./dashboard/dashboard_assets.ts";
import { documentPage, PAGE_HEADERS } from "./document_page.ts";
import type { FollowedRoutes } from "./followed_routes.ts";
import { unsupported } from "./followed_routes.ts";
import type { HttpTools } from "./http_tools.ts";
import * as S from "./json/json_schemas.ts";
import type { MgetRoute } from "./mget_route.ts";
import { problem } from "./problem.ts";
import { ServerRoutes } from "./server_routes.ts";

type Method = "get" | "post" | "put" | "head" | "delete";
type Answerer = (request: Request) => Response | Promise<Response>;
type Row = readonly [config: Omit<RouteConfig, "method"> & { method: Method }, answer: Answerer];

const DESCRIPTION =
  "An in-memory key-value cache over HTTP. If a password is set, every route except /healthz and /readyz requires it as a " +
  "Bearer token or through Basic authentication. Errors are problem details (RFC 9457), except on /put and /get, " +
  "which have their own format.";
const ANY_BYTES = {
  "application/octet-stream": { schema: z.string().openapi({ format: "binary" }) },
};

const json = (schema: z.ZodType, description: string) => ({
  description,
  content: { "application/json": { schema } },
});
const failure = (description: string) => ({
  description,
  content: { "application/problem+json": { schema: S.Problem } },
});
const plain = (description: string) => ({
  description,
  content: { "text/plain": { schema: z.string() } },
});
const body = (schema: z.ZodType) => ({
  body: { required: true, content: { "application/json": { schema } } },
});

const KEY = z.object({
  key: z.string().describe("percent-encoded; may contain any byte, including slashes").openapi({
    param: { name: "key", in: "path" },
    example: "model:7",
  }),
});
const DATABASE = z.object({
  db: z.int().min(0).max(15).optional().describe("the database; 0 by default"),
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

/** Where a lease was asked for, also of a 404. */
const LEASE_HEADERS = {
  "Mayfly-State": { description: "hit, stale, lease or busy", schema: { type: "string" as const } },
  "Mayfly-Lease": { description: "the lease token", schema: { type: "integer" as const } },
};

/** The document's part of the resource of a key. */
const KEY_CONFIGS: readonly RouteConfig[] = [
  {
    method: "get",
    path: "/v1/keys/{key}",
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
  },
  {
    method: "put",
    path: "/v1/keys/{key}",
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
        keepttl: z.string().optional().describe("keep the TTL"),
        nx: z.string().optional().describe("only if the key does not exist; like If-None-Match: *"),
        xx: z.string().optional().describe("only if the key exists; like If-Match: *"),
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
      413: failure("the value is too long"),
      507: failure("out of memory"),
    },
  },
  {
    method: "delete",
    path: "/v1/keys/{key}",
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
      412: failure("the precondition failed"),
    },
  },
];

function rows(tools: HttpTools, followed: FollowedRoutes, mget: MgetRoute): Row[] {
  const bulk = new BulkRoutes(tools), server = new ServerRoutes(tools);
  const put = {
    path: "/put",
    tags: ["put and get"],
    summary: "Store a string under a key, with an optional ttl in seconds",
    request: body(S.FollowedPut),
    responses: {
      200: json(S.FollowedResult, "stored"),
      400: plain("`Bad request`: invalid JSON, or too long"),
    },
  };
  return [
    [{ ...put, method: "post" }, (request) => followed.put(request)],
    [{ ...put, method: "put" }, (request) => followed.put(request)],
    [{
      method: "get",
      path: "/get",
      tags: ["put and get"],
      summary: "Get a string; a missing key returns 200 with status ERROR",
      request: { query: z.object({ key: z.string() }) },
      responses: {
        200: json(S.FollowedResult, "the value, or `Key not found.`"),
        400: plain("`Key parameter is required`, or `Bad request` for one that is too long"),
      },
    }, (request) => followed.get(request)],
    [{
      method: "get",
      path: "/v1/keys",
      tags: ["keys"],
      summary: "Scan the keys; repeat with the returned cursor until it is 0",
      request: {
        query: DATABASE.extend({
          match: z.string().optional().describe("a glob pattern, as for KEYS"),
          cursor: z.string().optional().describe("0 to start a scan"),
          count: z.string().optional().describe("approximate page size; 100 by default"),
          type: z.string().optional(),
        }),
      },
      responses: {
        200: json(S.KeysResult, "a page of keys"),
        400: failure("an invalid parameter"),
      },
    }, (request) => bulk.keys(request)],
    [{
      method: "post",
      path: "/v1/mget",
      tags: ["bulk"],
      summary: "Get the values of many keys; null for missing ones",
      request: body(S.KeysBody),
      responses: { 200: json(S.ValuesResult, "the values, in the order of the keys") },
    }, (request) => mget.answer(request)],
    [{
      method: "post",
      path: "/v1/mset",
      tags: ["bulk"],
      summary: "Store many keys atomically",
      request: body(S.EntriesBody),
      responses: {
        200: json(S.StoredResult, "the number of stored keys"),
        507: failure("out of memory; if any key has a TTL, some keys may have been stored"),
      },
    }, (request) => bulk.mset(request)],
    [{
      method: "post",
      path: "/v1/delete",
      tags: ["bulk"],
      summary: "Delete many keys",
      request: body(S.KeysBody),
      responses: { 200: json(S.DeletedResult, "the number of deleted keys") },
    }, (request) => bulk.delete(request)],
    [{
      method: "post",
      path: "/v1/command",
      tags: ["commands"],
      summary: "Run any command, or a list of them that share a session",
      request: body(S.CommandBody),
      responses: {
        200: json(
          z.union([S.CommandResult, z.array(S.CommandResult)]),
          "the result; for a list, a result or an error for each command",
        ),
        400: failure("the command failed; some error codes map to 401, 409, 503 or 507"),
      },
    }, (request) => bulk.command(request)],
    [{
      method: "get",
      path: "/stats",
      tags: ["server"],
      summary: "Server statistics, as from the STATS command",
      responses: { 200: json(S.Stats, "counters, service times, memory") },
    }, (request) => server.stats(request)],
    [{
      method: "get",
      path: "/metrics",
      tags: ["server"],
      summary: "Metrics for Prometheus, or OpenMetrics if Accept requests it",
      responses: { 200: plain("one sample per line") },
    }, (request) => server.metrics(request)],
    [{
      method: "get",
      path: "/healthz",
      tags: ["server"],
      summary: "Liveness probe; needs no password",
      responses: { 200: json(S.Health, "the server is running") },
    }, () => server.health()],
    [{
      method: "get",
      path: "/readyz",
      tags: ["server"],
      summary: "Readiness probe; needs no password",
      responses: {
        200: json(S.Health, "the server is ready"),
        503: json(S.Health, "not ready, with the reason"),
      },
    }, () => server.ready()],
    [
      {
        method: "get",
        path: "/ws",
        tags: ["commands"],
        summary: "WebSocket: JSON messages, which may be pipelined and are answered in order",
        description:
          'A message is {"id": 1, "command": ["GET", "a"]}, and its reply {"id": 1, "result": ...} or {"id": 1, ' +
          '"error": ...}. {"subscribe": "stats"} sends {"stats": ...} every second, and {"subscribe": "dashboard"} ' +
          "the dashboard's data, starting with the last 15 minutes.",
        request: body(S.SocketRequest),
        responses: { 101: { description: "switching protocols" }, 426: failure("no WebSocket") },
      },
      () =>
        problem("upgrade-required", "a WebSocket upgrade is required", { upgrade: "websocket" }),
    ],
  ];
}

/** The application: `fetch()` answers every route, those with a short-cut too. */
export function createApiApp(
  tools: HttpTools,
  followed: FollowedRoutes,
  mget: MgetRoute,
): OpenAPIHono {
  const app = new OpenAPIHono({ strict: true });
  const methods = new Map<string, string[]>();
  for (const [config, answer] of rows(tools, followed, mget)) {
    app.openAPIRegistry.registerPath(createRoute(config));
    app.on(config.method, config.path, (c) => answer(c.req.raw));
    methods.set(config.path, [...methods.get(config.path) ?? [], config.method.toUpperCase()]);
  }
  for (const config of KEY_CONFIGS) app.openAPIRegistry.registerPath(config);

  let document: object | null = null;
  const openDocument = () =>
    document ??= app.getOpenAPI31Document({
      openapi: "3.1.0",
      info: { title: "mayfly", version: VERSION, description: DESCRIPTION },
    });
  app.get("/openapi.json", () => Response.json(openDocument()));
  app.get("/docs", () => new Response(documentPage(openDocument()), { headers: PAGE_HEADERS }));
  methods.set("/openapi.json", ["GET"]).set("/docs", ["GET"]);
  const dashboard = new DashboardAssets();
  for (const path of DASHBOARD_PATHS) {
    app.get(path, (c) => dashboard.answer(path, c.req.raw));
    methods.set(path, ["GET"]);
  }

  for (const [path, allowed] of methods) {
    const allow = [...allowed, ...allowed.includes("GET") ? ["HEAD"] : [], "OPTIONS"].join(", ");
    app.all(path, (c) => {
      if (c.req.method === "OPTIONS") {
        return new Response(null, { status: 204, headers: { allow } });
      }
      // The followed system knows no 405: what it has no answer to is not supported.
      if (path === "/put" || path === "/get" || path === "/") return unsupported();
      return problem("method-not-allowed", `allowed methods: ${allow}`, { allow });
    });
  }
  app.notFound((c) =>
    c.req.path.startsWith("/v1/")
      ? problem("not-found", "GET /docs lists the routes")
      : unsupported()
  );
  return app;
}
