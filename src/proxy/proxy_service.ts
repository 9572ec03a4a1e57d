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
import { BufferBudget, type Charge } from "./buffer_budget.ts";
import { CacheKeys } from "./cache_key.ts";
import { Claims } from "./claims.ts";
import { ClientTransfers } from "./client_transfers.ts";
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
  BUFFERED_BYTES_MAX,
  CACHED_BYTES_MAX,
  DRAIN_MS_MAX,
  PIECE_BYTES_MAX,
} from "./proxy_limits.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "./proxy_parts.ts";
import { ProxyStatistics } from "./proxy_statistics.ts";
import { ReadPacer } from "./read_pacer.ts";
import { bypassReason, type Endpoint, endpointFinder, fieldsOf, modelOf } from "./request_kind.ts";
import { StoreClient } from "./store_client.ts";
import { Upstream, type UpstreamRequest, upstreamUrl } from "./upstream.ts";

export interface ProxyServiceOptions extends HandlerLog {
  readonly engine: Engine;
  readonly metrics: WorkerMetrics;
  readonly gate: AnswerGate | null;
  readonly turns: Turns;
  /** Ends the process after a broken invariant. */
  fail(error: unknown): void;
}

/**
 * Requests that bypass the cache for these reasons have no side effects on the upstream, so they
 * may be sent twice.
 */
const REPEATABLE_REASONS: readonly BypassReason[] = ["sampled", "store", "answer"];
const DRAIN_POLL_MS = 10;
const SAMPLED_NOTICE = "the proxy passes requests through that do not set temperature to 0; to " +
  "cache them, start with --proxy-cache-sampled, or send Cache-Control: max-age=SECONDS";

export class ProxyService implements HttpHandler {
  readonly #options: ProxyServiceOptions;
  readonly #parts: ProxyParts;
  readonly #guard: ProxyGuard;
  readonly #transfers: ClientTransfers;
  readonly #router: CallRouter;
  readonly #answers: AnswerCache;
  readonly #findEndpoint: (path: string) => Endpoint | null;
  /** Requests that wait for their response's headers. */
  #pendingCount = 0;

  constructor(options: ProxyServiceOptions) {
    const { engine, metrics, gate, turns, fail, logError } = options;
    const { config, settings, bus, workerIndex, runId } = engine.services;
    const client = new StoreClient(engine, gate, fail);
    this.#options = options;
    this.#parts = {
      client,
      upstream: new Upstream(runId.slice(0, 12), new ReadPacer(turns)),
      keys: new CacheKeys(config.proxyIgnoredHeaders),
      budget: new BufferBudget(metrics.counters, BUFFERED_BYTES_MAX / config.workerCount),
      statistics: new ProxyStatistics(metrics),
      turns,
      newClaims: () => new Claims(client, config.proxyTtlMs),
      logError,
    };
    this.#guard = new ProxyGuard(config, settings);
    this.#transfers = new ClientTransfers(metrics.counters);
    this.#router = new CallRouter(this.#parts, bus, workerIndex);
    this.#answers = new AnswerCache(this.#parts, this.#router);
    this.#findEndpoint = endpointFinder(config.proxyCachePaths);
  }

  async handle(request: Request, client: RemoteClient): Promise<Response> {
    const charge = this.#parts.budget.open();
    let response: Response;
    this.#pendingCount++;
    try {
      response = await this.#respond(request, client, charge);
    } catch (error) {
      charge.release();
      const isExpected = error instanceof ProxyError;
      if (!isExpected && !request.signal.aborted) this.#options.logError(error);
      response = (isExpected ? error : new ProxyError("internal", "see the log")).toResponse();
    } finally {
      this.#pendingCount--;
    }
    return this.#guard.withOrigin(request, response);
  }

  sweep(): void {
    this.#transfers.sweep();
    this.#parts.budget.trim();
  }

  /** Lets running answers finish for a bounded time, and then cuts them. */
  async stop(): Promise<void> {
    const { upstream, client } = this.#parts, endsAtMs = performance.now() + DRAIN_MS_MAX;
    const isBusy = () =>
      this.#pendingCount + this.#transfers.openCount + this.#router.servedCount +
      upstream.runningCount;
    while (isBusy() && performance.now() < endsAtMs) {
      await new Promise((resolve) => setTimeout(resolve, DRAIN_POLL_MS));
    }
    client.close();
    upstream.abortAll();
    this.#transfers.endAll();
  }

  async #respond(request: Request, client: RemoteClient, charge: Charge): Promise<Response> {
    const { method, url } = request, { upstream, statistics } = this.#parts;
    const headers = forwardedHeaders(request);
    this.#admit(request, client, headerValue(headers, "via"));
    const preflight = this.#guard.preflight(method, headers);
    if (preflight !== null) return preflight;
    const pathStart = url.indexOf("/", "http://".length + 1), queryStart = url.indexOf("?");
    const pathEnd = queryStart < 0 ? url.length : queryStart;
    const { proxyRoutes } = this.#options.engine.services.config;
    const path = upstreamUrl(proxyRoutes, pathStart < 0 ? "" : url.slice(pathStart, pathEnd));
    const target: UpstreamRequest = { method, url: path + url.slice(pathEnd), headers };
    const endpoint = method === "POST" ? this.#findEndpoint(path) : null;
    const directives = cacheDirectives(headers);
    const body = await this.#readBody(request, endpoint !== null, charge);
    let model = "", answer: ProxyAnswer | BypassReason | "miss";
    if (endpoint === null) answer = "path";
    else if (!(body instanceof Uint8Array)) answer = this.#parts.budget.isSpent ? "memory" : "size";
    else {
      const { api } = endpoint, fields = fieldsOf(body), signal = () => request.signal;
      model = modelOf(body, fields, endpoint);
      const cacheable = { upstream: target, body, api, model, fields, directives, charge, signal };
      answer = await this.#answerFromCache(cacheable);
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
    const passed = await upstream.send({ ...target, isUnrepeatable }, body, request.signal);
    const status = answer === "request" ? "fwd=request" : `fwd=bypass; detail=${answer}`;
    return this.#transfers.respond(
      { ...passed, headers: withCacheStatus(passed.headers, status) },
      charge,
    );
  }

  #admit(request: Request, client: RemoteClient, via: string | undefined): void {
    this.#guard.check(request, client);
    if (via?.includes(this.#parts.upstream.via)) {
      throw new ProxyError("loop", "the request has returned to this proxy: check --proxy");
    }
    if (headerOf(request, "upgrade")?.toLowerCase().includes("websocket")) {
      throw new ProxyError("unsupported", "WebSocket is not proxied: connect to the model server");
    }
    if (this.#pendingCount + this.#transfers.openCount > HTTP_REQUESTS_MAX) {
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
    return isStreamed ? source : await gather(source, budget, charge);
  }

  #answerFromCache(
    request: CacheableRequest,
  ): Promise<ProxyAnswer | BypassReason | "miss"> | BypassReason {
    const { api, body, fields, directives: { noStore, onlyIfCached, maxAgeS } } = request;
    if (noStore) return "request";
    const { proxyCachesSampled } = this.#options.engine.services.config;
    const cachesSampled = proxyCachesSampled || onlyIfCached || maxAgeS !== Infinity;
    const reason = bypassReason(api, body, fields, cachesSampled);
    if (reason !== null) return reason;
    if (api !== "embeddings") return this.#answers.answer(request);
    if (this.#parts.budget.isSpent) return "memory";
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
