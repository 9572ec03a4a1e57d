// Requests to a model server: finds their URL, starts them, and ends those that hang.
import type { ProxyRoute } from "../config/proxy_settings.ts";
import { StalledConnects } from "../runtime/io/tcp_states.ts";
import type { BodySource, Bytes } from "./body_source.ts";
import { ProxyError } from "./proxy_error.ts";
import { cacheDirectives, headerValue } from "./proxy_headers.ts";
import { UPSTREAM_IDLE_MS_MAX, UPSTREAM_SILENCE_MS_MAX } from "./proxy_limits.ts";
import {
  type CallHost,
  type UpstreamAnswer,
  UpstreamCall,
  type UpstreamRequest,
} from "./upstream_call.ts";

/**
 * Matches dot segments, fragments and spaces. `fetch` would resolve or drop them, so a request
 * could escape from the upstream's base path.
 */
const UNSAFE_PATH = /(?:[/\\]|%2f|%5c)(?:\.|%2e){1,2}(?:[/\\;]|%2f|%5c|$)|[#\0- ]/i;
/** The search for stalled connections runs only while a request has waited this long. */
const CONNECTED_MS = 100;

/** Returns the upstream's URL for a raw path, without a query. Throws if there is none. */
export function upstreamUrl(routes: readonly ProxyRoute[], path: string): string {
  if (!path.startsWith("/") || UNSAFE_PATH.test(path)) {
    throw new ProxyError("invalid", "the path has a . or .. segment, a fragment or a space");
  }
  // The routes are sorted, longest prefix first.
  const route = routes.find(({ prefix }) =>
    path.startsWith(prefix) && (path.length === prefix.length || path[prefix.length] === "/")
  );
  if (route !== undefined) return route.url + path.slice(route.prefix.length);
  const prefixes = routes.map(({ prefix }) => prefix).join(", ");
  throw new ProxyError("notFound", `the path starts with none of the prefixes ${prefixes}`);
}

/** Returns why an answer must not be stored, as far as its status and headers tell, or null. */
export function storingObstacle({ status, headers }: UpstreamAnswer): string | null {
  if (status !== 200) return "status";
  if (cacheDirectives(headers).noStore) return "no-store";
  return (headerValue(headers, "content-encoding") ?? "identity") === "identity"
    ? null
    : "encoding";
}

export interface UpstreamOptions extends Pick<CallHost, "statistics" | "connectMsMax"> {
  /** The same in all workers of the process. */
  readonly id: string;
  readonly routes: readonly ProxyRoute[];
  readonly silenceMsMax?: number;
}

export class Upstream {
  /** This server's entry in the Via header. */
  readonly via: string;
  /**
   * With HTTP/2 all requests would share one connection, and so its limit on streams and its
   * failures.
   */
  readonly #client = Deno.createHttpClient({ http2: false, poolIdleTimeout: UPSTREAM_IDLE_MS_MAX });
  /**
   * An HTTP client that never reuses connections, for requests with side effects. `fetch` silently
   * repeats a request if a reused connection closes without an answer.
   */
  readonly #unpooledClient = Deno.createHttpClient({ http2: false, poolMaxIdlePerHost: 0 });
  readonly #host: CallHost;
  readonly #stalledConnects: StalledConnects;
  readonly #silenceMsMax: number;
  #stopError: ProxyError | null = null;

  constructor({ id, routes, statistics, connectMsMax, silenceMsMax }: UpstreamOptions) {
    this.via = `1.1 mayfly-${id}`;
    this.#host = { via: this.via, running: new Set(), statistics, connectMsMax };
    this.#silenceMsMax = silenceMsMax ?? UPSTREAM_SILENCE_MS_MAX;
    // On a port that also serves plain HTTP, a silent peer may be a model that is computing.
    const tlsPorts = portsOf(routes, "https:", 443).difference(portsOf(routes, "http:", 80));
    this.#stalledConnects = new StalledConnects(tlsPorts);
  }

  /** The number of requests whose answers have not been closed. */
  get runningCount(): number {
    return this.#host.running.size;
  }

  /** Resolves when the headers have arrived. This and the body reject only with a ProxyError. */
  send(
    request: UpstreamRequest,
    body: Bytes | BodySource,
    signal: AbortSignal,
  ): Promise<UpstreamAnswer> {
    if (this.#stopError !== null) return Promise.reject(this.#stopError);
    if (signal.aborted) return Promise.reject(new ProxyError("invalid", "the client has left"));
    const client = request.isUnrepeatable ? this.#unpooledClient : this.#client;
    const call = new UpstreamCall(this.#host, request, body, client);
    signal.addEventListener("abort", () => call.close());
    return call.answer();
  }

  /** Fails the requests that are silent or unconnected for too long. Call it once a second. */
  sweep(): void {
    const nowMs = performance.now();
    let mayBeStalled = false;
    for (const call of this.#host.running) {
      mayBeStalled ||= !call.hasHeaders && nowMs - call.startedAtMs > CONNECTED_MS;
      if (nowMs - call.heardAtMs >= this.#silenceMsMax) call.end("silent");
    }
    if (mayBeStalled) this.#stalledConnects.sweep(this.#host.connectMsMax);
  }

  /** Fails all running and later requests. */
  stop(): void {
    this.#stopError = new ProxyError("stopping", "the server is shutting down");
    for (const call of this.#host.running) call.end(this.#stopError);
  }
}

function portsOf(routes: readonly ProxyRoute[], scheme: string, defaultPort: number): Set<number> {
  const matching = routes.filter(({ url }) => url.startsWith(scheme));
  return new Set(matching.map(({ url }) => Number(new URL(url).port) || defaultPort));
}
