// The HTTP pipeline of one worker, loaded with the first request.
//
// A request passes the guard, gets a `RequestContext`, and goes to its row of the route table. Its
// response then gets cluster redirects and CORS headers.
import {
  defaultLevel,
  LEVEL_NAMES,
  levelNamed,
} from "../../commands/cluster/consistency_choice.ts";
import type { Services } from "../../commands/services.ts";
import type { Engine } from "../../engine/engine.ts";
import {
  CONNECTION_SWEEP_MS,
  HTTP_QUERY_PARAMETERS_MAX,
  HTTP_REQUESTS_MAX,
  HTTP_STALL_MS_FULL,
  HTTP_STALL_MS_MAX,
} from "../../limits.ts";
import { activeSpan } from "../../runtime/active_span.ts";
import { redactSpans, showParameters } from "../../runtime/span_redaction.ts";
import { COMMAND_OPTIONS } from "./query_options.ts";
import { headerOf } from "../../runtime/request_parts.ts";
import { CONSISTENCY_QUORUM } from "../../session.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { inProcessChunks } from "../chunk_pool.ts";
import { type AnswerGate, CommandRunner, OutcomeUnknown } from "../command_runner.ts";
import type { Turns } from "../loop_turns.ts";
import { BodyBudget, bodyMemoryBytes } from "./body_budget.ts";
import { Downloads } from "./downloads.ts";
import type { HandlerLog, HttpHandler } from "./http_handler.ts";
import { withOwnerLocation } from "./owner_redirects.ts";
import { hasMoreParameters } from "./percent_decoding.ts";
import { problem } from "./problem.ts";
import { ReplyWriters } from "./reply_writers.ts";
import {
  type Answer,
  type HttpTools,
  type RemoteClient,
  RequestContext,
} from "./request_context.ts";
import { PROXY_READY_PATH, RequestGuard } from "./request_guard.ts";
import { RequestSession } from "./request_session.ts";
import { dispatch, isOpenRoute, isRoute, routePath } from "./router.ts";
import type { SocketClients } from "./sockets/socket_clients.ts";
import { Uploads } from "./uploads.ts";
import { type InputBudget, SHORT_REQUEST_BYTES_MAX } from "../input_budget.ts";
import type { MemoryPlan } from "../../config/memory_plan.ts";
import { contentLength } from "./content_length.ts";
import { ReplyBudget } from "./reply_budget.ts";
import { lateImport, LoadFailure } from "../../runtime/late_import.ts";

export interface RequestServiceOptions extends HandlerLog {
  readonly services: Services;
  readonly engine: Engine;
  readonly counters: Float64Array;
  /** Holds responses back until the WAL has their changes. Null without persistence. */
  readonly gate: AnswerGate | null;
  readonly turns: Turns;
  readonly inputs: InputBudget;
  /**
   * Whether each piece of a body is sent before the next is requested, as the runtime's server
   * does.
   */
  readonly isSentAtOnce: boolean;
  /** Returns why the server is not ready for requests, or null if it is ready. */
  notReadyReason(): string | null;
  /** Ends the process after a broken invariant. */
  fail(error: unknown): void;
}

const importSockets = lateImport("WebSocket support", () => import("./sockets/socket_clients.ts"));
const SPAN_METHOD = /^(?:GET|HEAD|PUT|POST|DELETE|OPTIONS)$/;
/** The API's own query parameters. Any other may be a credential, such as that of a gateway. */
const SPAN_PARAMETERS = [...COMMAND_OPTIONS, "db", "cursor", "count", "match", "type"];

export class RequestService implements HttpHandler {
  readonly #options: RequestServiceOptions;
  readonly #tools: HttpTools;
  readonly #guard: RequestGuard;
  /**
   * The consistency level for requests that specify none. It is set only in a cluster whose default
   * level is above QUORUM, because a replica cannot serve such a level. Otherwise it is null.
   */
  readonly #defaultLevel: number | null;
  #sockets: SocketClients | null = null;
  /** Requests that wait for their response. */
  #pendingCount = 0;

  constructor(options: RequestServiceOptions) {
    const { services, engine, counters, turns, gate, fail } = options,
      { settings, config } = services;
    const plan = (): MemoryPlan => settings.memoryPlan(config);
    const replyBytesMax = () => settings.clientOutputBytesMax;
    this.#options = options;
    this.#guard = new RequestGuard(config, services);
    const isStrict = services.cluster !== null && defaultLevel(config) > CONSISTENCY_QUORUM;
    this.#defaultLevel = isStrict ? defaultLevel(config) : null;
    this.#tools = {
      services,
      engine,
      counters,
      turns,
      runner: new CommandRunner({ engine, replyBytesMax, gate, fail }),
      writers: new ReplyWriters(inProcessChunks),
      uploads: new Uploads({ counters, turns, bytesMax: () => plan().requestsBytesMax }),
      downloads: new Downloads(
        counters,
        turns,
        new ReplyBudget(plan().requestBudgetBytes, options.inputs.onReleased),
      ),
      bodies: new BodyBudget(counters, () => plan().bodiesBytesMax),
      inputs: options.inputs,
      lookupSession: new RequestSession(engine),
      notReadyReason: options.notReadyReason,
      upgrade: (context) => this.#upgrade(context),
    };
    this.#tools.downloads.isSentAtOnce = options.isSentAtOnce;
    redactSpans();
  }

  handle(request: Request, client: RemoteClient): Answer {
    // The first slash after `://`.
    const { url } = request, pathStart = url.indexOf("/", "http://".length + 1);
    const path = routePath(url, pathStart);
    if (activeSpan !== null) nameSpan(request.method, path);
    const context = this.#admit(request, url, pathStart, path, client);
    if (!(context instanceof RequestContext)) return this.#finish(request, null, context);
    let answer: Answer;
    try {
      const bytes = bodyMemoryBytes(request);
      // HTTP/2, which has no Host header, must not wait: an unread body would use up the flow
      // control window that all requests of its connection share.
      answer = bytes > 0 && headerOf(request, "host") !== null
        ? this.#dispatchLarge(context, path, bytes)
        : dispatch(context, path);
    } catch (error) {
      answer = Promise.reject(error);
    }
    return this.#finish(request, context, answer);
  }

  /** Dispatches a request once the worker has `bytes` for its body. An unknown length is short. */
  async #dispatchLarge(context: RequestContext, path: string, bytes: number): Promise<Response> {
    const { inputs } = this.#options;
    try {
      await inputs.hold(context, bytes, contentLength(context.request) <= SHORT_REQUEST_BYTES_MAX);
      return await dispatch(context, path);
    } finally {
      inputs.release(context);
    }
  }

  /** Returns the request's context, or its refusal. */
  #admit(
    request: Request,
    url: string,
    pathStart: number,
    path: string,
    client: RemoteClient,
  ): RequestContext | Answer {
    const guard = this.#guard;
    if (hasMoreParameters(url, HTTP_QUERY_PARAMETERS_MAX)) {
      return problem(
        "bad-request",
        `the query has more than ${HTTP_QUERY_PARAMETERS_MAX} parameters`,
      );
    }
    if (path === PROXY_READY_PATH && (request.method === "GET" || request.method === "HEAD")) {
      return new RequestContext(this.#tools, request, url, pathStart, client, null, null);
    }
    const refusal = guard.refusal(request, url, pathStart, path, client);
    if (refusal !== null) return refusal;
    const userName = guard.userOf(request), isFull = this.#pendingCount >= HTTP_REQUESTS_MAX;
    if (userName === null && !isOpenRoute(path)) {
      const detail =
        "send the default user's password as a Bearer token, or use Basic authentication";
      const denial = problem("unauthorized", detail);
      return (isFull ? null : guard.throttle(request))?.then(() => denial) ?? denial;
    }
    if (isFull) {
      return problem("unavailable", `${HTTP_REQUESTS_MAX} requests are already pending`, {
        "retry-after": "1",
      });
    }
    const levelName = this.#tools.services.cluster === null
      ? null
      : headerOf(request, "mayfly-consistency");
    const level = levelName === null ? this.#defaultLevel : levelNamed(levelName.trim());
    if (levelName !== null && level === null) {
      return problem("bad-request", `Mayfly-Consistency is ${LEVEL_NAMES}`);
    }
    return new RequestContext(this.#tools, request, url, pathStart, client, userName, level);
  }

  #finish(request: Request, context: RequestContext | null, answer: Answer): Answer {
    if (answer instanceof Promise) {
      this.#pendingCount++;
      const end = (response: Response) => {
        this.#pendingCount--;
        return this.#finish(request, context, response);
      };
      return answer.then(end, (error) => end(this.#failure(error, context)));
    }
    const { bodies, services: { cluster } } = this.#tools;
    if (context !== null && context.heldBytes > 0) bodies.release(context);
    const response = cluster === null ? answer : withOwnerLocation(answer, request.url, cluster);
    return this.#guard.withOrigin(request, response);
  }

  #failure(error: unknown, context: RequestContext | null): Response {
    if (error instanceof OutcomeUnknown && context?.session.isInterrupted) {
      return this.#tools.services.users.find(context.session.user) === undefined
        ? problem("forbidden", "the user was deleted while the request was blocked")
        : problem("unavailable", "the server ended the blocked request");
    }
    if (error instanceof OutcomeUnknown) return problem("outcome-unknown", error.message);
    if (error instanceof LoadFailure) return problem("unavailable", error.message);
    this.#options.logError(error);
    return problem("internal", "see the server log");
  }

  async #upgrade({ request, userName, client, session }: RequestContext): Promise<Response> {
    const { SocketClients } = await importSockets();
    this.#sockets ??= new SocketClients(this.#tools, this.#options.log);
    if (userName === null) await this.#guard.throttle(request);
    return this.#sockets.upgrade(request, userName, client.remoteAddr, session.databaseNumber);
  }

  stop(): void {
    this.#sockets?.stop();
  }

  /** Ends stalled transfers and idle connections. Call every CONNECTION_SWEEP_MS. */
  sweep(): void {
    const { uploads, downloads, counters, engine, services: { settings, config } } = this.#tools;
    uploads.sweep(HTTP_STALL_MS_MAX / CONNECTION_SWEEP_MS);
    const unreadBytesMax = settings.memoryPlan(config).repliesBytesMax;
    const { disk, account } = engine.store;
    // Also check the clients' memory with the disk cache on. Values from disk that one client has
    // not received yet take memory that other clients' disk reads need.
    const isFull = counters[COUNTER.outputBytesNow] > unreadBytesMax ||
      disk.isOn && !account.hasRoomForClients;
    downloads.sweep(isFull ? HTTP_STALL_MS_FULL : HTTP_STALL_MS_MAX);
    this.#sockets?.sweep(engine.clock.nowMs(), settings.idleTimeoutS * 1000);
  }
}

/**
 * Adds the route to the request's OpenTelemetry span, which the runtime names after the method
 * alone.
 */
function nameSpan(method: string, path: string): void {
  const span = activeSpan!(), name = SPAN_METHOD.test(method) ? method : "HTTP";
  span?.updateName(isRoute(path) ? `${name} ${path}` : name);
  if (span === undefined || !isRoute(path)) return;
  span.setAttribute("http.route", path);
  showParameters(span, path === "/get" ? ["key", "db"] : SPAN_PARAMETERS);
}
