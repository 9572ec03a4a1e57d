// One worker's listeners on the shared ports of the HTTP API. Their handler is loaded with the first
// request, so that a server with only TCP clients does not pay for it.
import { failureText } from "../../process/thread_failure.ts";
import { HTTP_STOP_MS_MAX, LOG_LINES_PER_SWEEP_MAX } from "../../limits.ts";
import { callInMicrotask } from "../../runtime/microtask_call.ts";
import { platform } from "../../runtime/platform.ts";
import type { TlsPem } from "../tls/tls_files.ts";
import { problem } from "./problem.ts";
import type { HandlerLog, HttpHandler } from "./http_handler.ts";
import { type ServerState, SteadyServer } from "./steady_server.ts";
import { setNoDelayOnPort } from "../../runtime/io/socket_options.ts";
import { awaitInRuntime, noteRuntimeWork } from "../../runtime/runtime_work.ts";
import { LoadFailure } from "../../runtime/late_import.ts";
import { everySecond } from "../../runtime/second_timer.ts";

const STATUS_SWITCHING = 101;

export interface HttpServerOptions {
  load(log: HandlerLog): Promise<HttpHandler>;
  log(level: "info" | "warning", text: string): void;
}

export class HttpServer {
  readonly #options: HttpServerOptions;
  readonly #servers: SteadyServer[] = [];
  /** The HTTPS listeners, by host. */
  readonly #httpsServers = new Map<string, SteadyServer>();
  #service: HttpHandler | null = null;
  #loading: Promise<HttpHandler> | null = null;
  #stopSweeps: (() => void) | undefined;
  #logLines = 0;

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
    const serve = (service: ServerState) =>
      Deno.serve({
        hostname,
        port,
        reusePort: platform.hasReusePort,
        ...tls === null ? {} : { cert: tls.cert, key: tls.key },
        onListen: (address) => tls !== null && setNoDelayOnPort(address.port),
        onError: (error) => {
          if (error instanceof LoadFailure) return problem("unavailable", error.message);
          this.#logError(error);
          return problem("internal", "see the server log");
        },
      }, (request, client) => {
        noteRuntimeWork();
        const handler = this.#service;
        const answer = handler === null
          ? this.load().then((loaded) => loaded.handle(request, client))
          : callInMicrotask(() => handler.handle(request, client));
        return service.isRetired ? withConnectionClose(answer) : answer;
      });
    const log = (text: string) =>
      this.#options.log("warning", `${hostname}, port ${port}: ${text}`);
    const server = new SteadyServer(serve, log), old = this.#httpsServers.get(hostname);
    this.#servers.push(server);
    if (tls !== null) this.#httpsServers.set(hostname, server);
    if (old !== undefined) this.#retire(old);
    this.#stopSweeps ??= everySecond(() => this.#sweep());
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

  /** Stops accepting, and waits up to HTTP_STOP_MS_MAX for the requests in flight. */
  async stop(): Promise<void> {
    this.#stopSweeps?.();
    this.#service?.stop();
    const ended = Promise.all(this.#servers.map((server) => server.stop()));
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<void>((resolve) => timer = setTimeout(resolve, HTTP_STOP_MS_MAX));
    await Promise.race([late, ended]);
    clearTimeout(timer);
  }

  /** Closes idle connections when file descriptors have run out. */
  closeIdleConnections(): void {
    for (const server of this.#servers) server.renew();
  }

  #sweep(): void {
    this.#logLines = 0;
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

/** Makes a response close its connection. */
async function withConnectionClose(pending: Response | Promise<Response>): Promise<Response> {
  const answer = await pending;
  if (answer.status !== STATUS_SWITCHING) answer.headers.set("connection", "close");
  return answer;
}
