// Maps the path of a request to the URL of its model server.
import { remembered } from "../../bytes/memoized.ts";
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import { ProxyError } from "../messages/proxy_error.ts";

/**
 * Matches dot segments, fragments and spaces. A URL would resolve or drop them, so a request
 * could escape from the upstream's base path.
 */
const UNSAFE_PATH = /(?:[/\\]|%2f|%5c)(?:\.|%2e){1,2}(?:[/\\;]|%2f|%5c|$)|[#\0- ]/i;

/** Returns the upstream's URL for a raw path, without a query. Throws if there is none. */
export function upstreamUrl(routes: readonly ProxyRoute[], path: string): string {
  if (!path.startsWith("/") || UNSAFE_PATH.test(path)) {
    throw new ProxyError("invalid", "the path has a . or .. segment, a fragment or a space");
  }
  const route = routeOf(routes, path);
  if (route !== undefined) return route.url + path.slice(route.prefix.length);
  const prefixes = routes.map(({ prefix }) => prefix).join(", ");
  throw new ProxyError("notFound", `the path starts with none of the prefixes ${prefixes}`);
}

export function routeOf(routes: readonly ProxyRoute[], path: string): ProxyRoute | undefined {
  // The routes are sorted, longest prefix first.
  return routes.find(({ prefix }) => isBelow(path, prefix));
}

export function isBelow(path: string, prefix: string): boolean {
  return path.startsWith(prefix) && (path.length === prefix.length || path[prefix.length] === "/");
}

/** Returns the index of the route that leads to a URL. Of several, the first with the longest URL. */
export const routeIndexOf = remembered((routes: readonly ProxyRoute[], url: string): number => {
  const [address] = url.split("?", 1);
  const lengths = routes.map((route) => isBelow(address, route.url) ? route.url.length : 0);
  return lengths.indexOf(Math.max(...lengths));
});
