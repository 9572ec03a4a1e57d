// The model proxy of one worker. It is loaded only with `--proxy`.
//
// A request passes the guard, is mapped to its upstream, and is classified. A cacheable one goes to
// `AnswerCache` or `EmbeddingBatch`. Other requests pass through, and so do requests that those two
// classes cannot serve. The rule throughout: translate nothing, hash everything, replay bytes.
import type { Engine } from "../engine/engine.ts";
import { HTTP_BODY_BYTES_START, HTTP_REQUESTS_MAX } from "../limits.ts";
import { headerOf } from "../runtime/request_parts.ts";
import type { WorkerMetrics } from "../telemetry/metrics.ts";
import type { BypassReason } from "../telemetry/table/proxy_rows.ts";
import type { AnswerGate } from "../server/command_runner.ts";
import { contentLength } from "../server/http/content_length.ts";
import type { HandlerLog, HttpHandler } from "../server/http/http_handler.ts";
import type { RemoteClient } from "../server/http/request_context.ts";
import type { Turns } from "../server/loop_turns.ts";
import { AnswerCache } from "./answers/answer_cache.ts";
import { CallRouter } from "./answers/call_router.ts";
import { type BodySource, type Bytes, gather } from "./body_source.ts";
import { BLOCK_BYTES, BufferBudget, type Charge } from "./buffer_budget.ts";
import { CacheKeys } from "./cache_key.ts";
import { Claims } from "./claims.ts";
import { ClientTransfers } from "./client_transfers.ts";
import { Departures } from "./departures.ts";
import { EmbeddingBatch } from "./embeddings/embedding_batch.ts";
import { ProxyError } from "./proxy_error.ts";
import { ProxyGuard } from "./proxy_guard.ts";
import {
  cacheDirectives,
  forwardedHeaders,
  headerValue,
  withCacheStatus,
} from "./proxy_headers.ts";
import {
  BUFFER_SHARES,
  BUFFERED_BYTES_MAX,
  CACHED_BYTES_MAX,
  PIECE_BYTES_MAX,
} from "./proxy_limits.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "./proxy_parts.ts";
import { ProxyStatistics } from "./proxy_statistics.ts";
import { ReadPacer } from "./read_pacer.ts";
import {
  bypassReason,
  type Endpoint,
  endpointFinder,
  fieldsOf,
  isInference,
  modelOf,
} from "./request_kind.ts";
import { StoreClient } from "./store_client.ts";
import { Upstream, type UpstreamRequest, upstreamUrl } from "./upstream.ts";
import { sleep } from "../runtime/sleep.ts";

export interface ProxyServiceOptions extends HandlerLog {
  readonly engine: Engine;
  readonly metrics: WorkerMetrics;
  readonly gate: AnswerGate | null;
  readonly turns: Turns;
  /** Whether the proxy's share of file descriptors allows this worker so many sockets. */
  hasFiles(socketCount: number): boolean;
  /** Reports large buffers that were freed, whose requests have also left garbage. */
  readonly onFreed?: (bytes: number) => void;
  /** Ends the process after a broken invariant. */
  fail(error: unknown): void;
}

/**
 * Requests that bypass the cache for these reasons have no side effects on the upstream, so they
 * may be sent twice.
 */
const REPEATABLE_REASONS: readonly BypassReason[] = ["sampled", "store", "answer"];
/** How long the requests that are cut at shutdown get to release their leases and report it. */
const STOP_POLL_MS = 10, STOP_POLLS_MAX = 50;
/** A longer body does not wait for buffers, because sending it takes several uncounted copies. */
const QUEUED_BODY_BYTES_MAX = 4 * 2 ** 20;
const SAMPLED_NOTICE = "the proxy passes requests through that do not set temperature to 0; to " +
  "cache them, start with --proxy-cache-sampled, or send Cache-Control: max-age=SECONDS";

export class ProxyService implements HttpHandler {
  readonly #options: ProxyServiceOptions;
  readonly #parts: ProxyParts;
  readonly #guard: ProxyGuard;
  readonly #transfers: ClientTransfers;
  readonly #departures: Departures;
  readonly #router: CallRouter;
  readonly #answers: AnswerCache;
  readonly #findEndpoint: (path: string) => Endpoint | null;
  /** Requests that wait for their response's headers. */
  #pendingCount = 0;

  constructor(options: ProxyServiceOptions) {
    const { engine, metrics, gate, turns, fail, logError } = options;
    const { config, settings, bus, workerIndex, runId, wrongPassword } = engine.services;
    const client = new StoreClient(engine, gate, fail);
    const statistics = new ProxyStatistics(metrics, options.warn);
    const bufferBytes = Math.min(
      BUFFERED_BYTES_MAX / config.workerCount,
      BUFFER_SHARES * config.bufferBytes,
    );
    this.#options = options;
    this.#parts = {
      client,
      upstream: new Upstream({
        id: runId.slice(0, 12),
        routes: config.proxyRoutes,
        pacer: new ReadPacer(turns),
        statistics,
        connectMsMax: config.proxyConnectTimeoutMs,
      }),
      keys: new CacheKeys(config.proxyIgnoredHeaders),
      budget: new BufferBudget(metrics.counters, bufferBytes, options.onFreed),
      statistics,
      turns,
      newClaims: () => new Claims(client, config.proxyTtlMs),
      warnOnce: (text) => this.#router.warnOnce(text),
      logError,
    };
    this.#guard = new ProxyGuard(config, settings, wrongPassword);
    this.#transfers = new ClientTransfers(metrics.counters);
    this.#departures = new Departures(config.proxyPort!);
    this.#router = new CallRouter(this.#parts, bus, workerIndex, options.warn);
    this.#answers = new AnswerCache(this.#parts, this.#router);
    this.#findEndpoint = endpointFinder(config.proxyCachePaths);
  }

  async handle(request: Request, client: RemoteClient): Promise<Response> {
    const charge = this.#parts.budget.open();
    let response: Response, failure: unknown = null;
    this.#pendingCount++;
    try {
      response = await this.#respond(request, client, charge);
    } catch (error) {
      charge.release();
      if (!(error instanceof ProxyError)) failure = error;
      response = ProxyError.of(error).toResponse();
    }
    this.#pendingCount--;
    if (!this.#departures.end(request)) {
      if (failure !== null) this.#options.logError(failure);
      this.#parts.statistics.responded(response.status);
    }
    return this.#guard.withOrigin(request, response);
  }

  /** The requests of this worker's clients that have not been answered in full. */
  get openCount(): number {
    return this.#pendingCount + this.#transfers.openCount;
  }

  sweep(): void {
    this.#transfers.sweep();
    this.#parts.upstream.sweep();
    this.#parts.budget.trim();
  }

  /** Cuts the answers that are still running. Clients that have no headers yet get a 503. */
  async stop(): Promise<void> {
    const { upstream, client } = this.#parts;
    let isBusy = this.#pendingCount + upstream.runningCount > 0;
    upstream.stop();
    for (let polls = 0; isBusy && polls < STOP_POLLS_MAX; polls++) {
      await sleep(STOP_POLL_MS);
      isBusy = this.#pendingCount > 0;
    }
    client.close();
    this.#transfers.endAll();
  }

  async #respond(request: Request, client: RemoteClient, charge: Charge): Promise<Response> {
    const { method } = request, { upstream, statistics } = this.#parts;
    const { config } = this.#options.engine.services, sent = forwardedHeaders(request);
    this.#admit(request, client, headerValue(sent, "via"));
    const preflight = this.#guard.preflight(method, sent);
    if (preflight !== null) return preflight;
    const received = { method, url: request.url, headers: sent };
    const { target, endpoint } = this.#route(
      this.#guard.authenticate(received) ?? await this.#guard.refuse(received),
    );
    const directives = cacheDirectives(target.headers);
    const body = await this.#readBody(request, endpoint !== null, charge);
    let model = "", answer: ProxyAnswer | BypassReason | "miss", departure: AbortSignal | undefined;
    const signal = () => departure ??= this.#departures.watch(request, client);
    if (endpoint === null) answer = "path";
    else if (!(body instanceof Uint8Array)) answer = this.#parts.budget.isSpent ? "memory" : "size";
    else {
      const { api } = endpoint, fields = fieldsOf(body);
      model = modelOf(body, fields, endpoint);
      const hasOptedIn = config.proxyCachesSampled || directives.onlyIfCached ||
        directives.maxAgeS !== Infinity;
      const impliesDeparture = !this.#departures.isReliable &&
        Number(headerValue(sent, "x-stainless-retry-count")) > 0;
      const parsed = { body, api, model, fields, directives, hasOptedIn, impliesDeparture };
      answer = await this.#answerFromCache({ ...parsed, upstream: target, charge, signal });
    }
    if (typeof answer !== "string") return this.#transfers.respond(answer, charge);
    if (answer === "miss" || directives.onlyIfCached) {
      if (!(body instanceof Uint8Array)) body?.close();
      const why = answer === "miss"
        ? "the answer is not cached"
        : `it is not cacheable (${answer})`;
      throw new ProxyError(
        "notCached",
        `the request has Cache-Control: only-if-cached, but ${why}`,
      );
    }
    if (answer === "sampled") this.#explainSampled();
    statistics.bypassed(model, answer);
    const isUnrepeatable = body !== null && !REPEATABLE_REASONS.includes(answer);
    const passed = await upstream.send({ ...target, isUnrepeatable }, body, signal());
    const status = answer === "request" ? "fwd=request" : `fwd=bypass; detail=${answer}`;
    return this.#transfers.respond(
      { ...passed, headers: withCacheStatus(passed.headers, status) },
      charge,
    );
  }

  /** Maps a request to its upstream, and finds its endpoint if that is cached. */
  #route(
    { method, url, headers }: UpstreamRequest,
  ): { target: UpstreamRequest; endpoint: Endpoint | null } {
    const { proxyRoutes, proxyPassesOtherPaths } = this.#options.engine.services.config;
    const pathStart = url.indexOf("/", "http://".length + 1), queryStart = url.indexOf("?");
    const pathEnd = queryStart < 0 ? url.length : queryStart;
    const path = pathStart < 0 ? "" : url.slice(pathStart, pathEnd);
    const address = upstreamUrl(proxyRoutes, path);
    const endpoint = method === "POST" ? this.#findEndpoint(address) : null;
    if (!proxyPassesOtherPaths && !isInference(method, new URL(address).pathname, endpoint)) {
      const rule = "--proxy-other-paths no admits only inference and the list of models";
      throw new ProxyError("forbidden", `${rule}, not ${method} ${path.slice(0, 200)}`);
    }
    return { target: { method, url: address + url.slice(pathEnd), headers }, endpoint };
  }

  #admit(request: Request, client: RemoteClient, via: string | undefined): void {
    this.#guard.check(request, client);
    if (via?.includes(this.#parts.upstream.via)) {
      throw new ProxyError("loop", "the request has returned to this proxy: check --proxy");
    }
    if (headerOf(request, "upgrade")?.toLowerCase().includes("websocket")) {
      throw new ProxyError("unsupported", "WebSocket is not proxied: connect to the model server");
    }
    if (!this.#options.hasFiles(this.openCount + this.#parts.upstream.runningCount + 1)) {
      throw new ProxyError("overloaded", "too few file descriptors are left: raise ulimit -n");
    }
    if (this.openCount > HTTP_REQUESTS_MAX) {
      throw new ProxyError("overloaded", `${HTTP_REQUESTS_MAX} requests are already open`);
    }
  }

  /**
   * Returns the whole body, or a source if it has to be streamed. A body of known length is read
   * whole even if it passes through, because `fetch` sends a stream without its length.
   */
  async #readBody(
    request: Request,
    mayBeCached: boolean,
    charge: Charge,
  ): Promise<Bytes | BodySource | null> {
    if (request.method === "GET" || request.method === "HEAD") return null;
    const { budget } = this.#parts, lengthBytes = contentLength(request);
    const wholeBytesMax = budget.isSpent ? HTTP_BODY_BYTES_START : PIECE_BYTES_MAX;
    if (lengthBytes >= 0 && lengthBytes <= wholeBytesMax) {
      charge.add(lengthBytes);
      return await this.#transfers.receiveWhole(request);
    }
    if (request.body === null) return new Uint8Array(0);
    const source = this.#transfers.receive(request.body);
    const isStreamed = lengthBytes < 0 ? !mayBeCached : lengthBytes > CACHED_BYTES_MAX;
    if (isStreamed) return source;
    if (mayBeCached && lengthBytes <= QUEUED_BODY_BYTES_MAX) {
      await charge.reserve(Math.max(0, lengthBytes) + BLOCK_BYTES);
    }
    return await gather(source, charge, CACHED_BYTES_MAX).finally(() => charge.endReserve());
  }

  #answerFromCache(
    request: CacheableRequest,
  ): Promise<ProxyAnswer | BypassReason | "miss"> | BypassReason {
    const { api, body, fields, directives, hasOptedIn } = request;
    if (directives.noStore) return "request";
    const reason = bypassReason(api, body, fields, hasOptedIn);
    if (reason !== null) return reason;
    if (api !== "embeddings") return this.#answers.answer(request);
    const input = fields!.get("input");
    return input === undefined ? "body" : new EmbeddingBatch(this.#parts, request, input).answer();
  }

  #explainSampled(): void {
    const { settings } = this.#options.engine.services;
    if (settings.hasPassedSampled !== 0) return;
    settings.hasPassedSampled = 1;
    this.#options.log(SAMPLED_NOTICE);
  }
}
