// Adapts redirects and errors to the client that gets them. Clients that share a call may differ.
import type { ProxyRoute } from "../config/proxy_settings.ts";
import { parseJson } from "./json_spans.ts";
import { ProxyError } from "./proxy_error.ts";
import { headerValue, without } from "./proxy_headers.ts";
import type { ProxyLog } from "./proxy_log.ts";
import type { ProxyAnswer } from "./proxy_parts.ts";
import { isBelow, routeOf } from "./upstream/upstream_url.ts";

const OLLAMA_AGENT = /^ollama(?:-js|-python)?\//;
/** A browser hides the SDK's name. */
const OLLAMA_PATH =
  /\/api\/(?:chat|generate|embed(?:dings)?|tags|show|ps|version|create|pull|push|copy|delete)$/;
const OWN_ERROR_BYTES_MAX = 4096;

/** Rewrites a redirect to the upstream's own address. `path` is the client's. */
export function withProxyLocation(
  answer: ProxyAnswer,
  routes: readonly ProxyRoute[],
  path: string,
): ProxyAnswer {
  const route = routeOf(routes, path)!, given = headerValue(answer.headers, "location");
  const url = given && URL.parse(given, route.url + path.slice(route.prefix.length));
  if (!url) return answer;
  const address = url.origin + url.pathname;
  const pathBy = (each: ProxyRoute) => each.prefix + address.slice(each.url.length) || "/";
  const back = [route, ...routes].find((each) =>
    isBelow(route.url, url.origin) && isBelow(address, each.url) &&
    routeOf(routes, pathBy(each)) === each
  );
  // A path that starts with two slashes would name a host.
  const isProxied = back !== undefined && !pathBy(back).startsWith("//");
  if (!isProxied && URL.canParse(given)) return answer;
  const location = isProxied ? pathBy(back) + url.search + url.hash : url.href;
  return { ...answer, headers: [...without(answer.headers, "location"), ["location", location]] };
}

/** Returns the start of a path if it repeats the end of the upstream's URL, as in `/v1/v1/models`. */
export function repeatedBasePath(routes: readonly ProxyRoute[], path: string): string | null {
  const { prefix, url } = routeOf(routes, path)!;
  const start = /^(?:.*?\/v\d\w*|\/api)(?=\/)/.exec(path.slice(prefix.length))?.[0];
  return start !== undefined && new URL(url).pathname.endsWith(start) ? start : null;
}

/** Explains a 404 for such a path. */
export function withNotFoundCause(
  answer: ProxyAnswer,
  routes: readonly ProxyRoute[],
  path: string,
  log: ProxyLog,
): ProxyAnswer {
  const repeated = repeatedBasePath(routes, path);
  if (repeated === null) return answer;
  const { message, headers, body } = new ProxyError(
    "notFound",
    `the model server answered 404 to a path with ${repeated}${repeated}: ` +
      `remove ${repeated} from either --proxy or the client's base URL`,
  );
  log.warnOnce(message);
  if ("close" in answer.body) answer.body.close();
  const kept = answer.headers.filter(([name]) => !name.startsWith("content-"));
  return { status: 404, headers: [...kept, ...headers], body: [body] };
}

/** Gives Ollama's clients the proxy's own errors as a string, the only form that they print. */
export function withClientError(answer: ProxyAnswer, path: string, agent: string): ProxyAnswer {
  const { body } = answer, isOllama = OLLAMA_AGENT.test(agent) || OLLAMA_PATH.test(path);
  if (!isOllama || "close" in body || !(body[0]?.length < OWN_ERROR_BYTES_MAX)) return answer;
  const error = Object(parseJson(body[0])).error?.message;
  if (typeof error !== "string" || !error.startsWith("mayfly: ")) return answer;
  const headers = without(answer.headers, "content-length");
  return { ...answer, headers, body: [new TextEncoder().encode(JSON.stringify({ error }))] };
}
