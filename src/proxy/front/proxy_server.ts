// One worker's connections on the model proxy's port: opens, sweeps, drains and closes them.
import { Buffer } from "node:buffer";
import { BufferPool } from "../../bytes/buffer_pool.ts";
import {
  CONNECTION_SWEEP_MS,
  HTTP_DRAIN_GRACE_MS_MAX,
  HTTP_DRAIN_QUIET_MS_MAX,
  HTTP_DRAIN_QUIET_MS_MIN,
  HTTP_RETIRED_SWEEPS_MAX,
  HTTP_STALL_MS_MAX,
  HTTP_STOP_MS_MAX,
  LOG_LINES_PER_SWEEP_MAX,
} from "../../limits.ts";
import { failureText } from "../../process/thread_failure.ts";
import { telemetry } from "../../runtime/active_span.ts";
import { serveConnection, serveRelayed } from "../../runtime/connection_server.ts";
import type { ConnectionServer, RequestHandlers } from "../../runtime/http_handlers.ts";
import { IdMap } from "../../runtime/id_map.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import { noteRuntimeWork } from "../../runtime/runtime_work.ts";
import { everySecond } from "../../runtime/second_timer.ts";
import { sleep } from "../../runtime/sleep.ts";
import { type Socket, socketOf } from "../../runtime/socket.ts";
import type { Turns } from "../../server/loop_turns.ts";
import { LingeringClose } from "../../server/tcp/lingering_close.ts";
import type { TlsPem } from "../../server/tls/tls_files.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { CLIENT_IDLE_MS_MAX } from "../resources/proxy_limits.ts";
import type { WaitingOutput } from "../resources/waiting_output.ts";
import type { ClientExchange } from "./client_exchange.ts";
import type { ConnectionHost, FrontConnection } from "./front_connection.ts";
import { Http1Connection } from "./http1_connection.ts";
import type { Http1Exchange } from "./http1_exchange.ts";
import type { ListenerOrigin } from "./http1_head.ts";
import { Http2Connection } from "./http2_connection.ts";
import { rehearseParser } from "./parser_rehearsal.ts";
import { type ListenerOptions, type ListenerUser, ProxyListeners } from "./proxy_listeners.ts";
import { traced } from "./request_tracing.ts";
import { TlsHandshake } from "./tls_handshake.ts";
import type { WebClient } from "./web_exchange.ts";

const POLL_MS = 10;
/** The free buffers that are kept for reads and writes. */
const POOLED_BYTES_MAX = 4 * 2 ** 20;
/** While file descriptors are short, a connection may be idle for this long. */
const SHORTAGE_MS = HTTP_RETIRED_SWEEPS_MAX * CONNECTION_SWEEP_MS;
const HTTP2_PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

/** What answers the requests that the server receives. */
interface Service {
  readonly openCount: number;
  readonly unreadMsMax: number;
  readonly waitingOutput: WaitingOutput;
  serve(client: ClientExchange): Promise<void>;
  handle(request: Request, remote: WebClient): Promise<Response>;
  sweep(): void;
  stop(): Promise<void>;
}

export interface ProxyServerOptions extends ListenerOptions {
  readonly counters: Float64Array;
  readonly turns: Turns;
  /** The maximum number of sockets in a lingering close. */
  readonly lingeringMax: number;
  createService(logError: (error: unknown) => void): Service;
  warn(text: string): void;
  /** Called if accepting fails for lack of file descriptors or another resource. */
  onShort(): void;
}

export class ProxyServer implements ConnectionHost, ListenerUser {
  readonly counters: Float64Array;
  readonly turns: Turns;
  readonly pool = new BufferPool();
  readonly lingering: LingeringClose;
  readonly serve: (exchange: Http1Exchange) => void;
  readonly #options: ProxyServerOptions;
  readonly #service: Service;
  readonly #listeners: ProxyListeners;
  readonly #connections = new IdMap<FrontConnection>();
  #lastId = 0;
  #stopSweeps: (() => void) | undefined;
  #logLines = 0;
  /** The sweeps since the last request, and since file descriptors were last short. */
  #idleSweeps = Infinity;
  #sweepsSinceShortage = Infinity;
  #sweepCount = 0;
  #requestCount = 0;

  constructor(options: ProxyServerOptions) {
    this.#options = options;
    this.counters = options.counters;
    this.turns = options.turns;
    this.pool.bytesMax = POOLED_BYTES_MAX;
    this.lingering = new LingeringClose(options.turns, HTTP_STALL_MS_MAX, options.lingeringMax);
    this.#service = options.createService((error) => this.logError(error));
    this.#listeners = new ProxyListeners(options, this);
    const serve = (exchange: Http1Exchange): void => {
      this.#noteRequest();
      this.#service.serve(exchange).catch((error) => {
        this.logError(error);
        exchange.remote.close();
      });
    };
    this.serve = telemetry === null ? serve : traced(telemetry, serve);
  }

  /** The requests that have not been answered in full. */
  get openCount(): number {
    return this.#service.openCount;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  get waitingOutput(): WaitingOutput {
    return this.#service.waitingOutput;
  }

  get isShedding(): boolean {
    return this.#isShort || this.#options.isDraining();
  }

  listen(hostname: string, port: number, tls: TlsPem | null = null): void {
    this.#listeners.listen(hostname, port, tls);
    // Closing a connection may run commands, which need a microtask; see microtask_call.ts.
    this.#stopSweeps ??= everySecond(() => queueMicrotask(() => this.sweep()));
  }

  closeSecure(hostname: string): void {
    this.#listeners.vacate(hostname);
  }

  /** Shortens the time that connections may be idle, because file descriptors have run out. */
  closeIdleConnections(): void {
    this.#sweepsSinceShortage = 0;
  }

  /** Stops accepting, and waits without a limit until all requests have been answered. */
  async drain(): Promise<void> {
    await this.#listeners.drain();
    await this.#untilQuiet();
    await this.#retireAll(() => this.openCount > 0);
  }

  /** Stops accepting, and waits up to HTTP_STOP_MS_MAX for the last responses. */
  async stop(): Promise<void> {
    this.#stopSweeps?.();
    this.#listeners.close();
    await Promise.all([this.#retireAll(() => false), this.#service.stop()]);
  }

  sweep(): void {
    this.#logLines = 0;
    this.#idleSweeps++;
    this.#sweepCount++;
    if (this.#sweepCount === 1 && this.#requestCount === 0) rehearseParser();
    const idleMsMax = this.#isShort ? SHORTAGE_MS : CLIENT_IDLE_MS_MAX;
    const unreadMsMax = this.#isShort ? HTTP_STALL_MS_MAX : this.#service.unreadMsMax;
    this.#sweepsSinceShortage++;
    for (const connection of this.#connections) connection.sweep(idleMsMax, unreadMsMax);
    this.pool.trim();
    this.#service.sweep();
  }

  onClient(socket: Socket, remoteAddr: Deno.Addr, origin: ListenerOrigin): void {
    const connection = new Http1Connection(this, socket, remoteAddr, origin);
    this.#add(connection);
    connection.read();
  }

  onTlsClient(conn: Deno.TlsConn, origin: ListenerOrigin): void {
    const onDone = (protocol: string | null): void => {
      if (protocol !== "h2") this.onClient(socketOf(conn), conn.remoteAddr, origin);
      else this.#openHttp2(conn, conn.remoteAddr, (handlers) => serveConnection(conn, handlers));
    };
    this.#add(new TlsHandshake(this, conn, onDone));
  }

  onResourceError(error: Error): void {
    this.#warn(`the proxy cannot accept a connection: ${error.message}`);
    this.#options.onShort();
  }

  relayHttp2(socket: Socket, remoteAddr: Deno.Addr, input: Uint8Array): void {
    const all = Buffer.concat([HTTP2_PREFACE, input]);
    this.#openHttp2(socket, remoteAddr, (handlers) => serveRelayed(socket, all, handlers));
  }

  handle(request: Request, remote: WebClient): Promise<Response> {
    this.#noteRequest();
    return this.#service.handle(request, remote);
  }

  remove({ id }: FrontConnection): void {
    this.#connections.delete(id);
    this.counters[COUNTER.proxyClientsNow] = this.#connections.size;
  }

  logError(error: unknown): void {
    this.#warn(`HTTP request failed: ${failureText(error)}`);
  }

  get #isShort(): boolean {
    return this.#sweepsSinceShortage <= HTTP_RETIRED_SWEEPS_MAX;
  }

  #add(connection: FrontConnection): void {
    this.#lastId++;
    connection.id = this.#lastId;
    this.#connections.set(connection.id, connection);
    this.counters[COUNTER.proxyClientsNow] = this.#connections.size;
  }

  #openHttp2(
    socket: { close(): void },
    remoteAddr: Deno.Addr,
    serve: (handlers: RequestHandlers) => ConnectionServer,
  ): void {
    noteRuntimeWork();
    try {
      this.#add(new Http2Connection(this, remoteAddr, serve));
    } catch (error) {
      closeQuietly(socket);
      this.#warn(`the proxy cannot serve an HTTP/2 connection: ${(error as Error).message}`);
    }
  }

  #noteRequest(): void {
    this.#idleSweeps = 0;
    this.#requestCount++;
  }

  /** Waits while requests still arrive on the open connections; see HTTP_DRAIN_QUIET_MS_MIN. */
  async #untilQuiet(): Promise<void> {
    const isRecent = this.#idleSweeps <= 1 || this.openCount > 0;
    const unusedMsMin = isRecent ? HTTP_DRAIN_QUIET_MS_MIN : 0;
    const firstCount = this.#requestCount;
    let quietMs = 0;
    for (let waitedMs = 0; waitedMs < HTTP_DRAIN_GRACE_MS_MAX; waitedMs += POLL_MS) {
      const count = this.#requestCount;
      const isUsed = this.openCount > 0 || count > firstCount;
      if (quietMs >= (isUsed ? HTTP_DRAIN_QUIET_MS_MAX : unusedMsMin)) return;
      await sleep(POLL_MS);
      quietMs = this.#requestCount > count ? 0 : quietMs + POLL_MS;
    }
  }

  /** Closes all connections. Once `isBusy()` is false, their last bytes get HTTP_STOP_MS_MAX. */
  async #retireAll(isBusy: () => boolean): Promise<void> {
    for (const connection of this.#connections) connection.retire();
    for (let ms = 0; isBusy() || this.#connections.size > 0 && ms < HTTP_STOP_MS_MAX;) {
      noteRuntimeWork();
      await sleep(POLL_MS);
      ms = isBusy() ? 0 : ms + POLL_MS;
    }
    for (const connection of this.#connections) connection.close();
  }

  #warn(text: string): void {
    this.#logLines++;
    if (this.#logLines <= LOG_LINES_PER_SWEEP_MAX) this.#options.warn(text);
  }
}
