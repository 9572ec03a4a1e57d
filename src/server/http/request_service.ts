// All that answers requests of HTTP in one worker: guard, handlers of users, uploads and downloads. It is loaded with the
// first request, so it must not be needed for listening.
import { ConsistencyChoice, usualLevel } from "../../commands/cluster/consistency_choice.ts";
import type { Services } from "../../commands/services.ts";
import type { Engine } from "../../engine/engine.ts";
import { CONNECTION_SWEEP_MS, HTTP_STALL_MS_FULL, HTTP_STALL_MS_MAX } from "../../limits.ts";
import { CONSISTENCY_QUORUM, READ_MAY_WAIT } from "../../session.ts";
import { MetricSource } from "../../telemetry/metric_source.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { type MetricsFormat, metricsText } from "../../telemetry/prometheus_text.ts";
import { DEFAULT_USER } from "../../users/users.ts";
import { ReplyChunkPool } from "../chunk_pool.ts";
import type { Turns } from "../loop_turns.ts";
import { type AnswerGate, CommandRunner } from "../command_runner.ts";
import { Downloads } from "./downloads.ts";
import { HttpHandler } from "./http_handler.ts";
import { HttpSession } from "./http_session.ts";
import type { HttpTools } from "./http_tools.ts";
import { LevelHandlers } from "./level_handlers.ts";
import { OwnerRedirects } from "./owner_redirects.ts";
import { ReplyWriters } from "./reply_writers.ts";
import { RequestGuard } from "./request_guard.ts";
import type { SocketClients } from "./sockets/socket_clients.ts";
import { Uploads } from "./uploads.ts";
import { UserHandlers } from "./user_handlers.ts";

export interface RequestServiceOptions {
  readonly services: Services;
  readonly engine: Engine;
  readonly counters: Float64Array;
  /** Holds answers back until the log has what they tell of; null without a log. */
  readonly gate: AnswerGate | null;
  readonly turns: Turns;
  /** Whether each piece of a body is sent before the next is asked for, as the runtime's server does it. */
  readonly isSentAtOnce: boolean;
  /** Why the server should get no requests now, null if it may. */
  notReadyReason(): string | null;
  /** Takes an error that no request can cause: the process ends. */
  fail(error: unknown): void;
  logError(error: unknown): void;
  log(text: string): void;
}

export class RequestService {
  readonly handler: Pick<HttpHandler, "handle">;
  readonly #options: RequestServiceOptions;
  readonly #uploads: Uploads;
  readonly #downloads: Downloads;
  readonly #tools: HttpTools;
  #sockets: SocketClients | null = null;

  constructor(options: RequestServiceOptions) {
    this.#options = options;
    const { services, engine, counters } = options, { settings, config } = services;
    this.#downloads = new Downloads(counters, options.turns);
    this.#downloads.isSentAtOnce = options.isSentAtOnce;
    this.#uploads = new Uploads({
      counters,
      turns: options.turns,
      bufferBytesMax: () => settings.allClientsOutputBytesMax / config.workerCount,
      valueBytesMax: () => settings.gatheredValueBytesMax(config.workerCount),
    });
    const shared = {
      services,
      runner: new CommandRunner({
        engine,
        replyBytesMax: () => settings.clientOutputBytesMax,
        gate: options.gate,
        fail: options.fail,
      }),
      writers: new ReplyWriters(new ReplyChunkPool()),
      uploads: this.#uploads,
      downloads: this.#downloads,
      counters,
      metricsText: (format: MetricsFormat) =>
        metricsText(new MetricSource(services, engine.store, engine.clock.nowMs()), format),
      notReadyReason: options.notReadyReason,
    };
    const toolsOf = (userName: string, level: number | null): HttpTools => {
      const createSession = (request: Request | null) => {
        const nowMs = engine.clock.nowMs();
        const session = new HttpSession(settings, READ_MAY_WAIT, true, "http", "", nowMs);
        if (level !== null) session.consistency = new ConsistencyChoice(level);
        session.request = request;
        session.isOneRequest = true;
        session.user = userName;
        session.rights = services.users.rightsOf(userName);
        session.rightsVersion = services.users.version;
        return session.select(0);
      };
      return { ...shared, session: createSession(null), createSession };
    };
    // The short-cuts are for levels at which a replica answers, too.
    const isStrict = services.cluster !== null && usualLevel(config) > CONSISTENCY_QUORUM;
    const usual = isStrict ? usualLevel(config) : null;
    this.#tools = toolsOf(DEFAULT_USER, usual);
    const guard = new RequestGuard(config, services);
    const createHandler = (level: number | null, tools: HttpTools) => {
      const handlers: UserHandlers = new UserHandlers(
        services.users,
        (userName) => new HttpHandler({ ...handling, tools: toolsOf(userName, level) }),
      );
      const handling = {
        guard,
        handlerOf: (userName: string) => handlers.of(userName),
        openSockets: () => this.#openSockets(),
        logError: options.logError,
      };
      return new HttpHandler({ ...handling, tools });
    };
    const handler = createHandler(usual, this.#tools);
    const { cluster } = services;
    this.handler = cluster === null ? handler : new OwnerRedirects(
      new LevelHandlers(
        handler,
        (level) => createHandler(level, toolsOf(DEFAULT_USER, level)),
      ),
      cluster,
    );
  }

  stop(): void {
    this.#sockets?.stop();
  }

  async #openSockets(): Promise<SocketClients> {
    const { SocketClients } = await import("./sockets/socket_clients.ts");
    const { counters, engine: { store }, services: { sessions }, log } = this.#options;
    return this.#sockets ??= new SocketClients({
      tools: this.#tools,
      sessions,
      counters,
      store,
      log,
    });
  }

  /** Ends transfers and connections that stand still; called every CONNECTION_SWEEP_MS. */
  sweep(): void {
    this.#uploads.sweep(HTTP_STALL_MS_MAX / CONNECTION_SWEEP_MS);
    const { counters, services: { settings, config } } = this.#options;
    const unreadBytesMax = settings.allClientsOutputBytesMax / config.workerCount;
    const isFull = counters[COUNTER.outputBytesNow] > unreadBytesMax;
    this.#downloads.sweep(isFull ? HTTP_STALL_MS_FULL : HTTP_STALL_MS_MAX);
    const idleMs = settings.idleTimeoutS * 1000;
    this.#sockets?.sweep(this.#options.engine.clock.nowMs(), idleMs);
  }
}
