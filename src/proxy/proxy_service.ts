// The model proxy of one worker. It is loaded only with `--proxy`.
//
// It admits each request, has `RequestDispatcher` answer it, and reports its outcome. With a folder of
// recordings, `Recorder` answers all requests instead. The rule throughout: translate nothing, hash
// everything, replay bytes.
import { totalBytes } from "../bytes/piecewise_bytes.ts";
import { credentialsDoubt } from "../config/proxy_settings.ts";
import { activeSpan } from "../runtime/active_span.ts";
import { sleep } from "../runtime/sleep.ts";
import { servesProxy } from "../server/worker_ports.ts";
import { COUNTER } from "../telemetry/metrics.ts";
import {
  withClientError,
  withNotFoundCause,
  withProxyLocation,
} from "./admission/client_answers.ts";
import { ProxyGuard } from "./admission/proxy_guard.ts";
import { checkCapacity, checkForwardable } from "./admission/request_limits.ts";
import { RequestRouter, type RoutedRequest } from "./admission/request_router.ts";
import type { ClientExchange } from "./front/client_exchange.ts";
import { requestBody } from "./front/request_body.ts";
import { type WebClient, WebExchange } from "./front/web_exchange.ts";
import type { ProxyAnswer } from "./messages/answer_source.ts";
import { CrossedClose, ProxyError } from "./messages/proxy_error.ts";
import { joinedValue } from "./messages/proxy_headers.ts";
import { holdSpan } from "./messages/request_span.ts";
import { withCacheStatus } from "./outcomes/cache_status.ts";
import { ReportPublisher } from "./outcomes/report_publisher.ts";
import { RequestReport } from "./outcomes/request_report.ts";
import { missStatus } from "./recordings/miss_status.ts";
import { Recorder } from "./recordings/recorder.ts";
import { RequestDispatcher } from "./request_dispatcher.ts";
import type { Charge } from "./resources/buffer_budget.ts";
import { PIECE_BYTES_MAX } from "./resources/proxy_limits.ts";
import type { WaitingOutput } from "./resources/waiting_output.ts";
import { createParts, type ProxyServiceOptions, type ServiceParts } from "./service_parts.ts";
import type { UpstreamRequest } from "./upstream/upstream.ts";

/** How long the requests that are cut at shutdown get to release their leases and report it. */
const STOP_POLL_MS = 10, STOP_POLLS_MAX = 50;
/** The client's socket and the upstream's. */
const FILES_PER_CALL = 2;

export class ProxyService {
  readonly #options: ProxyServiceOptions;
  readonly #parts: ServiceParts;
  readonly #guard: ProxyGuard;
  readonly #dispatcher: RequestDispatcher;
  readonly #publisher: ReportPublisher;
  readonly #router: RequestRouter;
  readonly #recorder: Recorder | null;
  /** Requests that wait for their response's headers. */
  #pendingCount = 0;
  /** Requests whose response has begun, but not ended. */
  #sendingCount = 0;
  /** Whether a request of HTTP/2 has arrived since the last sweep. */
  #servesHttp2 = false;

  constructor(options: ProxyServiceOptions) {
    const { services } = options.engine;
    const { config, settings, workerIndex, wrongPassword } = services;
    this.#options = options;
    this.#parts = createParts(options, () => this.#servesHttp2);
    this.#guard = new ProxyGuard(config, settings, wrongPassword);
    this.#publisher = new ReportPublisher(services, this.#parts.statistics, this.#parts.log);
    this.#dispatcher = new RequestDispatcher(this.#parts, services);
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
    const { counters } = this.#options.metrics;
    const { method, url, lines } = client.head;
    const span = activeSpan?.();
    // The runtime would end the span of an HTTP/2 request before its report is complete.
    const releaseSpan = span && holdSpan(span);
    const charge = budget.open(), startedAtMs = sweep.nowMs();
    const report = new RequestReport(statistics, method, pathOf(url));
    let answer: ProxyAnswer, failure: unknown = null;
    let isCrossed = false;
    this.#pendingCount++;
    counters[COUNTER.proxyRequestsNow]++;
    try {
      answer = await this.#answer(client, charge, report);
      answer = withCacheStatus(answer, report.outcome);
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
      report.settle({ kind: "error", error: known.kind });
      answer = withCacheStatus({ ...known.answer, status: status ?? known.status }, report.outcome);
    }
    if (answer.status >= 400) {
      answer = withClientError(answer, report.path, joinedValue(lines, "user-agent") ?? "");
    }
    this.#pendingCount--;
    if (!("next" in answer.body)) {
      const bodyBytes = totalBytes(answer.body);
      pacer.noteAnswer(bodyBytes);
      if (bodyBytes > PIECE_BYTES_MAX) charge.becomeOutput();
    }
    if (!client.hasLeft) {
      if (failure !== null) this.#options.logError(failure);
      answer = report.respond(answer);
    }
    client.onEnded = (ending) => {
      // A batch outlasts its client, so that the answer is stored for a retry.
      const waitedMs = sweep.nowMs() - startedAtMs - client.absenceMs;
      const summary = report.end(isCrossed ? "broken" : ending, waitedMs);
      counters[COUNTER.proxyRequestsNow]--;
      this.#publisher.publish(client.head, report, summary, span);
      releaseSpan?.();
    };
    if (isCrossed) client.disconnect?.();
    this.#sendingCount++;
    client.respond(this.#guard.withOrigin(client.head, answer), () => {
      this.#sendingCount--;
      charge.release();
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
    this.#options.metrics.upstream.setOpenCalls(this.#parts.callClient.running);
    this.#parts.budget.trim();
    queueMicrotask(() => this.#parts.versions.sweep());
  }

  /** Cuts the answers that are still running. Clients that have no headers yet get a 503. */
  async stop(): Promise<void> {
    const { callClient, pollClient, storeClient } = this.#parts;
    let isBusy = this.#pendingCount + callClient.runningCount > 0;
    callClient.stop();
    pollClient.stop();
    for (let polls = 0; isBusy && polls < STOP_POLLS_MAX; polls++) {
      await sleep(STOP_POLL_MS);
      isBusy = this.#pendingCount > 0;
    }
    if (this.#recorder !== null) this.#options.onSummary?.(this.#recorder.summary);
    await Promise.all([this.#parts.versions.stop(), this.#parts.renewals.finish()]);
    storeClient.close();
  }

  async #answer(
    client: ClientExchange,
    charge: Charge,
    report: RequestReport,
  ): Promise<ProxyAnswer> {
    const { method, url, forwarded: headers } = client.head;
    const guard = this.#guard;
    const recorder = this.#recorder;
    guard.check(client.head, client.remote);
    checkForwardable(client.head, this.#parts.callClient.via);
    checkCapacity(this.openCount, this.#findFile());
    const preflight = guard.preflight(method, headers);
    if (preflight !== null) {
      report.settle({ kind: "preflight" });
      return { status: 204, headers: preflight, body: [] };
    }
    const received = { method, url, headers };
    const admitted = guard.authenticate(received) ??
      (recorder?.uploads.admits(received) ? received : await guard.refuse(received));
    const routed = this.#route(admitted, report);
    report.routeIndex = routed.routeIndex;
    const reading = requestBody(client, routed.needsBody || recorder !== null, charge);
    const body = reading instanceof Promise ? await reading : reading;
    if (recorder !== null) {
      return await recorder.answer({ ...routed, client, charge, report }, body);
    }
    return await this.#dispatcher.answer(routed, body, { client, charge, report });
  }

  /** Returns whether a call can get a file descriptor. Closes idle connections if necessary. */
  #findFile(): boolean {
    const { callClient } = this.#parts;
    // A descriptor is freed a moment after its close, so `hasFiles()` may not see it yet.
    for (let closedCount = 0; closedCount < FILES_PER_CALL; closedCount++) {
      if (this.#options.hasFiles(this.openCount + callClient.socketCount + 1)) return true;
      if (!callClient.closeIdle()) return false;
    }
    return true;
  }

  #route(received: UpstreamRequest, report: RequestReport): RoutedRequest {
    try {
      return this.#router.route(received, report.path);
    } catch (error) {
      const isUnrouted = error instanceof ProxyError && error.kind === "notFound";
      throw isUnrouted && this.#recorder
        ? this.#recorder.unrouted({ received, report }, error)
        : error;
    }
  }
}

/** Returns a URL's path as it was sent. */
function pathOf(url: string): string {
  const start = url.indexOf("/", "http://".length + 1), end = url.indexOf("?");
  return start < 0 ? "" : url.slice(start, end < 0 ? url.length : end);
}
