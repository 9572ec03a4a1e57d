// A request through `fetch`, which supports forward proxies and tracing.
import { openSocket } from "../../runtime/outgoing_socket.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import { streamedBlob } from "../../runtime/streamed_blob.ts";
import type { BodySource, Bytes } from "../body_source.ts";
import { returnedHeaders } from "../proxy_headers.ts";
import { UNREPEATABLE_IDLE_MS_MAX, UPSTREAM_IDLE_MS_MAX } from "../proxy_limits.ts";
import { PauseGate } from "./pause_gate.ts";
import { hasRequestBody } from "./request_head.ts";
import type { Transport, TransportUser } from "./transport.ts";

/** What the requests to one server share. */
export class FetchRoute {
  /** `fetch` repeats a request if a reused connection closes without an answer. */
  readonly pooled: Deno.HttpClient;
  /** For streamed bodies, which `fetch` cannot repeat. */
  readonly brieflyPooled: Deno.HttpClient;
  readonly unpooled: Deno.HttpClient;
  /** The forward proxy or else the server, or null if that is unknown. */
  readonly firstHop: URL | null;
  answeredAtMs = -Infinity;

  /** `proxy` is the result of `forwardProxyOf()`. */
  constructor(server: URL, proxy: string | null, readonly nowMs: () => number) {
    this.pooled = httpClient(proxy, { poolIdleTimeout: UPSTREAM_IDLE_MS_MAX });
    this.brieflyPooled = httpClient(proxy, { poolIdleTimeout: UNREPEATABLE_IDLE_MS_MAX });
    this.unpooled = httpClient(proxy, { poolMaxIdlePerHost: 0 });
    this.firstHop = proxy === null ? null : URL.parse(proxy || server);
    if (this.firstHop?.protocol.startsWith("socks")) this.firstHop.port ||= "1080";
  }
}

export class FetchTransport extends PauseGate implements Transport {
  readonly needsRuntime = true;
  readonly decodes = true;
  isConnecting = false;
  readonly #abort = new AbortController();
  #reader: ReadableStreamDefaultReader<Bytes> | undefined;

  constructor(readonly route: FetchRoute) {
    super();
  }

  send(user: TransportUser): void {
    this.#run(user).then(() => user.onEnd(null), (failure: Error) => {
      const error = failure.cause ?? failure;
      user.onEnd({ kind: String(error).includes("(Connect)") ? "connect" : "cut", error });
    });
  }

  cancel(): void {
    this.#abort.abort();
    // After the headers, `fetch` sometimes ignores its signal.
    this.#reader?.cancel().catch(() => {});
    this.resume();
  }

  async #run(user: TransportUser): Promise<void> {
    const { route } = this;
    const { signal } = this.#abort;
    const { request } = user;
    // `fetch` does not report when it has connected, so the timeout applies to a trial connection.
    if (route.firstHop !== null && route.nowMs() - route.answeredAtMs > UPSTREAM_IDLE_MS_MAX) {
      this.isConnecting = true;
      closeQuietly(await openSocket(route.firstHop, signal).catch(() => null));
      this.isConnecting = false;
    }
    const content = contentOf(user);
    const clientForBytes = user.isRepeatable ? route.pooled : route.unpooled;
    const { status, headers, body: answer } = await fetch(request.url, {
      method: request.method,
      headers: [...request.headers, ["via", user.via]],
      body: hasRequestBody(request.method) ? content : null,
      redirect: "manual",
      client: content instanceof Uint8Array ? clientForBytes : route.brieflyPooled,
      signal,
    });
    route.answeredAtMs = route.nowMs();
    this.#reader = answer?.getReader();
    if (signal.aborted) return this.cancel();
    const isChunked = headers.has("transfer-encoding");
    const length = answer === null ? "0" : isChunked ? null : headers.get("content-length");
    user.onHead({
      status,
      headers: returnedHeaders([...headers]),
      lengthBytes: length === null ? Infinity : parseInt(length),
      isCloseDelimited: length === null && !isChunked,
    });
    for (let piece; (piece = (await this.#reader?.read())?.value) !== undefined;) {
      user.onData(piece);
      while (this.isPaused) await this.resumed();
    }
  }
}

function httpClient(proxy: string | null, pool: Deno.CreateHttpClientOptions): Deno.HttpClient {
  // With HTTP/2 all requests would share one connection's limit on streams, and its failures.
  const options = { ...pool, http2: false };
  try {
    // By itself, `fetch` prefers ALL_PROXY to the variable of the scheme.
    if (proxy) return Deno.createHttpClient({ ...options, proxy: { url: proxy } });
  } catch {
    // The address is invalid, so `fetch` ignores its variable.
  }
  return Deno.createHttpClient(options);
}

/** Returns the body. That of an unrepeatable request is streamed, if it then keeps its length. */
function contentOf({ body, isRepeatable }: TransportUser): BodyInit {
  if (body instanceof Uint8Array) {
    if (isRepeatable || body.length === 0) return body;
    return streamedBlob(ReadableStream.from([body]), body.length) ?? body;
  }
  const stream = ReadableStream.from(piecesOf(body));
  return body.lengthBytes ? streamedBlob(stream, body.lengthBytes) ?? stream : stream;
}

async function* piecesOf(source: Pick<BodySource, "read">): AsyncGenerator<Bytes> {
  for (let piece; (piece = await source.read()) !== null;) yield piece;
}
