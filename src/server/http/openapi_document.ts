// The OpenAPI document of the route table, as JSON and as a page.
import { OpenAPIHono, type RouteConfig } from "@hono/zod-openapi";
import { VERSION } from "../../version.ts";
import { documentPage, PAGE_HEADERS } from "./document_page.ts";
import * as docs from "./openapi_parts.ts";

const DESCRIPTION =
  "An in-memory key-value cache over HTTP. If a password is set, every route except /healthz and /readyz requires it as a " +
  "Bearer token or through Basic authentication. Errors are problem details (RFC 9457), except on /put and /get, " +
  "which have their own format.";

interface DescribedRoute {
  readonly method: string;
  readonly path: string;
  readonly describe?: (parts: typeof docs) => Omit<RouteConfig, "method" | "path">;
}

export function createDocuments(
  routes: readonly DescribedRoute[],
): Record<"json" | "page", () => Response> {
  const app = new OpenAPIHono();
  for (const { method, path, describe } of routes) {
    if (describe === undefined) continue;
    const lower = method.toLowerCase() as RouteConfig["method"];
    app.openAPIRegistry.registerPath({ ...describe(docs), method: lower, path });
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
