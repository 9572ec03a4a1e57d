// One request to a model server, from sending it to the end of its answer.
import { CancellableFetch } from "../runtime/cancellable_fetch.ts";
import { runtimeWork } from "../runtime/runtime_work.ts";
import type { BodySource, Bytes } from "./body_source.ts";
import { ProxyError } from "./proxy_error.ts";
import { type Header, headerValue, returnedHeaders, without } from "./proxy_headers.ts";
import { UNATTENDED_MS_MAX } from "./proxy_limits.ts";
import type { ProxyStatistics, UpstreamFailure } from "./proxy_statistics.ts";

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
  /** The length of `body`, or Infinity if it is unknown. */
  readonly lengthBytes: number;
  /**
   * Whether the end of the connection marks the end of the body, so that a truncated body looks
   * complete.
   */
  readonly isCloseDelimited: boolean;
}

/** What the calls of one worker share. */
export interface CallHost {
  readonly via: string;
  readonly running: Set<UpstreamCall>;
  readonly statistics: Pick<ProxyStatistics, "upstreamAnswered" | "upstreamFailed">;
  readonly connectMsMax: number;
}

/** The encodings that `fetch` decodes, though it keeps their headers. */
const DECODED = /^(?:gzip|br)$/i;
const SILENT = ["timeout", "has sent nothing for too long"] as const;
const UNACCEPTED = "accepted no connection within --proxy-connect-timeout";

/** `answer()` and `read()` reject only with a ProxyError. */
export class UpstreamCall implements BodySource {
  readonly startedAtMs = performance.now();
  heardAtMs = this.startedAtMs;
  hasHeaders = false;
  readonly #host: CallHost;
  readonly #request: UpstreamRequest;
  readonly #upload: BodySource | null;
  readonly #fetch: CancellableFetch;
  /** Why the call was ended on this side. */
  #ending: "closed" | "silent" | ProxyError | null = null;

  constructor(
    host: CallHost,
    request: UpstreamRequest,
    body: Bytes | BodySource,
    client: Deno.HttpClient,
  ) {
    const { method, url, headers } = request, isWhole = body instanceof Uint8Array;
    this.#host = host;
    this.#request = request;
    this.#upload = isWhole ? null : body;
    this.#fetch = new CancellableFetch(url, {
      method,
      headers: [...headers, ["via", host.via]],
      body: method === "GET" || method === "HEAD" ? null : isWhole ? body : this.#streamOf(body),
      redirect: "manual",
      client,
    });
    host.running.add(this);
    runtimeWork.awaitedCount++;
  }

  /** Resolves when the headers have arrived. */
  async answer(): Promise<UpstreamAnswer> {
    const response = await this.#fetch.response.catch((error) => this.#fail(error));
    const { status } = response, { headers, isChunked } = returnedHeaders(response);
    const encoding = headerValue(headers, "content-encoding");
    const length = headerValue(headers, "content-length");
    const lengthBytes = encoding === undefined && !isChunked && Number(length) || Infinity;
    this.#fetch.open(response, lengthBytes);
    this.hasHeaders = true;
    this.#hear(null);
    this.#host.statistics.upstreamAnswered(status, this.heardAtMs - this.startedAtMs, this.#origin);
    if (status < 200 || status > 599) {
      this.close();
      throw new ProxyError("upstreamFailed", `the upstream sent the status ${status}`);
    }
    const isDecoded = DECODED.test(encoding ?? "") &&
      headerValue(this.#request.headers, "range") === undefined;
    return {
      status,
      headers: isDecoded ? without(headers, "content-encoding", "content-length") : headers,
      body: this,
      lengthBytes,
      isCloseDelimited: length === undefined && !isChunked,
    };
  }

  read(): Promise<Bytes | null> {
    return this.#fetch.read().then((piece) => this.#hear(piece), (error) => this.#fail(error));
  }

  close(): void {
    this.end("closed");
  }

  /** Cancels the request, and makes a pending or later read fail. */
  end(ending: "closed" | "silent" | ProxyError): void {
    this.#ending ??= ending;
    this.#fetch.close();
    if (!this.#host.running.delete(this)) return;
    runtimeWork.awaitedCount--;
    this.#upload?.close();
  }

  get #origin(): string {
    const { url } = this.#request;
    return url.slice(0, `${url}/`.indexOf("/", "https://".length));
  }

  #hear(piece: Bytes | null): Bytes | null {
    // A cancelled body looks like one that has ended.
    if (this.#ending !== null) this.#fail(new Error("cancelled"));
    this.heardAtMs = performance.now();
    return piece;
  }

  #fail(error: Error): never {
    const ending = this.#ending,
      { statistics, connectMsMax } = this.#host,
      nowMs = performance.now();
    this.close();
    if (ending instanceof ProxyError) throw ending;
    // A model that hangs shows only in calls that their clients have given up.
    const isSilent = ending === "silent" ||
      ending !== null && nowMs - this.heardAtMs >= UNATTENDED_MS_MAX;
    const [kind, problem] = isSilent
      ? SILENT
      : describe(error, nowMs - this.startedAtMs >= connectMsMax);
    const text = `the upstream ${this.#origin} ${problem}`;
    if (isSilent || ending === null) statistics.upstreamFailed(kind, text);
    throw new ProxyError(
      isSilent || problem === UNACCEPTED ? "upstreamTimeout" : "upstreamFailed",
      text,
    );
  }

  #streamOf(source: BodySource): ReadableStream<Bytes> {
    const pull = async (controller: ReadableStreamDefaultController<Bytes>) => {
      const piece = await source.read().catch((error) => this.end(ProxyError.of(error)));
      this.heardAtMs = performance.now();
      if (this.#ending !== null) controller.error(new Error("cancelled"));
      else if (piece) controller.enqueue(piece);
      else controller.close();
    };
    return new ReadableStream({ pull }, { highWaterMark: 0 });
  }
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
