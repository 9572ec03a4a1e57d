// The model proxy of one worker. It is loaded only with `--proxy`.
//
// A request passes the guard, is mapped to its upstream, and is classified. A cacheable one goes to
// `AnswerCache` or `InputBatch`. Other requests pass through, and so do requests that those two
// classes cannot serve. The rule throughout: translate nothing, hash everything, replay bytes.
// With a folder of recordings, `Recorder` answers all requests instead.
import { latin1Bytes } from "../bytes/latin1.ts";
import { credentialsDoubt } from "../config/proxy_settings.ts";
import type { Engine } from "../engine/engine.ts";
import { HTTP_REQUESTS_MAX } from "../limits.ts";
import type { Logger } from "../process/logger.ts";
import type { EventLoop } from "../runtime/io/event_loop.ts";
import type { WorkerMetrics } from "../telemetry/metrics.ts";
import { type ProxyRequest, ProxyRequests } from "../telemetry/proxy_requests.ts";
import type { BypassReason } from "../telemetry/table/proxy_rows.ts";
import type { AnswerGate } from "../server/command_runner.ts";
import type { HandlerLog } from "../server/http/http_handler.ts";
import type { Turns } from "../server/loop_turns.ts";
import { AnswerCache } from "./answers/answer_cache.ts";
import { CallHomes } from "./answers/call_homes.ts";
import { CallRouter } from "./answers/call_router.ts";
import { LISTED } from "./apis/api_table.ts";
import { type Endpoint, pathReason } from "./apis/endpoints.ts";
import { ProvenPaths } from "./apis/proven_paths.ts";
import { classify, type RequestKind } from "./apis/request_kind.ts";
import { InputBatch } from "./batches/input_batch.ts";
import { type BodySource, type Bytes, NO_BYTES, totalBytes } from "./body_source.ts";
import { BufferBudget, type Charge } from "./buffer_budget.ts";
import { passThrough } from "./calls/pass_through.ts";
import {
  errorAnswer,
  withClientError,
  withNotFoundCause,
  withProxyLocation,
} from "./client_answers.ts";
import { parseBody } from "./content/body_reader.ts";
import type { ClientExchange } from "./front/client_exchange.ts";
import { requestBody } from "./front/request_body.ts";
import { type WebClient, WebExchange } from "./front/web_exchange.ts";
import { AnswerKeys, UNPACED_BYTES_MAX } from "./keys/answer_keys.ts";
import { CacheKeys, prefixOf } from "./keys/cache_key.ts";
import { MissExplainer } from "./keys/miss_explainer.ts";
import { CrossedClose, ProxyError } from "./proxy_error.ts";
import { ProxyGuard } from "./proxy_guard.ts";
import {
  type CacheDirectives,
  headerValue,
  joinedValue,
  withCacheStatus,
} from "./proxy_headers.ts";
import {
  BUFFER_SHARES,
  BUFFERED_BYTES_MAX,
  OUTPUT_SHARES,
  PIECE_BYTES_MAX,
} from "./proxy_limits.ts";
import { ProxyLog } from "./proxy_log.ts";
import type { CacheableRequest, CacheResult, ProxyAnswer, ProxyParts } from "./proxy_parts.ts";
import { ProxyStatistics } from "./proxy_statistics.ts";
import { RequestPacer } from "./request_pacer.ts";
import { Renewals } from "./retention/renewals.ts";
import { Retention } from "./retention/retention.ts";
import { SharedSet } from "./shared_set.ts";
import { StoreClient } from "./store/store_client.ts";
import { Sweep } from "./sweep.ts";
import { sentBy, type UpstreamRequest } from "./upstream/upstream.ts";
import { UpstreamClient } from "./upstream/upstream_client.ts";
import { sleep } from "../runtime/sleep.ts";
import { ModelVersions } from "./versions/model_versions.ts";
import { type VersionFile, versionFileIn } from "./versions/version_file.ts";
import type { WaitingOutput } from "./waiting_output.ts";
import { RequestRouter, type RoutedRequest } from "./request_router.ts";
import type { SummaryMessage } from "../process/worker_messages.ts";
import { servesProxy } from "../server/worker_ports.ts";
import { missStatus } from "./recordings/miss_status.ts";
import type { TextMask } from "./recordings/request_matcher.ts";
import { Recorder } from "./recordings/recorder.ts";

export interface ProxyServiceOptions extends Pick<HandlerLog, "logError"> {
  readonly logger: Pick<Logger, "info" | "warning">;
  readonly engine: Engine;
  readonly metrics: WorkerMetrics;
  readonly gate: AnswerGate | null;
  readonly turns: Turns;
  /** The native event loop, if the worker has one. */
  readonly loop?: EventLoop | null;
  /** Whether the proxy's share of file descriptors allows this worker so many sockets. */
  hasFiles(socketCount: number): boolean;
  /** Reports large buffers that were freed, whose requests have also left garbage. */
  readonly onFreed?: (bytes: number) => void;
  /** Reports at shutdown what was recorded or replayed. */
  readonly onSummary?: (summary: SummaryMessage) => void;
  /** The compiled patterns of `--proxy-ignore-text`. */
  readonly ignoredText?: TextMask | null;
  /** Ends the process after a broken invariant. */
  fail(error: unknown): void;
  /** The clock, store, upstream and file of a simulation. */
  readonly replaced?: Pick<ProxyParts, "sweep" | "store" | "upstream"> & { file?: VersionFile };
}

/** What belongs to one client's request from its arrival on. */
type RequestState = Pick<CacheableRequest, "client" | "charge" | "report">;

/**
 * Requests that bypass the cache for these reasons have no side effects on the upstream, so they
 * may be sent twice.
 */
const REPEATABLE_REASONS: readonly BypassReason[] = ["sampled", "store", "answer"];
/** How long the requests that are cut at shutdown get to release their leases and report it. */
const STOP_POLL_MS = 10, STOP_POLLS_MAX = 50;
const READER_CUT =
  "a client that stopped reading was disconnected, because unread answers fill their memory: " +
  "raise the memory limit, or lower maxmemory";
const ONLY_IF_CACHED = "the request has Cache-Control: only-if-cached";
/** The status in the report of a request whose client left first, as in nginx's log. */
const STATUS_DEPARTED = 499;

export class ProxyService {
  readonly #options: ProxyServiceOptions;
  readonly #parts: ProxyParts & { readonly versions: ModelVersions };
  readonly #store: StoreClient;
  readonly #upstream: UpstreamClient;
  /** The client for the proxy's own requests, which are neither counted nor a model's work. */
  readonly #polls: UpstreamClient;
  readonly #guard: ProxyGuard;
  readonly #answers: AnswerCache;
  readonly #requests: ProxyRequests;
  readonly #router: RequestRouter;
  readonly #recorder: Recorder | null;
  /** Requests that wait for their response's headers. */
  #pendingCount = 0;
  /** Requests whose response has begun, but not ended. */
  #sendingCount = 0;
  /** Whether a request of HTTP/2 has arrived since the last sweep. */
  #servesHttp2 = false;

  constructor(options: ProxyServiceOptions) {
    const { engine, metrics, gate, turns, fail, logError, onFreed, replaced } = options;
    const { config, settings, bus, workerIndex, runId, wrongPassword, cluster } = engine.services;
    const sweep = replaced?.sweep ?? new Sweep(), pacer = new RequestPacer(turns);
    const allMetrics = engine.services.metrics, shared = allMetrics.memory.proxy;
    const log = new ProxyLog(options.logger, shared.logged);
    const statistics = new ProxyStatistics(metrics, log);
    const keys = new CacheKeys(() => settings.proxyIgnoredHeaders, config);
    const explainer = new MissExplainer(shared.misses, config.proxyKeptNames);
    const bufferBytes = Math.min(
      BUFFERED_BYTES_MAX,
      BUFFER_SHARES * config.bufferBytes * config.workerCount,
    );
    const budget = new BufferBudget(
      metrics.counters,
      bufferBytes,
      onFreed,
      allMetrics,
      sweep,
      OUTPUT_SHARES * config.bufferBytes,
    );
    budget.output.onCut = () => log.warnOnce(READER_CUT);
    budget.output.process = engine.services;
    this.#store = new StoreClient({ engine, gate, fail, sweep, budget, pause: () => pacer.wait() });
    const upstreamOptions = {
      id: runId.slice(0, 12),
      routes: config.proxyRoutes,
      statistics,
      connectMsMax: config.proxyConnectTimeoutMs,
      reusesConnections: config.proxyReusesConnections,
      awaited: shared.awaited,
      logError,
      sweep,
    };
    this.#upstream = new UpstreamClient({
      ...upstreamOptions,
      // The runtime serves TLS and HTTP/2, and a token is cheapest if one loop serves both sides.
      loop: () => config.isProxyTls || this.#servesHttp2 ? null : options.loop ?? null,
      isMemoryContended: () => budget.isContended,
    });
    this.#polls = new UpstreamClient({
      ...upstreamOptions,
      statistics: { upstreamAnswered() {}, upstreamFailed() {} },
      awaited: new SharedArrayBuffer(4),
    });
    const store = replaced?.store ?? this.#store, polls = replaced?.upstream ?? this.#polls;
    const hasFile = config.isPersistent && cluster === null && replaced === undefined;
    const file = hasFile ? versionFileIn(config.dataDir, log) : replaced?.file ?? null;
    const versions = new ModelVersions({ store, upstream: polls, sweep, log, keys }, engine, file);
    engine.services.declareVersion = versions.declare.bind(versions);
    this.#options = options;
    this.#parts = {
      store,
      versions,
      upstream: replaced?.upstream ?? this.#upstream,
      keys,
      budget,
      statistics,
      sweep,
      pacer,
      unsplitEndpoints: new Set(),
      provenPaths: new ProvenPaths(shared.proven),
      storedKeys: new SharedSet(shared.stored),
      retention: new Retention(config),
      renewals: new Renewals(store, sweep),
      ignoresNoStore: config.proxyIgnoresNoStore,
      graceMs: config.proxyGraceMs,
      // The requests of other nodes cannot be seen.
      hasOtherWork: (url) => cluster !== null || this.#parts.upstream.isAwaited(url),
      explain: (request) => explainer.explain(request, keys.headersOf(request)),
      log,
      logError,
    };
    this.#guard = new ProxyGuard(config, settings, wrongPassword);
    this.#requests = new ProxyRequests(shared.requests);
    const homes = new CallHomes(allMetrics.memory.callHomes, workerIndex);
    this.#answers = new AnswerCache(this.#parts, new CallRouter(this.#parts, bus, homes));
    this.#router = new RequestRouter(config);
    const hasRecorder = config.recordings !== null && servesProxy(config, workerIndex);
    this.#recorder = hasRecorder
      ? new Recorder(this.#parts, config, options.ignoredText ?? null)
      : null;
  }

  /** Answers a request of HTTP/2, which the runtime's server has received. */
  async handle(request: Request, remote: WebClient): Promise<Response> {
    const { counters } = this.#options.metrics;
    const client = new WebExchange(request, remote, counters, this.#parts.budget);
    this.#servesHttp2 = true;
    await this.serve(client);
    return client.response!;
  }

  /** Resolves when the response has begun. */
  async serve(client: ClientExchange): Promise<void> {
    const { budget, statistics, log, pacer, sweep } = this.#parts;
    const { method, url, lines } = client.head;
    const charge = budget.open(), startedAtMs = sweep.nowMs();
    const report: ProxyRequest = {
      atMs: Date.now(),
      durationMs: 0,
      status: 0,
      outcome: "miss",
      reason: "",
      path: pathOf(url),
      model: "",
    };
    let answer: ProxyAnswer, failure: unknown = null;
    let isCrossed = false;
    this.#pendingCount++;
    try {
      answer = await this.#answer(client, charge, report);
      const { proxyRoutes } = this.#options.engine.services.config, { status } = answer;
      if (status === 404) answer = withNotFoundCause(answer, proxyRoutes, report.path, log);
      // A recorded redirect already leads through the proxy.
      if (status > 300 && status < 400 && this.#recorder === null) {
        answer = withProxyLocation(answer, proxyRoutes, report.path);
      }
    } catch (error) {
      if (!(error instanceof ProxyError)) failure = error;
      isCrossed = error instanceof CrossedClose;
      const known = ProxyError.of(error);
      const { proxyMissStatus } = this.#options.engine.services.config;
      const status = known.isMiss ? missStatus(lines, proxyMissStatus) : null;
      answer = { ...errorAnswer(known), status: status ?? known.status };
      if (report.outcome !== "error") report.reason = known.detail;
      report.outcome = "error";
    }
    if (answer.status >= 400) {
      answer = withClientError(answer, report.path, joinedValue(lines, "user-agent") ?? "");
    }
    this.#pendingCount--;
    report.status = answer.status;
    if (!("next" in answer.body)) {
      const bodyBytes = totalBytes(answer.body);
      pacer.noteAnswer(bodyBytes);
      if (bodyBytes > PIECE_BYTES_MAX) charge.becomeOutput();
    }
    if (client.hasLeft) {
      Object.assign(report, { status: STATUS_DEPARTED, reason: "client-left" });
    } else {
      if (failure !== null) this.#options.logError(failure);
      statistics.responded(answer.status);
    }
    if (isCrossed) client.disconnect?.();
    this.#sendingCount++;
    client.respond(this.#guard.withOrigin(client.head, answer), () => {
      this.#sendingCount--;
      charge.release();
      report.durationMs = sweep.nowMs() - startedAtMs;
      this.#requests.add(report);
      if (this.#options.engine.services.settings.logsProxyRequests) log.request(method, report);
    }, charge);
  }

  /** The requests of this worker's clients that have not been answered or recorded in full. */
  get openCount(): number {
    return this.#pendingCount + this.#sendingCount + (this.#recorder?.unattendedCount ?? 0);
  }

  get unreadMsMax(): number {
    return this.#parts.budget.unreadMsMax;
  }

  get waitingOutput(): WaitingOutput {
    return this.#parts.budget.output;
  }

  sweep(): void {
    const { config, settings: { proxyIgnoredHeaders: names } } = this.#options.engine.services;
    // The value at startup has had its warning.
    const doubt = names === config.proxyIgnoredHeaders.join(" ") ? null : credentialsDoubt(names);
    if (doubt !== null) this.#parts.log.warnOnce(`proxy-ignore-header ${doubt}`);
    this.#servesHttp2 = false;
    this.#parts.budget.trim();
    queueMicrotask(() => this.#parts.versions.sweep());
  }

  /** Cuts the answers that are still running. Clients that have no headers yet get a 503. */
  async stop(): Promise<void> {
    let isBusy = this.#pendingCount + this.#upstream.runningCount > 0;
    this.#upstream.stop();
    this.#polls.stop();
    for (let polls = 0; isBusy && polls < STOP_POLLS_MAX; polls++) {
      await sleep(STOP_POLL_MS);
      isBusy = this.#pendingCount > 0;
    }
    if (this.#recorder !== null) this.#options.onSummary?.(this.#recorder.summary);
    await Promise.all([this.#parts.versions.stop(), this.#parts.renewals.finish()]);
    this.#store.close();
  }

  async #answer(
    client: ClientExchange,
    charge: Charge,
    report: ProxyRequest,
  ): Promise<ProxyAnswer> {
    const { method, url, forwarded: sent } = client.head;
    const { budget } = this.#parts;
    this.#admit(client, headerValue(sent, "via"));
    const preflight = this.#guard.preflight(method, sent);
    if (preflight !== null) {
      Object.assign(report, { outcome: "bypass", reason: "preflight" });
      return { status: 204, headers: preflight, body: [] };
    }
    const received = { method, url, headers: sent };
    const recorder = this.#recorder;
    const admitted = this.#guard.authenticate(received) ??
      (recorder?.uploads.admits(received) ? received : await this.#guard.refuse(received));
    const routed = this.#route(admitted, report);
    const isCachedPath = routed.endpoints.length > 0 && !routed.isBypassed;
    const mayBeKept = isCachedPath || recorder !== null;
    const reading = requestBody(client, mayBeKept, charge);
    const body = reading instanceof Promise ? await reading : reading;
    if (recorder !== null) return recorder.answer({ ...routed, client, charge, report }, body);
    let result: CacheResult;
    if (!isCachedPath) result = { kind: "bypass", reason: "path" };
    else if (body instanceof Uint8Array) {
      result = await this.#useCache(routed, body, { client, charge, report });
    } else result = { kind: "bypass", reason: budget.isSpent ? "memory" : "size" };
    if (result.kind === "answer") return result.answer;
    if (result.kind === "notCached") {
      throw new ProxyError("notCached", `${ONLY_IF_CACHED}, but the answer is not cached`);
    }
    return await this.#passThrough(routed, body, result.reason, { client, charge, report });
  }

  #route(received: UpstreamRequest, report: ProxyRequest): RoutedRequest {
    try {
      return this.#router.route(received, report.path);
    } catch (error) {
      const isUnrouted = error instanceof ProxyError && error.kind === "notFound";
      throw isUnrouted && this.#recorder
        ? this.#recorder.unrouted({ received, report }, error)
        : error;
    }
  }

  async #useCache(
    routed: RoutedRequest,
    body: Bytes,
    { client, charge, report }: RequestState,
  ): Promise<CacheResult> {
    const { pacer, versions, statistics, explain } = this.#parts;
    const { target, base, endpoints, directives } = routed;
    const { proxyKeptNames } = this.#options.engine.services.config;
    const parsing = parseBody(routed, body, proxyKeptNames, pacer);
    const parsed = parsing instanceof Promise ? await parsing : parsing;
    const kind = classify(endpoints, parsed, (model) => this.#optsIn(model, directives));
    // An upload is only hashed, which waits for its own time slices.
    const scannedBytes = parsed.fields ? body.length : Math.min(body.length, UNPACED_BYTES_MAX);
    const turn = pacer.admit(kind.inputs?.length ?? 0, scannedBytes);
    if (turn !== null) await turn;
    report.model = kind.model;
    const reason = this.#bypassReason(kind, directives);
    if (reason !== null) return { kind: "bypass", reason };
    const isStateful = kind.bypass === "stateful";
    const version = versions.of(base, target, kind.model, !directives.onlyIfCached && !isStateful);
    const isProbe = kind.api.shape !== undefined &&
      !this.#parts.provenPaths.has({ upstream: target, api: kind.api, model: kind.model });
    // Spreading `kind` would be several times slower.
    const request: CacheableRequest = {
      api: kind.api,
      model: kind.model,
      isListed: kind.isListed,
      hasOptedIn: kind.hasOptedIn,
      inputs: kind.inputs,
      labels: kind.labels,
      edits: kind.edits,
      bypass: kind.bypass,
      body,
      fields: parsed.fields,
      content: kind.api.list ? null : parsed.content,
      isProbe,
      wasStored: false,
      upstream: sentBy(client, target, isStateful || isProbe),
      version: version instanceof Promise ? await version : version,
      directives,
      charge,
      report,
      client,
    };
    if (!request.version.isKnown) return { kind: "bypass", reason: kind.bypass ?? "store" };
    const former = kind.labels ? await this.#formerFrame(request, endpoints) : null;
    const result = former ??
      await (kind.api.list
        ? new InputBatch(this.#parts, request).answer()
        : this.#answers.answer(request));
    if (result.kind === "notCached") statistics.refused(report, explain(request));
    // The reason decides whether the request may be sent twice.
    const hasFailed = result.kind === "bypass" && result.reason === "store";
    return hasFailed ? { kind: "bypass", reason: kind.bypass ?? "store" } : result;
  }

  async #passThrough(
    routed: RoutedRequest,
    body: Bytes | BodySource,
    reason: BypassReason,
    { client, charge, report }: RequestState,
  ): Promise<ProxyAnswer> {
    const { upstream, statistics, versions } = this.#parts;
    const { target, base, directives } = routed;
    const explained = reason === "path" && !routed.isBypassed ? pathReason(target) : reason;
    if (directives.onlyIfCached) {
      if (!(body instanceof Uint8Array)) body.close();
      statistics.refused(report, explained);
      throw new ProxyError("notCached", `${ONLY_IF_CACHED}, but it is not cacheable (${reason})`);
    }
    statistics.bypassed(report, reason, explained);
    const isUnrepeatable = body !== NO_BYTES &&
      (!REPEATABLE_REASONS.includes(reason) || routed.endpoints[0].api.shape !== undefined);
    const passed = await versions.relay(base, target, body, (presence = client) =>
      passThrough(
        upstream,
        sentBy(client, target, isUnrepeatable),
        body,
        charge,
        presence,
      ));
    const status = reason === "request" ? "fwd=request" : `fwd=bypass; detail=${reason}`;
    const headers = withCacheStatus(passed.headers, status);
    return { status: passed.status, headers, body: passed.body };
  }

  #admit({ head, remote }: ClientExchange, via: string | undefined): void {
    this.#guard.check(head, remote);
    if (via?.includes(this.#upstream.via)) {
      throw new ProxyError("loop", "the request has returned to this proxy: check --proxy");
    }
    if (joinedValue(head.lines, "upgrade")?.toLowerCase().includes("websocket")) {
      throw new ProxyError("unsupported", "WebSocket is not proxied: connect to the model server");
    }
    while (!this.#options.hasFiles(this.openCount + this.#upstream.socketCount + 1)) {
      if (this.#upstream.closeIdle()) continue;
      throw new ProxyError("overloaded", "too few file descriptors are left: raise ulimit -n");
    }
    if (this.openCount > HTTP_REQUESTS_MAX) {
      throw new ProxyError("overloaded", `${HTTP_REQUESTS_MAX} requests are already open`);
    }
  }

  /** Returns a hit from the releases that cached a frame with an index whole, on a listed path. */
  async #formerFrame(
    frame: CacheableRequest,
    endpoints: readonly Endpoint[],
  ): Promise<CacheResult | null> {
    const listed = endpoints.filter(({ api }) => api === LISTED);
    const { keys, store, pacer } = this.#parts;
    if (listed.length === 0) return null;
    const directives = { ...frame.directives, onlyIfCached: true };
    const whole = { ...frame, ...classify(listed, frame, () => true), directives };
    if (directives.refreshes && !frame.directives.onlyIfCached) {
      const wholeKeys = new AnswerKeys(keys, pacer, whole);
      await store.delete([await wholeKeys.current, ...await wholeKeys.allFormer()]);
    }
    const result = await this.#answers.answer(whole);
    return result.kind === "answer" ? result : null;
  }

  /** Returns why a request must pass through, or null. */
  #bypassReason(
    { api, hasOptedIn, bypass }: RequestKind,
    { noStore }: CacheDirectives,
  ): BypassReason | null {
    // Lists of models and stateful answers are stored only where a test run may be recorded.
    const keepsEntries = this.#options.engine.services.config.proxyTtlMs === 0;
    if (api.isLive && !hasOptedIn && !keepsEntries) return "path";
    // The path has another API than the one that is built in.
    if (api.shape && bypass === "body") return "path";
    if (noStore) return "request";
    return bypass === "stateful" && hasOptedIn && keepsEntries ? null : bypass;
  }

  /** Whether the request, a cache rule for the model, or else the flag accepts sampled answers. */
  #optsIn(model: string, { onlyIfCached, maxAgeS }: CacheDirectives): boolean {
    if (onlyIfCached || maxAgeS !== Infinity) return true;
    const { config, settings: { cacheRules } } = this.#options.engine.services;
    if (cacheRules.isEmpty) return config.proxyCachesSampled;
    const prefix = latin1Bytes(prefixOf(model));
    return cacheRules.find(prefix, 0, prefix.length)?.cachesSampled ?? config.proxyCachesSampled;
  }
}

/** Returns a URL's path as it was sent. */
function pathOf(url: string): string {
  const start = url.indexOf("/", "http://".length + 1), end = url.indexOf("?");
  return start < 0 ? "" : url.slice(start, end < 0 ? url.length : end);
}
