// Maps a request to its upstream, and finds the cached endpoints that its path may be.
//
// A busy client sends the same URL and headers again and again. It then gets the same objects, so
// that what is derived from them can be `remembered()`.
import type { Config } from "../../config/config.ts";
import {
  endingPattern,
  type Endpoint,
  endpointFinder,
  isAllowed,
  isInference,
} from "../apis/endpoints.ts";
import { changesModel } from "../apis/model_repository.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { type CacheDirectives, cacheDirectives } from "../messages/proxy_headers.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { routeIndexOf, routeOf, upstreamUrl } from "../upstream/upstream_url.ts";

export interface RoutedRequest {
  readonly received: UpstreamRequest;
  readonly target: UpstreamRequest;
  /** The upstream's URL, as in `--proxy`. */
  readonly base: string;
  /** The route under which it is counted. */
  readonly routeIndex: number;
  readonly endpoints: readonly Endpoint[];
  /** Whether `--proxy-bypass-path` keeps it out of the cache. */
  readonly isBypassed: boolean;
  /** Whether it has an endpoint, and is not bypassed. */
  readonly isCached: boolean;
  /** Whether the proxy has to read its body, to cache it or to learn which adapter it loads. */
  readonly needsBody: boolean;
  readonly directives: CacheDirectives;
}

export class RequestRouter {
  readonly #findEndpoints: ReturnType<typeof endpointFinder>;
  #last: RoutedRequest | null = null;

  constructor(readonly config: Config) {
    this.#findEndpoints = endpointFinder(config.proxyCachePaths, config.proxyRowRules);
  }

  /** Throws if the request's `path` has no upstream, or is not admitted. */
  route(received: UpstreamRequest, path: string): RoutedRequest {
    if (this.#last !== null && isEqual(received, this.#last.received)) return this.#last;
    const { proxyRoutes, proxyPassesOtherPaths } = this.config, { method, url, headers } = received;
    const address = upstreamUrl(proxyRoutes, path), base = routeOf(proxyRoutes, path)!.url;
    const endpoints = this.#findEndpoints(method, address);
    const isAdmitted = proxyPassesOtherPaths ||
      isInference(method, address, base, endpoints.length > 0) ||
      this.config.proxyAllowedPaths.some((rule) => isAllowed(rule, method, path));
    if (!isAdmitted) {
      const rule = "--proxy-other-paths no admits only inference, model lists and health checks";
      const refused = `${method} ${path.slice(0, 200)}`;
      throw new ProxyError("forbidden", `${rule}, not ${refused}; --proxy-allow-path admits more`);
    }
    const query = url.includes("?") ? url.slice(url.indexOf("?")) : "";
    const target = { method, url: address + query, headers };
    const isBypassed = this.config.proxyBypassedPaths.map(endingPattern)
      .some((pattern) => pattern.test(path) || pattern.test(address));
    const directives = cacheDirectives(headers);
    const isCached = endpoints.length > 0 && !isBypassed;
    const needsBody = isCached || changesModel(address);
    const routeIndex = routeIndexOf(proxyRoutes, address);
    this.#last = {
      received,
      target,
      base,
      routeIndex,
      endpoints,
      isBypassed,
      isCached,
      needsBody,
      directives,
    };
    return this.#last;
  }
}

function isEqual(a: UpstreamRequest, b: UpstreamRequest): boolean {
  return a.method === b.method && a.url === b.url && a.headers.length === b.headers.length &&
    a.headers.every((header, i) => header[0] === b.headers[i][0] && header[1] === b.headers[i][1]);
}
