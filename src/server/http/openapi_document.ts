// The OpenAPI document of the route table, as JSON and as a page.
import { OpenAPIHono, type RouteConfig } from "@hono/zod-openapi";
import { VERSION } from "../../version.ts";
import { documentPage, PAGE_HEADERS } from "./document_page.ts";
import * as docs from "./openapi_parts.ts";

const DESCRIPTION =
  "An in-memory key-value cache over HTTP. If a password is set, every route except /healthz, /readyz and /readyz/proxy requires it as a " +
  "Bearer token or through Basic authentication. Errors are problem details (RFC 9457), except on /put and /get, " +
  "which have their own format.";

interface DescribedRoute {
  readonly method: string;
  readonly path: string;
  readonly isOpen?: boolean;
  readonly describe?: (parts: typeof docs) => Omit<RouteConfig, "method" | "path">;
}

/**
 * Returns the failures that come from the request pipeline, and not from the route's own handler.
 */
function sharedResponses(
  { method, path, isOpen }: DescribedRoute,
  { request }: Pick<RouteConfig, "request">,
): RouteConfig["responses"] {
  const hasJsonBody = method === "POST" && path.startsWith("/v1/");
  const usesKeys = !isOpen && request !== undefined;
  return {
    400: docs.failure("the request is invalid"),
    403: docs.failure("the user, host or origin is not allowed"),
    503: docs.failure("the server is loading, overloaded or otherwise unavailable"),
    ...!isOpen && { 401: docs.failure("the credentials are missing or wrong") },
    ...usesKeys && {
      307: docs.failure("another node of the cluster serves the request"),
      500: docs.failure("the outcome is unknown, or an internal error"),
    },
    ...hasJsonBody && {
      408: docs.failure("the upload stalled"),
      413: docs.failure("the body or a value is too long"),
      415: docs.failure("the content type is not application/json"),
    },
  };
}

export function createDocuments(
  routes: readonly DescribedRoute[],
): Record<"json" | "page", () => Response> {
  const app = new OpenAPIHono();
  for (const route of routes) {
    const { method, path, describe } = route;
    if (describe === undefined) continue;
    const lower = method.toLowerCase() as RouteConfig["method"];
    const own = describe(docs), responses = { ...sharedResponses(route, own), ...own.responses };
    app.openAPIRegistry.registerPath({ ...own, responses, method: lower, path });
  }
  const document: object = app.getOpenAPI31Document({
    openapi: "3.1.0",
    info: { title: "mayfly", version: VERSION, description: DESCRIPTION },
  });
  return {
    json: () => Response.json(document),
    page: () => new Response(documentPage(document), { headers: PAGE_HEADERS }),
  };
}
