// Requests to a model server: finds their URL, and sends them with `fetch`.
import type { ProxyRoute } from "../config/proxy_settings.ts";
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
import { UPSTREAM_IDLE_MS_MAX, UPSTREAM_SILENCE_MS_MAX } from "./proxy_limits.ts";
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

export class Upstream {
  /** This server's entry in the Via header. */
  readonly via: string;
  readonly #client = Deno.createHttpClient({ poolIdleTimeout: UPSTREAM_IDLE_MS_MAX });
  /**
   * An HTTP client that never reuses connections, for requests with side effects. `fetch` silently
   * repeats a request if a reused connection closes without an answer.
   */
  readonly #unpooledClient = Deno.createHttpClient({ poolMaxIdlePerHost: 0 });
  readonly #running = new Set<AbortController>();
  readonly #pacer: ReadPacer;
  readonly #silenceMsMax: number;

  /** `id` is the same in all workers of the process. */
  constructor(id: string, pacer: ReadPacer, silenceMsMax: number = UPSTREAM_SILENCE_MS_MAX) {
    this.via = `1.1 mayfly-${id}`;
    this.#pacer = pacer;
    this.#silenceMsMax = silenceMsMax;
  }

  /** The number of requests whose answers have not been closed. */
  get runningCount(): number {
    return this.#running.size;
  }

  /** Resolves when the headers have arrived. This and the body reject only with a ProxyError. */
  async send(
    { method, url, headers, isUnrepeatable }: UpstreamRequest,
    body: Bytes | BodySource | null,
    signal: AbortSignal,
  ): Promise<UpstreamAnswer> {
    const controller = new AbortController(), abort = () => controller.abort();
    let heardAtMs = performance.now(), isSilent = false;
    const watchdog = setInterval(() => {
      isSilent = performance.now() - heardAtMs >= this.#silenceMsMax;
      if (isSilent) abort();
    }, this.#silenceMsMax / 30);
    const close = () => {
      clearInterval(watchdog);
      signal.removeEventListener("abort", abort);
      this.#running.delete(controller);
      if (!(body instanceof Uint8Array)) body?.close();
      abort();
    };
    const receive = async <Value>(pending: Promise<Value>): Promise<Value> => {
      try {
        return await awaitInRuntime(pending);
      } catch (error) {
        close();
        throw failure(error, url, isSilent);
      } finally {
        heardAtMs = performance.now();
      }
    };
    this.#running.add(controller);
    signal.addEventListener("abort", abort);
    if (signal.aborted) abort();
    const response = await receive(fetch(url, {
      method,
      headers: [...headers, ["via", this.via]],
      body: body === null || body instanceof Uint8Array ? body : streamOf(body, receive),
      redirect: "manual",
      signal: controller.signal,
      client: isUnrepeatable ? this.#unpooledClient : this.#client,
    }));
    if (response.status < 200 || response.status > 599) {
      close();
      throw new ProxyError("upstreamFailed", `the upstream sent the status ${response.status}`);
    }
    const reader = response.body?.getReader();
    // After the headers, `fetch` sometimes ignores its signal.
    controller.signal.onabort = shortLived(() => void reader?.cancel().catch(() => {}));
    const readPiece = async () => {
      const piece = await reader?.read();
      await this.#pacer.admit();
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

  abortAll(): void {
    for (const controller of this.#running) controller.abort();
  }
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

function failure(error: unknown, url: string, isSilent: boolean): ProxyError {
  if (error instanceof ProxyError) return error;
  const upstream = `the upstream ${new URL(url).origin}`;
  if (isSilent) {
    return new ProxyError("upstreamTimeout", `${upstream} has sent nothing for too long`);
  }
  const { message = "", cause } = error as Error;
  // The runtime's error message includes the URL, whose query may hold a key. Only the message's
  // last clause omits the URL.
  const reason = (cause instanceof Error ? cause.message : message).split(/\): |: /).at(-1)!;
  const detail = /^[\w ().,'-]{1,200}$/.test(reason) ? `: ${reason}` : "";
  return new ProxyError("upstreamFailed", `${upstream} failed${detail}`);
}
