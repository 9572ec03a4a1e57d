// A request through `fetch`, which supports forward proxies and tracing.
import { openSocket } from "../../runtime/outgoing_socket.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import { streamedBlob } from "../../runtime/streamed_blob.ts";
import type { BodySource, Bytes } from "../body_source.ts";
import { returnedHeaders } from "../proxy_headers.ts";
import { UPSTREAM_IDLE_MS_MAX } from "../proxy_limits.ts";
import { PauseGate } from "./pause_gate.ts";
import { hasRequestBody } from "./request_head.ts";
import type { Transport, TransportUser } from "./transport.ts";

/** What the requests to one server share. */
export class FetchRoute {
  /** With HTTP/2 all requests would share one connection's limit on streams, and its failures. */
  readonly pooled = Deno.createHttpClient({ http2: false, poolIdleTimeout: UPSTREAM_IDLE_MS_MAX });
  /** `fetch` repeats a request if a reused connection closes without an answer. */
  readonly unpooled = Deno.createHttpClient({ http2: false, poolMaxIdlePerHost: 0 });
  answeredAtMs = -Infinity;

  /** `firstHop` is the forward proxy or else the server, or null if that is unknown. */
  constructor(readonly firstHop: URL | null, readonly nowMs: () => number) {}
}

export class FetchTransport extends PauseGate implements Transport {
  readonly decodes = true;
  isConnecting = false;
  readonly #abort = new AbortController();
  #reader: ReadableStreamDefaultReader<Bytes> | undefined;

  constructor(readonly route: FetchRoute, readonly isPooled: boolean) {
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
    const { route } = this, { signal } = this.#abort, { request, body } = user;
    // `fetch` does not report when it has connected, so the timeout applies to a trial connection.
    if (route.firstHop !== null && route.nowMs() - route.answeredAtMs > UPSTREAM_IDLE_MS_MAX) {
      this.isConnecting = true;
      closeQuietly(await openSocket(route.firstHop, signal).catch(() => null));
      this.isConnecting = false;
    }
    const content = body instanceof Uint8Array ? body : streamOf(body);
    const { status, headers, body: answer } = await fetch(request.url, {
      method: request.method,
      headers: [...request.headers, ["via", user.via]],
      body: hasRequestBody(request.method) ? content : null,
      redirect: "manual",
      client: this.isPooled ? route.pooled : route.unpooled,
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

function streamOf(source: Omit<BodySource, "close">): BodyInit {
  const stream = ReadableStream.from(piecesOf(source));
  return source.lengthBytes ? streamedBlob(stream, source.lengthBytes) ?? stream : stream;
}

async function* piecesOf(source: Pick<BodySource, "read">): AsyncGenerator<Bytes> {
  for (let piece; (piece = await source.read()) !== null;) yield piece;
}
