// One worker's listeners on the shared HTTP port of either the API or the model proxy. Their
// handler is loaded with the first request, so that a server with only TCP clients does not pay for
// it.
import { failureText } from "../../process/thread_failure.ts";
import {
  CONNECTION_SWEEP_MS,
  HTTP_DRAIN_GRACE_MS_MAX,
  HTTP_DRAIN_QUIET_MS_MAX,
  HTTP_DRAIN_QUIET_MS_MIN,
  HTTP_STOP_MS_MAX,
  LOG_LINES_PER_SWEEP_MAX,
} from "../../limits.ts";
import { callInMicrotask } from "../../runtime/microtask_call.ts";
import { platform } from "../../runtime/platform.ts";
import type { TlsPem } from "../tls/tls_files.ts";
import { problem } from "./problem.ts";
import { AnswerCut, type HandlerLog, type HttpHandler } from "./http_handler.ts";
import { type ServerState, SteadyServer } from "./steady_server.ts";
import { setNoDelayOnPort } from "../../runtime/io/socket_options.ts";
import { awaitInRuntime, noteRuntimeWork } from "../../runtime/runtime_work.ts";
import { sleep } from "../../runtime/sleep.ts";
import { LoadFailure } from "../../runtime/late_import.ts";

const STATUS_SWITCHING = 101;
const DRAIN_POLL_MS = 10;

export interface HttpServerOptions {
  load(log: HandlerLog): Promise<HttpHandler>;
  log(level: "info" | "warning", text: string): void;
  /** Whether the process drains this port. It may be true before `drain()` is called. */
  readonly isDraining?: () => boolean;
}

export class HttpServer {
  readonly #options: HttpServerOptions;
  readonly #servers: SteadyServer[] = [];
  /** The HTTPS listeners, by host. */
  readonly #httpsServers = new Map<string, SteadyServer>();
  #service: HttpHandler | null = null;
  #loading: Promise<HttpHandler> | null = null;
  #sweepTimer: ReturnType<typeof setInterval> | undefined;
  #closing: Promise<unknown> | null = null;
  #logLines = 0;
  /** The sweeps since the last request. */
  #idleSweeps = Infinity;
  #requestCount = 0;

  constructor(options: HttpServerOptions) {
    this.#options = options;
  }

  /** Loads the handler, unless it is already loaded. */
  load(): Promise<HttpHandler> {
    return this.#loading ??= awaitInRuntime(this.#loadHandler()).catch((error) => {
      // The next request tries again.
      this.#loading = null;
      throw error;
    });
  }

  async #loadHandler(): Promise<HttpHandler> {
    return this.#service = await this.#options.load({
      log: (text) => this.#log("info", text),
      logError: (error) => this.#logError(error),
    });
  }

  /**
   * Listens on one host. With `tls` it serves HTTPS, and replaces the listener that has an older
   * certificate. Throws if it cannot.
   */
  listen(hostname: string, port: number, tls: TlsPem | null = null): void {
    const { isDraining } = this.#options;
    const serve = (service: ServerState) =>
      Deno.serve({
        hostname,
        port,
        reusePort: platform.hasReusePort,
        ...tls === null ? {} : { cert: tls.cert, key: tls.key },
        onListen: (address) => tls !== null && setNoDelayOnPort(address.port),
        onError: (error) => {
          if (error instanceof LoadFailure) return problem("unavailable", error.message);
          if (!(error instanceof AnswerCut)) this.#logError(error);
          return problem("internal", "see the server log");
        },
      }, (request, client) => {
        noteRuntimeWork();
        this.#idleSweeps = 0;
        this.#requestCount++;
        const handler = this.#service;
        const answer = handler === null
          ? this.load().then((loaded) => loaded.handle(request, client))
          : callInMicrotask(() => handler.handle(request, client));
        return service.isRetired || isDraining !== undefined
          ? withConnectionClose(answer, service, isDraining)
          : answer;
      });
    const log = (text: string) =>
      this.#options.log("warning", `${hostname}, port ${port}: ${text}`);
    const server = new SteadyServer(serve, log, isDraining), old = this.#httpsServers.get(hostname);
    this.#servers.push(server);
    if (tls !== null) this.#httpsServers.set(hostname, server);
    if (old !== undefined) this.#retire(old);
    this.#sweepTimer ??= setInterval(() => this.#sweep(), CONNECTION_SWEEP_MS);
  }

  /**
   * Frees the HTTPS port of a host for a listener with a new certificate. Requests in flight are
   * answered.
   */
  closeSecure(hostname: string): void {
    const old = this.#httpsServers.get(hostname);
    if (old === undefined) return;
    this.#httpsServers.delete(hostname);
    this.#retire(old);
    void old.stop();
  }

  /** Asks the old server's clients to reconnect, and stops that server after a grace period. */
  #retire(old: SteadyServer): void {
    old.retire();
    setTimeout(() => {
      this.#servers.splice(this.#servers.indexOf(old), 1);
      void old.stop();
    }, HTTP_STOP_MS_MAX);
  }

  get openCount(): number {
    return this.#service?.openCount ?? 0;
  }

  /** Stops accepting, and waits without a limit until the handler has answered all requests. */
  async drain(): Promise<void> {
    const isRecent = this.#idleSweeps <= 1 || this.openCount > 0, count = this.#requestCount;
    const quietMsMin = () =>
      this.openCount > 0 || this.#requestCount > count
        ? HTTP_DRAIN_QUIET_MS_MAX
        : isRecent
        ? HTTP_DRAIN_QUIET_MS_MIN
        : 0;
    for (let ms = 0, quietMs = 0; quietMs < quietMsMin() && ms < HTTP_DRAIN_GRACE_MS_MAX;) {
      const before = this.#requestCount;
      await sleep(DRAIN_POLL_MS);
      ms += DRAIN_POLL_MS;
      quietMs = this.#requestCount > before ? 0 : quietMs + DRAIN_POLL_MS;
    }
    let isClosed = false;
    void this.#close().then(() => isClosed = true);
    // The runtime sends the last bytes after the handler is done, but a stalled client must not
    // use up the drain time.
    for (let idleMs = 0; this.openCount > 0 || !isClosed && idleMs < HTTP_STOP_MS_MAX;) {
      noteRuntimeWork();
      await sleep(DRAIN_POLL_MS);
      idleMs = this.openCount > 0 ? 0 : idleMs + DRAIN_POLL_MS;
    }
  }

  /** Stops accepting, and waits up to HTTP_STOP_MS_MAX for the requests in flight. */
  async stop(): Promise<void> {
    clearInterval(this.#sweepTimer);
    const stopped = this.#service?.stop(), ended = this.#close();
    await stopped;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<void>((resolve) => timer = setTimeout(resolve, HTTP_STOP_MS_MAX));
    await Promise.race([late, ended]);
    clearTimeout(timer);
  }

  /** Closes the listeners and idle connections. Resolves when all responses have been sent. */
  #close(): Promise<unknown> {
    return this.#closing ??= Promise.all(this.#servers.map((server) => server.stop()));
  }

  /** Closes idle connections when file descriptors have run out. */
  closeIdleConnections(): void {
    for (const server of this.#servers) server.renew();
  }

  #sweep(): void {
    this.#logLines = 0;
    this.#idleSweeps++;
    for (const server of this.#servers) server.sweep();
    this.#service?.sweep();
  }

  #logError(error: unknown): void {
    this.#log("warning", `HTTP request failed: ${failureText(error)}`);
  }

  #log(level: "info" | "warning", text: string): void {
    if (this.#logLines++ < LOG_LINES_PER_SWEEP_MAX) this.#options.log(level, text);
  }
}

/** Makes a response close its connection, if its server is retired or draining by then. */
async function withConnectionClose(
  pending: Response | Promise<Response>,
  service: ServerState,
  isDraining?: () => boolean,
): Promise<Response> {
  const answer = await pending;
  const closes = service.isRetired || isDraining?.();
  if (closes && answer.status !== STATUS_SWITCHING) answer.headers.set("connection", "close");
  return answer;
}
