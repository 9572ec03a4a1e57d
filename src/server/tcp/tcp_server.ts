// A worker's TCP and Unix socket listeners: accepts or rejects clients, and sweeps connections.
import type { Config } from "../../config/config.ts";
import type { Engine } from "../../engine/engine.ts";
import * as errors from "../../protocol/error_replies.ts";
import {
  ARGUMENTS_MAX,
  INLINE_BYTES_MAX,
  LINGER_MS_MAX,
  LOG_LINES_PER_SWEEP_MAX,
  OUT_OF_LINE_BYTES_MIN,
  TCP_STOP_WAIT_MS,
} from "../../limits.ts";
import { isLoopback } from "../../config/loopback.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { ReplyBuffer } from "../../protocol/reply_buffer.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import {
  INLINE_REPLY_AUTO,
  INLINE_REPLY_RESP,
  INLINE_REPLY_TEXT,
} from "../../protocol/request_parser.ts";
import { RespWriter } from "../../protocol/resp_writer.ts";
import { TEXT_DIALECTS, TextWriter } from "../../protocol/text_writer.ts";
import type { Sessions } from "../../session.ts";
import type { Settings } from "../../config/settings.ts";
import { ReplyChunkPool } from "../chunk_pool.ts";
import { LingeringClose } from "./lingering_close.ts";
import type { Turns } from "../loop_turns.ts";
import { IdMap } from "../../runtime/id_map.ts";
import { ReadBufferPool } from "./read_buffer.ts";
import type { ReplyGate } from "../reply_gate.ts";
import type { ClientSession } from "../../engine/client_session.ts";
import { acceptClients, setSocketOptions } from "./accept_loop.ts";
import { Connection } from "./connection.ts";
import { OutputBudget } from "./output_budget.ts";
import { SendRound } from "./send_round.ts";
import { UnreadLimits } from "./unread_limits.ts";
import type { Acceptor } from "../tls/renewed_listener.ts";
import { listenShared } from "../../runtime/shared_port.ts";
import { type Socket, socketOf } from "../../runtime/socket.ts";
import type { EventLoop } from "../../runtime/io/event_loop.ts";
import { NativeListener } from "../../runtime/io/native_listener.ts";
import { MSG_NOSIGNAL } from "../../runtime/libc.ts";
import { setTcpOptions } from "../../runtime/io/socket_options.ts";
import type { AcceptedClient, ClientBalancer } from "./client_balancer.ts";
import type { Chore, ConnectionHost } from "./connection_host.ts";
import { KeyPrefetch } from "./key_prefetch.ts";
import type { InputBudget } from "../input_budget.ts";
import { everySecond } from "../../runtime/second_timer.ts";

const INLINE_REPLIES = {
  auto: INLINE_REPLY_AUTO,
  resp: INLINE_REPLY_RESP,
  text: INLINE_REPLY_TEXT,
};

/** Redis's reply to remote clients when no password is set. */
const PROTECTED_MODE_REPLY = "-DENIED Redis is running in protected mode because protected mode " +
  "is enabled and no password is set for the default user. In this mode connections are only accepted " +
  "from the loopback interface. If you want to connect from external computers to Redis you may adopt " +
  "one of the following solutions: 1) Just disable protected mode sending the command 'CONFIG SET " +
  "protected-mode no' from the loopback interface by connecting to Redis from the same host the server " +
  "is running, however MAKE SURE Redis is not publicly accessible from internet if you do so. Use " +
  "CONFIG REWRITE to make this change permanent. 2) Alternatively you can just disable the protected " +
  "mode by editing the Redis configuration file, and setting the protected mode option to 'no', and " +
  "then restarting the server. 3) If you started the server manually just for testing, restart it with " +
  "the '--protected-mode no' option. 4) Setup a an authentication password for the default user. NOTE: " +
  "You only need to do one of the above things in order for the server to start accepting connections " +
  "from the outside.\r\n";

interface TcpServerOptions {
  readonly config: Config;
  readonly settings: Settings;
  readonly engine: Engine;
  readonly sessions: Sessions;
  readonly counters: Float64Array;
  readonly hasPassword: boolean;
  readonly gate: ReplyGate | null;
  readonly inputs: InputBudget;
  readonly chore: Chore;
  readonly turns: Turns;
  /** The native event loop, or null if the runtime serves all sockets. */
  readonly loop: EventLoop | null;
  readonly balancer: ClientBalancer;
  /** The maximum number of sockets in a lingering close. */
  readonly lingeringMax: number;
  log(level: "info" | "warning", text: string, client: string): void;
  /** Called if accepting fails for lack of file descriptors or another resource. */
  onShort(): void;
}

export class TcpServer {
  readonly #options: TcpServerOptions;
  readonly #listeners: { close(): void }[] = [];
  #unixPath: string | null = null;
  readonly #connections = new IdMap<Connection>();
  /** The shared state for connections that the runtime serves. */
  readonly #host: ConnectionHost;
  /** The shared state for connections that the native event loop serves. */
  readonly #nativeHost: ConnectionHost;
  #logLines = 0;
  #isStopping = false;
  #stopSweeps: (() => void) | undefined;
  #onIdle: (() => void) | null = null;

  constructor(options: TcpServerOptions) {
    this.#options = options;
    const { settings, config } = options;
    const { freeBuffersBytesMax } = settings.memoryPlan(config);
    const pool = new ReplyChunkPool(true, freeBuffersBytesMax);
    const out = new ReplyBuffer(pool),
      unread = new UnreadLimits(settings, config);
    const shared: Omit<ConnectionHost, "round"> = {
      engine: options.engine,
      batch: new RequestBatch(),
      out,
      resp: new RespWriter(out),
      text: new TextWriter(out, TEXT_DIALECTS[config.textDialect]),
      pool,
      readBuffers: new ReadBufferPool(freeBuffersBytesMax),
      prefetch: new KeyPrefetch(options.engine.store),
      counters: options.counters,
      gate: options.gate,
      chore: options.chore,
      turns: options.turns,
      lingering: new LingeringClose(options.turns, LINGER_MS_MAX, options.lingeringMax),
      limits: {
        bulkBytesMax: settings.valueBytesMax,
        argumentsMax: ARGUMENTS_MAX,
        inlineBytesMax: INLINE_BYTES_MAX,
        outOfLineBytesMin: OUT_OF_LINE_BYTES_MIN,
        inlineReply: INLINE_REPLIES[config.inlineReply] as 0 | 1 | 2,
        authenticated: true,
      },
      unread,
      inputs: options.inputs,
      budget: new OutputBudget(this.#connections, unread, options.counters),
      valueBytesMax: () => settings.valueBytesMax,
      memoryPlan: () => settings.memoryPlan(config),
      onClosed: (client) => this.#closed(client),
      log: (text, client) => this.#log("info", text, client.address),
    };
    this.#host = { round: new SendRound(), ...shared };
    this.#nativeHost = { round: null, ...shared };
    if (options.loop !== null) options.balancer.listen((client) => this.#adopt(client));
  }

  /** Listens on one host, on a port that the workers share. Throws if it cannot. */
  listen(hostname: string, port: number): void {
    const { loop, settings } = this.#options, listener = listenShared(hostname, port);
    const native = loop && NativeListener.takeOver(loop, listener, {
      keepaliveS: () => settings.tcpKeepaliveS,
      onClient: (fd, remote, local) => this.#startNative(fd, remote, local),
      onResourceError: (error) => this.#reportShortage(error),
    });
    if (native === null) this.serve(listener, true);
    else this.#add(native);
  }

  /**
   * Listens on a Unix socket, whose path must be free. Only one worker can listen on it. Throws on
   * failure.
   */
  listenUnix(path: string, mode: number | null): void {
    const listener = Deno.listen({ transport: "unix", path });
    this.#unixPath = path;
    if (mode !== null) Deno.chmodSync(path, mode);
    this.serve(listener, true);
  }

  /** Serves a listener's clients. With `isPlain` (no TLS), the native event loop can serve them. */
  serve(listener: Acceptor, isPlain = false): void {
    this.#add(listener);
    const loop = isPlain ? this.#options.loop : null;
    void acceptClients(listener, {
      isClosed: () => this.#isStopping,
      // Nothing else would close a client that is accepted after `stop()`.
      onClient: (socket) => this.#isStopping ? socket.close() : this.#start(socket, loop),
      onResourceError: (error) => this.#reportShortage(error),
    });
  }

  #add(listener: { close(): void }): void {
    this.#listeners.push(listener);
    this.#stopSweeps ??= everySecond(() => this.#sweep());
  }

  /** Stops accepting and answers requests in flight. Resolves when all connections are closed. */
  stop(): Promise<void> {
    this.#isStopping = true;
    for (const listener of this.#listeners) listener.close();
    if (this.#unixPath !== null) removeFile(this.#unixPath);
    for (const connection of [...this.#connections]) connection.stop();
    const timer = setInterval(() => {
      for (const connection of [...this.#connections]) connection.abandonCommand();
    }, TCP_STOP_WAIT_MS);
    return new Promise<void>((resolve) => {
      if (this.#connections.size === 0) resolve();
      else this.#onIdle = resolve;
    }).then(() => {
      clearInterval(timer);
      this.#stopSweeps?.();
    });
  }

  #reportShortage(error: Error): void {
    this.#log("warning", `cannot accept a connection: ${error.message}`, "");
    this.#options.onShort();
  }

  /** Counts a new client. Returns the error reply if it is rejected, or null. */
  #admit(remote: Deno.Addr): string | null {
    const { config, settings, counters, hasPassword } = this.#options;
    counters[COUNTER.connectionsAccepted]++;
    const isRefused = config.listensBeyondLoopback && settings.isProtected && !hasPassword &&
      remote.transport === "tcp" && !isLoopback((remote as Deno.NetAddr).hostname);
    if (!isRefused && settings.connectClient()) return null;
    counters[COUNTER.connectionsRejected]++;
    return isRefused ? PROTECTED_MODE_REPLY : `-${errors.CLIENTS_MAX}\r\n`;
  }

  /** Takes over a client that the native event loop has accepted. */
  #startNative(fd: number, remote: Deno.NetAddr, local: Deno.NetAddr): void {
    const rejection = this.#admit(remote), loop = this.#options.loop!;
    if (rejection === null) {
      const client = { fd, address: this.#addressOf(remote), localAddress: this.#addressOf(local) };
      if (!this.#options.balancer.passOn(client)) this.#adopt(client);
      return;
    }
    // Send the error now, so that rejected clients cannot exhaust descriptors. The send cannot
    // block, because a new socket's buffer is empty.
    const bytes = new TextEncoder().encode(rejection);
    loop.libc.send(fd, bytes, bytes.length, MSG_NOSIGNAL);
    try {
      this.#host.lingering.end(loop.adopt(fd));
    } catch {
      loop.libc.close(fd);
    }
  }

  /**
   * Takes over a client that the runtime has accepted. For a rejected client, resolves once the
   * error is sent, so rejections cannot exhaust descriptors.
   */
  #start(socket: Deno.Conn, loop: EventLoop | null): Promise<void> | void {
    const { settings, balancer } = this.#options;
    const remote = socket.remoteAddr, local = socket.localAddr, rejection = this.#admit(remote);
    if (rejection !== null) return this.#refuse(socket, rejection);
    const address = this.#addressOf(remote), localAddress = this.#addressOf(local);
    const fd = loop === null ? -1 : loop.detach(socket);
    if (fd >= 0) {
      if (remote.transport === "tcp") setTcpOptions(loop!.libc, fd, settings.tcpKeepaliveS);
      const client = { fd, address, localAddress };
      if (!balancer.passOn(client)) this.#adopt(client);
    } else if (
      "setNoDelay" in socket && !setSocketOptions(socket as Deno.TcpConn, settings.tcpKeepaliveS)
    ) {
      settings.disconnectClient();
    } else {
      if (this.#options.loop !== null) balancer.count(1);
      this.#open(this.#host, socketOf(socket), address, localAddress);
    }
  }

  /** Serves a descriptor that this or another worker has accepted and counted. */
  #adopt({ fd, address, localAddress }: AcceptedClient): void {
    const { loop, settings, balancer } = this.#options;
    let socket: Socket | null = null;
    try {
      if (!this.#isStopping) socket = loop!.adopt(fd);
    } catch (error) {
      this.#log("warning", `cannot accept a connection: ${(error as Error).message}`, address);
    }
    if (socket !== null) return this.#open(this.#nativeHost, socket, address, localAddress);
    loop!.libc.close(fd);
    settings.disconnectClient();
    balancer.count(-1);
  }

  #open(host: ConnectionHost, socket: Socket, address: string, localAddress: string): void {
    const { settings, counters, sessions, engine, hasPassword } = this.#options;
    const connection = new Connection(host, socket, {
      id: settings.nextClientId(),
      address,
      localAddress,
      createdAtMs: engine.clock.nowMs(),
      isAuthenticated: !hasPassword,
    });
    counters[COUNTER.connectionsNow]++;
    this.#connections.set(connection.id, connection);
    sessions.set(connection.id, connection);
    void connection.serve();
  }

  /** Sends an error and closes the socket, even if the write fails. */
  #refuse(socket: Deno.Conn, text: string): Promise<void> {
    const end = () => this.#host.lingering.end(socketOf(socket));
    return socket.write(new TextEncoder().encode(text)).then(end, end);
  }

  #closed(client: ClientSession): void {
    const { settings, counters, sessions } = this.#options;
    if (!this.#connections.delete(client.id)) return;
    sessions.delete(client.id);
    this.#options.engine.services.monitor.end(client);
    this.#options.engine.forget(client);
    settings.disconnectClient();
    if (this.#options.loop !== null) this.#options.balancer.count(-1);
    counters[COUNTER.connectionsNow]--;
    if (this.#connections.size === 0) this.#onIdle?.();
  }

  /** Formats an address as Redis does: a Unix socket client as its path and port 0. */
  #addressOf(address: Deno.Addr): string {
    if (address.transport !== "tcp") return `${this.#unixPath}:0`;
    const { hostname, port } = address as Deno.NetAddr;
    return hostname.includes(":") ? `[${hostname}]:${port}` : `${hostname}:${port}`;
  }

  /** Logs a line about a client, with a rate limit, because any client can cause these lines. */
  #log(level: "info" | "warning", text: string, client: string): void {
    if (this.#logLines++ < LOG_LINES_PER_SWEEP_MAX) this.#options.log(level, text, client);
  }

  #sweep(): void {
    const leftOut = this.#logLines - LOG_LINES_PER_SWEEP_MAX;
    if (leftOut > 0) {
      this.#options.log("warning", `${leftOut} log lines about clients suppressed`, "");
    }
    this.#logLines = 0;
    const { settings, counters } = this.#options;
    this.#host.unread.renew();
    this.#host.pool.trim();
    this.#host.readBuffers.trim();
    const nowMs = this.#options.engine.clock.nowMs();
    const idleMs = settings.idleTimeoutS * 1000, writeMs = settings.writeTimeoutS * 1000;
    // Update the total first, or replies that were sent long ago would get clients evicted.
    for (const connection of this.#connections) connection.measureBacklog();
    let inputMax = 0, outputMax = 0;
    for (const connection of this.#connections) {
      connection.sweep(nowMs, idleMs, writeMs);
      const { input, output } = connection.bufferedBytes();
      inputMax = Math.max(inputMax, input);
      outputMax = Math.max(outputMax, output);
    }
    counters[COUNTER.inputBytesMaxNow] = inputMax;
    counters[COUNTER.outputBytesMaxNow] = outputMax;
  }
}

function removeFile(path: string): void {
  try {
    Deno.removeSync(path);
  } catch {
    // The file may already have been removed.
  }
}
