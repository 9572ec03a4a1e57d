// Adapts redirects and errors to the client that gets them. Clients that share a call may differ.
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { parseJson } from "../messages/json_spans.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { headerValue, without } from "../messages/proxy_headers.ts";
import type { ProxyLog } from "../outcomes/proxy_log.ts";
import { isBelow, routeOf } from "../upstream/upstream_url.ts";

const OLLAMA_AGENT = /^ollama(?:-js|-python)?\//;
/** A browser hides the SDK's name. */
const OLLAMA_PATH =
  /\/api\/(?:chat|generate|embed(?:dings)?|tags|show|ps|version|create|pull|push|copy|delete)$/;
/** Vercel's SDK shows no message unless the body fits its provider, and AWS's look only at the top. */
const STRICT_AGENT = /\bai-sdk|^Boto|\baws-sdk/;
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
  // A client drops its credentials on the way to another host, but not on the way to the proxy.
  const proxied = proxyPathOf(
    routes,
    isBelow(route.url, url.origin) ? [route, ...routes] : [],
    url,
  );
  if (proxied === null && URL.canParse(given)) return answer;
  const location = proxied === null ? url.href : proxied + url.search + url.hash;
  return { ...answer, headers: [...without(answer.headers, "location"), ["location", location]] };
}

/** Returns the path at which the first possible one of `candidates` leads to a URL, or null. */
export function proxyPathOf(
  routes: readonly ProxyRoute[],
  candidates: readonly ProxyRoute[],
  url: URL,
): string | null {
  const address = url.origin + url.pathname;
  const pathBy = (each: ProxyRoute) => each.prefix + address.slice(each.url.length) || "/";
  const route = candidates
    .find((each) => isBelow(address, each.url) && routeOf(routes, pathBy(each)) === each);
  // A path that starts with two slashes would name a host.
  return route === undefined || pathBy(route).startsWith("//") ? null : pathBy(route);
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

/** Gives the proxy's own errors a form that the client prints. Ollama's clients need a string. */
export function withClientError(answer: ProxyAnswer, path: string, agent: string): ProxyAnswer {
  const { body } = answer;
  const isOllama = OLLAMA_AGENT.test(agent) || OLLAMA_PATH.test(path);
  if (!isOllama && !STRICT_AGENT.test(agent)) return answer;
  if ("close" in body || !(body[0]?.length < OWN_ERROR_BYTES_MAX)) return answer;
  const { type, message } = Object(Object(parseJson(body[0])).error);
  if (typeof message !== "string" || !message.startsWith("mayfly: ")) return answer;
  const adapted = isOllama ? { error: message } : {
    ...{ type: "error", error: { type, message, code: null, status: `${type}`.toUpperCase() } },
    // Mistral, Cohere and Bedrock
    ...{ object: "error", message, param: null, code: null },
  };
  const headers = without(answer.headers, "content-length");
  return { ...answer, headers, body: [new TextEncoder().encode(JSON.stringify(adapted))] };
}
