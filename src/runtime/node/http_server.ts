// `Deno.serve()`: HTTP/1 and HTTP/2 on one port, with or without TLS.
import { Buffer } from "node:buffer";
import net from "node:net";
import type { TLSSocket } from "node:tls";
import type { ConnectionServer, RequestHandlers } from "../http_handlers.ts";
import { tcpAddress } from "./conn.ts";
import { watchDescriptors } from "./descriptor_watch.ts";
import { denoError } from "./errors.ts";
import { Http1Session } from "./http1_session.ts";
import { Http2Session } from "./http2_session.ts";
import { bindTcp } from "./server_binding.ts";
import type { TlsConn } from "./tls_conn.ts";
import { TlsAcceptor } from "./tls_server.ts";

type Options = Deno.ServeTcpOptions & Partial<Deno.TlsCertifiedKeyPem>;
type Handler = Deno.ServeHandler<Deno.NetAddr>;

const HTTP2_PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

/** The handler gets only `remoteAddr` of the client, and `onError` must be synchronous. */
export function serve(
  options: Options,
  handler: Handler,
): Pick<Deno.HttpServer<Deno.NetAddr>, "addr" | "finished" | "shutdown"> {
  const server = new HttpServer(options, handler);
  options.onListen?.(server.addr);
  return server;
}

/** Serves HTTP/2 after a TLS handshake. Nothing must have been read. */
export function serveHttp2(conn: Deno.Conn, handlers: RequestHandlers): ConnectionServer {
  return new Http2Session((conn as unknown as TlsConn).socket, handlers);
}

class HttpServer {
  readonly addr: Deno.NetAddr;
  /** Rejects if the server cannot accept. It then stops listening, but keeps its connections. */
  readonly finished: Promise<void>;
  readonly #listener = net.createServer({ allowHalfOpen: true, noDelay: true });
  readonly #tls: TlsAcceptor | null;
  /** The open connections. The session is null until the protocol is known. */
  readonly #sessions = new Map<net.Socket, { shutdown(): void } | null>();
  readonly #closed = new Promise<void>((resolve) => this.#listener.once("close", resolve));

  constructor(readonly options: Options, readonly handler: Handler) {
    const { cert, key = "" } = options;
    this.#tls = cert === undefined ? null : new TlsAcceptor(cert, key, ["h2", "http/1.1"]);
    this.addr = bindTcp(this.#listener, options).addr;
    this.#listener.on("connection", (socket) => void this.#serve(socket));
    watchDescriptors(this.#listener);
    this.finished = new Promise((resolve, reject) => {
      this.#closed.then(resolve);
      this.#listener.on("error", (error) => {
        reject(denoError(error));
        this.#listener.close();
      });
    });
  }

  shutdown(): Promise<void> {
    if (this.#listener.listening) this.#listener.close();
    for (const [tcp, session] of this.#sessions) {
      if (session === null) tcp.destroy();
      else session.shutdown();
    }
    return this.#closed;
  }

  async #serve(tcp: net.Socket): Promise<void> {
    // A client that has already reset its connection has no address.
    if (tcp.remoteAddress === undefined) return void tcp.destroy();
    const client = { remoteAddr: tcpAddress(tcp.remoteAddress, tcp.remotePort) };
    const handlers: RequestHandlers = {
      onRequest: (request) => this.handler(request, client as Deno.ServeHandlerInfo<Deno.NetAddr>),
      onError: (error) => this.options.onError!(error) as Response,
    };
    this.#sessions.set(tcp, null);
    tcp.on("error", () => {}).on("close", () => this.#sessions.delete(tcp));
    const socket = this.#tls === null ? tcp : await this.#tls.accept(tcp).catch(() => null);
    if (socket === null || socket.destroyed) return;
    if ((socket as TLSSocket).alpnProtocol === "h2") {
      return void this.#sessions.set(tcp, new Http2Session(socket, handlers));
    }
    detectProtocol(socket, (isHttp2, input) => {
      if (isHttp2) socket.pause().unshift(input);
      const scheme = this.#tls === null ? "http" : "https";
      const session = isHttp2
        ? new Http2Session(socket, handlers)
        : new Http1Session(socket, input, scheme, `localhost:${this.addr.port}`, handlers);
      this.#sessions.set(tcp, session);
    });
  }
}

/** Reads until the input has HTTP/2's preface, or differs from it. */
function detectProtocol(
  socket: net.Socket,
  onKnown: (isHttp2: boolean, input: Buffer) => void,
): void {
  let input: Buffer | null = null;
  const onEnd = (): void => void socket.destroy();
  const onData = (piece: Buffer): void => {
    input = input === null ? piece : Buffer.concat([input, piece]);
    const length = Math.min(input.length, HTTP2_PREFACE.length);
    const isHttp2 = input.compare(HTTP2_PREFACE, 0, length, 0, length) === 0;
    if (isHttp2 && length < HTTP2_PREFACE.length) return;
    socket.off("data", onData).off("end", onEnd);
    onKnown(isHttp2, input);
  };
  socket.on("data", onData).on("end", onEnd);
}
