// The listening side of HTTP in one worker: Deno.serve on the shared port, the sweep over slow clients, the stop. What
// answers is loaded with the first request, since a server of TCP alone has no use for it.
import { CONNECTION_SWEEP_MS, HTTP_STOP_MS_MAX, LOG_LINES_PER_SWEEP_MAX } from "../../limits.ts";
import { platform } from "../../runtime/platform.ts";
import type { TlsTexts } from "../tls/tls_files.ts";
import { problem } from "./problem.ts";
import type { RequestService, RequestServiceOptions } from "./request_service.ts";
import { type Service, SteadyServer } from "./steady_server.ts";
import { awaitInRuntime, noteRuntimeWork } from "../../runtime/runtime_work.ts";

const STATUS_SWITCHING = 101;

export interface HttpServerOptions
  extends Omit<RequestServiceOptions, "isSentAtOnce" | "log" | "logError"> {
  log(level: "info" | "warning", text: string): void;
}

export class HttpServer {
  readonly #options: HttpServerOptions;
  readonly #servers: SteadyServer[] = [];
  /** Those with TLS, by host. */
  readonly #secure = new Map<string, SteadyServer>();
  #service: RequestService | null = null;
  #loading: Promise<RequestService> | null = null;
  #sweepTimer: ReturnType<typeof setInterval> | undefined;
  #logLines = 0;

  constructor(options: HttpServerOptions) {
    this.#options = options;
  }

  #load(): Promise<RequestService> {
    return this.#loading ??= awaitInRuntime(this.#loadParts()).catch((error) => {
      // The next request tries again.
      this.#loading = null;
      throw error;
    });
  }

  async #loadParts(): Promise<RequestService> {
    const { RequestService } = await import("./request_service.ts");
    return this.#service = new RequestService({
      ...this.#options,
      isSentAtOnce: true,
      log: (text) => this.#log("info", text),
      logError: (error) => this.#logError(error),
    });
  }

  /**
   * Listens on one host. With `tls` it serves HTTPS, and replaces the listener that has an older certificate. Throws if it
   * cannot.
   */
  listen(hostname: string, port: number, tls: TlsTexts | null = null): void {
    const serve = (service: Service) =>
      Deno.serve({
        hostname,
        port,
        reusePort: platform.hasReusePort,
        ...tls === null ? {} : { cert: tls.cert, key: tls.key },
        onListen: () => {},
        onError: (error) => {
          this.#logError(error);
          return problem("internal", "see the server log");
        },
      }, (request, client) => {
        noteRuntimeWork();
        const answer = this.#service === null
          ? this.#load().then(({ handler }) => handler.handle(request, client))
          : this.#service.handler.handle(request, client);
        return service.isRetired ? closing(answer) : answer;
      });
    const log = (text: string) =>
      this.#options.log("warning", `${hostname}, port ${port}: ${text}`);
    const server = new SteadyServer(serve, log), old = this.#secure.get(hostname);
    this.#servers.push(server);
    if (tls !== null) this.#secure.set(hostname, server);
    if (old !== undefined) this.#replaced(old);
    this.#sweepTimer ??= setInterval(() => this.#sweep(), CONNECTION_SWEEP_MS);
  }

  /** Frees the HTTPS port of a host for a listener with a new certificate. Requests in flight are answered. */
  closeSecure(hostname: string): void {
    const old = this.#secure.get(hostname);
    if (old === undefined) return;
    this.#secure.delete(hostname);
    this.#replaced(old);
    void old.stop();
  }

  /** Its clients are asked to connect anew, and it ends once they have had the time for it. */
  #replaced(old: SteadyServer): void {
    old.retire();
    setTimeout(() => {
      this.#servers.splice(this.#servers.indexOf(old), 1);
      void old.stop();
    }, HTTP_STOP_MS_MAX);
  }

  /** Stops accepting, answers what is in flight, but not for longer than two seconds. */
  async stop(): Promise<void> {
    clearInterval(this.#sweepTimer);
    this.#service?.stop();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<void>((resolve) => timer = setTimeout(resolve, HTTP_STOP_MS_MAX));
    const ended = Promise.all(this.#servers.map((server) => server.stop()));
    await Promise.race([late, ended]);
    clearTimeout(timer);
  }

  /** Open files have run out: connections that bring no request give theirs back. */
  giveFilesBack(): void {
    for (const server of this.#servers) server.renew();
  }

  #sweep(): void {
    this.#logLines = 0;
    for (const server of this.#servers) server.sweep();
    this.#service?.sweep();
  }

  #logError(error: unknown): void {
    const text = error instanceof Error ? error.stack ?? error.message : String(error);
    this.#log("warning", `HTTP request failed: ${text}`);
  }

  #log(level: "info" | "warning", text: string): void {
    if (this.#logLines++ < LOG_LINES_PER_SWEEP_MAX) this.#options.log(level, text);
  }
}

/** An answer after which the client is to make a new connection. */
async function closing(coming: Response | Promise<Response>): Promise<Response> {
  const answer = await coming;
  if (answer.status !== STATUS_SWITCHING) answer.headers.set("connection", "close");
  return answer;
}
