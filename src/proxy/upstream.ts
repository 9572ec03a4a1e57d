// Requests to a model server: finds their URL, and sends them with `fetch`.
import type { ProxyRoute } from "../config/proxy_settings.ts";
import { StalledConnects } from "../runtime/io/tcp_states.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import { shortLived } from "../runtime/short_lived.ts";
import type { BodySource, Bytes } from "./body_source.ts";
import { ProxyError } from "./proxy_error.ts";
import {
  cacheDirectives,
  type Header,
  headerValue,
  returnedHeaders,
  without,
} from "./proxy_headers.ts";
import {
  UNATTENDED_MS_MAX,
  UPSTREAM_IDLE_MS_MAX,
  UPSTREAM_SILENCE_MS_MAX,
} from "./proxy_limits.ts";
import type { ProxyStatistics, UpstreamFailure } from "./proxy_statistics.ts";
import type { ReadPacer } from "./read_pacer.ts";

export interface UpstreamRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: readonly Header[];
  /** Whether the request may have side effects, and so must not be sent twice. */
  readonly isUnrepeatable?: boolean;
}

export interface UpstreamAnswer {
  readonly status: number;
  /**
   * The headers, adjusted to match `body`. The body is already decompressed, unless
   * Content-Encoding is still present.
   */
  readonly headers: Header[];
  readonly body: BodySource;
  /**
   * Whether the end of the connection marks the end of the body, so that a truncated body looks
   * complete.
   */
  readonly isCloseDelimited: boolean;
}

/**
 * Matches dot segments, fragments and spaces. `fetch` would resolve or drop them, so a request
 * could escape from the upstream's base path.
 */
const UNSAFE_PATH = /(?:[/\\]|%2f|%5c)(?:\.|%2e){1,2}(?:[/\\;]|%2f|%5c|$)|[#\0- ]/i;
/** The encodings that `fetch` decodes, though it keeps their headers. */
const DECODED = /^(?:gzip|br)$/i;
/** The search for stalled connections runs only while a request has waited this long. */
const CONNECTED_MS = 100;
const SILENT = ["timeout", "has sent nothing for too long"] as const;
const UNACCEPTED = "accepted no connection within --proxy-connect-timeout";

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

export interface UpstreamOptions {
  /** The same in all workers of the process. */
  readonly id: string;
  readonly routes: readonly ProxyRoute[];
  readonly pacer: ReadPacer;
  readonly statistics: Pick<ProxyStatistics, "upstreamAnswered" | "upstreamFailed">;
  readonly connectMsMax: number;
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
  /** The running requests, each with its start until its response headers arrive. */
  readonly #running = new Map<AbortController, number>();
  readonly #stalledConnects: StalledConnects;
  readonly #options: Required<UpstreamOptions>;
  #isStopped = false;

  constructor(options: UpstreamOptions) {
    this.via = `1.1 mayfly-${options.id}`;
    this.#options = { silenceMsMax: UPSTREAM_SILENCE_MS_MAX, ...options };
    // On a port that also serves plain HTTP, a silent peer may be a model that is computing.
    const { routes } = options;
    const tlsPorts = portsOf(routes, "https:", 443).difference(portsOf(routes, "http:", 80));
    this.#stalledConnects = new StalledConnects(tlsPorts);
  }

  /** The number of requests whose answers have not been closed. */
  get runningCount(): number {
    return this.#running.size;
  }

  /** Resolves when the headers have arrived. This and the body reject only with a ProxyError. */
  async send(
    { method, url, headers, isUnrepeatable }: UpstreamRequest,
    body: Bytes | BodySource,
    signal: AbortSignal,
  ): Promise<UpstreamAnswer> {
    const controller = new AbortController(), abort = () => controller.abort();
    const { pacer, statistics, silenceMsMax, connectMsMax } = this.#options;
    const startedAtMs = performance.now(), origin = url.split("/", 3).join("/");
    let heardAtMs = startedAtMs, isSilent = false;
    const watchdog = setInterval(() => {
      isSilent = performance.now() - heardAtMs >= silenceMsMax;
      if (isSilent) abort();
    }, silenceMsMax / 30);
    const close = () => {
      clearInterval(watchdog);
      signal.removeEventListener("abort", abort);
      this.#running.delete(controller);
      if (!(body instanceof Uint8Array)) body.close();
      abort();
    };
    const receive = async <Value>(pending: Promise<Value>): Promise<Value> => {
      try {
        return await awaitInRuntime(pending);
      } catch (error) {
        // A model that hangs shows only in calls that their clients have given up.
        const isAborted = controller.signal.aborted;
        isSilent ||= isAborted && performance.now() - heardAtMs >= UNATTENDED_MS_MAX;
        close();
        if (this.#isStopped) throw new ProxyError("stopping", "the server is shutting down");
        if (error instanceof ProxyError) throw error;
        const isLate = performance.now() - startedAtMs >= connectMsMax;
        const [kind, problem] = isSilent ? SILENT : describe(error as Error, isLate);
        const text = `the upstream ${origin} ${problem}`;
        if (isSilent || !isAborted) statistics.upstreamFailed(kind, text);
        throw new ProxyError(
          isSilent || problem === UNACCEPTED ? "upstreamTimeout" : "upstreamFailed",
          text,
        );
      } finally {
        heardAtMs = performance.now();
      }
    };
    this.#running.set(controller, startedAtMs);
    signal.addEventListener("abort", abort);
    if (signal.aborted || this.#isStopped) abort();
    const response = await receive(fetch(url, {
      method,
      headers: [...headers, ["via", this.via]],
      body: method === "GET" || method === "HEAD"
        ? null
        : body instanceof Uint8Array
        ? body
        : streamOf(body, receive),
      redirect: "manual",
      signal: controller.signal,
      client: isUnrepeatable ? this.#unpooledClient : this.#client,
    }));
    if (this.#running.has(controller)) this.#running.set(controller, Infinity);
    statistics.upstreamAnswered(response.status, heardAtMs - startedAtMs, origin);
    if (response.status < 200 || response.status > 599) {
      close();
      throw new ProxyError("upstreamFailed", `the upstream sent the status ${response.status}`);
    }
    const reader = response.body?.getReader();
    // After the headers, `fetch` sometimes ignores its signal.
    controller.signal.onabort = shortLived(() => void reader?.cancel().catch(() => {}));
    const readPiece = async () => {
      const piece = await reader?.read();
      await pacer.admit();
      // A cancelled body looks like one that has ended.
      controller.signal.throwIfAborted();
      return piece?.value ?? null;
    };
    const isDecoded = DECODED.test(response.headers.get("content-encoding") ?? "") &&
      headerValue(headers, "range") === undefined;
    const returned = returnedHeaders(response);
    return {
      status: response.status,
      headers: isDecoded ? without(returned, "content-encoding", "content-length") : returned,
      body: { read: () => receive(readPiece()), close },
      isCloseDelimited: !response.headers.has("content-length") &&
        !response.headers.has("transfer-encoding"),
    };
  }

  /** Fails the requests whose connection does not open in time. Call it once a second. */
  sweep(): void {
    const nowMs = performance.now();
    if (!this.#running.values().some((startedAtMs) => nowMs - startedAtMs > CONNECTED_MS)) return;
    this.#stalledConnects.sweep(this.#options.connectMsMax);
  }

  /** Fails all running and later requests. */
  stop(): void {
    this.#isStopped = true;
    for (const controller of this.#running.keys()) controller.abort();
  }
}

function portsOf(routes: readonly ProxyRoute[], scheme: string, defaultPort: number): Set<number> {
  const matching = routes.filter(({ url }) => url.startsWith(scheme));
  return new Set(matching.map(({ url }) => Number(new URL(url).port) || defaultPort));
}

function streamOf(
  source: BodySource,
  receive: (piece: Promise<Bytes | null>) => Promise<Bytes | null>,
): ReadableStream<Bytes> {
  return new ReadableStream({
    async pull(controller) {
      const piece = await receive(source.read());
      if (piece === null) controller.close();
      else controller.enqueue(piece);
    },
  }, { highWaterMark: 0 });
}

/** Returns the kind of a failure of `fetch`, and its description. */
function describe({ message = "", cause }: Error, isLate: boolean): [UpstreamFailure, string] {
  const text = cause instanceof Error ? cause.message : message;
  // The runtime's error message includes the URL, whose query may hold a key. Only the message's
  // last clause omits the URL.
  const reason = text.split(/\): |: /).at(-1)!;
  const kind = text.includes("(Connect)") ? "connect" : "cut";
  // A socket that was shut down fails with a reset, a broken pipe or an EOF, depending on its state.
  if (isLate && kind === "connect" && /os error|eof/.test(reason)) return [kind, UNACCEPTED];
  const detail = /^[\w ().,'-]{1,200}$/.test(reason) ? `: ${reason}` : "";
  return [kind, `failed${detail}`];
}
