// Dispatches a request to its row of the route table, and answers requests that match no row.
import { Hono } from "hono";
import { problem } from "./problem.ts";
import { andThen, type Answer, type RequestContext } from "./request_context.ts";
import { pathOf } from "./percent_decoding.ts";
import { KEY_ROUTE } from "./key_routes.ts";
import { ROUTES } from "./routes.ts";
import { unsupported } from "./simple_routes.ts";

const HOT_ROUTES = ROUTES.filter(({ isHot }) => isHot);
/**
 * The routes whose path is matched inside the URL, without taking a substring. A path parameter is
 * the path between `prefix` and `suffix`, and the handler reads it undecoded.
 */
const MATCHED_IN_PLACE = [
  ...new Set(ROUTES.filter((it) => it.isHot || it.path.includes("{")).map((it) => it.path)),
].map((path) => {
  const [prefix, suffix = ""] = path.split(/\{\w+\}/);
  return { path, prefix, suffix };
});
const QUESTION_MARK = 63;
const BY_PATH = Map.groupBy(ROUTES, ({ path }) => path);
/** The clients of these routes expect 404 instead of 405. */
const WITHOUT_405: ReadonlySet<string> = new Set(["/put", "/get", "/"]);

/** Returns the path of a URL as the route table writes it, such as `/v1/keys/{key}`. */
export function routePath(url: string, pathStart: number): string {
  // Matching in place avoids a substring, and gives a constant that compares by identity.
  for (let i = 0; i < MATCHED_IN_PLACE.length; i++) {
    const { path, prefix, suffix } = MATCHED_IN_PLACE[i], end = pathStart + prefix.length;
    const canEnd = prefix !== path || end === url.length || url.charCodeAt(end) === QUESTION_MARK;
    if (!canEnd || !url.startsWith(prefix, pathStart)) continue;
    if (suffix === "" || pathOf(url, end).endsWith(suffix)) return path;
  }
  return pathOf(url, pathStart);
}

export function isRoute(path: string): boolean {
  return BY_PATH.has(path);
}

export function isOpenRoute(path: string): boolean {
  return BY_PATH.get(path)?.[0].isOpen === true;
}

type Bindings = { readonly context: RequestContext; readonly path: string };

const app = new Hono<{ Bindings: Bindings }>({ getPath: (_, options) => options!.env!.path });
for (const { method, path, handle } of ROUTES) {
  app.on(method, path.replace(/\{(\w+)\}/, ":$1"), ({ env }) => handle(env.context));
}
app.notFound(({ env: { context: { request }, path } }) => {
  const methods = BY_PATH.get(path)?.flatMap(({ method }) =>
    method === "GET" ? [method, "HEAD"] : method
  );
  if (methods === undefined) {
    return path.startsWith("/v1/")
      ? problem("not-found", "GET /docs lists the routes; model requests go to the proxy's port")
      : unsupported();
  }
  const allow = [...methods, "OPTIONS"].join(", ");
  if (request.method === "OPTIONS") return new Response(null, { status: 204, headers: { allow } });
  if (WITHOUT_405.has(path)) return unsupported();
  return problem("method-not-allowed", `allowed methods: ${allow}`, { allow });
});
app.onError((error) => {
  throw error;
});

/** Passes a request to its route's handler. `path` comes from `routePath()`. */
export function dispatch(context: RequestContext, path: string): Answer {
  const { request } = context, { method } = request;
  for (const route of HOT_ROUTES) {
    if (route.path === path && route.method === method) return route.handle(context);
  }
  const answer = app.fetch(request, { context, path });
  // The key route sets the length of its HEAD responses itself.
  return method === "HEAD" && path !== KEY_ROUTE ? andThen(answer, withUnknownLength) : answer;
}

/**
 * Gives a HEAD response an empty stream, because without any body the runtime would report a length
 * of 0.
 */
function withUnknownLength({ status, headers }: Response): Response {
  if (status === 204 || status === 304) return new Response(null, { status, headers });
  return new Response(new ReadableStream({ start: (body) => body.close() }), { status, headers });
}
